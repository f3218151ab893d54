package memory

import (
	"context"
	"errors"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// An old store has no probe, and may have refusals of long texts and vectors of zeros. This file deals
// with them.

// reviewPage is how many vectors are read from one snapshot, and deleted by one command at most.
const reviewPage = 1024

// maxSamples is how many values are tried until the model accepts one for a comparison.
const maxSamples = 8

// oldSample is a value and its stored vector.
type oldSample struct {
	value  embeddable
	vector []float32
}

// oldVectorDiffers embeds a stored value again, and reports whether its vector is of another model.
func (x *indexing) oldVectorDiffers(ctx context.Context, call embeddingCall) (bool, error) {
	samples, err := x.readOldSamples(ctx, call.request.TenantID, call.request.Model)
	if err != nil {
		return false, err
	}

	for _, s := range samples {
		text, err := x.s.screenedText(ctx, s.value)
		if err != nil {
			return false, err
		}
		if text == "" || s.value.mayBeCut(text) {
			continue
		}

		fresh, err := call.sample(ctx, text)
		if refusesText(err) {
			continue
		}
		if err != nil {
			return false, err
		}

		return call.differs(ctx, text, s.vector, fresh)
	}

	return false, nil
}

// readOldSamples returns values of which the model would get the same text as it did: they are newer
// than the tenant's rulesets, and too short to be cut.
func (x *indexing) readOldSamples(ctx context.Context, tenantID, model string) (samples []oldSample, err error) {
	rulesChanged, err := x.s.connected.RulesChangedAt(ctx, tenantID)
	if err != nil {
		return nil, err
	}

	err = x.s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		var broken error
		err := r.Scan(storage.Prefix(memoryPrefix(tenantID)), func(key string, raw []byte) bool {
			p, ok := placeOf(tenantID, strings.Clone(key))
			rec, err := decode(raw)
			if !ok || err != nil || !rec.updated.After(rulesChanged) || hasMoreText(rec.value, maxConnected-cutMargin) {
				return true
			}

			encoded, _ := r.Get(connectedKey(p)) // any other value will do
			encoded, _ = connectedVector(encoded, model, rec.updated)
			if vector := decodeVector(encoded); usable(vector) {
				var value embeddable
				value, broken = readEmbeddable(r, p, &rec)
				samples = append(samples, oldSample{value, vector})
			}
			return broken == nil && len(samples) < maxSamples
		})
		return errors.Join(err, broken)
	})

	return samples, err
}

// review deletes a tenant's refusals and unusable vectors, so that their values are tried once more.
// It does nothing after it has finished once.
func (x *indexing) review(ctx context.Context, tenantID string) error {
	for from := connectedPrefix(tenantID); ; {
		a, next, err := x.readReviewPage(ctx, tenantID, from)
		if err != nil {
			return err
		}

		if a.Last || len(a.Keys) > 0 {
			if _, _, err := x.s.commands.review.Do(ctx, x.s.store, id.New(id.Command), a); err != nil {
				return err
			}
		}
		if next == "" {
			return nil
		}
		from = next
	}
}

// readReviewPage returns the command for the vectors from a key on, and the next key, or "" at the end.
func (x *indexing) readReviewPage(ctx context.Context, tenantID, from string) (a reviewArgs, next string, err error) {
	a.TenantID = tenantID
	prefix := connectedPrefix(tenantID)

	err = x.s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		state, err := getVectorState(r, tenantID)
		if err != nil || state.Reviewed {
			return err
		}

		full, err := connectedSpaceIsFull(r, tenantID)
		if err != nil {
			return err
		}

		seen := 0
		err = r.Scan(storage.Range{From: from, To: storage.PrefixEnd(prefix)}, func(key string, raw []byte) bool {
			seen++
			if seen > reviewPage {
				next = strings.Clone(key)
				return false
			}

			// A refusal may stand for a vector that was paid for, and would again find no space.
			mayLackSpace := full && len(decodeVector(raw[min(updatedBytes, len(raw)):])) == 0
			if !holdsUsableVector(raw) && !mayLackSpace {
				a.Keys = append(a.Keys, strings.Clone(key[len(prefix):]))
			}
			return true
		})

		a.Last = next == ""
		return err
	})

	return a, next, err
}

// connectedSpaceIsFull reports whether a tenant may lack the space for one more vector of a connected model.
func connectedSpaceIsFull(r storage.Reader, tenantID string) (bool, error) {
	const largest = updatedBytes + 1 + 255 + 4*maxDimensions

	t, err := tenancy.GetTenant(r, tenantID)
	if err != nil {
		return false, err
	}
	taken, err := count(r, connectedBytesKey(tenantID))

	return exceedsShare(t, connectedShare, taken+largest), err
}

// holdsUsableVector reports whether the record of a connected model's vector has a usable one.
func holdsUsableVector(raw []byte) bool {
	return usable(decodeVector(raw[min(updatedBytes, len(raw)):]))
}

// reviewArgs delete refusals and unusable vectors.
type reviewArgs struct {
	TenantID string `json:"tenant_id"`
	// Keys have the form namespace/key.
	Keys []string `json:"keys,omitempty"`
	// Last ends the tenant's review for good.
	Last bool `json:"last,omitempty"`
}

func review(tx storage.Tx, a reviewArgs) (none struct{}, err error) {
	for _, name := range a.Keys {
		namespace, key, _ := strings.Cut(name, "/")
		p := place{a.TenantID, namespace, key}

		raw, err := tx.Get(connectedKey(p))
		if err != nil {
			return none, err
		}
		if holdsUsableVector(raw) {
			continue // embedded meanwhile
		}

		if err := deleteConnected(tx, p); err != nil {
			return none, err
		}
	}

	if !a.Last {
		return none, nil
	}

	return none, updateVectorState(tx, a.TenantID, func(state *vectorState) { state.Reviewed = true })
}
