package trace

import (
	"context"
	"errors"
	"math/rand/v2"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/internal/fault"
)

// errFailed marks a response that may be caused by one run or by the collector: an internal error,
// or a firewall's refusal.
var errFailed = errors.New("trace: failed to export traces to the collector")

// maxSuspects is how many runs may fail in a row before later ones are tried, and how many of those may.
const maxSuspects = 4

// isolate sends the first entries one at a time, after a request with several has failed. A run is
// dropped only if it fails both before and after the collector has taken another one, so an outage
// drops nothing.
func (e *Exporter) isolate(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	var failure error
	next := 0
	for failures := 0; next < len(entries) && failures < maxSuspects; next++ {
		switch taken, lost, err := e.sendOne(ctx, &entries[next]); {
		case errors.Is(err, errFailed):
			failures, failure = failures+1, err
		case err != nil:
			return done, refused, err
		case failures == 0:
			done, refused = done+1, refused+lost
		case taken:
			n, dropped, err := e.retrySuspects(ctx, entries[done:next])
			if err == nil {
				n++
			}
			return done + n, refused + dropped, err
		}
	}
	if failure == nil || !e.takesAny(ctx, entries[next:]) {
		return done, refused, failure
	}
	n, dropped, err := e.retrySuspects(ctx, entries[done:next])
	return done + n, refused + dropped, err
}

// sendOne sends one run. taken is false for a run without spans, which says nothing about the collector.
func (e *Exporter) sendOne(ctx context.Context, entry *feed.Entry) (taken bool, lost int, err error) {
	spans, err := e.read(ctx, entry)
	if err != nil && ctx.Err() == nil && !fault.Is(err, fault.Unavailable) { // deleted meanwhile, or damaged
		return false, 1, nil
	} else if err != nil || len(spans) == 0 {
		return false, 0, err
	}
	lost, err = e.send(ctx, [][]*tracepb.Span{spans})
	return err == nil && lost == 0, lost, err
}

// takesAny reports whether the collector takes one of the entries, which is sent again in its turn. It
// tries the newest, and then others at random, because a full batch is the same at every attempt.
func (e *Exporter) takesAny(ctx context.Context, entries []feed.Entry) bool {
	if len(entries) == 0 {
		return false
	}
	failures, newest := 0, len(entries)-1
	for _, i := range append([]int{newest}, rand.Perm(newest)...) {
		taken, _, err := e.sendOne(ctx, &entries[i])
		if err != nil {
			failures++
		}
		if taken || failures == maxSuspects || err != nil && !errors.Is(err, errFailed) {
			return taken
		}
	}
	return false
}

// retrySuspects gives runs a last attempt at a collector that works.
func (e *Exporter) retrySuspects(ctx context.Context, suspects []feed.Entry) (done, refused int, err error) {
	for ; done < len(suspects); done++ {
		_, lost, err := e.sendOne(ctx, &suspects[done])
		if errors.Is(err, errFailed) {
			e.complain("collector failed to process some run traces; dropping them", err.Error())
			lost = 1
		} else if err != nil {
			return done, refused, err
		}
		refused += lost
	}
	return done, refused, nil
}
