package migrate_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/node/internal/migrate"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

const (
	sellerID = "tnt_seller"

	// The times of a peering's last change. Each one was created at unchanged.
	unchanged = "2026-03-01T00:00:00Z"
	changed   = "2026-03-02T00:00:00Z"
)

// records are stored values by their keys.
type records map[string]string

// oldStore is the store of a cluster with one member, into which a test writes old records directly.
type oldStore struct {
	t        *testing.T
	store    *mem.Store
	commands *registry.Commands
	set      storage.Call[records, struct{}]
}

func member(storeVersion int) registry.Member {
	return registry.Member{StackID: "stk_a", ServerID: "stk_a.1", ClusterAddr: "a:1", StoreVersion: storeVersion}
}

func newOldStore(t *testing.T, version int) *oldStore {
	t.Helper()
	reg := storage.NewRegistry()
	migrate.Declare(reg, agent.Define(reg))

	s := &oldStore{t: t, commands: registry.Define(reg)}
	s.set = storage.Define(reg, "test.set", func(tx storage.Tx, all records) (none struct{}, err error) {
		for key, value := range all {
			tx.Set(key, []byte(value))
		}
		return none, nil
	})
	s.store = mem.New(mem.Options{Registry: reg})
	t.Cleanup(s.store.Close)

	do(s, s.commands.Init, registry.Cluster{ID: "clu_1", Organization: "acme"})
	do(s, s.commands.AddFirstMember, member(version))
	return s
}

// do applies a command that must succeed.
func do[A, R any](s *oldStore, command storage.Call[A, R], args A) {
	s.t.Helper()
	if _, _, err := command.Do(s.t.Context(), s.store, "", args); err != nil {
		s.t.Fatal(err)
	}
}

// read returns what get finds in the store.
func read[T any](s *oldStore, get func(storage.Reader) (T, error)) (found T) {
	s.t.Helper()
	err := s.store.View(s.t.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		found, err = get(r)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return found
}

func (s *oldStore) wantVersion(want int) {
	s.t.Helper()
	if got := read(s, feature.StoreVersion); got != want {
		s.t.Fatalf("got the store version %d, want %d", got, want)
	}
}

func (s *oldStore) raiseToFloor() {
	s.t.Helper()
	do(s, s.commands.RaiseToFloor, tenancy.By{})
	s.wantVersion(feature.Floor)
}

// writeAgent stores an agent that has a search tool for each of the namespaces.
func (s *oldStore) writeAgent(agentID string, namespaces ...string) {
	s.t.Helper()
	all := records{}

	var toolIDs []string
	for i, namespace := range namespaces {
		toolID := fmt.Sprintf("tool.%s.search%d", agentID, i)
		toolIDs = append(toolIDs, toolID)
		all[tenancy.TenantKey(sellerID, "tools", toolID)] = fmt.Sprintf(
			`{"tool_id":%q,"kind":"search","config":{"namespace":%q}}`, toolID, namespace)
	}

	listed, err := json.Marshal(toolIDs)
	if err != nil {
		s.t.Fatal(err)
	}
	all[tenancy.TenantKey(sellerID, "agents", agentID)] = fmt.Sprintf(`{"agent_id":%q,"tool_ids":%s}`, agentID, listed)
	do(s, s.set, all)
}

func peeringOf(buyerID string) string { return "prg_" + buyerID }

// writePeering stores the peering of a buyer, who is in this cluster or in another one.
func (s *oldStore) writePeering(buyerID string, local bool, updatedAt string) {
	s.t.Helper()
	parties := ""
	if local {
		parties = fmt.Sprintf(`,"local":{"seller_tenant_id":%q,"buyer_tenant_id":%q}`, sellerID, buyerID)
	}

	peering := fmt.Sprintf(`{"peering_id":%q,"state":"active","exports":[{"tenant_id":%q,"local_tenant_id":%q}],`+
		`"created_at":%q,"updated_at":%q%s}`, peeringOf(buyerID), buyerID, sellerID, unchanged, updatedAt, parties)
	do(s, s.set, records{registry.PeeringKeys + peeringOf(buyerID): peering})
}

// writeOffer stores an offer. members are further members of its record, each after a comma.
func (s *oldStore) writeOffer(buyerID, agentID, members string) {
	s.t.Helper()
	peeringID := peeringOf(buyerID)
	key := tenancy.TenantKey(sellerID, "offers", agentID, peeringID, buyerID)
	indexKey := fmt.Sprintf("offers/%s/%s/%s/%s", peeringID, buyerID, agentID, sellerID)

	offer := fmt.Sprintf(`{"tenant_id":%q,"agent_id":%q,"peering_id":%q,"partner_tenant_id":%q,"journal":"withheld"%s}`,
		sellerID, agentID, peeringID, buyerID, members)
	do(s, s.set, records{key: offer, indexKey: ""})
}

// offers returns the offers to a buyer.
func (s *oldStore) offers(buyerID string) []registry.Offer {
	s.t.Helper()
	found := read(s, func(r storage.Reader) ([]registry.Offer, error) {
		return registry.ListOffers(r, peeringOf(buyerID))
	})
	if len(found) == 0 {
		s.t.Fatalf("got no offer to %s, want at least one", buyerID)
	}
	return found
}

// inheritsPrivateMemory reports whether a new offer to a buyer would include private memory.
func (s *oldStore) inheritsPrivateMemory(buyerID string) bool {
	s.t.Helper()
	return read(s, func(r storage.Reader) (bool, error) {
		peering, err := registry.GetPeering(r, peeringOf(buyerID))
		if err != nil {
			return false, err
		}

		offer := registry.Offer{TenantID: sellerID, PartnerTenantID: buyerID}
		err = offer.InheritPrivateMemory(r, &peering)
		return offer.IncludesPrivateMemory(), err
	})
}

// sealRequests returns how often the sealing of tools was requested.
func (s *oldStore) sealRequests() int {
	s.t.Helper()
	return read(s, func(r storage.Reader) (count int, err error) {
		_, err = jsonkv.Get(r, "tool-sealing/requested", &count)
		return count, err
	})
}
