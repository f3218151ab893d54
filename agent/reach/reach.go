// Package reach says what the runs of an agent can reach through its tools, and through the agents
// that it calls at any depth: memory, their caller's identity, and agents elsewhere.
//
// A called agent works for the same caller with the same rights. So offers, warnings and the rules
// for resuming all ask Of, and none of them looks at an agent's own tools alone.
package reach

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Definitions reads agents and tools. *agent.Commands implements it.
type Definitions interface {
	Agent(r storage.Reader, tenantID, agentID string) (*agent.Agent, error)
	StoredTools(r storage.Reader, tenantID, toolID string) ([]agent.Tool, error)
}

// Set is what some agents of one tenant can reach.
type Set struct {
	// Agents has the first agents, and then all that they call, each once.
	Agents []Agent
	// Tools has the ids of their tools, and of the servers that those belong to.
	Tools map[string]bool
	// Memory has each use of memory by one of the agents.
	Memory []Memory
	// Effects has each use of a tool that isn't idempotent by one of the agents, apart from calls of agents.
	Effects []Effect
	// UsesPrincipal is set if a tool is told the principal that has created the run, or uses its login.
	UsesPrincipal bool
	// PersonalServers has the ids of the MCP servers that are called with that principal's own login.
	PersonalServers []string
	// NeedsUser is set if a tool fails in a run that names no user.
	NeedsUser bool
}

// Agent is an agent that is reached.
type Agent struct {
	ID string
	// Defined is false if the tenant has no such agent, so that only a supplier can execute it.
	Defined bool
	// Organizations are those that the tools which call it name as its executor.
	Organizations []string
}

// Effect is an agent's use of a tool whose calls may have effects in other systems.
type Effect struct {
	AgentID string
	Tool    *agent.Tool
}

// Memory is an agent's use of memory through one tool.
type Memory struct {
	AgentID string
	// Scope is what a partner's run needs for it.
	Scope  tenancy.Scope
	Search bool
	// SharedNamespace is the namespace if all callers use the same one, and "" for private memory.
	SharedNamespace string
	// MixesUsers is set if the users of one tenant can read what each other's runs have stored.
	MixesUsers bool
}

// Of returns what the tenant's agents can reach. Tools that don't exist reach nothing.
func Of(r storage.Reader, definitions Definitions, tenantID string, agentIDs ...string) (*Set, error) {
	w := walk{
		Set: Set{Tools: map[string]bool{}}, store: r, definitions: definitions, tenantID: tenantID,
		positions: map[string]int{}, resolved: map[string][]agent.Tool{},
	}
	for _, agentID := range agentIDs {
		w.addAgent(agentID, "")
	}

	for i := 0; i < len(w.Agents); i++ { // each visit may append more
		if err := w.visit(i); err != nil {
			return nil, err
		}
	}
	return new(w.Set), nil
}

// HasAgent reports whether the agent is reached.
func (s *Set) HasAgent(agentID string) bool {
	return slices.ContainsFunc(s.Agents, func(a Agent) bool { return a.ID == agentID })
}

// Unapproved returns the tools with effects that a run with this tooling may call without a person's
// approval. A tool with auto_approve is among them if byRule is set.
func (s *Set) Unapproved(tooling *run.Tooling, byRule bool) (tools []*agent.Tool) {
	for _, e := range s.Effects {
		t := e.Tool
		leftOut := e.AgentID == s.Agents[0].ID && tooling.Allowlist != nil && !t.In(tooling.Allowlist)
		passesByRule := byRule && len(t.AutoApprove) > 0
		guardedByTool := t.Approval == agent.Always && !passesByRule
		guardedByRun := tooling.ApproveAll || t.In(tooling.RequireApproval)

		if !leftOut && !t.In(tooling.Denymap) && !guardedByTool && !guardedByRun {
			tools = append(tools, t)
		}
	}
	return tools
}

// SharedNamespaces returns the namespaces that all callers share. The list is sorted, and never nil.
func (s *Set) SharedNamespaces() []string {
	names := []string{}
	for _, m := range s.Memory {
		if m.SharedNamespace != "" {
			names = append(names, m.SharedNamespace)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// walk is a breadth-first search that reads each agent and each tool once.
type walk struct {
	Set
	store       storage.Reader
	definitions Definitions
	tenantID    string
	positions   map[string]int // in Agents, by id
	resolved    map[string][]agent.Tool
}

func (w *walk) addAgent(agentID, organization string) {
	if _, known := w.positions[agentID]; !known {
		w.positions[agentID] = len(w.Agents)
		w.Agents = append(w.Agents, Agent{ID: agentID})
	}

	a := &w.Agents[w.positions[agentID]]
	if organization != "" && !slices.Contains(a.Organizations, organization) {
		a.Organizations = append(a.Organizations, organization)
	}
}

func (w *walk) visit(position int) error {
	a, err := w.definitions.Agent(w.store, w.tenantID, w.Agents[position].ID)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	w.Agents[position].Defined = true

	for _, toolID := range a.ToolIDs {
		tools, err := w.resolve(toolID)
		if err != nil {
			return err
		}
		for i := range tools {
			w.addTool(a, &tools[i])
		}
	}
	return nil
}

// resolve returns the tools that an id stands for, which are several for a server.
func (w *walk) resolve(toolID string) ([]agent.Tool, error) {
	if isKV(toolID) || toolID == tool.HTTPFetch { // built-in tools aren't stored
		return []agent.Tool{{ID: toolID}}, nil
	}
	if tools, known := w.resolved[toolID]; known {
		return tools, nil
	}

	tools, err := w.definitions.StoredTools(w.store, w.tenantID, toolID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}

	w.resolved[toolID] = tools
	return tools, nil
}

func (w *walk) addTool(a *agent.Agent, t *agent.Tool) {
	w.Tools[t.ID] = true
	if t.Server != "" {
		w.Tools[t.Server] = true
	}

	w.UsesPrincipal = w.UsesPrincipal || t.SendCaller || binds(t, caller.PrincipalID)
	w.NeedsUser = w.NeedsUser || binds(t, caller.UserID)

	serverID := cmp.Or(t.Server, t.ID)
	if !slices.Contains(w.PersonalServers, serverID) && t.UsesPersonalLogins() {
		w.PersonalServers = append(w.PersonalServers, serverID)
		w.UsesPrincipal = true
	}

	if call := tool.AgentConfigOf(t); call.AgentID != "" {
		w.addAgent(call.AgentID, call.Organization)
	}
	if isKV(t.ID) || t.Kind == agent.KindSearch {
		w.addMemory(a, t)
	} else if !t.Idempotent && t.Kind != tool.KindAgent {
		w.Effects = append(w.Effects, Effect{AgentID: a.ID, Tool: t})
	}
}

func (w *walk) addMemory(a *agent.Agent, t *agent.Tool) {
	m := Memory{AgentID: a.ID, Scope: tenancy.MemoryRead, Search: t.Kind == agent.KindSearch}
	if t.ID == tool.KVPut {
		m.Scope = tenancy.MemoryWrite
	}
	if tool.Shares(a, t) {
		m.SharedNamespace = tool.SharedNamespace(a, t)
	}

	if tool.SearchedNamespace(t) == "" { // no run can write to a named namespace
		perUser := a.MemoryOwner == agent.UserMemory
		boundToPerson := binds(t, caller.UserID) || binds(t, caller.PrincipalID)
		perUserByDefault := a.MemoryOwner == ""

		m.MixesUsers = !perUser && !perUserByDefault && !boundToPerson && a.MemoryOwner != agent.RunMemory
		w.NeedsUser = w.NeedsUser || perUser
	}
	w.Memory = append(w.Memory, m)
}

func isKV(toolID string) bool { return toolID == tool.KVGet || toolID == tool.KVPut }

// binds reports whether one of t's arguments is bound to the source.
func binds(t *agent.Tool, source string) bool {
	for _, bound := range t.Bind {
		if bound == source {
			return true
		}
	}
	return false
}
