package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/runcompare"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// findOffer returns the offer that --against names, if runs may be repeated there.
func (s *session) findOffer(ctx context.Context) (*client.CatalogEntry, error) {
	organization, agentID, ok := strings.Cut(s.against, "/")
	if !ok || organization == "" || agentID == "" {
		return nil, cli.UsageError("invalid --against %q: must be ORG/AGENT", s.against)
	}
	e, err := s.c.GetCatalogEntry(ctx, organization, agentID)
	switch name := cli.ShellQuote(s.against); {
	case err != nil:
		return nil, err
	case e.Accepted == nil || e.State == "price_changed":
		return nil, cli.Fail(cli.ExitConflict, fmt.Errorf("can't replay against offer %s: your tenant has not accepted its "+
			"current terms", name),
			"a tenant administrator can accept the terms: agentos offers use "+name)
	case !e.Terms.Repeatable || !e.Accepted.Repeatable:
		return nil, cli.Fail(cli.ExitConflict, fmt.Errorf("can't replay against offer %s: the offer must be marked as "+
			"repeatable (safe to run twice)", name),
			"once the seller has marked the offer as repeatable, accept it again: agentos offers use "+name)
	}
	return e, nil
}

// confirm shows the most that so many runs can be charged, and asks for --yes-really.
func (s *session) confirm(ctx context.Context, agentID string, runs int) error {
	if own, err := s.c.GetAgent(ctx, agentID); err == nil && own.PolicyID != "" {
		s.a.Say("warning: the inputs are redacted by the offer's route, and not by the agent's ruleset %s", own.PolicyID)
	}
	accepted := s.offer.Accepted // the seller may raise its price up to these at any time
	most := float64(runs) * max(accepted.CapUSD, accepted.PerRunUSD)
	if s.maxCostUSD != nil {
		most = min(most, *s.maxCostUSD)
	}
	s.a.Say("up to %d runs will be sent to %s, which may charge at most %s USD",
		runs, cli.Escape(s.offer.Organization), formatCost(most))
	if !s.confirmed {
		return cli.Fail(cli.ExitUsage, errors.New("confirmation required; no runs were sent"), "add --yes-really to confirm")
	}
	return nil
}

// forward sends the input of source to the offer, with all restrictions of its request.
func (s *session) forward(ctx context.Context, c *client.Client, source *client.Run, limit *float64) (runID string, err error) {
	if source.ConversationID != "" {
		earlier := c.Runs(client.RunFilter{ConversationID: source.ConversationID, To: source.CreatedAt})
		for page, err := range earlier.Pages(ctx) {
			if err != nil {
				return "", err
			}
			if len(page.Items) > 0 {
				return "", fault.New(fault.Conflict,
					"The run can't be replayed at a peer because it depends on earlier messages in its conversation.")
			}
		}
	}
	req := source.Request()
	// The run is no turn, and the partner learns nothing about the original's user.
	req.Conversation, req.Context = nil, &client.RunContext{Labels: map[string]string{runcompare.Label: source.ID}}
	// With a time-out alone, the run doesn't wait for people beyond it.
	req.Options.MaxWaitMS, req.Options.Priority, req.Options.StreamEvents = 0, "", new(false)
	req.Options.MaxCostUSD = lower(req.Options.MaxCostUSD, limit)
	for above := source; above.ParentRunID != ""; { // a child's request doesn't show the limit that it inherits
		if above, err = c.GetRun(ctx, above.ParentRunID); client.Is(err, fault.NotFound) {
			return "", fault.New(fault.Conflict,
				"The run can't be replayed at a peer: its parent run, which may have forbidden forwarding, no longer exists.")
		} else if err != nil {
			return "", err
		}
		req.Options.MaxHops = lower(req.Options.MaxHops, above.Options.MaxHops)
	}
	if hops := req.Options.MaxHops; hops != nil && *hops == 0 {
		return "", fault.New(fault.Conflict,
			"The run can't be replayed at a peer: forwarding is disabled for the run (max_hops is 0).")
	}
	if own := source.Options.MaxCostUSD; own != nil && *own < s.offer.Terms.PerRunUSD {
		return "", fault.New(fault.Conflict, "The run can't be replayed at a peer: the offer's price exceeds the run's max_cost_usd.")
	}
	if namesOwnTools(req.Tooling) {
		return "", fault.New(fault.Conflict,
			"The run can't be replayed at a peer: the peer can't enforce the run's tooling restrictions.")
	}
	return c.ForwardRun(ctx, s.offer.Organization, s.offer.AgentID, req)
}

// namesOwnTools reports whether t restricts more than built-in tools. Such ids mean nothing to a
// seller, which may refuse them, but only after it has received the input.
func namesOwnTools(t *client.Tooling) bool {
	if t == nil {
		return false
	}
	others := slices.Concat(t.Denymap, t.RequireApproval)
	for _, builtin := range tool.Builtins() {
		others = slices.DeleteFunc(others, func(toolID string) bool { return toolID == builtin.ID })
	}
	return t.Allowlist != nil || t.ApproveAll || len(others) > 0
}

// lower returns the lower of two limits, of which nil is none.
func lower[T cmp.Ordered](a, b *T) *T {
	if a == nil || b != nil && *b < *a {
		return b
	}
	return a
}
