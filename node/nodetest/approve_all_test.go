package nodetest_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// "*" in require_approval binds a partner's run too, or the run is refused: the tool is never
// called without the approval.
//
// Requirements: A1.
func TestRequireApproval_AllTools(t *testing.T) {
	t.Parallel()
	req := input(`/call tool.echo {"pay":30}`)
	req.Tooling = &client.Tooling{RequireApproval: []string{"*"}}
	settled := func(r *client.Run) bool { return ended(r) || r.Waiting != nil && len(r.Waiting.Calls) > 0 }
	for name, c := range map[string]struct {
		journal string
		version int
		want    fault.Code // "" for a run that waits
	}{
		"full journal":     {"full", 0, ""},
		"withheld journal": {"withheld", 0, fault.InvalidRequest},
		"older store":      {"full", 14, fault.UnsupportedCapability},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMarket(t, func(o *node.Options) { o.StoreVersion = c.version })
			result(m.seller.PutAgent(t.Context(), "agt_pay", client.Agent{ToolIDs: []string{"tool.echo"}}))(t)
			m.sell(t, client.NewOffer{AgentID: "agt_pay", Journal: c.journal})
			r := awaitRun(t, m.buyer, m.order(t, "agt_pay", req), settled)
			if c.want == "" && ended(r) || c.want != "" && (r.Error == nil || r.Error.Code != c.want) {
				t.Errorf("got %s, want the error %q", result(json.Marshal(r))(t), c.want)
			}
			if _, err := m.seller.CreateRun(t.Context(), "agt_pay", req); (c.version != 0) != client.Is(err, fault.UnsupportedCapability) {
				t.Errorf("the seller's own run at store version %d: got %v", c.version, err)
			}
		})
	}
}
