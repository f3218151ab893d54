package node

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// checkEditedInput checks the input of an approval against the current schema of its tool.
func (n *Node) checkEditedInput(ctx context.Context, tenantID, toolID string, input json.RawMessage) error {
	if _, shallow := tool.Line(input); !shallow {
		return fault.Invalid("resolve.input", "The input is nested too deep.")
	}
	t, _, err := n.w.catalog.GetTool(ctx, storage.Read{}, tenantID, toolID)
	if fault.Is(err, fault.NotFound) {
		return fault.Invalid("resolve.input", "The input can't be checked, because the call's tool no longer exists.")
	}
	if err != nil {
		return err
	}
	if err := n.w.tools.CheckInput(t, input); err != nil {
		return fault.Invalid("resolve.input", "%s", fault.Of(err).Message)
	}
	return nil
}
