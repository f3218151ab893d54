package index

import (
	"context"
	"errors"
	"maps"
	"math/bits"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// mergeFactor is how many segments of about the same weight are merged.
const mergeFactor = 4

// work takes the steps of an index, and ends when none is left. An index has at most one worker.
func (x *index) work(ctx context.Context) {
	s := x.set
	s.open(ctx, groupOf(x.prefix))

	for ctx.Err() == nil {
		s.mu.Lock()
		due, ok := x.nextStepAt()
		if !ok {
			x.working = false
			x.hurried = false
			x.forgetIfSmall()
			s.mu.Unlock()
			return
		}
		turn := x.turn()
		s.mu.Unlock()

		if wait := time.Until(due); wait > 0 {
			retry.Wait(ctx, x.wake, wait)
		} else {
			x.stepIn(ctx, turn)
		}
	}
}

// nextStepAt returns when the next step is due, or false if there is nothing to do.
func (x *index) nextStepAt() (due time.Time, ok bool) {
	if x.isSmall() {
		return due, false
	}
	if x.plan() != nil {
		return x.retryAt, true
	}

	var times []time.Time
	if len(x.pending) > 0 {
		times = append(times, x.flushAt)
	}
	for _, segment := range x.segments {
		if at, ok := x.purgeAt[segment.Name]; ok {
			times = append(times, at)
		}
	}
	if len(times) == 0 {
		return due, false
	}

	return slices.MinFunc(times, time.Time.Compare), true
}

// plan returns the step that is due, or nil. Flushes and merges take turns, so that steady writes
// don't leave more and more segments.
func (x *index) plan() *step {
	crowded := len(x.pending) >= x.set.o.Limits.Keys
	flushIsDue := x.hurried || crowded || !time.Now().Before(x.flushAt)
	flushes := flushIsDue && len(x.pending) > 0
	merged := x.toMerge()
	mayMerge := x.flushed || !flushes

	next := &step{index: x}
	switch {
	case !x.compared && !crowded:
		next.kind = comparison
	case x.compared && mayMerge && merged != nil:
		next.kind = merge
		next.merged = merged
	case flushes:
		next.kind = flush
	default:
		return nil
	}

	return next
}

// turn returns what the next step must hold, or nil if the step is cheap and a search has asked for it.
func (x *index) turn() chan struct{} {
	next := x.plan()
	if next == nil || !x.hurried {
		return x.set.backgroundTurn
	}

	weight := x.pendingBytes
	for _, segment := range next.merged {
		weight += segment.Weight
	}
	if next.kind == comparison || weight <= x.set.o.Limits.Recent {
		return nil
	}

	return x.set.awaitedTurn
}

// stepIn takes a step once it has the turn. It gives up its place in the background's queue if a search
// asks for the step. A step that a search has asked for takes whichever turn is free first.
func (x *index) stepIn(ctx context.Context, turn chan struct{}) {
	s := x.set
	if turn != nil {
		var wake, otherTurn chan struct{}
		if turn == s.backgroundTurn {
			wake = x.wake
		} else {
			otherTurn = s.backgroundTurn
		}

		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case otherTurn <- struct{}{}:
			defer func() { <-otherTurn }()
		case <-wake:
			return
		case <-ctx.Done():
			return
		}
	}

	s.mu.Lock()
	step := x.begin()
	s.mu.Unlock()
	if step == nil {
		return
	}

	err := step.take(ctx)
	if s.discard(err, x) {
		err = nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if ctx.Err() != nil {
		return
	}
	if err != nil && x.resets == step.resets {
		x.retryAt = time.Now().Add(s.o.Limits.Delay)
	}
	if err != nil && x.err == nil && !errors.Is(err, storage.ErrClosed) {
		s.o.Logger.Warn("failed to update a search index; will retry", zap.Error(err))
	}
	x.endStep(err)
}

// begin returns the step that is due with all that it needs of the index, or nil.
func (x *index) begin() *step {
	next := x.plan()
	if next == nil {
		return nil
	}

	next.resets = x.resets
	next.changes = x.changes
	next.segments = slices.Clone(x.segments)
	next.from = x.compareFrom
	if next.kind == flush {
		next.keys = slices.Collect(maps.Keys(x.pending))
	}

	x.flushed = next.kind == flush
	x.hurried = x.hurried && next.kind == merge // which is not what the search waits for

	return next
}

// toMerge returns the segments whose documents should be indexed again, into one.
func (x *index) toMerge() []*fulltext.Segment {
	byClass := map[int][]*fulltext.Segment{}
	for _, segment := range x.segments {
		purgeAt, hasDeleted := x.purgeAt[segment.Name]
		overdue := hasDeleted && !time.Now().Before(purgeAt)
		if overdue || segment.Deleted > segment.Live {
			return []*fulltext.Segment{segment}
		}

		// The weights of a class differ by at most a factor of four. Class 0 is too heavy to be merged.
		ratio := min(x.set.o.Limits.Segment/mergeFactor/max(segment.Weight, 1), 255)
		class := (bits.Len(uint(ratio)) + 1) / 2
		byClass[class] = append(byClass[class], segment)
		if class > 0 && len(byClass[class]) == mergeFactor {
			return byClass[class]
		}
	}

	return nil
}
