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

// ResolveAgent checks that the tenant may send runs to the agent that name stands for: it has accepted
// the offer or, if there is none, a route leads there. It returns what a request must name to reach
// that agent and no other: the id, and the organisation unless the id is enough.
func ResolveAgent(ctx context.Context, c *client.Client, name AgentName) (AgentName, error) {
	if name.Organization == "" {
		return name, nil
	}

	offer, err := acceptedOffer(ctx, c, name)
	if err != nil {
		return AgentName{}, err
	}

	// Only an accepted offer has a route for every run. Without one, a run that names its
	// organisation would leave unredacted.
	if offer != nil {
		name.Organization = offer.Organization

		me, err := c.WhoAmI(ctx)
		if err != nil {
			return AgentName{}, err
		}
		own := organizationOf(ctx, c, me)

		// This organisation's name doesn't tell a seller among its tenants from the buyer's own agent.
		foreign := own != "" && own != name.Organization
		if foreign && slices.Contains(me.Auth.Scopes, "runs:forward") {
			return name, nil
		}
	}

	return AgentName{ID: name.ID}, requireOnlyHost(ctx, c, name, offer != nil)
}

// ResolveAgentID is like ResolveAgent for a request that can't name an organisation. An id that
// also leads to another agent is a conflict.
func ResolveAgentID(ctx context.Context, c *client.Client, text string) (string, error) {
	name, err := ParseAgentName(text)
	if err != nil || name.Organization == "" {
		return name.ID, err
	}

	offer, err := acceptedOffer(ctx, c, name)
	if err != nil {
		return "", err
	}

	if offer != nil {
		name.Organization = offer.Organization
	}
	return name.ID, requireOnlyHost(ctx, c, name, offer != nil)
}

// acceptedOffer returns the offer with this name, or nil if none is known. One that the tenant has
// not accepted is an error.
func acceptedOffer(ctx context.Context, c *client.Client, name AgentName) (*client.CatalogEntry, error) {
	offer, err := c.GetCatalogEntry(ctx, name.Organization, name.ID)

	switch {
	case fault.Is(err, fault.NotFound), fault.Is(err, fault.Unavailable):
		return nil, nil
	case fault.Is(err, fault.Forbidden):
		return nil, WithHint(err, "this key can't see who runs an agent; use its id, "+ShellQuote(name.ID))
	case err != nil:
		return nil, err
	case offer.Accepted == nil:
		return nil, Fail(ExitNotFound, fmt.Errorf("the offer %s has not been accepted", Escape(name.String())),
			name.AcceptOfferHint())
	}
	return offer, nil
}

// requireOnlyHost returns an error unless all runs of name's id go to its organisation.
func requireOnlyHost(ctx context.Context, c *client.Client, name AgentName, offered bool) error {
	var hosts []client.Host
	agent, err := c.GetAgent(ctx, name.ID)
	if err == nil {
		hosts = agent.HostedBy
	} else if !fault.Is(err, fault.NotFound) {
		return err
	}

	local := err == nil && len(hosts) == 0
	isNamed := func(h client.Host) bool { return h.Organization == name.Organization }
	hosted := slices.ContainsFunc(hosts, isNamed)
	shared := slices.ContainsFunc(hosts, func(h client.Host) bool { return !isNamed(h) })

	switch {
	case local && !offered:
		missing := fmt.Errorf("%s offers no agent %s to this tenant", Escape(name.Organization), Escape(name.ID))
		return Fail(ExitNotFound, missing, "to name the tenant's own agent, use its id, "+ShellQuote(name.ID))
	case !local && !hosted:
		missing := fmt.Errorf("no offer or route leads to agent %s at %s", Escape(name.ID), Escape(name.Organization))
		return Fail(ExitNotFound, missing, "agentos offers list and agentos agents list show what can be run")
	case local || shared:
		ambiguous := fmt.Errorf("can't restrict this request to %s: the id %s also leads to another agent",
			Escape(name.String()), Escape(name.ID))
		return Fail(ExitConflict, ambiguous, "to let the routes choose, use the id alone; agentos routes list shows them")
	}
	return nil
}
