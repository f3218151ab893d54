package memory

import (
	"context"
	"errors"
	"slices"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// backgroundCall returns the call with which a tenant's values are embedded.
func (x *indexing) backgroundCall(tenantID, model string) embeddingCall {
	return embeddingCall{
		connected: x.s.connected,
		request:   EmbedRequest{TenantID: tenantID, Principal: indexer, Model: model, Deferrable: true},
	}
}

// embed gives values their vectors of model. A text that the model refuses gets an empty one, so that it isn't tried again.
func (x *indexing) embed(ctx context.Context, tenantID, model string, places []place) error {
	var claimed []place // the backlog and the leader's scan must not both pay for a value
	defer func() {
		for _, p := range claimed {
			x.claimed.Delete(p)
		}
	}()
	for _, p := range places {
		if _, taken := x.claimed.LoadOrStore(p, true); !taken {
			claimed = append(claimed, p)
		}
	}

	b, err := x.readLacking(ctx, tenantID, model, claimed)
	if err != nil || len(b.values) == 0 {
		return err
	}

	call := x.backgroundCall(tenantID, model)
	call.unfinished = &x.unfinished
	call.generation = b.generation

	a := embedArgs{TenantID: tenantID, Generation: &b.generation}
	texts := make([]string, len(b.values))
	for i, v := range b.values {
		a.Items = append(a.Items, embedded{Namespace: v.namespace, Key: v.key, Updated: v.updated, Vector: emptyVector(model)})
		if texts[i], err = x.s.textToEmbed(ctx, v); err != nil {
			return err
		}
	}

	done, failure := call.fill(ctx, texts, a.Items)
	if done == 0 {
		return failure
	}
	a.Items = a.Items[:done] // they are paid for, even if the rest has failed

	hasVector := func(e embedded) bool { return len(e.Vector) > len(emptyVector(model)) }
	if b.needsProbe && slices.ContainsFunc(a.Items, hasVector) {
		a.Probe, _ = call.probe(ctx) // after a failure, the leader takes it
	}

	if failure == nil {
		x.s.searchFailures.Delete(tenantID)
	}

	_, _, err = x.s.commands.embed.Do(ctx, x.s.store, id.New(id.Command), a)

	return errors.Join(err, failure)
}

// valueBatch has values that are embedded together.
type valueBatch struct {
	values     []embeddable
	generation int64 // of the tenant's vectorState
	needsProbe bool  // they are the tenant's first for the model
}

// readLacking returns those of the values that have no vector of model.
func (x *indexing) readLacking(ctx context.Context, tenantID, model string, places []place) (b valueBatch, err error) {
	err = x.s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		known, err := getVectorState(r, tenantID)
		if err != nil {
			return err
		}
		unprobed, err := known.hasUnprobed(r, tenantID)
		if err != nil {
			return err
		}
		b.generation = known.Generation
		b.needsProbe = known.Probe.Model != model && !unprobed

		for _, p := range places {
			raw, err := r.Get(itemKey(p.tenantID, p.namespace, p.key))
			if err != nil {
				return err
			}
			rec, err := decode(raw)
			if err != nil {
				continue // deleted meanwhile, or can't be read
			}

			vector, _ := r.Get(connectedKey(p)) // one that can't be read is computed again
			if _, current := connectedVector(vector, model, rec.updated); current {
				continue
			}

			v, err := readEmbeddable(r, p, &rec)
			if err != nil {
				return err
			}
			b.values = append(b.values, v)
		}
		return nil
	})

	return b, err
}

// fill fills in the vectors of items, and returns how many of the first items it has finished. If the
// model refuses the texts together, or the budget doesn't cover them, each half is tried by itself.
func (c embeddingCall) fill(ctx context.Context, texts []string, items []embedded) (int, error) {
	var some []string
	var at []int
	for i, text := range texts {
		if text != "" {
			some = append(some, text)
			at = append(at, i)
		}
	}
	if len(some) == 0 {
		return len(items), nil
	}

	vectors, err := c.vectors(ctx, some)
	tooCostlyTogether := errors.Is(err, ErrDeferred) && len(some) > 1
	fewerMayPass := refusesText(err) || tooCostlyTogether
	switch {
	case err == nil:
		for k, i := range at {
			if raw := encodeVector(vectors[k], c.request.Model); raw != nil && usable(vectors[k]) {
				items[i].Vector = raw
			}
		}
		return len(items), nil
	case !fewerMayPass || ctx.Err() != nil:
		return 0, err
	case len(some) == 1:
		return len(items), nil
	}

	half := at[len(at)/2]
	done, err := c.fill(ctx, texts[:half], items[:half])
	if err != nil {
		return done, err
	}

	done, err = c.fill(ctx, texts[half:], items[half:])

	return half + done, err
}

// vectors returns a vector for each text. Some may be unusable, but only if that is due to their
// texts: a model that has no usable vector for the probe either has failed.
func (c embeddingCall) vectors(ctx context.Context, texts []string) (vectors [][]float32, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	if len(texts) == 1 {
		vectors = make([][]float32, 1)
		vectors[0], err = c.wholeOrHalved(ctx, texts[0])
	} else {
		vectors, err = c.batch(ctx, texts...)
	}
	unusable := func(v []float32) bool { return !usable(v) }
	if err != nil || !slices.ContainsFunc(vectors, unusable) {
		return vectors, err
	}

	_, err = c.probe(ctx)
	nothingWorks := err != nil && !slices.ContainsFunc(vectors, usable)
	if nothingWorks || errors.Is(err, errUnusable) {
		return nil, c.unusable()
	}

	return vectors, nil
}
