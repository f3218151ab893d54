package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/peer/registry"
)

// Limits of what a relay reads from a stream before it appends to the journal.
const (
	groupEvents = 64
	groupBytes  = 512 << 10
)

// errLate says that a peer has completed the run after its deadline.
var errLate = errors.New("forward: the peer completed the run after the run's deadline had passed")

// group collects checked events for one append.
type group struct {
	outbound.Relay
	it     *outbound.Forward
	check  func(schema json.RawMessage, payload []byte) error // may be nil
	theirs event.Head                                         // as the executor names the run
	last   uint64
	lastID string
	size   int
	final  event.Type         // "" until the run's final event
	files  []file.Description // of the run's output
	turn   event.Type         // the last event that says whether the run waits, or ""
	deltas *deltaRelay

	// modelFailed says that a model call has failed on the executor's side, if the route replaces such runs.
	modelFailed bool
}

// add checks one frame and adds its event. Partial answers are passed on at once.
func (g *group) add(f *frame) error {
	switch {
	case errors.Is(f.err, sse.ErrTooLong):
		return &event.Rejection{Reason: event.Malformed, Detail: "a frame exceeds the maximum event size"}
	case f.err != nil:
		return f.err
	case f.gap:
		return &event.Rejection{Reason: event.Gap, Detail: "the peer no longer has all of the run's events"}
	case f.delta:
		g.deltas.add(g.it, &g.theirs, g.last, f.data)
		return nil
	}
	v, kept, err := event.CheckRelayed(f.data, &g.theirs, g.last, g.it.TenantID)
	if Redelivered(&v, err, uint64(len(g.it.Prefix)), g.last, g.lastID) {
		return nil
	}
	if err != nil {
		return err
	}
	if g.final != "" {
		return &event.Rejection{Reason: event.AfterFinal, Detail: "an event arrived after the final event"}
	}
	if at, err := time.Parse(time.RFC3339, string(v.Time)); err == nil && event.Type(v.Type) == event.RunCompleted && outbound.CompletedLate(g.it.Deadline, at, time.Now()) {
		return errLate
	}

	restored, requested := g.it.Answers.Preview(event.Type(v.Type), v.Payload)
	if err := g.it.Answers.Err(); err != nil {
		return err
	}
	g.Hints.Requested = requested

	if event.Type(v.Type) == event.RunCompleted && g.check != nil {
		if err := g.check(g.it.Request.AnswerSchema(v.Payload), restored); err != nil {
			return withoutValues(err, !bytes.Equal(restored, v.Payload))
		}
	}
	if event.Type(v.Type) == event.RunCompleted {
		g.files = resultsOf(g.it.RunID, v.Payload)
	}
	if event.Type(v.Type) == event.ModelCompleted && g.it.ReplacesFailed() {
		g.modelFailed = g.modelFailed || run.Blame{}.OnExecutor(event.ModelCompleted, v.Payload)
	}
	g.deltas.follow(g.it, event.Type(v.Type))
	g.Events = append(g.Events, kept)
	g.last, g.lastID = v.Sequence, string(v.ID)
	if t := event.Type(v.Type); t == event.RunWaiting || t == event.RunStarted {
		g.turn = t
	}
	if g.size += len(kept); v.Final() {
		g.final = event.Type(v.Type)
	}
	return nil
}

// withoutValues returns the error of an answer that doesn't fit its schema. That error quotes the answer,
// and is logged, so it is replaced if values have been restored.
func withoutValues(misfit error, restored bool) error {
	if !restored {
		return misfit
	}
	return &event.Rejection{Reason: event.OutputSchema, Detail: "the run's output doesn't match the schema once its values are restored"}
}

// full reports whether the group takes no more events. Hints are for the last one.
func (g *group) full() bool {
	return len(g.Events) >= groupEvents || g.size >= groupBytes || len(g.Hints.Requested) > 0
}

// stragglerTime is how long a group of steps waits for frames that were sent with its first one, and that
// the stream's reader has yet to decode.
const stragglerTime = time.Millisecond

// addQueued adds the frames that have arrived. With mayWait, a group that has only steps waits for stragglers.
func (g *group) addQueued(frames <-chan frame, mayWait bool) error {
	var timeout <-chan time.Time
	for !g.full() {
		onlySteps := len(g.Events) > 0 && g.final == "" && g.turn != event.RunWaiting
		if len(frames) == 0 && (!mayWait || !onlySteps) {
			return nil
		}
		if len(frames) == 0 && timeout == nil {
			timeout = time.After(stragglerTime)
		}

		select {
		case one := <-frames:
			if err := g.add(&one); err != nil {
				return err
			}
			mayWait = mayWait && !one.delta
		case <-timeout:
			return nil
		}
	}
	return nil
}

// appendFrames appends first and all frames that are queued behind it. It returns errDone after the run's final event.
func (r *relay) appendFrames(peer *registry.Peer, first frame, frames <-chan frame) error {
	it := r.run
	g := group{Relay: outbound.Relay{Lease: r.lease, Attempt: it.Attempt, After: it.Last}, it: it, theirs: it.Head(), last: it.Last, lastID: it.LastID}
	g.theirs.TenantID, g.check, g.Input = it.Target().TenantID, r.f.o.CheckOutput, r.input
	g.Restores = it.Values != nil
	g.deltas = &r.deltas
	end := g.add(&first)
	if end == nil {
		end = g.addQueued(frames, r.mayCollectSteps())
	}
	if g.final != "" {
		r.returnTicket()
	}

	var err error
	if g.Hints.Files, err = r.fetchResults(peer, g.files); err != nil {
		return err
	}
	if err := it.Answers.Err(); err != nil {
		return errors.Join(err, r.load())
	}

	if len(g.Events) > 0 {
		g.MayReplace = g.final == event.RunFailed && it.ReplacesFailed()
		if err := r.append(g.Relay); err != nil {
			return err
		}
		it.Last, it.LastID = g.last, g.lastID
		r.tries = 0
		r.liveness.reset()
		r.input = nil
		if g.turn != "" {
			r.leaveBacklogs(true)
			r.setWaits(g.turn == event.RunWaiting && it.Target().Waiting)
		}
	}
	r.modelFailed = r.modelFailed || g.modelFailed
	if g.final == "" {
		return end
	}
	r.f.ended(it, g.final)
	r.finished = it.Origin == "" && it.Target().FinalAck
	if end == nil {
		drain(r.ctx, frames)
	}
	return errDone
}

// append adds events to the origin's journal. If the events themselves are refused, the error is an *event.Rejection.
func (r *relay) append(a outbound.Relay) error {
	var last uint64
	err := r.store(func() (err error) {
		if err := r.valid(); err != nil {
			return err
		}
		last, err = r.f.o.Runs.Relay(r.ctx, a)
		return err
	})
	switch {
	case fault.Is(err, fault.InvalidRequest):
		r.run.Last = max(r.run.Last, last) // the parts before the refused one are stored
		return &event.Rejection{Reason: event.TypeNotAllowed, Detail: fault.Of(err).Message}
	case fault.Is(err, fault.Conflict): // the journal has advanced without this relay; start over from its current end
		return errors.Join(err, r.load())
	}
	return err
}

// drainTime limits how long an executor may take to end its stream after the run's final event.
const drainTime = time.Second

// drain waits for the end of a complete stream: only then can its connection be reused for the next call.
func drain(ctx context.Context, frames <-chan frame) {
	ctx, cancel := context.WithTimeout(ctx, drainTime)
	defer cancel()
	for {
		select {
		case one := <-frames:
			if one.err != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
