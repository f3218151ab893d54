package model

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"time"
)

const tierPrefix = "tier:"

func isTier(ref string) bool { return strings.HasPrefix(ref, tierPrefix) }

// listing is everything that the catalog knows at one moment. It is never modified once it is shown.
type listing struct {
	from     *Connected
	entries  []*entry
	byName   map[string]*entry
	tiers    map[string][]string
	until    time.Time // when the lists of models expire
	backends []Backend // one for each of entries
	allKnown bool      // every backend has listed its models

	exchanges  map[string]exchange       // those in force, by backend
	unserved   map[string]string         // the delisted automatic models without a successor, by backend
	affordable func(m, former Info) bool // see Gateway.affordable
}

// entry is a backend in the catalog.
type entry struct {
	ConnectedBackend
	inProcess bool
	list      *modelList // shared with the entries of the same provider in other listings
}

func newEntry(b ConnectedBackend) *entry {
	local, ok := b.Provider.(InProcess)
	return &entry{ConnectedBackend: b, inProcess: ok && local.InProcess(), list: &modelList{}}
}

// gather returns a listing of the backends, which keeps the lists of the last one. last may be nil.
func gather(fixed []*entry, from *Connected, last *listing) *listing {
	next := &listing{from: from, entries: slices.Clone(fixed), byName: make(map[string]*entry)}
	if last == nil {
		last = &listing{}
	}
	next.until = last.until
	for _, e := range fixed {
		next.byName[e.Provider.Name()] = e
	}
	if from == nil {
		return next
	}
	next.tiers = from.Tiers
	for _, b := range from.Backends {
		name := b.Provider.Name()
		if next.byName[name] != nil {
			continue
		}
		e := newEntry(b)
		if old := last.byName[name]; old != nil && old.Provider == e.Provider {
			e.list = old.list
		}
		next.entries, next.byName[name] = append(next.entries, e), e
	}
	return next
}

// described returns a copy of l with the models that its backends have listed by now. The caller
// holds the catalog's lock.
func (l *listing) described() *listing {
	next := *l
	next.backends, next.allKnown = nil, true
	next.exchanges = make(map[string]exchange)
	next.unserved = make(map[string]string)
	for _, e := range l.entries {
		b := Backend{Name: e.Provider.Name(), Known: e.list.known, Models: e.complete(e.list.models)}
		if x := l.exchangeOf(e, b.Models); x.successor != "" {
			next.exchanges[b.Name] = x
			b.Models = x.apply(b.Models, e.list.inquiry)
		} else if x.original.Model != "" {
			next.unserved[b.Name] = x.original.Model
		}

		next.backends = append(next.backends, b)
		next.allKnown = next.allKnown && b.Known
	}
	next.serveTiers()
	return &next
}

// has reports whether a backend has the model that ref refers to, or a real model of the tier.
func (l *listing) has(ref string) bool {
	tier, isTier := strings.CutPrefix(ref, tierPrefix)
	for _, b := range l.backends {
		for i := range b.Models {
			m := &b.Models[i]
			if isTier && !m.Placeholder && slices.Contains(m.Tiers, tier) || m.Named(ref) || m.HasID(ref) {
				return true
			}
		}
	}
	return false
}

// remote returns the backends outside the node. allowed restricts them, unless it is nil.
func (l *listing) remote(allowed []string) []*entry {
	return slices.DeleteFunc(slices.Clone(l.entries), func(e *entry) bool {
		return e.inProcess || allowed != nil && !slices.Contains(allowed, e.Provider.Name())
	})
}

// mayServe returns those of the remote backends that might serve ref, whatever they have listed.
func (l *listing) mayServe(ref string, allowed []string) []*entry {
	ids, named := l.modelsNamed(ref)
	return slices.DeleteFunc(l.remote(allowed), func(e *entry) bool {
		prefix := e.Provider.Name() + "/"
		return named && !slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(id, prefix) })
	})
}

// modelsNamed returns the models ("backend/model") that ref stands for, and false if those of any
// backend may serve it.
func (l *listing) modelsNamed(ref string) (ids []string, named bool) {
	tier, isTier := strings.CutPrefix(ref, tierPrefix)
	if !isTier {
		backend, _, cut := strings.Cut(ref, "/")
		return []string{ref}, cut && l.byName[backend] != nil
	}
	ids, named = l.tiers[tier]
	if canary := l.canary(ref); canary != nil {
		ids = append(slices.Clip(ids), canary.Model)
	}
	return ids, named
}

// defaultTag ends the name of a model, at Ollama and similar servers, that is also known without it.
const defaultTag = ":latest"

// Named reports whether name refers to the model at its backend: it is the full name,
// or the name without the tag ":latest".
func (m *Info) Named(name string) bool { return sameName(m.Model, name) }

// HasID is Named for a name with the backend, "backend/model".
func (m *Info) HasID(id string) bool { return sameName(m.ID, id) }

func sameName(full, name string) bool {
	return full == name || strings.TrimSuffix(full, defaultTag) == name
}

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
				if l.unserved[b.Name] == "" {
					firstServes(b.Models, tier, OpChat)
				}
				firstServes(b.Models, tier, OpEmbed)
			}
		}
	}
}

// firstServes makes the first model with a capability serve a tier, unless another one declares it.
func firstServes(models []Info, tier, capability string) {
	able := func(m Info) bool { return !m.NamedOnly && slices.Contains(m.Capabilities, capability) }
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

// Connected are the backends that an operator has connected to a running node. It is never modified: a change makes a new one.
type Connected struct {
	// Backends are in the order in which they were connected, which is the order in which they serve a tier that isn't in Tiers.
	Backends []ConnectedBackend
	// Tiers lists the models that serve a tier ("backend/model"), in the order in which they are tried, as far as the operator has
	// decided it.
	Tiers map[string][]string
	// Canaries are those of the tiers that have one.
	Canaries map[string]*Canary
}

// Reserves reports whether the operator has given a model to a tier, or made it a canary. As an automatic
// model, it would also serve tenants that aren't entitled to that tier. c may be nil.
func (c *Connected) Reserves(m Info) bool {
	if c == nil {
		return false
	}

	for tier, named := range c.Tiers {
		canary := c.Canaries[tier]
		isCanary := canary != nil && m.HasID(canary.Model)
		if isCanary || slices.ContainsFunc(named, m.HasID) {
			return true
		}
	}
	return false
}

// ConnectedBackend is a connected backend.
type ConnectedBackend struct {
	// Provider calls the backend. As long as it is the same value, what is known about its models is kept.
	Provider Provider
	// Complete returns the models that a provider has listed together with what the operator and public lists know about them. It gets
	// nil as long as the provider has listed none. Its first models of each capability serve the tiers for which nothing else is
	// decided. A nil function changes nothing.
	Complete func([]Info) []Info
	// Successors returns the models that may serve the automatic tiers in place of a retired one, best
	// first. It gets the provider's own list. It reports false for a model that must never be exchanged;
	// if it is nil, none is.
	Successors func(listed []Info, retired string) (models []Info, exchangeable bool)
	// Delisted returns the automatic chat model if the provider's own list no longer has it, or else "".
	// It must be set if Successors is.
	Delisted func(listed []Info) string
	// Tenants are those to which the backend belongs; none if it is shared. If it is Exclusive, no other
	// tenant can use it.
	Tenants   []string
	Exclusive bool
	// Hosting says who runs the backend's models.
	Hosting Hosting
	// IsPrivate reports whether a model runs on an own server at a loopback or private address. It gets the
	// provider's own list, and may be nil.
	IsPrivate func(listed []Info, model string) bool
}

func (c ConnectedBackend) complete(models []Info) []Info {
	if c.Complete == nil {
		return models
	}
	return c.Complete(models)
}

// What a canary's percentage is of.
const (
	CanaryByTenant = "tenant"
	CanaryByAgent  = "agent"
)

// Canary is a model that is tried first for a share of the chat calls of a tier. Embeddings have
// none, because the vectors of two models can't be compared.
type Canary struct {
	// Model is "backend/model".
	Model   string `json:"model"`
	Percent int    `json:"percent"`
	// By is CanaryByTenant or CanaryByAgent.
	By string `json:"by"`
}

// bucket returns a number from 1 to 100 that is the same for all calls of a tenant or of an agent, at
// every node. It doesn't depend on Percent, so whoever has the canary keeps it when that is raised.
func (c *Canary) bucket(caller Caller) int {
	parts := []string{c.Model, caller.Tenant.ID}
	switch {
	case c.By != CanaryByAgent:
	case caller.AgentID != "":
		parts = append(parts, "agent", caller.AgentID)
	default:
		parts = append(parts, "principal", caller.Auth.Principal.ID)
	}
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return int(binary.BigEndian.Uint64(sum[:])%100) + 1
}

// canary returns the canary of the tier that ref names, or nil.
func (l *listing) canary(ref string) *Canary {
	tier, ok := strings.CutPrefix(ref, tierPrefix)
	if !ok || l.from == nil {
		return nil
	}
	return l.from.Canaries[tier]
}
