package memory

import (
	"context"
	"errors"
	"strings"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Earlier releases stored no probe, refused long texts, and stored vectors of zeros. This file deals
// with what they have left.

// reviewPage is how many vectors are read from one snapshot, and deleted by one command at most.
const reviewPage = 1024

// oldVectorDiffers embeds a stored value again, and reports whether its vector is of another model.
// The value must be newer than the tenant's rulesets, or the model may get another text than it did.
func (x *indexing) oldVectorDiffers(ctx context.Context, call embeddingCall) (bool, error) {
	tenantID := call.request.TenantID
	rulesChanged, err := x.s.connected.RulesChangedAt(ctx, tenantID)
	if err != nil {
		return false, err
	}

	var value embeddable
	var stored []float32
	err = x.s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		var broken error
		err := r.Scan(storage.Prefix(memoryPrefix(tenantID)), func(key string, raw []byte) bool {
			p, ok := placeOf(tenantID, strings.Clone(key))
			rec, err := decode(raw)
			if !ok || err != nil || !rec.updated.After(rulesChanged) {
				return true
			}

			encoded, _ := r.Get(connectedKey(p)) // any other value will do
			encoded, _ = connectedVector(encoded, call.request.Model, rec.updated)
			if vector := decodeVector(encoded); usable(vector) {
				stored = vector
				value, broken = readEmbeddable(r, p, &rec)
			}
			return stored == nil
		})
		return errors.Join(err, broken)
	})
	if err != nil || stored == nil {
		return false, err
	}

	text, err := x.s.screenedText(ctx, value)
	if err != nil || text == "" || mayBeCut(text) {
		return false, err
	}

	fresh, err := call.sample(ctx, text)
	if refusesText(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	return call.differs(ctx, text, stored, fresh)
}

// review deletes a tenant's refusals and unusable vectors, so that their values are tried once more.
// It does nothing after it has finished once in a cluster without members of earlier releases.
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

		seen := 0
		err = r.Scan(storage.Range{From: from, To: storage.PrefixEnd(prefix)}, func(key string, raw []byte) bool {
			seen++
			if seen > reviewPage {
				next = strings.Clone(key)
				return false
			}
			if !holdsUsableVector(raw) {
				a.Keys = append(a.Keys, strings.Clone(key[len(prefix):]))
			}
			return true
		})

		a.Last = next == "" && feature.ReviewedVectors.Enabled(r)
		return err
	})

	return a, next, err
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
