package memory

import (
	"context"

	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// ProbeText is the text with which a model is checked.
const ProbeText = probeText

// NewWithLimits is New with other limits of indexing.
func NewWithLimits(o Options, limits index.Limits) *Store { return newStore(o, limits) }

// PutOldVector stores a value's vector as an earlier release did. An empty one is a refusal.
func (s *Store) PutOldVector(ctx context.Context, tenantID, namespace, key, model string, vector []float32) error {
	item, _, err := s.Get(ctx, storage.Read{}, tenantID, namespace, key)
	if err != nil {
		return err
	}

	e := embedded{Namespace: namespace, Key: key, Updated: item.UpdatedAt, Vector: emptyVector(model)}
	if len(vector) > 0 {
		e.Vector = encodeVector(vector, model)
	}
	_, _, err = s.commands.embed.Do(ctx, s.store, id.New(id.Command), embedArgs{TenantID: tenantID, Items: []embedded{e}})

	return err
}
