package nodetest_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
)

// library is a seller whose agent searches a public manual and each partner's own contracts, has
// memory for each partner, and calls another agent.
type library struct {
	buyer, seller trader
}

const (
	libraryAgent = "agt_library"
	libraryTools = `"tool_ids":["tool.manual","tool.contracts","tool.kv.get","tool.clerk"]`
	findButton   = `/call tool.manual {"query":"button"}`
	findDiscount = `/call tool.contracts {"query":"discount"}`
)

func newLibrary(t *testing.T) *library {
	network := nodetest.NewNetwork(t)
	acme, globex := network.NewOrg("acme", 1), network.NewOrg("globex", 1)
	pair(t, acme.Node(0), globex.Node(0))
	l := &library{traderAt(t, acme, "acme", tenant), traderAt(t, globex, "globex", tenant)}
	l.seller.remember(t, "manual", "press the red button")
	l.seller.remember(t, "contracts", "a secret discount")
	l.seller.remember(t, "kv", "a secret margin")
	l.seller.put(t, "tool.manual", searchOf("manual"))
	l.seller.put(t, "tool.contracts", searchOf("contracts")+
		`,"bind":{"partner":"partner"},"input_schema":{"properties":{"query":{},"partner":{"type":"string"}}}`)
	l.seller.put(t, "agt_clerk", kvTools+`,"memory_owner":"partner"`)
	l.seller.put(t, "tool.clerk", `"kind":"agent","config":{"agent_id":"agt_clerk"}`)
	l.seller.put(t, libraryAgent, libraryTools+`,"memory_owner":"partner"`)
	l.seller.sell(t, l.buyer, libraryAgent, shares, client.OfferUse{})
	return l
}

// wantNothingNew makes the agents and tools share all they can, and checks that the buyer still gets
// only the manual.
func (l *library) wantNothingNew(t *testing.T) {
	t.Helper()
	l.seller.put(t, "tool.contracts", searchOf("contracts"))
	l.seller.put(t, libraryAgent, libraryTools)
	l.seller.put(t, "agt_clerk", kvTools)
	result(0, l.seller.offer(t, l.buyer, libraryAgent, `"share_memory":false`))(t) // which means "keep"
	l.buyer.wantAnswer(t, libraryAgent, findButton, "red button", true)
	for _, text := range []string{findDiscount, getNote, fmt.Sprintf(`/call tool.clerk {"text":%q}`, getNote)} {
		l.buyer.wantAnswer(t, libraryAgent, text, "secret", false)
	}
	offers := result(l.seller.Offers().Page(t.Context(), "", 0))(t).Items
	if got, want := fmt.Sprint(offers[0].SharedNamespaces), "[manual]"; got != want {
		t.Errorf("got the shared namespaces %s, want %s", got, want)
	}
	l.seller.put(t, "tool.manual", searchOf("contracts"))
	l.buyer.wantAnswer(t, libraryAgent, `/call tool.manual {"query":"discount"}`, "secret", false)
}

// Consent to share memory covers the namespaces for which it was given, until it is ended.
//
// Requirements: P5, P11.
func TestSharedMemory(t *testing.T) {
	t.Parallel()
	l := newLibrary(t)
	l.wantNothingNew(t)

	result(0, l.seller.offer(t, l.buyer, libraryAgent, shares))(t)
	l.buyer.wantAnswer(t, libraryAgent, findDiscount, "secret", true)
	result(0, l.seller.offer(t, l.buyer, libraryAgent, `"end_sharing":true`))(t)
	l.buyer.wantAnswer(t, libraryAgent, findDiscount, "secret", false)
	if err := l.seller.offer(t, l.buyer, libraryAgent, shares+`,"end_sharing":true`); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("sharing and ending at once: got %v, want invalid_request", err)
	}
}
