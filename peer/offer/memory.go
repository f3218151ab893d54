package offer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// consent is what a request does to an offer's consent to share memory.
type consent int

const (
	noConsent consent = iota
	given
	kept
	ended
)

func (r *Request) consent(o *registry.Offer, isNew bool) consent {
	switch {
	case r.ShareMemory:
		return given
	case r.EndSharing && !isNew:
		return ended
	case o.ShareMemory:
		return kept
	}
	return noConsent
}

// checkEndSharing refuses to end the sharing of an offer while a leader might ignore that.
func (r *Request) checkEndSharing(v storage.Reader, peeringID string) error {
	if !r.EndSharing {
		return nil
	}
	o, err := registry.GetOffer(v, peeringID, &registry.Grant{TenantID: r.PartnerTenantID, LocalTenantID: r.TenantID}, r.AgentID)
	if o == nil || !o.ShareMemory {
		return err
	}
	return feature.SharedNamespaces.Require(v)
}

// share applies consent to the offer of a, and warns of the namespaces that the partner's runs lack.
func (c *Commands) share(r storage.Reader, o *registry.Offer, a *agent.Agent, consent consent) (warnings []string, err error) {
	o.ShareMemory = consent == given || consent == kept
	if !o.ShareMemory || !feature.SharedNamespaces.Enabled(r) {
		o.SharedNamespaces = nil
		return nil, nil
	}
	used, err := c.sharedNamespaces(r, a)
	if consent == given || o.SharesAnyNamespace() { // the upgrade had no room for it
		o.SharedNamespaces = used
		return nil, err
	}
	if used = slices.DeleteFunc(used, func(name string) bool { return slices.Contains(o.SharedNamespaces, name) }); len(used) > 0 {
		warnings = append(warnings, fmt.Sprintf("The partner's runs can't use the tools that share the memory namespaces "+
			"%s; allow them with --share-memory.", strings.Join(used, ", ")))
	}
	return warnings, err
}

// sharedNamespaces returns the namespaces that a, and the agents that it calls, share with other runs.
// The list is sorted, and never nil.
func (c *Commands) sharedNamespaces(r storage.Reader, a *agent.Agent) ([]string, error) {
	all := []string{}
	_, err := c.reach(r, a.TenantID, []*agent.Agent{a}, func(r storage.Reader, one *agent.Agent) (bool, error) {
		own, err := c.ownNamespaces(r, one)
		all = append(all, own...)
		return false, err
	})
	slices.Sort(all)
	return slices.Compact(all), err
}

// recordNamespaces limits each consent that names no namespaces to those that its agent shares now.
// Nothing may block the upgrade: an agent that can't be read gives no consent, and an offer that the
// command has no room for stays as it is until it is next changed.
func (c *Commands) recordNamespaces(tx storage.Tx) error {
	offers, err := registry.ListOffers(tx, "")
	offers = slices.DeleteFunc(offers, func(o registry.Offer) bool { return !o.SharesAnyNamespace() })
	leader.Batch(tx, len(offers), func(i int) error {
		o := &offers[i]
		o.SharedNamespaces = []string{}
		if a, err := c.agents.Agent(tx, o.TenantID, o.AgentID); err == nil {
			o.SharedNamespaces, _ = c.sharedNamespaces(tx, a)
		}
		return o.Save(tx)
	})
	return err
}

// newScopes returns the scopes that g gains for runs of a. others are g's other agents. It refuses a
// request that would share memory without consent.
func (c *Commands) newScopes(
	r storage.Reader, g *registry.Grant, a *agent.Agent, others []*agent.Agent, consent consent,
) (added []tenancy.Scope, warnings []string, err error) {
	searches, err := c.reach(r, g.LocalTenantID, []*agent.Agent{a}, c.hasSearch)
	added = missingScopes(g, a, searches)
	if err != nil || consent == given {
		return added, nil, err
	}
	// The grant's scopes also hold for its other agents, which may have no offer to limit them.
	opensOthers := hasMemory(added) && g.Agents == nil
	if hasMemory(added) && !opensOthers {
		if opensOthers, err = c.reach(r, g.LocalTenantID, others, c.sharesMemory); err != nil {
			return nil, nil, err
		}
	}
	if consent != noConsent {
		if opensOthers {
			added = slices.DeleteFunc(added, isMemory)
			warnings = []string{"Memory scopes were not added to the grant because they would also apply to its other agents; " +
				"add them with --share-memory."}
		}
		return added, warnings, nil
	}
	shares, err := c.sharesMemory(r, a)
	if err == nil && !shares && (hasMemory(added) || hasMemory(g.Scopes)) {
		shares, err = c.reach(r, g.LocalTenantID, []*agent.Agent{a}, c.sharesMemory)
	}
	if err == nil && (shares || opensOthers) {
		err = fault.New(fault.Conflict,
			"Cannot offer the agent: the buyer could read and overwrite the memory of other runs. Isolate the memory of each "+
				"agent that the buyer can reach: set memory_owner to \"partner\", \"user\" or \"run\", and set \"bind\" on memory "+
				"search tools. To share memory instead, use --share-memory.").
			With("field", "offer.share_memory")
	}
	return added, nil, err
}

func isMemory(s tenancy.Scope) bool { return s == tenancy.MemoryRead || s == tenancy.MemoryWrite }

func hasMemory(scopes []tenancy.Scope) bool { return slices.ContainsFunc(scopes, isMemory) }

// searchesOf returns a's tools of kind search.
func (c *Commands) searchesOf(r storage.Reader, a *agent.Agent) (searches []*agent.Tool, err error) {
	for _, toolID := range a.ToolIDs {
		t, err := c.agents.Tool(r, a.TenantID, toolID)
		if err == nil && t.Kind == agent.KindSearch {
			searches = append(searches, t)
		} else if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
	}
	return searches, nil
}

func (c *Commands) hasSearch(r storage.Reader, a *agent.Agent) (bool, error) {
	searches, err := c.searchesOf(r, a)
	return len(searches) > 0, err
}

// ownNamespaces returns the namespaces that a's own tools share with other runs.
func (c *Commands) ownNamespaces(r storage.Reader, a *agent.Agent) (names []string, err error) {
	tools, err := c.searchesOf(r, a)
	if tool.SharesMemory(a) {
		tools = append(tools, &agent.Tool{ID: tool.KVGet})
	}
	for _, t := range tools {
		if tool.Shares(a, t) {
			names = append(names, tool.SharedNamespace(a, t))
		}
	}
	return names, err
}

// sharesMemory reports whether a's callers would use the same memory.
func (c *Commands) sharesMemory(r storage.Reader, a *agent.Agent) (bool, error) {
	names, err := c.ownNamespaces(r, a)
	return len(names) > 0, err
}

// reach reports whether is holds for one of the agents, or for one that they call at any depth. A called
// agent has the scopes of its caller.
func (c *Commands) reach(
	r storage.Reader, tenantID string, agents []*agent.Agent, is func(storage.Reader, *agent.Agent) (bool, error),
) (bool, error) {
	seen := make(map[string]bool) // by tool id
	for ; len(agents) > 0; agents = agents[1:] {
		if found, err := is(r, agents[0]); found || err != nil {
			return found, err
		}
		for _, toolID := range agents[0].ToolIDs {
			if seen[toolID] {
				continue
			}
			seen[toolID] = true
			var called *agent.Agent
			t, err := c.agents.Tool(r, tenantID, toolID)
			if err == nil && tool.AgentOf(t) != "" {
				called, err = c.agents.Agent(r, tenantID, tool.AgentOf(t))
			}
			if err != nil && !fault.Is(err, fault.NotFound) {
				return false, err
			}
			if err == nil && called != nil {
				agents = append(agents, called)
			}
		}
	}
	return false, nil
}
