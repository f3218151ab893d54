package main

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// grantChange is what one "peering exports" does to the grants of a peering.
type grantChange struct {
	grants []client.Grant
	// keep says that grants of other tenants stay, except those of the tenants in remove.
	keep   bool
	remove []string
	// scopes, if set, are added to the existing grants of the tenants in grants, which otherwise stay.
	scopes []string
}

func grantOf(grants []client.Grant, theirTenant string) int {
	return slices.IndexFunc(grants, func(g client.Grant) bool { return g.TenantID == theirTenant })
}

// apply returns the grants after the change.
func (ch grantChange) apply(before []client.Grant) ([]client.Grant, error) {
	if len(ch.scopes) > 0 {
		return ch.addScopes(before)
	}
	if !ch.keep {
		return ch.grants, nil
	}
	for _, tenant := range ch.remove {
		if grantOf(before, tenant) < 0 {
			return nil, fault.New(fault.NotFound, "There is no grant for their tenant %q.", tenant)
		}
	}
	kept := slices.DeleteFunc(slices.Clone(before), func(g client.Grant) bool {
		return slices.Contains(ch.remove, g.TenantID) || grantOf(ch.grants, g.TenantID) >= 0
	})
	return append(kept, ch.grants...), nil
}

func (ch grantChange) addScopes(before []client.Grant) ([]client.Grant, error) {
	after := slices.Clone(before)
	for _, g := range ch.grants {
		i := grantOf(after, g.TenantID)
		if i < 0 {
			return nil, fault.New(fault.NotFound, "There is no grant for their tenant %q.", g.TenantID)
		}
		added := slices.DeleteFunc(slices.Clone(ch.scopes), func(s string) bool { return slices.Contains(after[i].Scopes, s) })
		after[i].Scopes = slices.Concat(after[i].Scopes, added)
	}
	return after, nil
}

// changeGrants applies a change, and reports the earlier grants that it has removed or replaced.
// If somebody else changes the peering in between, it starts again, so that no grant is lost.
func (a *app) changeGrants(ctx context.Context, c *conn, peering string, ch grantChange) (*client.Peering, error) {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		before, err := c.GetPeering(ctx, peering)
		if err != nil {
			return nil, err
		}
		grants, err := ch.apply(before.Exports)
		if err != nil {
			return nil, err
		}
		call := c.call
		call.IfMatch = c.answer.Header.Get("ETag")
		after, err := c.base.With(call).PutExports(ctx, before.ID, grants)
		if fault.Is(err, fault.Conflict) && call.IfMatch != "" && attempt < attempts {
			continue
		}
		if err == nil {
			a.sayLostGrants(before.Exports, after.Exports, ch)
		}
		return after, err
	}
}

func (a *app) sayLostGrants(before, after []client.Grant, ch grantChange) {
	removed := false
	for _, g := range before {
		verb := "replaced"
		if i := grantOf(after, g.TenantID); i < 0 {
			verb, removed = "removed", true
		} else if reflect.DeepEqual(g, after[i]) {
			continue
		}
		agents := "all agents"
		if g.Agents != nil {
			agents = "agents [" + strings.Join(g.Agents, ", ") + "]"
		}
		a.say("%s the grant %s=%s for %s", verb, plain(g.TenantID), plain(g.LocalTenantID), plain(agents))
	}
	if removed && !ch.keep && len(ch.grants) > 0 {
		a.say("hint: with --add, the grants of other tenants stay")
	}
}
