package memory

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/storage"
)

// maxRefused limits how many refused values a Status names.
const maxRefused = 100

// Status says how far the connected model has embedded a namespace. Without one, only Values is set.
type Status struct {
	Values         int            `json:"values"`
	EmbeddingModel string         `json:"embedding_model,omitempty"`
	Embedded       int            `json:"embedded"`
	Pending        int            `json:"pending"`
	Refused        int            `json:"refused"`
	RefusedValues  []RefusedValue `json:"refused_values,omitempty"`
	// LastError says why values are pending, or why the model can't be used.
	LastError string `json:"last_error,omitempty"`
}

// RefusedValue is a value with text that gets no vector, because of the model, a ruleset or a quota.
type RefusedValue struct {
	Key    string `json:"key"`
	Source string `json:"source,omitempty"`
}

// Status returns the status of a namespace. It reads all its values.
func (s *Store) Status(ctx context.Context, r storage.Read, tenantID, namespace string) (st Status, index uint64, err error) {
	if !ValidName(namespace) {
		return st, 0, checkNames(namespace, "x")
	}
	if st.EmbeddingModel, err = s.Model(ctx, tenantID); err != nil {
		return st, 0, err
	}
	err = s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		err := (&finder{ctx: ctx, r: v}).scan(itemKey(tenantID, namespace, ""), "", func(key string, raw []byte) error {
			rec, err := decode(raw)
			if st.Values++; err != nil || st.EmbeddingModel == "" {
				return nil
			}
			stored, err := v.Get(connectedKey(place{tenantID, namespace, key}))
			switch _, current := connectedVector(stored, st.EmbeddingModel, rec.updated); {
			case !current:
				st.Pending++
			case holdsUsableVector(stored):
				st.Embedded++
			case textOf(rec.value, maxConnected) != "":
				if st.Refused++; st.Refused <= maxRefused {
					st.RefusedValues = append(st.RefusedValues, RefusedValue{strings.Clone(key), stringOf(membersOf(rec.metadata)["source"])})
				}
			}
			return err
		})
		if err == nil && st.EmbeddingModel != "" {
			st.LastError, err = s.lastError(v, tenantID, &st)
		}
		if st.LastError == "" && st.Pending > 0 && s.onDemand(namespace) {
			st.LastError = "The values of this namespace are embedded only when it is searched by meaning."
		}
		return err
	})
	return st, index, err
}

// IndexHealth describes the search indexes of this member.
func (s *Store) IndexHealth() index.Health { return s.indexes.Health() }
