package model

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/tenancy"
)

// Every route and every list of models is made from the backends that this file leaves to a tenant.

// admits reports whether the backend's owners let a tenant use it.
func (e *entry) admits(tenantID string) bool { return !e.Exclusive || e.ownedBy(tenantID) }

func (e *entry) ownedBy(tenantID string) bool { return slices.Contains(e.Tenants, tenantID) }

// MayUse reports whether a backend exists for a tenant.
func (g *Gateway) MayUse(t *tenancy.Tenant, backend string) bool {
	e := g.catalog.current().byName[backend]
	return e != nil && e.admits(t.ID) && t.MayUseBackend(backend)
}

// usable returns the backends that a tenant may name. The result must not be modified.
func (l *listing) usable(tenantID string) []Backend {
	closed := func(b Backend) bool { return !l.byName[b.Name].admits(tenantID) }
	if !slices.ContainsFunc(l.backends, closed) {
		return l.backends
	}
	return slices.DeleteFunc(slices.Clone(l.backends), closed)
}

// automatic returns the backends that may be chosen for a tenant. If it has its own, those are first,
// and those of other tenants are left out. The result must not be modified.
func (l *listing) automatic(tenantID string) []Backend {
	var own, shared []Backend
	for i, e := range l.entries {
		if e.ownedBy(tenantID) {
			own = append(own, l.backends[i])
		}
	}
	if own == nil {
		return l.usable(tenantID)
	}
	for i, e := range l.entries {
		if len(e.Tenants) == 0 {
			shared = append(shared, l.backends[i])
		}
	}
	return append(own, shared...)
}

// mixesOwners reports whether a call's candidates have a model at another tenant's backend, and one at
// its own tenant's that can take the call.
func (c *chatCall) mixesOwners(l *listing) bool {
	var own []Info
	foreign := false

	for _, m := range c.decision.Candidates {
		switch e := l.byName[m.Backend]; {
		case e == nil:
		case e.ownedBy(c.caller.Tenant.ID):
			own = append(own, m)
		case len(e.Tenants) > 0:
			foreign = true
		}
	}

	return foreign && slices.ContainsFunc(own, func(m Info) bool {
		_, err := c.bound(m)
		return err == nil
	})
}

// backendsFor returns the backends that may answer a tenant's call of ref.
func (l *listing) backendsFor(t *tenancy.Tenant, ref string) []Backend {
	ids := []string{ref}
	if tier, ok := strings.CutPrefix(ref, tierPrefix); ok {
		ids = l.tiers[tier]
	}

	chosen := l.automatic(t.ID)
	if confined := l.confine(t, chosen); l.leavesChoice(ref, confined) {
		return confined
	}

	var named []Backend // the first one only, because any further one would be a fallback
	for _, id := range ids {
		name, _, qualified := strings.Cut(id, "/")
		e := l.byName[name]
		switch {
		case !qualified || e == nil || !e.admits(t.ID) || !t.MayUseBackend(name):
		case slices.ContainsFunc(chosen, func(b Backend) bool { return b.Name == name }):
			return chosen
		case named == nil:
			named = []Backend{l.backends[slices.Index(l.entries, e)]}
		}
	}
	return append(slices.Clip(chosen), named...) // the caller or the operator has named only other tenants' backends
}
