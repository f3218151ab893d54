package backend

import "github.com/nexixai/agentos/model"

// Choose returns the models that a new backend is stored with, and those that are tried if its chat model is retired.
func (b *Backends) Choose(r *Record, listed []model.Info) (first []First, successors []model.Info) {
	r.First = b.firstAfterPut(r, nil, listed)
	successors, _ = b.rank(r, listed).successors(r.firstChatModel())
	return r.First, successors
}

// Prefers reports whether a new backend of a kind gets a model before those that the node knows nothing of.
func Prefers(kind, name string) bool {
	names := append(preferred(kind), preferredEmbedders()...)
	return partIndex(names, name) < len(names) && !specialised.MatchString(name)
}
