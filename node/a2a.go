package node

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/feature"
)

// openOutsideAgents returns the kind of tools a2a, and starts the leader's task that follows their calls.
func (n *Node) openOutsideAgents() *tool.A2A {
	kind := &tool.A2A{Client: n.w.outside, Usable: n.gate(feature.A2ATools)}
	kind.Screen = func(ctx context.Context, tenantID, agentID, text string) error {
		return n.w.runs.ScreenMessage(ctx, tenantID, agentID, text) // runs are opened after tools
	}
	poller := run.NewTaskPoller(n.w.store, n.w.commands.run, kind, n.log.Named("run"))
	n.down.close("tasks of outside agents", poller.Close)
	return kind
}
