package index

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/retry"
)

// index is the state of one index. Once it has been compared with the store, each record either is
// pending, or has exactly one live document, which is current. The mutex of the Set guards all fields
// that change.
type index struct {
	set    *Set
	prefix string
	wake   chan struct{} // capacity 1; for the worker

	segments []*fulltext.Segment // replaced, never modified
	revision uint64              // counts the replacements of segments
	resets   uint64

	compared    bool
	compareFrom string // the keys before it have been compared

	pending      map[string]change
	pendingBytes int
	changes      uint64    // counts the calls of note
	behindSince  time.Time // since when too much is pending for a search; zero if it isn't

	flushAt time.Time            // when the pending records are indexed
	delayed int                  // pendingBytes, when flushAt was last put off
	purgeAt map[string]time.Time // when each file with deleted documents is written again
	flushed bool                 // the last step was a flush
	retryAt time.Time
	err     error // of the last step

	working  bool
	hurried  bool          // a search has asked for the next step
	searches int           // that are using the index or waiting for it
	stepped  chan struct{} // closed and replaced after each step
}

// change is the last change of a pending record.
type change struct {
	number uint64
	bytes  int
}

// keyBytes is added to the size of a pending record, for the work of looking its key up.
const keyBytes = 128

func newIndex(s *Set, prefix string) *index {
	return &index{
		set: s, prefix: prefix, wake: make(chan struct{}, 1),
		pending: map[string]change{}, stepped: make(chan struct{}),
	}
}

// note makes a record pending. Its size is 0 if it was deleted.
func (x *index) note(key string, size int) {
	if len(x.pending) == 0 {
		x.delayFlush()
	}

	x.changes++
	x.pendingBytes += size + keyBytes - x.pending[key].bytes
	x.pending[key] = change{number: x.changes, bytes: size + keyBytes}

	// A load would leave light segments, and their merge would analyze each record again. So a flush
	// waits while much more arrives, until its segment is too heavy to be merged.
	limits := &x.set.o.Limits
	loading := x.pendingBytes-x.delayed > limits.Recent
	if loading && x.pendingBytes < limits.Segment/mergeFactor {
		x.delayFlush()
	}

	if x.pendingBytes > limits.Behind && x.behindSince.IsZero() {
		x.behindSince = time.Now()
	}
}

// delayFlush lets changes accumulate from now on.
func (x *index) delayFlush() {
	x.flushAt = time.Now().Add(x.set.o.Limits.Delay)
	x.delayed = x.pendingBytes
}

// settle ends the pending of a record, unless that has changed again after the given number.
func (x *index) settle(key string, number uint64) {
	if c, ok := x.pending[key]; ok && c.number <= number {
		x.pendingBytes -= c.bytes
		delete(x.pending, key)
	}
}

// reset has the index compared with the store again, and voids any step that is under way.
func (x *index) reset() {
	x.resets++
	x.revision++
	x.compared = false
	x.compareFrom = ""
	x.pending = map[string]change{}
	x.pendingBytes = 0
	x.retryAt = time.Time{}
	x.err = nil
	x.schedule()
}

// replace installs new segments, and returns the files that have no live documents.
func (x *index) replace(segments []*fulltext.Segment) (obsolete []string) {
	x.revision++
	x.segments = nil
	purgeAt := map[string]time.Time{}

	for _, segment := range segments {
		if segment.Live == 0 {
			obsolete = append(obsolete, segment.Name)
			continue
		}

		x.segments = append(x.segments, segment)
		if segment.Deleted > 0 {
			purgeAt[segment.Name] = cmp.Or(x.purgeAt[segment.Name], time.Now().Add(x.set.o.Limits.Purge))
		}
	}
	x.purgeAt = purgeAt

	return obsolete
}

// endStep records the result of a step, and wakes the searches.
func (x *index) endStep(err error) {
	if x.compared && x.pendingBytes <= x.set.o.Limits.Behind {
		x.behindSince = time.Time{}
	}

	x.err = err
	close(x.stepped)
	x.stepped = make(chan struct{})
}

// schedule makes the worker look at the index.
func (x *index) schedule() {
	if x.working {
		retry.Signal(x.wake)
		return
	}

	x.working = true
	x.set.start(x.work)
}

// hurry asks for the next step at once.
func (x *index) hurry() {
	x.hurried = true
	x.schedule()
}

// isSmall reports whether the index needs no file.
func (x *index) isSmall() bool {
	return x.compared && len(x.segments) == 0 && x.pendingBytes <= x.set.o.Limits.Small
}

// forgetIfSmall frees an index that nobody uses, and that is quickly made again.
func (x *index) forgetIfSmall() {
	if x.isSmall() && x.searches == 0 && !x.working {
		delete(x.set.indexes, x.prefix)
	}
}
