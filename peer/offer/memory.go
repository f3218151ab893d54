package offer

import (
	"slices"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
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

// share applies consent to an offer. used are the namespaces that its agent shares now.
func share(o *registry.Offer, used []string, consent consent) {
	o.ShareMemory = consent == given || consent == kept

	switch {
	case !o.ShareMemory:
		o.SharedNamespaces = nil
	case consent == given || o.SharesAnyNamespace(): // the upgrade had no room for it
		o.SharedNamespaces = used
	}
}

// newScopes returns the scopes that g gains for runs under o. It refuses a request that would share
// memory without consent.
func (c *Commands) newScopes(
	r storage.Reader, g *registry.Grant, o *registry.Offer, reached *reach.Set, consent consent,
) (added []tenancy.Scope, warnings []string, err error) {
	added = missingScopes(g, o, reached, consent)
	if consent == given {
		return added, nil, nil
	}

	// The grant's scopes also hold for its other agents, which may have no offer to limit them.
	opensOthers := hasMemory(added) && g.Agents == nil
	if hasMemory(added) && !opensOthers {
		otherIDs := slices.DeleteFunc(slices.Clone(g.Agents), func(agentID string) bool { return agentID == o.AgentID })
		others, err := reach.Of(r, c.agents, g.LocalTenantID, otherIDs...)
		if err != nil {
			return nil, nil, err
		}
		opensOthers = len(others.SharedNamespaces()) > 0
	}

	if consent != noConsent {
		if opensOthers {
			added = slices.DeleteFunc(added, registry.IsMemoryScope)
			warnings = []string{"Memory scopes were not added to the grant because they would also apply to its other agents; " +
				"add them with --share-memory."}
		}
		return added, warnings, nil
	}

	usesIncluded := o.IncludesPrivateMemory() && slices.ContainsFunc(reached.Memory, func(m reach.Memory) bool {
		return m.AgentID == o.AgentID || m.Search
	})
	granted := usesIncluded || hasMemory(added) || hasMemory(g.Scopes)
	shares := slices.ContainsFunc(reached.Memory, func(m reach.Memory) bool {
		return m.SharedNamespace != "" && (granted || m.AgentID == o.AgentID)
	})
	if shares || opensOthers {
		err = fault.New(fault.Conflict,
			"Cannot offer the agent: the buyer could read and overwrite the memory of other runs. Isolate the memory of each "+
				"agent that the buyer can reach: set memory_owner to \"partner\", \"user\" or \"run\", and set \"bind\" on memory "+
				"search tools. To share memory instead, use --share-memory.").
			With("field", "offer.share_memory")
	}
	return added, nil, err
}

func hasMemory(scopes []tenancy.Scope) bool {
	return slices.ContainsFunc(scopes, registry.IsMemoryScope)
}
