package model

import (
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
	for _, e := range l.entries {
		b := Backend{Name: e.Provider.Name(), Known: e.list.known, Models: e.complete(e.list.models)}
		next.backends, next.allKnown = append(next.backends, b), next.allKnown && b.Known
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
