package run

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// A reversible ruleset restores values in a model's answer before it is known where the answer goes.
// The journal lists them, so that they can be turned into placeholders again where they must not go.

// WithPlaceholders returns text with the placeholders in place of the restored values.
func WithPlaceholders(text string, restored []model.Restored) string {
	longestFirst := slices.SortedStableFunc(slices.Values(restored), func(a, b model.Restored) int {
		return cmp.Compare(len(b.Value), len(a.Value))
	})
	var pairs []string
	for _, r := range longestFirst {
		if quoted := rawjson.Quote(r.Value); r.Value != "" {
			pairs = append(pairs, string(quoted[1:len(quoted)-1]), r.Placeholder, r.Value, r.Placeholder)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// outboundHistory returns the earlier turns of a conversation as they may leave for f's current target.
func outboundHistory(f *Forwarding, history []model.Message) []model.Message {
	if f.RulesetFor(f.Target()) == "" {
		return history
	}
	history = slices.Clone(history)
	for i := range history {
		if m := &history[i]; len(m.Restored) > 0 {
			m.Content = WithPlaceholders(m.Content, m.Restored)
		}
	}
	return history
}

// prepareConcealed prepares a child again, with another text. The values that remain in it are checked
// again, because the child may be placed elsewhere this time.
func (s *Service) prepareConcealed(ctx context.Context, by *Assignment, spanID string, c *Child, text string) error {
	c.Text = text
	c.Restored = slices.DeleteFunc(slices.Clone(c.Restored), func(r model.Restored) bool {
		return strings.Contains(text, r.Placeholder)
	})
	return s.PrepareChild(ctx, by, spanID, c)
}

// concealedInput returns the text of a placed child with placeholders for the restored values that
// it must not get. That is all of them if its route redacts. If it runs here, it is those that it
// would pass on to a model or to tool.http.fetch.
func (s *Service) concealedInput(ctx context.Context, a *CreateArgs, c *Child) (string, error) {
	switch {
	case len(c.Restored) == 0, a.Forwarding != nil && !a.Forwarding.Redacts():
		return c.Text, nil
	case a.Forwarding != nil || s.rulesets == nil:
		return WithPlaceholders(c.Text, c.Restored), nil
	}
	var child *agent.Agent
	var policyID string
	var passesOn bool // the input goes to the open web or to another agent without a model's call
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		tenant, err := s.commands.tenants.Tenant(r, a.TenantID)
		if err != nil {
			return err
		}
		if child, err = s.commands.agents.Agent(r, a.TenantID, a.AgentID); err != nil {
			return err
		}
		policyID, passesOn = cmp.Or(child.PolicyID, tenant.DefaultPolicyID), child.OnlyTool == policy.FetchTool
		if child.OnlyTool == "" {
			return nil
		}
		only, err := s.commands.agents.Tool(r, a.TenantID, child.OnlyTool)
		if fault.Is(err, fault.NotFound) { // built in, or one of a server's
			return nil
		}
		passesOn = err == nil && only.Kind == agent.KindAgent
		return err
	})
	switch {
	case err != nil:
		return "", err
	case passesOn:
		return WithPlaceholders(c.Text, c.Restored), nil
	case child.OnlyTool != "":
		return c.Text, nil
	}
	rules, err := s.rulesets.Compiled(ctx, a.TenantID, policyID)
	if err != nil {
		return "", err
	}
	seen := WithPlaceholders(rules.Redact(c.Text), c.Restored) // has a placeholder for each value that passes
	passing := slices.DeleteFunc(slices.Clone(c.Restored), func(r model.Restored) bool {
		return !strings.Contains(seen, r.Placeholder)
	})
	return WithPlaceholders(c.Text, passing), nil
}
