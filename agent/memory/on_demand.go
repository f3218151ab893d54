package memory

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/storage"
)

// embedSearched gives the values of a namespace that is embedded on demand their vectors, because f is
// about to compare those. The search waits for one batch, and the tenant's backlog gets the rest.
func (x *indexing) embedSearched(f *finder) error {
	places, err := x.lackingIn(f)
	if err != nil || len(places) == 0 {
		return err
	}

	// The vectors serve all who read the namespace, so the call lacks the searcher's context and budget.
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	defer context.AfterFunc(f.ctx, cancel)()

	first := places[:min(len(places), batchSize)]
	if x.embed(ctx, f.tenantID, f.connected.model, first) == nil {
		places = places[len(first):]
	}

	for _, p := range places { // the backlog reports a failure, and retries
		x.s.stored(p)
	}
	return nil
}

// lackingIn returns the values of a search's namespace that have no vector of its connected model.
func (x *indexing) lackingIn(f *finder) (places []place, err error) {
	err = x.s.store.View(f.ctx, storage.Read{}, func(r storage.Snapshot) error {
		return (&finder{ctx: f.ctx, r: r}).scan(itemKey(f.tenantID, f.namespace, ""), "", func(key string, raw []byte) error {
			rec, err := decode(raw)
			if err != nil {
				return nil // no search finds it either
			}

			p := place{f.tenantID, f.namespace, strings.Clone(key)}
			vector, err := r.Get(connectedKey(p))
			if _, current := connectedVector(vector, f.connected.model, rec.updated); !current {
				places = append(places, p)
			}
			return err
		})
	})
	return places, err
}
