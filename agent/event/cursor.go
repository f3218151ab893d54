package event

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/storage"
)

// Limits for one read of the store on behalf of a reader that lags behind.
const (
	replayBytes  = 256 << 10
	replayEvents = 512
)

// Batch holds the frames that have accumulated for a reader.
type Batch struct {
	// Frames are SSE frames, ready to be written. They may be shared with other readers and must not be changed.
	Frames []byte
	// Last is the sequence of the newest event delivered so far. Count is the number of events in Frames; deltas and heartbeats
	// don't count.
	Last  uint64
	Count int
	// Final is set once the reader has received the run's final event: nothing follows.
	Final bool
}

// Cursor is a reader's position in a run's events. Next must not be called concurrently; Close may be called from another
// goroutine.
type Cursor struct {
	hub             *Hub
	tenantID, runID string
	topic           *topic
	last            uint64 // newest sequence returned, initially the one to start after
	at              uint64 // offset in the topic's stream, valid if live
	live            bool
	offset          int    // bytes returned of the answer that follows the event last
	deltasFrom      uint64 // answers that follow earlier events are omitted
	forPeer         bool   // the reader is the organisation that the run comes from
	filter          Filter
	ended           bool
	pauseUntil      time.Time     // set after a batch with nothing but deltas
	pace            time.Duration // see Pace
	pacedUntil      time.Time
	timer           *time.Timer // reused by wait
	close           sync.Once
}

// Ended reports whether the position that the cursor was opened with was already past the final event, so that nothing follows.
func (c *Cursor) Ended() bool { return c.ended }

// Last returns the sequence of the newest event returned, or initially the one to start after.
func (c *Cursor) Last() uint64 { return c.last }

// Close closes the cursor. It may be called more than once.
func (c *Cursor) Close() { c.close.Do(func() { c.hub.unsubscribe(c.topic) }) }

// Poll returns what is available now, possibly nothing. It doesn't wait for events.
func (c *Cursor) Poll(ctx context.Context) (Batch, error) {
	b, _, err := c.poll(ctx)
	if err != nil {
		return Batch{}, err
	}
	return c.shown(ctx, b)
}

// First is Poll for the beginning of a stream. It returns nothing to a reader with a Pace.
func (c *Cursor) First(ctx context.Context) (Batch, error) {
	if c.pace > 0 {
		return Batch{Last: c.last}, nil
	}
	return c.Poll(ctx)
}

// shown is b as c's reader gets it: another organisation the stored bytes but for what is ours to know, and a client frames that
// every reader of streams divides into the same lines.
func (c *Cursor) shown(ctx context.Context, b Batch) (_ Batch, err error) {
	if c.forPeer {
		b.Frames = framesForPeer(b.Frames, c.hub.organization)
	} else {
		b.Frames = sse.EscapeBreaks(b.Frames)
	}
	if c.filter != nil && len(b.Frames) > 0 {
		b.Frames, err = c.filter(ctx, b.Frames)
		c.skipIfFiltered(b.Frames)
	}
	return b, err
}

// poll returns what is available now. If that is nothing, it returns what to wait for instead.
func (c *Cursor) poll(ctx context.Context) (_ Batch, wake <-chan struct{}, err error) {
	for {
		from := c.last
		b, need := c.ready()
		if need.wake != nil {
			return Batch{}, need.wake, nil
		}

		if need.store {
			if b, err = c.replay(ctx, need); err != nil {
				return Batch{}, nil, err
			}
		}

		b.Frames = c.withDeltas(b.Frames, from)
		b.Last = c.last
		if len(b.Frames) > 0 || b.Final {
			return b, nil, nil
		}
	}
}

// Next blocks until something is available and returns everything that has accumulated. It returns ctx's error if ctx ends first,
// storage.ErrClosed if the hub is closed, and a heartbeat (with Count 0) after Options.Heartbeat without events. Once the run has
// ended and the reader has received everything, it returns at once with Final set and no frames.
func (c *Cursor) Next(ctx context.Context) (Batch, error) {
	b, quiet, err := c.next(ctx, c.hub.heartbeat)
	if err != nil {
		return Batch{}, err
	}
	if quiet {
		return Batch{Frames: []byte(Heartbeat), Last: c.last}, nil
	}
	return c.shown(ctx, b)
}

// Within is like Next, but waits for at most d (0 means forever) and then returns quiet = true instead of a heartbeat.
func (c *Cursor) Within(ctx context.Context, d time.Duration) (b Batch, quiet bool, err error) {
	if b, quiet, err = c.next(ctx, d); err == nil {
		b, err = c.shown(ctx, b)
	}
	return b, quiet, err
}

func (c *Cursor) next(ctx context.Context, patience time.Duration) (b Batch, quiet bool, err error) {
	if err := c.pause(ctx); err != nil {
		return Batch{}, false, err
	}
	if err := c.collectSteps(ctx); err != nil {
		return Batch{}, false, err
	}
	for {
		if err := ctx.Err(); err != nil {
			return Batch{}, false, err
		}

		b, wake, err := c.poll(ctx)
		if err != nil {
			return Batch{}, false, err
		}

		if wake == nil {
			if b.Count == 0 && !b.Final {
				c.pauseUntil = time.Now().Add(c.hub.deltaPause())
			}
			if c.pace > 0 {
				c.pacedUntil = time.Now().Add(c.pace)
			}
			return b, false, nil
		}

		if quiet, err := c.wait(ctx, wake, patience); err != nil || quiet {
			return Batch{}, quiet, err
		}
	}
}

// pause lets deltas accumulate that closely follow others, so that they are written together. It
// delays neither an event nor the first delta after one.
func (c *Cursor) pause(ctx context.Context) error {
	if c.pauseUntil.IsZero() {
		return nil
	}
	left := time.Until(c.pauseUntil)
	c.pauseUntil = time.Time{}
	t := c.topic
	t.mu.Lock()
	due := left <= 0 || c.last < t.head || t.synced != t.jumps
	urgent := t.urgent.next()
	t.mu.Unlock()
	if due {
		return nil
	}
	_, err := c.wait(ctx, urgent, left)
	return err
}

// Pace makes Next return at most one batch in each interval, the first of which begins now. The end of the
// run and the start of a wait are still returned at once. The reader gets no deltas.
func (c *Cursor) Pace(interval time.Duration) {
	c.deltasFrom = math.MaxUint64
	c.pace = interval
	c.pacedUntil = time.Now().Add(interval)
}

// collectSteps waits for the end of the interval of Pace, or until the run stops.
func (c *Cursor) collectSteps(ctx context.Context) error {
	if c.pace == 0 {
		return nil
	}

	left := time.Until(c.pacedUntil)
	t := c.topic
	t.mu.Lock()
	due := left <= 0 || c.last < t.stop || t.final || t.synced != t.jumps
	stopped := t.stopped.next()
	t.mu.Unlock()
	if due {
		return nil
	}

	_, err := c.wait(ctx, stopped, left)
	return err
}

// need says what a reader must do if the window has nothing for it: wait for wake, or read the store.
type need struct {
	wake  <-chan struct{}
	store bool
	// tip is the end of the journal as known when the reader turned to the store.
	tip
	jumps uint64
}

// ready returns what the window holds for c, or else what c needs to do. It returns neither if only
// deltas are new.
func (c *Cursor) ready() (Batch, need) {
	t := c.topic
	t.mu.Lock()
	defer t.mu.Unlock()
	store := need{store: true, tip: t.tip(), jumps: t.jumps}
	if t.synced != t.jumps {
		return Batch{}, store
	}
	if !c.live || c.at < t.base {
		c.live = c.join(t)
	}
	switch {
	case c.live && c.at < t.end():
		size := len(t.buf)
		b := Batch{Frames: t.buf[c.at-t.base : size : size], Last: t.head, Count: int(t.head - c.last), Final: t.final}
		c.at, c.last = t.end(), t.head
		if t.readers == 1 {
			t.drop(c.hub) // nobody else needs these bytes; readers that join later read the store
		}
		return b, need{}
	case c.last < t.head:
		return Batch{}, store
	case t.final:
		return Batch{Last: c.last, Final: true}, need{}
	case c.last > t.head || !c.wantsDeltas(): // a delta must not postpone this reader's heartbeat
		return Batch{}, need{wake: t.urgent.next()}
	case c.offset < t.answers.length(c.last):
		return Batch{}, need{}
	}
	return Batch{}, need{wake: t.wakeup.next()}
}

// join determines c's position in the window: at the event after c.last, or at the end if c.last is the newest event. A reader
// that asked to start after an event that doesn't exist yet joins once it does.
func (c *Cursor) join(t *topic) bool {
	if c.last == t.head {
		c.at = t.end()
		return true
	}
	at, ok := t.offsetOf(c.last + 1)
	c.at = at
	return ok
}

// wait blocks until woken is closed. quiet is true if d elapsed first; a d of 0 never elapses.
func (c *Cursor) wait(ctx context.Context, woken <-chan struct{}, d time.Duration) (quiet bool, err error) {
	var beat <-chan time.Time
	if d > 0 {
		if c.timer == nil {
			c.timer = time.NewTimer(d)
		} else {
			c.timer.Reset(d)
		}
		defer c.timer.Stop()
		beat = c.timer.C
	}
	select {
	case <-woken:
		return false, nil
	case <-beat:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-c.hub.closed:
		return false, storage.ErrClosed
	}
}

// replay reads the next events from this node's copy of the store, which is at least as new as what the hub has been fed.
func (c *Cursor) replay(ctx context.Context, n need) (Batch, error) {
	var r replay
	err := c.hub.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		if n.tip, err = c.topic.newest(s, n); err != nil {
			return err
		}
		r = replay{runID: c.runID, next: c.last + 1}
		span := storage.Range{From: Key(c.tenantID, c.runID, r.next), To: storage.PrefixEnd(c.topic.journal)}
		if err := s.Scan(span, r.visit); err != nil {
			return err
		}
		return r.broken
	})
	if err != nil {
		return Batch{}, err
	}
	b := r.batch
	if b.Count == 0 && c.last < n.head { // removed by retention
		b.Frames = appendGap(b.Frames, c.runID, c.last+1, n.head)
		b.Last, b.Final = n.head, n.final
	}
	c.topic.observe(c.hub, n.tip)
	c.topic.observe(c.hub, tip{head: b.Last, final: b.Final})
	c.topic.sync(n.jumps)
	c.last, c.live = max(c.last, b.Last), false
	return b, nil
}

// replay collects frames while scanning a journal.
type replay struct {
	runID  string
	next   uint64
	batch  Batch
	broken error
}

func (r *replay) visit(key string, value []byte) bool {
	_, last, ok := splitKey(key)
	return !ok || unpack(value, r.next, last, r.add)
}

func (r *replay) add(sequence uint64, value []byte) bool {
	b := &r.batch
	if b.Count > 0 && (len(b.Frames)+len(value) > replayBytes || b.Count >= replayEvents) {
		return false
	}
	v, err := ScanOwn(value)
	if err != nil {
		r.broken = err
		return false
	}
	if sequence != r.next {
		b.Frames = appendGap(b.Frames, r.runID, r.next, sequence-1)
	}
	b.Frames = appendFrame(b.Frames, sequence, value)
	b.Count++
	b.Last, b.Final, r.next = sequence, v.Final(), sequence+1
	return true
}

// Filter turns a batch of frames into those that a reader gets. It must not modify frames.
type Filter func(ctx context.Context, frames []byte) ([]byte, error)

// Filter makes f the last step for everything that the cursor returns from now on.
func (c *Cursor) Filter(f Filter) { c.filter = f }

// ReplacePayloads returns frames in which each stored event has the payload that replace returns
// for it. Deltas are dropped. If nothing else is left, the result is a heartbeat, so that the reader
// doesn't take a long answer for silence.
func ReplacePayloads(frames []byte, replace func(*View) (json.RawMessage, error)) ([]byte, error) {
	out := make([]byte, 0, len(frames))
	var envelope []byte
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) {
		_, data, isEvent := bytes.Cut(frame, []byte("event: agentos.event\ndata: "))
		if !isEvent {
			out = append(out, frame...)
			continue
		}
		if !bytes.HasPrefix(frame, []byte("id: ")) {
			continue
		}
		v, err := ScanOwn(bytes.TrimSuffix(data, []byte("\n\n")))
		if err != nil {
			return nil, err
		}
		e := v.Envelope()
		if e.Payload, err = replace(&v); err != nil {
			return nil, err
		}
		envelope = e.append(envelope[:0])
		out = appendFrame(out, v.Sequence, envelope)
	}
	if len(out) == 0 {
		return []byte(Heartbeat), nil
	}
	return out, nil
}

// EditPayloads is like ReplacePayloads, but keeps the deltas. It encodes only the events whose payload
// changes, and edit must not modify the payload that it gets.
func EditPayloads(frames []byte, edit func(*View) (json.RawMessage, error)) ([]byte, error) {
	const growth = 512 // so that a small edit doesn't copy everything again

	out := make([]byte, 0, len(frames)+growth)
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) {
		_, data, isEvent := bytes.Cut(frame, []byte("event: agentos.event\ndata: "))
		if !isEvent || !bytes.HasPrefix(frame, []byte("id: ")) {
			out = append(out, frame...)
			continue
		}

		v, err := ScanOwn(bytes.TrimSuffix(data, []byte("\n\n")))
		if err != nil {
			return nil, err
		}
		edited, err := edit(&v)
		if err != nil {
			return nil, err
		}
		if bytes.Equal(edited, v.Payload) {
			out = append(out, frame...)
			continue
		}

		e := v.Envelope()
		e.Payload = edited
		out = appendFrame(out, v.Sequence, e.append(nil))
	}
	return out, nil
}
