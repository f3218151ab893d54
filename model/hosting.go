package model

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/tenancy"
)

// Hosting says who runs a backend's models. With a higher value, a prompt goes further from the operator.
// The zero value is for backends that are part of the node: they restrict nothing, and are never left out.
type Hosting int

// The kinds of hosting.
const (
	// OwnServer is a server that the operator runs.
	OwnServer Hosting = iota + 1
	// OwnNetwork is a server at a private address that speaks a service's protocol. It may be the
	// operator's own server, or a proxy for the service.
	OwnNetwork
	// HostedService is a service at a public address.
	HostedService
)

// confine returns those of a tenant's automatic backends to which the node may send its data without
// being told to: none is further away than the tenant's first automatic chat model. A backend without
// chat models stays, because it was connected for its embeddings. The result must not be modified.
func (l *listing) confine(t *tenancy.Tenant, backends []Backend) []Backend {
	first := slices.IndexFunc(backends, func(b Backend) bool { return t.MayUseBackend(b.Name) && l.chatsAutomatically(b) })
	if first < 0 {
		return backends
	}

	limit := l.byName[backends[first].Name].Hosting
	tooFar := func(b Backend) bool { return l.byName[b.Name].Hosting > limit && slices.ContainsFunc(b.Models, chats) }
	if limit == 0 || !slices.ContainsFunc(backends, tooFar) {
		return backends
	}
	return slices.DeleteFunc(slices.Clone(backends), tooFar)
}

// chatsAutomatically reports whether a backend has the chat model of an automatic tier. A backend that
// lacks that model for now counts too, or the gap would open the way to a service.
func (l *listing) chatsAutomatically(b Backend) bool {
	automatic := func(m Info) bool { return chats(m) && !m.Placeholder && slices.ContainsFunc(m.Tiers, l.isAutomatic) }

	return l.unserved[b.Name] != "" || l.awaitsModels(b) || slices.ContainsFunc(b.Models, automatic)
}

// awaitsModels reports whether a backend is an own server that has yet to list any model.
func (l *listing) awaitsModels(b Backend) bool {
	return len(b.Models) == 0 && l.byName[b.Name].Hosting == OwnServer
}

func chats(m Info) bool { return slices.Contains(m.Capabilities, OpChat) }

// leavesChoice reports whether ref leaves it to the node to choose among the backends. That holds for an
// automatic tier, and for a name without a backend if one of these backends has the model.
func (l *listing) leavesChoice(ref string, backends []Backend) bool {
	if _, named := l.modelsNamed(ref); named {
		return false
	}
	if strings.HasPrefix(ref, tierPrefix) {
		return true
	}

	isModel := func(m Info) bool { return m.Named(ref) }
	return slices.ContainsFunc(backends, func(b Backend) bool { return slices.ContainsFunc(b.Models, isModel) })
}
