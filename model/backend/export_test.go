package backend

import "github.com/nexixai/agentos/model"

// Choose returns the models that a new backend is stored with, and those that are tried if its chat model is retired.
func (b *Backends) Choose(r *Record, listed []model.Info) (first []First, successors []model.Info) {
	r.First = b.firstAfterPut(r, nil, listed)
	successors, _ = b.rank(r, listed).successors(r.firstChatModel())
	return r.First, successors
}
