package bucket

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/backup"
)

// patientFailures is how often a fetcher waits minutes for objects that fail while others are served.
const patientFailures = 2

var errDeadline = errors.New("timed out reading files from the file bucket")

// A fetcher reads many blobs, and tells a bad object from an outage. After the first, it goes on with
// the next blob. After the second, it stops asking, so that its work ends in bounded time.
type fetcher struct {
	client   func(context.Context) (*client, error)
	deadline time.Time // zero for none

	samples  []*Blob // whose first pieces show whether the bucket works
	failures int
	outage   error
}

func newFetcher(c func(context.Context) (*client, error), blobs []*Blob, deadline time.Time) *fetcher {
	f := &fetcher{client: c, deadline: deadline}
	blobs = slices.DeleteFunc(slices.Clone(blobs), func(b *Blob) bool { return b.Bytes == 0 })
	for i, n := 0, min(len(blobs), atOnce); i < n; i++ {
		f.samples = append(f.samples, blobs[i*len(blobs)/n])
	}
	return f
}

func (f *fetcher) piece(ctx context.Context, b *Blob, n int) ([]byte, error) {
	if f.failures >= patientFailures {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, requestTime)
		defer cancel()
	}
	c, err := f.client(ctx)
	if err != nil {
		return nil, err
	}
	return c.readPiece(ctx, b, n)
}

// probe returns an error unless the bucket serves one of the samples, or says that it has lost it.
func (f *fetcher) probe(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var works atomic.Bool
	err := concurrently(len(f.samples), func(i int) error {
		_, err := f.piece(ctx, f.samples[i], 0)
		if err == nil || isLost(err) {
			works.Store(true)
			cancel()
		}
		return err
	})
	if works.Load() {
		return nil
	}
	return err
}

// fetch sets the data or the error of each blob of a batch.
func (f *fetcher) fetch(ctx context.Context, batch []content) {
	if !f.deadline.IsZero() && time.Now().After(f.deadline) {
		f.outage = errDeadline
	}
	failed := concurrently(len(batch), func(i int) error {
		c := &batch[i]
		if c.err = f.outage; c.err != nil {
			return nil
		}
		c.data = make([][]byte, c.pieces())
		c.err = c.eachPiece(func(n int) (err error) { c.data[n], err = f.piece(backup.Background(ctx), c.Blob, n); return err })
		if isLost(c.err) {
			return nil
		}
		return c.err
	})
	if failed != nil {
		ctx, cancel := context.WithTimeout(backup.Background(ctx), requestTime)
		defer cancel()
		if f.failures++; f.probe(ctx) != nil {
			f.outage = failed
		}
	}
}
