package nodetest_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// A seller learns which description an offer publishes, and that buyers may read exceptions.
//
// Requirements: P10, P11.
func TestFrameworks_Published(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))
	trader{Client: s.seller.seller}.put(t, "agt_desk", `"description":"Calls the shop.","tool_ids":["tool.shop"]`)

	ofTool := client.NewOffer{Organization: "acme", AgentID: frameworkAgent, ToolID: "tool.shop"}
	ofCaller := client.NewOffer{Organization: "acme", AgentID: "agt_desk"}
	for _, c := range []struct {
		offer                      client.NewOffer
		description, options, want string
		warns                      bool
	}{
		{offer: ofTool, want: "Repeats its prompt.", warns: true},
		{offer: ofCaller, want: "Calls the shop.", warns: true},
		{offer: ofTool, description: "Sells lamps.", options: `,"failed_is_crash":true`, want: "Sells lamps."},
	} {
		s.connect(t, client.Tool{Description: c.description}, c.options)

		var answer client.Answer
		seller := s.seller.seller.With(client.Call{TenantID: tenant, Answer: &answer})
		o := result(seller.AddOffer(t.Context(), c.offer))(t)

		warned := strings.Contains(strings.Join(answer.Warnings(), " "), "--failed-is-crash")
		if o.Description != c.want || warned != c.warns {
			t.Errorf("got the description %q and the warnings %q, want %q and a warning: %v",
				o.Description, answer.Warnings(), c.want, c.warns)
		}
	}
}
