package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
)

// approve_all binds a partner's run too, or the run is refused: the tool is never
// called without the approval.
//
// Requirements: A1.
func TestRequireApproval_AllTools(t *testing.T) {
	t.Parallel()
	req := input(`/call tool.echo {"pay":30}`)
	req.Tooling = &client.Tooling{ApproveAll: true}
	for name, c := range map[string]struct {
		journal string
		want    fault.Code // "" for a run that waits
	}{
		"full journal":     {"full", ""},
		"withheld journal": {"withheld", fault.InvalidRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMarket(t)
			result(m.seller.PutAgent(t.Context(), "agt_pay", client.Agent{ToolIDs: []string{"tool.echo"}}))(t)
			m.sell(t, client.NewOffer{AgentID: "agt_pay", Journal: c.journal})
			r := awaitRun(t, m.buyer, m.order(t, "agt_pay", req), settled)
			if c.want == "" && ended(r) || c.want != "" && (r.Error == nil || r.Error.Code != c.want) {
				t.Errorf("got %s, want the error %q", result(json.Marshal(r))(t), c.want)
			}
		})
	}
}

// The approval of a call of an agent doesn't cover the calls that this agent makes.
//
// Requirements: A1.
func TestRequireApproval_ChildRun(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), nodetest.New(t, 1).Node(0).Client().With(client.Call{TenantID: tenant})
	result(c.PutAgent(ctx, "agt_pay", client.Agent{OnlyTool: "tool.echo"}))(t)
	result(c.PutTool(ctx, "tool.pay", client.Tool{Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_pay"}`)}))(t)
	result(c.PutAgent(ctx, "agt_desk", client.Agent{ToolIDs: []string{"tool.pay"}}))(t)
	req := input(`/call tool.pay {"text":"{}"}`)
	req.Tooling = &client.Tooling{ApproveAll: true}
	parent := awaitRun(t, c, result(c.CreateRun(ctx, "agt_desk", req))(t).ID, settled)
	result(c.Do(ctx, client.Request{
		Method: "POST", Path: "/v1/runs/" + parent.ID + "/calls/" + parent.Waiting.Calls[0].ID + ":resolve",
		Body: json.RawMessage(`{"resolve":{"decision":"approve"}}`),
	}))(t)
	var childID string
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := c.Runs(client.RunFilter{AgentID: "agt_pay"}).Page(ctx, "", 1)
		if err != nil || len(page.Items) == 0 {
			return fmt.Errorf("there is no child run: %w", err)
		}
		childID = page.Items[0].ID
		return nil
	})
	if child := awaitRun(t, c, childID, settled); ended(child) {
		t.Errorf("got a child run that is %s, want one that waits for an approval", child.Status)
	}
}

func settled(r *client.Run) bool { return ended(r) || r.Waiting != nil && len(r.Waiting.Calls) > 0 }
