package bucket

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// openTime is how long requests fail at once after a timeout.
	openTime = 5 * time.Second
	// halfOpenTime is how long after that they are tried one blob at a time, unless one gets an answer.
	halfOpenTime = 30 * time.Second
)

var errTimeout = errors.New("the request to the bucket timed out")

// A breaker is a circuit breaker that keeps requests, and the memory that their callers hold, from
// piling up at a server that hangs. Only timeouts open it: other failures hold nobody up.
type breaker struct {
	// tolerant makes it open only when two blobs have timed out without an answer since they were
	// requested. One hung request or object says nothing about the others.
	tolerant bool

	mu       sync.Mutex
	answered time.Time
	timedOut time.Time // zero after an answer
	suspect  string    // the blob of the first timeout since then
	trying   string    // the blob whose requests are on trial
	trials   int
}

// do calls a request for a blob with a time limit, or returns errTimeout at once.
func (b *breaker) do(ctx context.Context, blobID string, limit time.Duration, request func(context.Context) error) error {
	trial, ok := b.admit(blobID)
	if !ok {
		return errTimeout
	}
	deadline := time.Now().Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := request(limited)

	b.mu.Lock()
	defer b.mu.Unlock()
	if trial {
		b.trials--
	}
	switch {
	case ctx.Err() != nil: // says nothing about the server
	case err == nil || time.Now().Before(deadline) && !errors.Is(err, context.DeadlineExceeded):
		b.answered, b.timedOut, b.suspect = time.Now(), time.Time{}, ""
	case b.tolerant && b.answered.After(deadline.Add(-limit)):
	case b.tolerant && !trial && (b.suspect == "" || b.suspect == blobID):
		b.suspect = blobID
	default:
		b.timedOut = time.Now()
	}
	return err
}

func (b *breaker) admit(blobID string) (trial, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch since := time.Since(b.timedOut); {
	case since >= openTime+halfOpenTime:
		return false, true
	case since < openTime || b.trials > 0 && b.trying != blobID || b.trials == atOnce:
		return false, false
	}
	b.trying, b.trials = blobID, b.trials+1
	return true, true
}
