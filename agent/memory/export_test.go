package memory

import (
	"context"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// ProbeText is the text with which a model is checked.
const ProbeText = probeText

// SetBuildStep sets how many bytes of values are indexed at a time.
func (s *Store) SetBuildStep(bytes int) { s.builder.step = bytes }

// AwaitBuilder waits until no index is being built. No search may be running.
func (s *Store) AwaitBuilder() { s.builder.wg.Wait() }

// HoldBuilder keeps the builder from working.
func (s *Store) HoldBuilder() (release func()) {
	s.builder.turn <- struct{}{}

	return func() { <-s.builder.turn }
}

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

// IndexBytes returns the size of each tenant's indexes. No search may be running.
func (s *Store) IndexBytes() map[string]int64 {
	sizes := map[string]int64{}
	for _, x := range s.indexes.byPrefix {
		sizes[x.tenantID] += x.text.Bytes() + x.changedBytes
	}
	return sizes
}

// HoldIndex locks an index, as a search does that builds it.
func (s *Store) HoldIndex(ctx context.Context, tenantID, namespace string) (release func()) {
	_, release, _ = s.indexes.acquire(ctx, tenantID, namespace)
	return release
}
