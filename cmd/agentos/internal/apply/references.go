package apply

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// nounServer stands for all tools that an MCP server offers.
const nounServer = "server"

// runRequest is the run_request of a schedule.
type runRequest struct {
	AgentID string `json:"agent_id"`
	client.RunCreate
}

// needs returns the objects that a definition refers to.
func needs(noun string, definition members) (refs []name) {
	add := func(noun string, ids ...string) {
		for _, id := range ids {
			if id != "" {
				refs = append(refs, name{noun, id})
			}
		}
	}
	switch raw := definition.encode(); noun {
	case nounTool:
		if t := decoded[client.Tool](raw); t.Kind == "agent" {
			add(nounAgent, parseMembers(t.Config).text("agent_id"))
		}
	case nounAgent:
		a := decoded[client.Agent](raw)
		add(nounTool, append(a.ToolIDs, a.OnlyTool)...)
		add(nounRuleset, a.PolicyID)
	case nounRoute:
		r := decoded[client.Route](raw)
		add(nounRuleset, r.Redact)
		for _, t := range r.Targets {
			if t.Redact != nil {
				add(nounRuleset, *t.Redact)
			}
			if t.Local {
				add(nounAgent, r.Match.AgentID)
			}
		}
	case nounSchedule:
		req := decoded[runRequest](decoded[client.Schedule](raw).RunRequest)
		if add(nounAgent, req.AgentID); req.Tooling != nil {
			add(nounTool, req.Tooling.RequireApproval...)
		}
	case nounWebhook:
		add(nounAgent, decoded[client.Webhook](raw).AgentIDs...)
	}
	return refs
}

// providers maps what can be referred to to an object that provides it.
type providers map[name]name

// add records that an object provides itself, and what else it stands for: an MCP server its tools, and
// a route the agent for which it leads only to partners.
func (p providers) add(n name, definition members) {
	p[n] = n
	switch {
	case n.noun == nounTool && definition.text("kind") == "mcp":
		p[name{nounServer, n.id}] = n
	case n.noun == nounRoute:
		r := decoded[client.Route](definition.encode())
		if r.Match.AgentID != "" && !slices.ContainsFunc(r.Targets, func(t client.RouteTarget) bool { return t.Local }) {
			p[name{nounAgent, r.Match.AgentID}] = n
		}
	}
}

// find returns the object that provides ref.
func (p providers) find(ref name) (name, bool) {
	by, found := p[ref]
	for server := ref.id; !found && ref.noun == nounTool && strings.Contains(server, "."); {
		server = server[:strings.LastIndexByte(server, '.')]
		by, found = p[name{nounServer, server}]
	}
	return by, found
}
