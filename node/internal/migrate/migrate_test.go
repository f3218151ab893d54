package migrate_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/peer/registry"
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
			s.wantApplied(applied{namespaces: true, privateMemory: true, sealRequests: 1})

			s.writeSamples()
			s.raiseToFloor()
			s.reset("second")
			s.wantApplied(applied{sealRequests: 1})
		})
	}
}
