package nodetest_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

const partnerMemory = kvTools + `,"memory_owner":"partner"`

func viaClerk(text string) string { return fmt.Sprintf(`/call tool.clerk {"text":%q}`, text) }

// wantMemory checks whether the buyer can store a note through agt_front's clerk, and read it again.
func wantMemory(t *testing.T, buyer trader, want bool) {
	t.Helper()
	note := "note of " + buyer.tenantID
	buyer.ask(t, "agt_front", viaClerk(putNote(note)))
	buyer.wantAnswer(t, "agt_front", viaClerk(getNote), note, want)
}

// offerAgain puts an offer to the customer, and returns it.
func (s *shop) offerAgain(t *testing.T, customer trader, agentID string, shareMemory bool) *client.Offer {
	t.Helper()
	offer := client.NewOffer{AgentID: agentID, CustomerID: customer.tenantID, ShareMemory: shareMemory, Terms: &client.Terms{}}
	return result(s.AddOffer(t.Context(), offer))(t)
}

// setScopes gives the grant of an offer these scopes, besides those that any run with tools needs.
func (s *shop) setScopes(t *testing.T, o *client.Offer, scopes ...string) {
	t.Helper()
	grants := result(s.GetPeering(t.Context(), o.PeeringID))(t).Exports
	grants[0].Scopes = append([]string{"runs:create", "runs:read", "tools:invoke"}, scopes...)
	result(s.PutExports(t.Context(), o.PeeringID, grants))(t)
}

func (s *shop) removeOffers(t *testing.T) {
	t.Helper()
	for _, o := range result(s.Offers().Page(t.Context(), "", 100))(t).Items {
		result(0, s.RemoveOffer(t.Context(), o.ID))(t)
	}
}

// Private memory works in a called agent, whether it was there before the offer or is added later.
// It opens no shared memory.
func TestPrivateMemory(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.putFront(t, "")
	early := s.addCustomer(t, "tnt_early", "agt_front")
	s.put(t, "agt_clerk", partnerMemory)
	late := s.addCustomer(t, "tnt_late", "agt_front")

	wantMemory(t, early, true)
	late.wantAnswer(t, "agt_front", viaClerk(getNote), "note of", false)
	wantMemory(t, late, true)

	// The rights are looked up again after the wait for the clerk.
	s.put(t, "tool.notes", `"kind":"search","config":{"mode":"keyword"}`)
	s.put(t, "agt_front", `"tool_ids":["tool.clerk","tool.notes"],"memory_owner":"partner"`)
	early.wantAnswer(t, "agt_front", viaClerk("hi")+"\n"+`/call tool.notes {"query":"note"}`, "note of tnt_early", true)

	s.remember(t, "kv", "a secret margin")
	s.remember(t, "contracts", "a secret discount")
	s.put(t, "tool.contracts", searchOf("contracts"))
	s.putFront(t, `"tool_ids":["tool.kv.get","tool.contracts"]`)
	early.wantAnswer(t, "agt_front", viaClerk(getNote), "secret", false)
	early.wantAnswer(t, "agt_front", viaClerk(findDiscount), "secret", false)

	// Consent to read a namespace is no consent to write to it.
	s.offerAgain(t, early, "agt_front", true)
	s.put(t, "agt_clerk", kvTools)
	early.ask(t, "agt_front", viaClerk(putNote("overwritten")))
	early.wantAnswer(t, "agt_front", viaClerk(getNote), "secret margin", true)
}

// A grant that was narrowed gains no memory, neither by a change of its offer nor by a second one.
func TestPrivateMemory_NarrowedGrant(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.putFront(t, partnerMemory)
	customer := s.addCustomer(t, "tnt_c1", "agt_front")

	offer := s.offerAgain(t, customer, "agt_front", false)
	s.setScopes(t, offer, "runs:cancel", "calls:approve")
	s.setScopes(t, offer, "runs:cancel")
	wantMemory(t, customer, true)

	paused := result(s.GetPeering(t.Context(), offer.PeeringID))(t).Exports
	paused[0].Scopes = []string{"runs:read"}
	result(s.PutExports(t.Context(), offer.PeeringID, paused))(t)
	s.setScopes(t, offer, "runs:cancel") // resuming narrows nothing
	wantMemory(t, customer, true)

	s.setScopes(t, offer, "runs:cancel", "memory:read")
	customer.wantAnswer(t, "agt_front", viaClerk(putNote("x")), "lacks the scope memory:write", true)

	s.setScopes(t, offer, "runs:cancel")
	s.offerAgain(t, customer, "agt_front", true)
	s.offerAgain(t, customer, "agt_clerk", false)
	wantMemory(t, customer, false)
	customer.wantAnswer(t, "agt_clerk", getNote, "lacks the scope memory:read", true)

	s.removeOffers(t)
	s.addCustomer(t, "tnt_c1", "agt_clerk")
	s.addCustomer(t, "tnt_c1", "agt_front")
	customer.wantAnswer(t, "agt_clerk", getNote, "lacks the scope memory:read", true)

	s.setScopes(t, offer, "runs:cancel", "memory:read", "memory:write")
	wantMemory(t, customer, true)

	other := s.addCustomer(t, "tnt_c2", "agt_front")
	s.setScopes(t, s.offerAgain(t, other, "agt_front", false))
	s.offerAgain(t, other, "agt_front", false)
	wantMemory(t, other, false)

	// While they have no offers, one grant is narrowed, and the other grant isn't.
	intact := s.addCustomer(t, "tnt_c3", "agt_front")
	s.removeOffers(t) // which takes the memory scopes that only the offers needed
	s.setScopes(t, offer, "runs:cancel", "memory:read", "memory:write")
	s.setScopes(t, offer, "runs:cancel")
	s.offerAgain(t, customer, "agt_clerk", false)
	s.offerAgain(t, intact, "agt_front", false)
	customer.wantAnswer(t, "agt_clerk", getNote, "lacks the scope memory:read", true)
	wantMemory(t, intact, true)
}

// Another organisation gets private memory like a customer, also under a grant that was made by hand.
func TestPrivateMemory_Partner(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	buyer := trader{m.buyer, "acme", tenant}
	s := &shop{trader: trader{m.seller, "globex", tenant}}
	liftRateLimits(t, m.buyer, tenant)
	liftRateLimits(t, m.seller, tenant)

	s.putFront(t, partnerMemory)
	m.sell(t, client.NewOffer{AgentID: "agt_front"})
	wantMemory(t, buyer, true)

	grants := result(s.GetPeering(t.Context(), m.peeringID))(t).Exports
	result(s.PutExports(t.Context(), m.peeringID, nil))(t)
	result(s.PutExports(t.Context(), m.peeringID, grants))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_front"})
	wantMemory(t, buyer, true)
}
