package migrate_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// shares is an offer's consent to share memory, without the namespaces that it covers.
const shares = `,"share_memory":true`

// A consent to share memory is limited to the namespaces that its agent uses at the upgrade.
//
// Requirements: N5, P5.
func TestSharedNamespaces(t *testing.T) {
	t.Parallel()
	s := newOldStore(t, 14)
	s.writeAgent("agt_library", "manual", "contracts")
	s.writeAgent("agt_plain")
	do(s, s.set, records{tenancy.TenantKey(sellerID, "agents", "agt_damaged"): "{"})

	cases := map[string]struct {
		agentID, members string
		want             []string
	}{
		"tnt_consent":    {"agt_library", shares, []string{"contracts", "manual"}},
		"tnt_no_consent": {"agt_library", "", nil},
		"tnt_recorded":   {"agt_library", shares + `,"shared_namespaces":["manual"]`, []string{"manual"}},
		"tnt_no_memory":  {"agt_plain", shares, []string{}},
		"tnt_deleted":    {"agt_deleted", shares, []string{}},
		"tnt_damaged":    {"agt_damaged", shares, []string{}},
	}
	for buyerID, c := range cases {
		s.writeOffer(buyerID, c.agentID, c.members)
	}

	s.raiseToFloor()

	for buyerID, c := range cases {
		if got := s.offers(buyerID)[0].SharedNamespaces; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got the namespaces %#v, want %#v", buyerID, got, c.want)
		}
	}
}

// The version is raised although the namespaces of all offers don't fit into one command. An offer
// that is left over keeps its consent. Later migrations must not take the room for the version either.
//
// Requirements: N5.
func TestSharedNamespaces_NoRoom(t *testing.T) {
	t.Parallel()
	const searches, offers, tenants, backends = 100, 45, 2000, 1000
	s := newOldStore(t, 14)

	var namespaces []string
	for i := range searches {
		namespaces = append(namespaces, fmt.Sprintf("%0256d", i))
	}
	s.writeAgent("agt_library", namespaces...)
	for i := range offers {
		s.writeOffer(fmt.Sprint("tnt_", i), "agt_library", shares)
	}

	billingIDs := records{}
	for i := range tenants {
		billingIDs[fmt.Sprint("tenants/tnt_", i)] = "{}"
		billingIDs[fmt.Sprintf("tenant/tnt_%d/billed/call_1", i)] = "{}"
	}
	do(s, s.set, billingIDs)

	openBackends := records{}
	for i := range backends {
		name := fmt.Sprint("own", i)
		openBackends["model/connected/backends/"+name] = fmt.Sprintf(`{"name":%q,"tenants":["tnt_0"]}`, name)
	}
	do(s, s.set, openBackends)

	s.raiseToFloor()

	left := 0
	for i := range offers {
		offer := s.offers(fmt.Sprint("tnt_", i))[0]
		if offer.SharesAnyNamespace() {
			left++
		} else if !slices.Equal(offer.SharedNamespaces, namespaces) {
			t.Errorf("offer %d: got %d namespaces, want all %d", i, len(offer.SharedNamespaces), searches)
		}
	}
	if left == 0 || left > offers/2 {
		t.Errorf("got %d of %d offers without their namespaces, want a few", left, offers)
	}
	if got := s.sealRequests(); got != 2 {
		t.Errorf("got %d requests to seal tools after the full migration, want 2", got)
	}
}

// Only the buyers in this cluster whose grants were never changed get private memory. Any other grant
// may have been narrowed.
//
// Requirements: N5.
func TestPrivateMemory(t *testing.T) {
	t.Parallel()
	s := newOldStore(t, 18)

	cases := map[string]struct {
		local     bool
		updatedAt string
		want      bool
	}{
		"tnt_untouched": {true, unchanged, true},
		"tnt_narrowed":  {true, changed, false},
		"tnt_partner":   {false, unchanged, false},
	}
	for buyerID, c := range cases {
		s.writePeering(buyerID, c.local, c.updatedAt)
		s.writeOffer(buyerID, "agt_front", "")
	}

	s.raiseToFloor()

	for buyerID, c := range cases {
		if got := s.offers(buyerID)[0].IncludesPrivateMemory(); got != c.want {
			t.Errorf("%s: got private memory in the offer: %t, want %t", buyerID, got, c.want)
		}
		if got := s.inheritsPrivateMemory(buyerID); got != c.want {
			t.Errorf("%s: got private memory in a new offer: %t, want %t", buyerID, got, c.want)
		}
	}
}

// The version is raised although the offers of all buyers don't fit into one command. An offer that is
// left over gets private memory from its grant when it is next put.
//
// Requirements: N5.
func TestPrivateMemory_NoRoom(t *testing.T) {
	t.Parallel()
	const buyers, offersEach = 40, 50
	s := newOldStore(t, 18)

	for i := range buyers {
		buyerID := fmt.Sprint("tnt_", i)
		s.writePeering(buyerID, true, unchanged)
		for j := range offersEach {
			s.writeOffer(buyerID, fmt.Sprintf("agt_%0120d", j), fmt.Sprintf(`,"organization":"%0128d"`, i))
		}
	}

	s.raiseToFloor()

	left := 0
	for i := range buyers {
		buyerID := fmt.Sprint("tnt_", i)
		if !s.offers(buyerID)[0].IncludesPrivateMemory() {
			left++
		}
		if !s.inheritsPrivateMemory(buyerID) {
			t.Errorf("%s: got no private memory in a new offer, want it", buyerID)
		}
	}
	if left == 0 || left == buyers {
		t.Errorf("got %d of %d buyers whose offers were left over, want some", left, buyers)
	}
}
