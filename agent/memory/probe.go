package memory

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A server can change its model and keep the name. This file notices that: see DESIGN.md.

const (
	// probeText has nothing that a ruleset is likely to redact.
	probeText = "a small boat crosses the river before the evening market opens"
	// probeTimeout limits how long a model that hangs can delay the leader's pass with a probe.
	probeTimeout = 30 * time.Second
	// sameCosine is the least similarity of two vectors that one model returns for the same text.
	sameCosine = 0.9
	// confirmations is how many more vectors of a text must show that its stored vector is of another model.
	confirmations = 3
	// noiseFactor is how many times as far from the stored vector as from each other those must be.
	noiseFactor = 4
	// discardEvery is how often a tenant's vectors are discarded at most, unless their backend is put again.
	discardEvery = 24 * time.Hour
)

// probe is a model's vector of probeText.
type probe struct {
	Model string `json:"model"`
	// Text is what the ruleset has left of probeText.
	Text   string    `json:"text"`
	Vector []float32 `json:"vector"`
}

// probe embeds probeText.
func (c embeddingCall) probe(ctx context.Context) (*probe, error) {
	text, err := c.connected.Redact(ctx, c.request.TenantID, probeText)
	if err != nil {
		return nil, err
	}

	vector, err := c.sample(ctx, text)
	if err != nil {
		return nil, err
	}

	return &probe{Model: c.request.Model, Text: text, Vector: vector}, nil
}

// sample embeds a text for a comparison. That can't wait for the next window of the budget, because
// searches would compare the vectors of two models meanwhile. The text isn't halved, because the mean
// of its halves would differ from the vector of the whole.
func (c embeddingCall) sample(ctx context.Context, text string) ([]float32, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	c.request.Deferrable = false

	vectors, err := c.batch(ctx, text)
	if err != nil {
		return nil, err
	}
	if !usable(vectors[0]) {
		return nil, c.unusable()
	}
	unit(vectors[0])

	return vectors[0], nil
}

// differs reports whether the stored vector of a text is of another model than a fresh one. A noisy
// server's fresh vectors are as far from each other as from the stored one.
func (c embeddingCall) differs(ctx context.Context, text string, stored, fresh []float32) (bool, error) {
	nearest := similarity(stored, fresh)
	noise := 0.0

	for i := 0; i < confirmations && nearest < sameCosine; i++ {
		again, err := c.sample(ctx, text)
		if err != nil {
			return false, err
		}

		nearest = max(nearest, similarity(stored, again))
		noise = max(noise, 1-similarity(fresh, again))
	}

	return nearest < sameCosine && 1-nearest > noiseFactor*noise, nil
}

// finding is the result of a check of a tenant's model.
type finding int

const (
	kept      finding = iota // the vectors stay
	replaced                 // another model has the name now, and the vectors were discarded
	noVectors                // there is nothing to check
)

// checkModel discards a tenant's vectors if another model has taken the name of theirs. putAt is when
// the model's backend was last put.
func (x *indexing) checkModel(ctx context.Context, tenantID, model string, putAt time.Time) (finding, error) {
	var known vectorState
	var taken int64
	err := x.s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if known, err = getVectorState(r, tenantID); err != nil {
			return err
		}
		taken, err = count(r, connectedBytesKey(tenantID))
		return err
	})
	if err != nil {
		return kept, err
	}
	if taken == 0 {
		return noVectors, nil
	}

	call := x.backgroundCall(tenantID, model)
	fresh, err := call.probe(ctx)
	if refusesText(err) {
		return kept, nil // there is nothing to compare
	}
	if err != nil {
		return kept, err
	}

	a := probeArgs{TenantID: tenantID, Probe: *fresh, PutAt: putAt}
	sameInput := known.Probe.Model == model && known.Probe.Text == fresh.Text
	switch {
	case sameInput:
		a.Discard, err = call.differs(ctx, fresh.Text, known.Probe.Vector, fresh.Vector)
	case known.Probe.Model == "":
		a.Discard, err = x.oldVectorDiffers(ctx, call)
	}

	// The first probe stays, so that small changes can't add up.
	unchanged := sameInput && !a.Discard
	if err != nil || unchanged {
		return kept, err
	}

	tooSoon := putAt.Equal(known.PutAt) && time.Since(known.DiscardedAt) < discardEvery
	if a.Discard && tooSoon {
		return kept, fault.New(fault.Unavailable,
			"The vectors of the model %q have changed again within a day. The operator must make sure that its "+
				"server has only one model of that name, and put the backend again.", model)
	}

	_, _, err = x.s.commands.probe.Do(ctx, x.s.store, id.New(id.Command), a)
	if err != nil || !a.Discard {
		return kept, err
	}

	x.s.log.Warn("embedding model has changed under the same name; embedding the tenant's memory again",
		zap.String("tenant_id", tenantID), zap.String("model", model))

	return replaced, nil
}
