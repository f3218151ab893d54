package bucket

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// tryTime limits a request of a Writer with a fallback, and fallbackTime is what that leaves to its caller.
const tryTime, fallbackTime = 2 * time.Second, 3 * time.Second

// A Writer stores the pieces of one blob, several at a time. It isn't safe for concurrent use.
type Writer struct {
	// Blob is the blob with its key.
	Blob     *Blob
	s        *Service
	fallback bool
	results  chan error
	running  int
	err      error
}

// NewWriter returns a Writer, whose Wait must be called. If the caller can fall back to the store, it
// gives up early, and leaves time for that before the deadline of a write's ctx.
func (s *Service) NewWriter(ctx context.Context, b *Blob, fallback bool) (*Writer, error) {
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return RequireWritable(r) })
	if err == nil {
		b, err = s.withKey(ctx, b)
	}
	if err != nil {
		return nil, err
	}
	return &Writer{Blob: b, s: s, fallback: fallback, results: make(chan error, atOnce)}, nil
}

// Write begins to store a copy of the piece with the number n, counted from 0, or returns the error
// of an earlier one.
func (w *Writer) Write(ctx context.Context, n int, piece []byte) error {
	if w.await(atOnce - 1); w.err == nil {
		piece = bytes.Clone(piece)
		w.running++
		go func() { w.results <- w.write(ctx, n, piece) }()
	}
	return w.err
}

// Wait waits for all writes, and returns the first error.
func (w *Writer) Wait() error {
	w.await(0)
	return w.err
}

func (w *Writer) await(atMost int) {
	for ; w.running > atMost || len(w.results) > 0; w.running-- {
		w.err = cmp.Or(w.err, <-w.results)
	}
}

func (w *Writer) write(ctx context.Context, n int, piece []byte) error {
	s, b := w.s, w.Blob
	if n >= b.pieces() { // it would never be deleted
		return fault.Invalid("body", "The file exceeds its declared size.")
	}
	switch now, err := s.current(ctx, storage.Read{}, b); {
	case err != nil:
		return err
	case now == nil || time.Now().After(b.WriteUntil):
		return errReleased()
	case now.Complete: // by another node
		return nil
	}
	put := func(ctx context.Context) error {
		return s.hanging.do(ctx, b.ID, requestTime, func(ctx context.Context) error {
			c, err := s.currentClient(ctx)
			if err == nil {
				piece, err = b.seal(c.seal, n, piece)
			}
			if err != nil {
				return err
			}
			return c.Put(ctx, b.object(n), piece)
		})
	}
	if !w.fallback {
		return s.forTenant(ctx, b, put(ctx))
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < tryTime+fallbackTime {
		return fault.New(fault.Unavailable,
			"Cannot write to the file bucket: too little time is left before the request times out.").With("service", serviceName)
	}
	return s.forTenant(ctx, b, s.slow.do(ctx, b.ID, tryTime, put))
}
