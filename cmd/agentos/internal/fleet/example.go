package fleet

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// The example of an agent that calls an agent of another organisation: the first organisation's editor has the summarizer as a tool.
const (
	editorID    = "agt_acme_editor_v1"
	summarizeID = "tool.summarize"
)

func editor() agent.Agent {
	return agent.Agent{
		ID: editorID, TenantID: node.DefaultTenantID, Name: "Editor", Version: "1.0.0", Status: "active", ModelRef: "tier:fast",
		Description:  "Has texts summarised by the agent of another organisation, which it calls like a tool.",
		Instructions: "Have each text that the user sends summarised by the tool summarize, and answer with its summary.",
		ToolIDs:      []string{summarizeID},
	}
}

// hasEditor reports whether org is the organisation with the editor: the first, if there is a summarizer to call.
func (f *Fleet) hasEditor(org planOrg) bool {
	return org.Organization == f.plan.Organizations[0].Organization && org.Organization != summarizerOrg &&
		slices.ContainsFunc(f.plan.Organizations, func(o planOrg) bool { return o.Organization == summarizerOrg })
}

// createTool creates the editor's tool, and allows the tenant to use it. A node of an earlier release doesn't know such tools; then it is left to
// the next up.
func createTool(ctx context.Context, admin, c *client.Client) (made bool, err error) {
	if _, err = c.GetTool(ctx, summarizeID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	_, err = c.PutTool(ctx, summarizeID, client.Tool{
		Kind: "agent", Description: "Summarises a text in one short paragraph.", Config: json.RawMessage(`{"agent_id":"` + summarizerID + `"}`),
	})
	if fault.Is(err, fault.InvalidRequest) || fault.Is(err, fault.UnsupportedCapability) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	t, err := admin.GetTenant(ctx, node.DefaultTenantID)
	if err != nil || t.Entitlements.ToolIDsAllowed == nil || slices.Contains(t.Entitlements.ToolIDsAllowed, summarizeID) {
		return true, err
	}
	var u client.TenantUpdate
	u.Entitlements.ToolIDsAllowed = client.Some(append(t.Entitlements.ToolIDsAllowed, summarizeID))
	_, err = admin.UpdateTenant(ctx, node.DefaultTenantID, u)
	return true, err
}
