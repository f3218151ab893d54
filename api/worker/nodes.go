package worker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/retry"
)

// nodes are the nodes of a cluster, one of which is asked until it fails.
type nodes struct {
	all []*client.Client
	at  atomic.Uint32
}

func (n *nodes) now() *client.Client { return n.all[int(n.at.Load())%len(n.all)] }

func (n *nodes) next() { n.at.Add(1) }

// passing reports whether a request that failed with err may succeed later.
func passing(err error) bool {
	if coded, ok := errors.AsType[*client.Error](err); ok {
		return coded.Retryable()
	}
	return true
}

// Pauses after a failure: the first and the longest.
const (
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
)

// pause waits before the next attempt, at least as long as err asks for.
func pause(ctx context.Context, tries int, err error) {
	wait := retry.Jitter(retry.Backoff(firstPause, maxPause, tries))
	if coded, ok := errors.AsType[*client.Error](err); ok {
		wait = max(wait, min(coded.RetryAfter, maxPause))
	}
	retry.Wait(ctx, nil, wait)
}
