package apply

import (
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
)

// runRequest is the run_request of a schedule.
type runRequest struct {
	AgentID string `json:"agent_id"`
	client.RunCreate
}

// needs returns the objects that a definition refers to.
func needs(noun string, definition members) (refs []name) {
	for _, ref := range dependents.References(noun, definition.encode()) {
		refs = append(refs, name{ref.Kind, ref.ID})
	}
	return refs
}

// providers is dependents.Providers for this package's names.
type providers dependents.Providers

func (p providers) add(n name, definition members) {
	dependents.Providers(p).Add(dependents.Object{Kind: n.noun, ID: n.id}, definition.encode())
}

func (p providers) find(ref name) (name, bool) {
	by, found := dependents.Providers(p).Find(dependents.Object{Kind: ref.noun, ID: ref.id})
	return name{by.Kind, by.ID}, found
}
