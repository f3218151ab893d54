package backend

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
)

// Known returns what a public list says about a model of a kind of backend.
type Known func(kind, model string) (model.Info, bool)

// rank adds to a backend's list of models what is known about them otherwise.
// A server knows its limits best; the operator wins in any case. While there is no list, it consists of the
// models that are known without asking.
func (b *Backends) rank(r *Record, listed []model.Info) ranking {
	known := b.o.Known
	list := slices.Clone(listed)
	add := func(name string, capabilities []string) {
		if !slices.ContainsFunc(list, func(m model.Info) bool { return m.Named(name) }) {
			list = append(list, model.Info{ID: r.Name + "/" + name, Backend: r.Name, Model: name, Capabilities: capabilities})
		}
	}
	if listed == nil {
		for _, f := range r.First {
			add(f.Model, f.Capabilities)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Models)) {
		add(name, nil)
	}
	elsewhere := make(map[string]bool) // models that the service answers only in ways that no adapter has
	disputed := make(map[string]bool)
	for i := range list {
		m := &list[i]
		disputed[m.Model] = b.o.Disputed != nil && b.o.Disputed(r.Kind, m.Model)
		m.NamedOnly = r.leavesGeography(m.Model)
		m.ShowsReasoning = r.Kind == "ollama" // where a large output limit would load the model with a larger context
		if known != nil {
			if k, ok := known(r.Kind, m.Model); ok {
				fill(m, k)
				elsewhere[m.Model] = k.Capabilities != nil && len(k.Capabilities) == 0 && r.Models[m.Model].Capabilities == nil
			}
		}
		r.Models[strings.TrimSuffix(m.Model, ":latest")].apply(m)
		r.Models[m.Model].apply(m)
		if len(m.Capabilities) == 0 {
			m.Capabilities = []string{model.OpChat}
		}
	}

	today := time.Now().UTC().Format(time.DateOnly)
	return ranking{record: r, list: list, elsewhere: elsewhere, disputed: disputed, today: today, tiers: b.Connected()}
}

// maxOutput returns the output limit that a public list has for a model, or 0.
func (r *Record) maxOutput(name string) int64 {
	if r.known == nil {
		return 0
	}
	info, _ := r.known(r.Kind, name)
	return info.MaxOutputTokens
}

// fill adds to m what a public list says. Servers list no capabilities, so the adapters guess them from the names.
func fill(m *model.Info, k model.Info) {
	if len(k.Capabilities) > 0 {
		m.Capabilities = k.Capabilities
	}
	if len(m.Tiers) == 0 {
		m.Tiers = k.Tiers
	}
	m.ContextWindowTokens = cmp.Or(m.ContextWindowTokens, k.ContextWindowTokens)
	m.MaxOutputTokens = cmp.Or(m.MaxOutputTokens, k.MaxOutputTokens)
	m.Shutdown = cmp.Or(m.Shutdown, k.Shutdown)
}

func (s Settings) apply(m *model.Info) {
	if s.Capabilities != nil {
		m.Capabilities = s.Capabilities
	}
	if s.ContextWindowTokens > 0 {
		m.ContextWindowTokens = s.ContextWindowTokens
	}
	if s.MaxOutputTokens > 0 {
		m.MaxOutputTokens = s.MaxOutputTokens
	}
}
