package nodetest_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// An offer publishes the seller's description or the card's name, but never the card's description.
//
// Requirements: P10, P11.
func TestFrameworks_Published(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))
	trader{Client: s.seller.seller}.put(t, "agt_desk", `"description":"Calls the shop.","tool_ids":["tool.shop"]`)

	ofTool := client.NewOffer{Organization: "acme", AgentID: frameworkAgent, ToolID: "tool.shop"}
	ofCaller := client.NewOffer{Organization: "acme", AgentID: "agt_desk"}
	for _, c := range []struct {
		offer             client.NewOffer
		description, want string
	}{
		{offer: ofTool, want: "Travel"},
		{offer: ofCaller, want: "Calls the shop."},
		{offer: ofTool, description: "Sells lamps.", want: "Sells lamps."},
	} {
		s.connect(t, client.Tool{Description: c.description}, "")

		if o := result(s.seller.seller.AddOffer(t.Context(), c.offer))(t); o.Description != c.want {
			t.Errorf("got the description %q, want %q", o.Description, c.want)
		}
	}
}
