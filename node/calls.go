package node

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// A tool can change while one of its calls waits. These functions compare a call with the tool's
// current definition.

// checkEditedInput checks the input of an approval against the current schema of its tool.
func (n *Node) checkEditedInput(ctx context.Context, tenantID, toolID string, input, original json.RawMessage) error {
	if _, shallow := tool.Line(input); !shallow {
		return fault.Invalid("resolve.input", "resolve.input is nested too deeply.")
	}
	t, _, err := n.w.catalog.GetTool(ctx, storage.Read{}, tenantID, toolID)
	if fault.Is(err, fault.NotFound) {
		return fault.Invalid("resolve.input",
			"Failed to validate the edited arguments (resolve.input) because the tool no longer exists.")
	}
	if err != nil {
		return err
	}
	if input, err = t.Bind.Keep(t.ResolveAliases(input), original); err == nil {
		err = n.w.tools.CheckInput(t, input)
	}
	if err != nil {
		return fault.Invalid("resolve.input", "%s", fault.Of(err).Message)
	}
	return nil
}

// stillServed reports whether the run would leave the call to the same tool workers now.
func (n *Node) stillServed(ctx context.Context, a *run.Assignment, c run.QueuedCall) (bool, error) {
	tenant, err := n.w.directory.Tenant(ctx, a.TenantID)
	if err != nil {
		return false, err
	}
	_, defined, err := a.Agent(ctx, n.w.catalog)
	if err != nil {
		return false, err
	}
	for _, t := range tool.Allowed(defined, tenant.Entitlements.ToolIDsAllowed, nil, nil) {
		if t.ID == c.ToolID {
			served, _ := tool.ServedBy(&t)
			permitted := c.Approved || n.approvalRules.Permits(&t, c.Input)
			return served.Queue == c.Queue && served.Name == c.Name && permitted, nil
		}
	}
	return false, nil
}
