package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// AgentName is an agent as the user names it: AGENT, or ORG/AGENT for that of another organisation.
// The API knows agents only by their ids, which several organisations may share.
type AgentName struct {
	Organization string // "" unless it was named
	ID           string
}

// ParseAgentName parses AGENT or ORG/AGENT.
func ParseAgentName(text string) (AgentName, error) {
	organization, agentID, qualified := strings.Cut(text, "/")
	if !qualified {
		return AgentName{ID: text}, nil
	}

	if organization == "" || agentID == "" || strings.Contains(agentID, "/") {
		return AgentName{}, UsageError("invalid agent %q: must be AGENT or ORG/AGENT", text)
	}
	return AgentName{Organization: organization, ID: agentID}, nil
}

// String returns the name in the form that ParseAgentName accepts.
func (n AgentName) String() string { return strings.TrimPrefix(n.Organization+"/"+n.ID, "/") }

// AcceptOfferHint says how to make an offered agent available.
func (n AgentName) AcceptOfferHint() string {
	return "a tenant administrator must first accept the offer: agentos offers use " + ShellQuote(n.String())
}

// RequireAgentIDs refuses ORG/AGENT as the value of a flag that applies to all agents with an id.
func RequireAgentIDs(flag string, values ...string) error {
	for _, text := range values {
		name, err := ParseAgentName(text)
		if err != nil {
			return err
		}

		if name.Organization != "" {
			invalid := fmt.Errorf("invalid %s %q: must be an agent id without an organisation", flag, text)
			hint := fmt.Sprintf("use %s %s, which applies wherever that agent runs", flag, ShellQuote(name.ID))
			return Fail(ExitUsage, invalid, hint)
		}
	}
	return nil
}

// AgentFilter returns the PreRunE of a list that can be filtered by agent, but not by its organisation.
// It reduces ORG/AGENT in *agent to the id, with a warning.
func (a *App) AgentFilter(agent *string) func(*cobra.Command, []string) error {
	return func(*cobra.Command, []string) error {
		name, err := ParseAgentName(*agent)
		if err != nil || name.Organization == "" {
			return err
		}

		a.Say("warning: this list covers every agent with the id %s, wherever it runs", Escape(name.ID))
		*agent = name.ID
		return nil
	}
}

// ResolveAgent checks that the tenant has accepted the offer that ORG/AGENT names. It returns what a
// request must name to reach that agent and no other: the id, and the organisation unless the id is
// enough.
func ResolveAgent(ctx context.Context, c *client.Client, name AgentName) (AgentName, error) {
	if name.Organization == "" {
		return name, nil
	}

	name, err := acceptedOffer(ctx, c, name)
	if err != nil {
		return AgentName{}, err
	}

	me, err := c.WhoAmI(ctx)
	if err != nil {
		return AgentName{}, err
	}

	// This organisation's name doesn't tell a seller among its tenants from the buyer's own agent.
	foreign := me.Organization != "" && me.Organization != name.Organization
	if foreign && slices.Contains(me.Auth.Scopes, "runs:forward") {
		return name, nil
	}

	return AgentName{ID: name.ID}, requireOnlyHost(ctx, c, name)
}

// ResolveAgentID is like ResolveAgent for a request that can't name an organisation. An id that
// also leads to another agent is a conflict.
func ResolveAgentID(ctx context.Context, c *client.Client, text string) (string, error) {
	name, err := ParseAgentName(text)
	if err != nil || name.Organization == "" {
		return name.ID, err
	}

	name, err = acceptedOffer(ctx, c, name)
	if err != nil {
		return "", err
	}

	return name.ID, requireOnlyHost(ctx, c, name)
}

// acceptedOffer returns name as the catalog spells it, or an error unless the tenant has accepted that
// offer. Only an accepted offer has a route for every run. Other routes may match only some runs, and
// a run that names an organisation but matches no route would lack the accepted price.
func acceptedOffer(ctx context.Context, c *client.Client, name AgentName) (AgentName, error) {
	offer, err := c.GetCatalogEntry(ctx, name.Organization, name.ID)

	switch {
	case fault.Is(err, fault.NotFound):
		missing := fmt.Errorf("%s offers no agent %s to this tenant", Escape(name.Organization), Escape(name.ID))
		return AgentName{}, Fail(ExitNotFound, missing,
			"agentos offers list shows the offers; any other agent is named by its id alone, "+
				"and runs in this cluster unless a route matches")
	case fault.Is(err, fault.Forbidden):
		return AgentName{}, WithHint(err, "this key can't see who runs an agent; use its id, "+ShellQuote(name.ID))
	case err != nil:
		return AgentName{}, err
	case offer.Accepted == nil:
		unaccepted := fmt.Errorf("the offer %s has not been accepted", Escape(name.String()))
		return AgentName{}, Fail(ExitNotFound, unaccepted, name.AcceptOfferHint())
	}
	return AgentName{Organization: offer.Organization, ID: name.ID}, nil
}

// requireOnlyHost returns an error if name's id also leads to an agent outside its organisation.
func requireOnlyHost(ctx context.Context, c *client.Client, name AgentName) error {
	agent, err := c.GetAgent(ctx, name.ID)
	if err != nil {
		return err
	}

	local := len(agent.HostedBy) == 0
	shared := slices.ContainsFunc(agent.HostedBy, func(h client.Host) bool { return h.Organization != name.Organization })
	if local || shared {
		ambiguous := fmt.Errorf("can't restrict this request to %s: the id %s also leads to another agent",
			Escape(name.String()), Escape(name.ID))
		return Fail(ExitConflict, ambiguous, "to let the routes choose, use the id alone; agentos routes list shows them")
	}
	return nil
}
