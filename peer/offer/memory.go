package offer

import (
	"slices"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// needs is what the runs under an offer need of its grant.
type needs struct {
	reached *reach.Set
	// scopes are those that the grant lacks, and may get.
	scopes []tenancy.Scope
	// opensOthers says that scopes omits memory scopes, which would open the shared memory of the
	// grant's other agents.
	opensOthers bool
}

// needsOf returns what g lacks for runs under o. consents says that the operator agrees to share memory.
func (c *Commands) needsOf(r storage.Reader, g *registry.Grant, o *registry.Offer, consents bool) (n needs, err error) {
	if n.reached, err = reach.Of(r, c.agents, o.TenantID, o.AgentID); err != nil {
		return n, err
	}
	n.scopes = missingScopes(g, o, n.reached, consents)
	if consents || !hasMemory(n.scopes) {
		return n, nil
	}

	// The grant's scopes also hold for its other agents, which may have no offer to limit them.
	otherIDs := slices.DeleteFunc(slices.Clone(g.Agents), func(agentID string) bool { return agentID == o.AgentID })
	others, err := reach.Of(r, c.agents, g.LocalTenantID, otherIDs...)
	if err != nil {
		return n, err
	}

	n.opensOthers = g.Agents == nil || len(others.SharedNamespaces()) > 0
	if n.opensOthers {
		n.scopes = slices.DeleteFunc(n.scopes, registry.IsMemoryScope)
	}
	return n, nil
}

// derivedScopes returns the scopes that follow from the offers of g.
func (c *Commands) derivedScopes(r storage.Reader, g registry.Grant, offers []*registry.Offer) ([]tenancy.Scope, error) {
	g.Scopes = registry.OfferScopes()
	for _, o := range offers {
		needs, err := c.needsOf(r, &g, o, o.ShareMemory)
		if err != nil {
			return nil, err
		}
		g.Scopes = append(g.Scopes, needs.scopes...)
	}
	return g.Scopes, nil
}

// missingScopes returns the scopes that g lacks for runs under o. Memory is granted only if the agent
// uses it now and the offer doesn't include it, so that no later change of an agent or of g shares any.
func missingScopes(g *registry.Grant, o *registry.Offer, reached *reach.Set, consents bool) []tenancy.Scope {
	needed := registry.OfferScopes()

	// A grant may lack a scope in order to deny the key-value tools of called agents. Repeating an
	// earlier consent doesn't change that.
	forCalledAgents := consents && (o.IncludesPrivateMemory() || !o.ShareMemory)

	for _, scope := range []tenancy.Scope{tenancy.MemoryRead, tenancy.MemoryWrite} {
		grants := func(m reach.Memory) bool {
			included := m.SharedNamespace == "" && o.IncludesPrivateMemory()
			return m.Scope == scope && !included && (m.AgentID == o.AgentID || m.Search || forCalledAgents)
		}
		if !o.MemoryWithdrawn() && slices.ContainsFunc(reached.Memory, grants) {
			needed = append(needed, scope)
		}
	}

	return slices.DeleteFunc(needed, func(s tenancy.Scope) bool { return slices.Contains(g.Scopes, s) })
}

// consents reports whether the command itself agrees to share the memory of o. A request that only
// keeps an earlier consent doesn't.
func (w *grantWriter) consents(o *registry.Offer) bool {
	if w.request != nil {
		return w.request.ShareMemory
	}
	return o.ShareMemory
}

// completeScopes adds the scopes that the offers need. Scopes that a whole definition names are exact,
// and so are those of a paused buyer.
func (w *grantWriter) completeScopes() error {
	derived := w.Grant.Scopes == nil

	for _, o := range w.offers {
		extends := w.partial && w.puts(o.AgentID) && !w.wasPaused
		if !derived && !extends {
			continue
		}
		if slices.Contains(w.planned, o.AgentID) { // it is about to change, and may still need them
			w.next.Scopes = append(w.next.Scopes, memoryScopes(w.former.grant.Scopes)...)
			continue
		}

		consents := o.ShareMemory
		if !derived {
			consents = w.consents(o)
		}
		needs, err := w.needsOf(w.tx, &w.next, o, consents)
		if err != nil {
			return err
		}
		w.next.Scopes = slices.Concat(w.next.Scopes, needs.scopes)
	}
	return nil
}

// checkMemory refuses an offer whose agent shares a namespace that the offer doesn't name. stored may be nil.
func (w *grantWriter) checkMemory(o, stored *registry.Offer) error {
	needs, err := w.needsOf(w.tx, &w.next, o, w.consents(o))
	if err != nil {
		return err
	}

	isNew := stored == nil || stored.ShareMemory != o.ShareMemory
	unnamed := slices.DeleteFunc(needs.reached.SharedNamespaces(), func(name string) bool {
		return slices.Contains(o.SharedNamespaces, name)
	})
	sharesOwn := slices.ContainsFunc(needs.reached.Memory, func(m reach.Memory) bool {
		return m.SharedNamespace != "" && m.AgentID == o.AgentID
	})
	usesIncluded := o.IncludesPrivateMemory() && slices.ContainsFunc(needs.reached.Memory, func(m reach.Memory) bool {
		return m.AgentID == o.AgentID || m.Search
	})
	hasRights := usesIncluded || hasMemory(needs.scopes) || hasMemory(w.next.Scopes)
	sharesCalled := hasRights && len(unnamed) > 0

	var refused bool
	switch {
	case w.request != nil && w.request.settlesSharing(stored):
	case o.ShareMemory:
		refused = len(unnamed) > 0
	case isNew:
		refused = sharesOwn || sharesCalled || needs.opensOthers
	default: // the memory of a called agent stays closed, which is no reason to refuse a change of price
		refused = sharesOwn
	}

	switch lacking := memoryScopes(needs.scopes); {
	case refused:
		return w.errSharesMemory(o.AgentID, unnamed)
	case needs.opensOthers:
		w.notice("Memory scopes for %s were not added to the grant because they would also apply to its other agents; "+
			"add them with --share-memory.", o.AgentID)
	case isNew && len(lacking) > 0:
		w.warn("The runs of %s need the scopes %v, which grant.scopes lacks.", o.AgentID, lacking)
	}
	return nil
}

func (w *grantWriter) errSharesMemory(agentID string, unnamed []string) error {
	cause := "it needs memory scopes, which would open the shared memory of the grant's other agents"
	if len(unnamed) > 0 {
		cause = "the buyer could read and overwrite the memory of other runs in " + fault.Enumerate(unnamed)
	}

	field, remedy := "offer.shared_namespaces", "list the namespaces in the offer's shared_namespaces"
	if w.request != nil {
		field, remedy = "offer.share_memory", "use --share-memory"
	}
	return fault.New(fault.Conflict,
		"Cannot offer %s: %s. Isolate the memory of each agent that the buyer can reach: set memory_owner to \"partner\", "+
			"\"user\" or \"run\", and set \"bind\" on memory search tools. To share memory instead, %s.",
		agentID, cause, remedy).With("field", field)
}

func memoryScopes(scopes []tenancy.Scope) []tenancy.Scope {
	return slices.DeleteFunc(slices.Clone(scopes), func(s tenancy.Scope) bool { return !registry.IsMemoryScope(s) })
}

func hasMemory(scopes []tenancy.Scope) bool {
	return slices.ContainsFunc(scopes, registry.IsMemoryScope)
}
