package trace

import (
	"context"
	"errors"

	"github.com/nexixai/agentos/agent/feed"
)

// errFailed marks a response that may be caused by one run or by the collector: an internal error,
// or a firewall's refusal.
var errFailed = errors.New("trace: the request failed")

// maxSuspects is how many runs in a row are tried alone before the newest one is.
const maxSuspects = 4

// isolate sends the first entries one at a time, after a request with several has failed. A run is
// dropped only if it fails both before and after the collector has taken another one, so an outage
// drops nothing.
func (e *Exporter) isolate(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	var suspects []feed.Entry
	for i := 0; i < len(entries); i++ {
		inOrder := len(suspects) < maxSuspects
		if !inOrder {
			i = len(entries) - 1 // it is sent again in its turn
		}
		var lost int
		switch _, lost, err = e.deliver(ctx, entries[i:i+1]); {
		case errors.Is(err, errFailed):
			suspects = append(suspects, entries[i])
		case err != nil:
			return done, refused, err
		case len(suspects) == 0:
			done, refused = done+1, refused+lost
		case lost > 0: // nothing was sent, which proves nothing
			suspects = append(suspects, entries[i])
		default:
			n, dropped, err := e.retrySuspects(ctx, suspects)
			if err == nil && inOrder {
				n++
			}
			return done + n, refused + dropped, err
		}
	}
	if len(suspects) > 0 && err == nil {
		err = errFailed
	}
	return done, refused, err
}

// retrySuspects gives runs a last attempt at a collector that works.
func (e *Exporter) retrySuspects(ctx context.Context, suspects []feed.Entry) (done, refused int, err error) {
	for ; done < len(suspects); done++ {
		_, lost, err := e.deliver(ctx, suspects[done:done+1])
		if errors.Is(err, errFailed) {
			e.complain("the collector fails for the traces of some runs, which are dropped", err.Error())
			lost = 1
		} else if err != nil {
			return done, refused, err
		}
		refused += lost
	}
	return done, refused, nil
}
