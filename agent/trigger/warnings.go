package trigger

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// namedTools is how many tools a warning names.
const namedTools = 5

// Warnings returns what is likely a mistake in c itself.
func (c *Config) Warnings() []string {
	alwaysHasID := c.Verify == Standard || c.Verify == Slack || c.Verify == Stripe
	if !c.RetryFailed || !alwaysHasID {
		return nil
	}
	return []string{fmt.Sprintf("event.retry_failed has no effect with verify %s, because it applies only to events "+
		"that have no message ID.", c.Verify)}
}

// Warnings names the personal logins, and the unapproved tools with effects, that an event's text could
// make an agent or the agents that it calls use. A warning is no reason to fail, so it ignores errors.
func Warnings(r storage.Reader, definitions reach.Definitions, tenantID, agentID string, req *run.Request) []string {
	reached, err := reach.Of(r, definitions, tenantID, agentID)
	if err != nil {
		return nil
	}

	var exposed []string
	for _, t := range reached.Unapproved(&req.Tooling, false) {
		exposed = append(exposed, t.ID)
	}

	return append(loginWarnings(agentID, reached.PersonalServers), exposureWarnings(agentID, exposed)...)
}

func exposureWarnings(agentID string, exposed []string) []string {
	if len(exposed) == 0 {
		return nil
	}

	slices.Sort(exposed)
	exposed = slices.Compact(exposed)
	if more := len(exposed) - namedTools; more > 0 {
		exposed = append(exposed[:namedTools], fmt.Sprintf("%d more", more))
	}
	return []string{fmt.Sprintf("Whoever writes an event's text may be able to make %s call %s without approval. "+
		"Require approval for tools that are not idempotent, and use auto_approve for routine calls.",
		agentID, fault.Enumerate(exposed))}
}

// loginWarnings also covers idempotent tools, because reading a person's account discloses it.
func loginWarnings(agentID string, personalServers []string) []string {
	if len(personalServers) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The trigger's runs use your personal login at %s. Whoever has the trigger's secret "+
		"or writes an event's text may be able to make %s use your account.",
		fault.Enumerate(personalServers), agentID)}
}
