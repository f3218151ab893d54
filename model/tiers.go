package model

import "slices"

// Tiers are the names of the tiers, from the cheapest to the best.
func Tiers() []string { return []string{"fast", "balanced", "premium"} }

// serveTiers sets which tiers each model serves: those for which the operator names it and, of the others, those that it declares. If no
// model of a connected backend declares a tier, the backend's first one for each operation serves it.
func (l *listing) serveTiers() {
	connected := make(map[string]bool)
	if l.from != nil {
		for _, b := range l.from.Backends {
			connected[b.Provider.Name()] = true
		}
	}
	for i := range l.backends {
		b := &l.backends[i]
		b.Models = slices.Clone(b.Models)
		for _, tier := range Tiers() {
			if named, set := l.tiers[tier]; set {
				for j := range b.Models {
					b.Models[j].serve(tier, slices.ContainsFunc(named, b.Models[j].HasID))
				}
			} else if connected[b.Name] {
				firstServes(b.Models, tier, OpChat)
				firstServes(b.Models, tier, OpEmbed)
			}
		}
	}
}

// firstServes makes the first model with a capability serve a tier, unless another one declares it.
func firstServes(models []Info, tier, capability string) {
	able := func(m Info) bool { return slices.Contains(m.Capabilities, capability) }
	if slices.ContainsFunc(models, func(m Info) bool { return able(m) && slices.Contains(m.Tiers, tier) }) {
		return
	}
	if i := slices.IndexFunc(models, able); i >= 0 {
		models[i].serve(tier, true)
	}
}

// serve sets whether m serves a tier. It doesn't modify the list that m may share with others.
func (m *Info) serve(tier string, yes bool) {
	if yes == slices.Contains(m.Tiers, tier) {
		return
	}
	if yes {
		m.Tiers = append(slices.Clip(m.Tiers), tier)
		return
	}
	m.Tiers = slices.DeleteFunc(slices.Clone(m.Tiers), func(t string) bool { return t == tier })
}
