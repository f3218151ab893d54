package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolseal"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/eligibility"
)

func (n *Node) openToolSealing() {
	task := toolseal.Start(toolseal.Options{
		Store:      n.w.store,
		Commands:   n.w.commands.toolSeal,
		Seal:       n.toolSeal(),
		CheckKeys:  n.checkSealKeys,
		URLRecords: n.urlRecords,
		Logger:     n.log.Named("tool"),
	})
	n.down.close("sealing of tools", task.Close)
}

// urlRecords implements toolseal.Options.URLRecords.
func (n *Node) urlRecords(tenantIDs []string) []string {
	prefixes := []string{n.w.commands.backend.Prefix()}
	for _, tenantID := range tenantIDs {
		prefixes = append(prefixes, n.w.commands.webhook.Prefix(tenantID))
	}
	return prefixes
}

// toolSeal returns the node's seal key, or nil.
func (n *Node) toolSeal() credential.Seal {
	if seal := n.cluster.credentials.seal; seal != nil {
		return seal
	}
	return nil
}

// checkSealKeys returns an error unless all members are known to have the cluster's seal key.
func (n *Node) checkSealKeys(ctx context.Context) error {
	if err := n.checkOwnSealKey(ctx); err != nil {
		return err
	}

	switch lacking, unknown := n.memberKeys(ctx); {
	case len(lacking) > 0:
		return fmt.Errorf("members lack the cluster's seal key: %s", fault.Enumerate(lacking))
	case len(unknown) > 0:
		return fmt.Errorf("members have not reported whether they have the seal key: %s", fault.Enumerate(unknown))
	}
	return nil
}

// maySealPut is checkSealKeys for a put. A member that is only down must neither hold it up for long,
// nor cause a new secret to be stored unencrypted.
func (n *Node) maySealPut(ctx context.Context) bool {
	if n.checkOwnSealKey(ctx) != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	lacking, _ := n.memberKeys(ctx)
	return len(lacking) == 0
}

func (n *Node) checkOwnSealKey(ctx context.Context) error {
	own, err := n.compareSealKey(ctx)
	if err == nil && own != eligibility.KeyMatches {
		return errors.New("this node lacks the cluster's seal key")
	}
	return err
}

// memberKeys asks the members about their seal keys; see eligibility.Keys.Update.
func (n *Node) memberKeys(ctx context.Context) (lacking, unknown []string) {
	if n.cluster.transport == nil {
		return nil, nil
	}
	return n.eligibility.keys.Update(n.cluster.membership.Setups(ctx))
}

// storedAgents reaches outside agents for the leader's poller, which reads their tools in stored form.
type storedAgents struct {
	kind *tool.A2A
	seal credential.Seal
}

// Poll implements reconcile.OutsideAgents.
func (a storedAgents) Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) agent.TaskStatus {
	t = agent.OpenTool(a.seal, t)
	if agent.CheckOpen(t) != nil {
		return agent.TaskStatus{Unreachable: true}
	}
	return a.kind.Poll(ctx, t, state)
}

// Cancel implements reconcile.OutsideAgents.
func (a storedAgents) Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) agent.TaskStatus {
	t = agent.OpenTool(a.seal, t)
	if agent.CheckOpen(t) != nil {
		return agent.TaskStatus{CancelAgain: true}
	}
	return a.kind.TryCancel(ctx, t, state, ifOpen)
}
