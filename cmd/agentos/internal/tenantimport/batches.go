package tenantimport

import (
	"context"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/docload"
)

// batcher groups the absent values of a namespace, which one call can create. Every other record is a
// group of its own.
type batcher struct {
	emit  func([]record)
	open  []record
	bytes int
}

func (b *batcher) add(r record) {
	isNewValue := r.Member == kindMemory && r.absent && !r.kept
	if !isNewValue {
		b.emit([]record{r})
		return
	}

	full := len(b.open) == docload.BatchChanges || b.bytes+len(r.body) > docload.BatchBytes
	if len(b.open) > 0 && (full || b.open[0].id != r.id) {
		b.flush()
	}
	b.open = append(b.open, r)
	b.bytes += len(r.body)
}

func (b *batcher) flush() {
	if len(b.open) > 0 {
		b.emit(b.open)
	}
	b.open = nil
	b.bytes = 0
}

// createValues creates the first values of a batcher's group, and returns how many. The caller merges the
// rest one by one, which finds out what has stopped the batch, and names the record.
func (j *job) createValues(ctx context.Context, values []record) (created int) {
	if len(values) == 1 || j.DryRun {
		return 0
	}

	changes := make([]client.MemoryChange, len(values))
	for i, r := range values {
		changes[i] = client.MemoryChange{Key: r.key, Value: r.content.Value, Metadata: r.content.Metadata, OnlyNew: true}
	}

	for created < len(values) {
		var applied int
		err := j.patiently(ctx, func() (err error) {
			applied, err = j.client(client.Call{}).BatchMemory(ctx, values[0].id, changes[created:])
			return err
		})
		if err != nil || applied < 1 {
			break
		}
		created = min(created+applied, len(values))
	}
	return created
}
