package model

import (
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/tenancy"
)

// EmbeddingModel chooses the model for a tenant's memory, or returns "" if none fits. current is the
// model that its values have vectors of, or "". All that the tenant has stored goes to the result, so
// only a model that an operator names in a tier replaces current, and only backends of tiers are chosen.
func (g *Gateway) EmbeddingModel(ctx context.Context, t *tenancy.Tenant, current string) string {
	l := g.catalog.list(ctx, t.Entitlements.ModelBackendsAllowed)
	backends := l.automatic(t.ID)
	models := g.o.Routes.Visible(t, backends)
	backend, _, _ := strings.Cut(current, "/")
	if t.MayUseBackend(backend) && slices.ContainsFunc(backends, func(b Backend) bool { return b.Name == backend && !b.Known }) {
		models = append(models, Info{ID: current, Backend: backend, Capabilities: []string{OpEmbed}}) // it is only away
	}
	named := func(m Info) bool {
		return slices.ContainsFunc(m.Tiers, func(tier string) bool { return l.tiers[tier] != nil })
	}
	serves := func(m Info) bool { return len(m.Tiers) > 0 }
	if slices.ContainsFunc(models, named) { // the tiers that are left to the node lead to every backend
		serves = named
	}
	serving := make(map[string]bool) // by backend
	for _, m := range models {
		serving[m.Backend] = serving[m.Backend] || serves(m)
	}
	models = slices.DeleteFunc(models, func(m Info) bool { return m.Placeholder || !slices.Contains(m.Capabilities, OpEmbed) })

	confined := l.confine(t, backends)
	mayChoose := func(m Info) bool {
		return !m.NamedOnly && slices.ContainsFunc(confined, func(b Backend) bool { return b.Name == m.Backend })
	}

	for _, fits := range []func(Info) bool{
		func(m Info) bool { return m.ID == current && named(m) },
		named,
		func(m Info) bool { return m.ID == current },
		func(m Info) bool { return serves(m) && mayChoose(m) },
		func(m Info) bool { return serving[m.Backend] && mayChoose(m) },
	} {
		if i := slices.IndexFunc(models, fits); i >= 0 {
			return models[i].ID
		}
	}
	return ""
}
