package nodetest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
)

// An upgrade can be finalised although the namespaces of all offers don't fit into one command. An
// offer that is left over gets them when it is next changed.
//
// Requirements: N5.
func TestSharedMemory_UpgradeOfManyOffers(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	version := int(feature.SharedNamespaces) - 1
	network := nodetest.NewNetwork(t)
	acme, globex := network.NewOrg("acme", 1), network.NewOrg("globex", 1, func(o *node.Options) { o.StoreVersion = version })
	pair(t, acme.Node(0), globex.Node(0))
	buyer, seller := traderAt(t, acme, "acme", tenant), traderAt(t, globex, "globex", tenant)
	const searches, offers = 100, 45
	var toolIDs []string
	for i := range searches {
		toolIDs = append(toolIDs, fmt.Sprintf(`"tool.search%d"`, i))
		seller.put(t, strings.Trim(toolIDs[i], `"`), searchOf(fmt.Sprintf("%0256d", i)))
	}
	for i := range offers {
		seller.put(t, fmt.Sprint("agt_", i), `"tool_ids":[`+strings.Join(toolIDs, ",")+`]`)
		result(0, seller.offer(t, buyer, fmt.Sprint("agt_", i), shares))(t)
	}
	version++
	globex.Node(0).Restart()
	globex.WaitReady()
	seller = traderAt(t, globex, "globex", tenant)
	result(seller.FinalizeUpgrade(t.Context()))(t)

	unrecorded := func() []client.Offer {
		all := result(seller.Offers().Page(t.Context(), "", offers))(t).Items
		return slices.DeleteFunc(all, func(o client.Offer) bool { return len(o.SharedNamespaces) == searches })
	}
	left := unrecorded()
	if len(left) == 0 || len(left) > offers/2 {
		t.Fatalf("got %d of %d offers without their namespaces, want a few", len(left), offers)
	}
	for _, o := range left {
		result(0, seller.offer(t, buyer, o.AgentID, `"share_memory":false`))(t) // which means "keep"
	}
	if got := len(unrecorded()); got > 0 {
		t.Errorf("got %d changed offers without their namespaces, want none", got)
	}
}
