package migrate_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// applied says which migrations have changed the records of writeSamples.
type applied struct {
	namespaces, privateMemory bool
	sealRequests              int
}

// writeSamples stores an old record for each migration that changes records.
func (s *oldStore) writeSamples() {
	s.t.Helper()
	s.writeAgent("agt_library", "manual")
	s.writePeering("tnt_buyer", true, unchanged)
	s.writeOffer("tnt_buyer", "agt_library", shares)
}

func (s *oldStore) wantApplied(want applied) {
	s.t.Helper()
	offer := s.offers("tnt_buyer")[0]

	got := applied{
		namespaces:    !offer.SharesAnyNamespace(),
		privateMemory: offer.IncludesPrivateMemory(),
		sealRequests:  s.sealRequests(),
	}
	if got != want {
		s.t.Errorf("got the migrations %+v, want %+v", got, want)
	}
}

// reset rebuilds the cluster around its member, as a restore does.
func (s *oldStore) reset(storeEpoch string) {
	s.t.Helper()
	do(s, s.commands.Reset, registry.Reset{
		ClusterID: "clu_2", StoreEpoch: storeEpoch, Self: member(registry.StoreVersion), Why: "restore",
	})
	s.wantVersion(feature.Floor)
}

// A migration runs only if its version is above the store's, and not above the new one.
//
// Requirements: N5.
func TestMigrations_BetweenVersions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, to int
		want     applied
	}{
		{1, 14, applied{}},
		{14, 15, applied{namespaces: true}},
		{15, 18, applied{}},
		{18, 19, applied{privateMemory: true}},
		{19, 20, applied{}},
		{20, 21, applied{sealRequests: 1}},
		{15, 21, applied{privateMemory: true, sealRequests: 1}},
		{1, 21, applied{namespaces: true, privateMemory: true, sealRequests: 1}},
		{21, 22, applied{sealRequests: 1}},
	} {
		t.Run(fmt.Sprintf("%d to %d", c.from, c.to), func(t *testing.T) {
			s := newOldStore(t, c.from)
			s.writeSamples()

			do(s, s.commands.Update, member(c.to))
			do(s, s.commands.RaiseVersion, tenancy.By{})

			s.wantVersion(c.to)
			s.wantApplied(c.want)
		})
	}
}

// The start below the floor and a restore both run all migrations. Neither runs them a second time,
// which could give a buyer rights that the operator has withheld since.
//
// Requirements: N5.
func TestMigrations_Once(t *testing.T) {
	t.Parallel()
	for name, raise := range map[string]func(*oldStore){
		"start":   (*oldStore).raiseToFloor,
		"restore": func(s *oldStore) { s.reset("first") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newOldStore(t, 1)
			s.writeSamples()

			raise(s)
			s.wantApplied(applied{namespaces: true, privateMemory: true, sealRequests: 2})

			s.writeSamples()
			s.raiseToFloor()
			s.reset("second")
			s.wantApplied(applied{sealRequests: 2})
		})
	}
}

// Whoever raises a store to version 22 does all that finalising it does. Otherwise a tenant's backend
// would stay open to other tenants, and the secrets in URLs would stay unencrypted.
//
// Requirements: N5.
func TestMigrations_Version22(t *testing.T) {
	t.Parallel()
	const reviewKey = "model/connected/reviews/own"
	billingKey := tenancy.TenantKey(sellerID, "billed", "call_1")

	for name, raise := range map[string]func(*oldStore){
		"leader":  (*oldStore).raiseToFloor,
		"restore": func(s *oldStore) { s.reset("first") },
		"follower": func(s *oldStore) {
			do(s, s.commands.Update, member(22))
			do(s, s.commands.RaiseVersion, tenancy.By{})
		},
	} {
		for _, from := range []int{1, 21} {
			t.Run(fmt.Sprintf("%s from %d", name, from), func(t *testing.T) {
				s := newOldStore(t, from)
				do(s, s.set, records{
					"tenants/" + sellerID:          `{}`,
					"model/connected/backends/own": `{"name":"own","tenants":["tnt_seller"]}`,
					billingKey:                     `{}`,
				})

				raise(s)

				has := func(key string) bool {
					return read(s, func(r storage.Reader) ([]byte, error) { return r.Get(key) }) != nil
				}
				if !has(reviewKey) {
					t.Error("got no review of the tenant's backend, want one")
				}
				if has(billingKey) {
					t.Error("got a billing id, want none")
				}
				if s.sealRequests() == 0 {
					t.Error("got no request to seal the tools, want one")
				}
			})
		}
	}
}
