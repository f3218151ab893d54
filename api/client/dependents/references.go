package dependents

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// The kinds of objects.
const (
	kindAgent    = "agent"
	kindGrant    = "grant"
	kindModel    = "model"
	kindOffer    = "offer"
	kindRoute    = "route"
	kindRuleset  = "ruleset"
	kindSchedule = "schedule"
	kindTier     = "tier"
	kindTool     = "tool"
	kindWebhook  = "webhook"
	// kindServer stands for all tools that an MCP server offers.
	kindServer = "server"
)

// Object identifies an object that other objects can refer to.
type Object = Dependent

// agentRequest has the references in a schedule's run_request and in the config of an agent tool.
type agentRequest struct {
	AgentID string         `json:"agent_id"`
	Tooling client.Tooling `json:"tooling"`
}

// References returns the tenant's objects that a definition refers to.
func References(kind string, definition json.RawMessage) (refs []Object) {
	add := func(kind string, ids ...string) {
		for _, id := range ids {
			if id != "" {
				refs = append(refs, Object{kind, id})
			}
		}
	}
	switch kind {
	case kindTool:
		if t := decoded[client.Tool](definition); t.Kind == "agent" {
			add(kindAgent, decoded[agentRequest](t.Config).AgentID)
		}
	case kindAgent:
		a := decoded[client.Agent](definition)
		add(kindTool, append(a.ToolIDs, a.OnlyTool)...)
		add(kindRuleset, a.PolicyID)
	case kindRoute:
		r := decoded[client.Route](definition)
		add(kindRuleset, r.Redact)
		for _, t := range r.Targets {
			if t.Redact != nil {
				add(kindRuleset, *t.Redact)
			}
			if t.Local {
				add(kindAgent, r.Match.AgentID)
			}
		}
	case kindSchedule:
		req := decoded[agentRequest](decoded[client.Schedule](definition).RunRequest)
		add(kindAgent, req.AgentID)
		add(kindTool, req.Tooling.RequireApproval...)
	case kindWebhook:
		add(kindAgent, decoded[client.Webhook](definition).AgentIDs...)
	case kindGrant:
		for _, o := range decoded[client.GrantDefinition](definition).Offers {
			add(kindAgent, o.AgentID)
		}
	case kindOffer:
		add(kindAgent, decoded[client.Offer](definition).AgentID)
	}
	return refs
}

// Providers maps each target of a reference to an object that provides the target.
type Providers map[Object]Object

// IsServer reports whether tools of a kind offer other tools.
func IsServer(kind string) bool { return kind == "mcp" || kind == "rest" }

// Add records that an object provides itself, and what else the object stands for: an MCP server
// provides its tools, and a route provides the agent for which it leads only to partners.
func (p Providers) Add(o Object, definition json.RawMessage) {
	p[o] = o
	switch {
	case o.Kind == kindTool && IsServer(decoded[client.Tool](definition).Kind):
		p[Object{kindServer, o.ID}] = o
	case o.Kind == kindRoute:
		r := decoded[client.Route](definition)
		isLocal := func(t client.RouteTarget) bool { return t.Local }
		if r.Match.AgentID != "" && !slices.ContainsFunc(r.Targets, isLocal) {
			p[Object{kindAgent, r.Match.AgentID}] = o
		}
	}
}

// Find returns the object that provides ref.
func (p Providers) Find(ref Object) (Object, bool) {
	by, found := p[ref]
	for server := ref.ID; !found && ref.Kind == kindTool && strings.Contains(server, "."); {
		server = server[:strings.LastIndexByte(server, '.')]
		by, found = p[Object{kindServer, server}]
	}
	return by, found
}

// decoded returns as much of raw as fits T.
func decoded[T any](raw json.RawMessage) (v T) {
	_ = json.Unmarshal(raw, &v)
	return v
}
