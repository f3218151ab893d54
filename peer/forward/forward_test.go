package forward_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/tests/seed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestForwarder_OneRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		r := p.create(t, "k")
		got := p.ended(t, r.ID)
		if got.Status != run.Completed || got.Output.Text != "done" || got.Placement.Organization != "globex" || got.Placement.RouteID != "rte_1" {
			t.Errorf("ended as %+v", got)
		}
		ours, theirs := p.acme.journal(t, r.ID), p.globex.journal(t, r.ID)
		if !slices.Equal(ours, theirs) || len(ours) != 4 {
			t.Errorf("the journals differ:\n%s\n%s", strings.Join(ours, "\n"), strings.Join(theirs, "\n"))
		}
		if again := p.create(t, "k"); again.ID != r.ID {
			t.Errorf("the same key made %s and %s", r.ID, again.ID)
		}
	})
}

// TestForwarder_OfferedAtOnce checks that a run that its own node can send is sent without another command. If the peer then
// can't be reached, the run has definitely not been accepted, and is offered again.
func TestForwarder_OfferedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{live: true})
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		until(t, func() bool { return p.acme.asked.ID() != "" })
		if got := p.ended(t, p.create(t, "").ID); got.Status != run.Completed || p.runs.offers.Load() != 0 {
			t.Errorf("ended as %s: %+v, after %d offers", got.Status, got.Error, p.runs.offers.Load())
		}
		var tried atomic.Int64
		p.wire.before = func(forward.Call) error {
			if tried.Add(1) <= 2 { // both of its nodes
				return errUnsent
			}
			return nil
		}
		r := p.create(t, "")
		if got := p.ended(t, r.ID); got.Status != run.Completed || p.runs.offers.Load() != 1 {
			t.Errorf("ended as %s: %+v, after %d offers", got.Status, got.Error, p.runs.offers.Load())
		}
		if ours, theirs := p.acme.journal(t, r.ID), p.globex.journal(t, r.ID); !slices.Equal(ours, theirs) || len(ours) != 5 {
			t.Errorf("the journals differ:\n%s\n%s", strings.Join(ours, "\n"), strings.Join(theirs, "\n"))
		}
	})
}

// TestForwarder_WholeStream checks that a stream is read to its end even after the final event, so that its connection can be
// reused for the next call.
func TestForwarder_WholeStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, (*worker).finish)
		p.wire.gate, p.wire.bodies = make(chan struct{}), make(chan *watched, 1)
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		body := <-p.wire.bodies
		p.ended(t, r.ID)
		close(p.wire.gate)
		<-body.closed
		if !body.whole.Load() {
			t.Error("the stream was left before its end")
		}
	})
}

// TestForwarder_Unreachable checks that a run is held while the peer is unreachable, and sent when it answers.
//
// Requirements: P5.
func TestForwarder_Unreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, (*worker).finish)
		p.peers.set(false)
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		var refused atomic.Int64
		p.wire.before = func(forward.Call) error {
			if refused.Add(1) < 3 {
				return errUnsent
			}
			return nil
		}
		if got := p.acme.get(t, r.ID); got.Status != run.Queued {
			t.Errorf("while the peer is away it is %s", got.Status)
		}
		p.peers.set(true)
		if got := p.ended(t, r.ID); got.Status != run.Completed {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_Fault checks that a relay starts over after an unexpected error. Otherwise its run would belong to a node that
// does nothing for it.
//
// Requirements: P5.
func TestForwarder_Fault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, (*worker).finish)
		p.runs.faults.Store(2)
		p.node(t, "stk_acme_1")
		if got := p.ended(t, p.create(t, "").ID); got.Status != run.Completed || p.runs.offers.Load() != 3 {
			t.Errorf("ended as %s: %+v, after %d offers", got.Status, got.Error, p.runs.offers.Load())
		}
	})
}

// Requirements: P5.
func TestForwarder_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.node(t, "stk_acme_1")
		if _, err := p.globex.catalog.DeleteAgent(t.Context(), actor(), agentID); err != nil {
			t.Fatal(err)
		}
		got := p.ended(t, p.create(t, "").ID)
		if got.Status != run.Failed || got.Error.Code != string(fault.NotFound) || got.Error.Details["peer"] != "globex" {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_Broken interrupts the streams at arbitrary bytes. The journal must still be complete.
//
// Requirements: P7.
func TestForwarder_Broken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, func(w *worker) {
			w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
			for range 20 {
				w.add(event.StepStarted, `{"step_kind":"model","name":"x"}`)
				w.add(event.StepCompleted, `{"status":"ok","duration_ms":1}`)
			}
			w.add(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"done"}}`)
		})
		p.wire.cut = seed.Rand(t)
		p.node(t, "stk_acme_1")
		for range 5 {
			r := p.create(t, "")
			if got := p.ended(t, r.ID); got.Status != run.Completed {
				t.Fatalf("ended as %s: %+v", got.Status, got.Error)
			}
			if ours, theirs := p.acme.journal(t, r.ID), p.globex.journal(t, r.ID); !slices.Equal(ours, theirs) || len(ours) != 44 {
				t.Errorf("the journals differ: %d and %d events", len(ours), len(theirs))
			}
		}
	})
}

// Requirements: P5.
func TestForwarder_Cancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, func(w *worker) {
			w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
			until(t, func() bool {
				work, err := w.c.runs.Service.Load(t.Context(), w.lease)
				return err != nil || work.Journal[len(work.Journal)-1].Type == event.CancelRequested
			})
			w.add(event.RunCanceled, `{"status":"canceled","by":"usr_one@acme.example"}`)
		})
		var away atomic.Bool
		p.wire.before = func(c forward.Call) error {
			if away.Load() && strings.Contains(c.Path, ":cancel") {
				return errLost
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
		away.Store(true)
		if _, _, _, err := p.acme.runs.Service.Cancel(t.Context(), actor(), r.ID); err != nil {
			t.Fatal(err)
		}
		if got := p.acme.get(t, r.ID); got.Status != run.Running || got.CancelRequestedAt == nil {
			t.Errorf("with the link down: %s, %v", got.Status, got.CancelRequestedAt)
		}
		away.Store(false)
		if got := p.ended(t, r.ID); got.Status != run.Canceled {
			t.Errorf("ended as %s", got.Status)
		}
	})
}

// TestForwarder_Lost checks that a silent peer is given up after the time that the route allows.
//
// Requirements: P5.
func TestForwarder_Lost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 200})
		var silent atomic.Bool
		p.wire.before = func(forward.Call) error {
			if silent.Load() {
				return errLost
			}
			return nil
		}
		p.execute(t, func(w *worker) { w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`) })
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
		select { // a peer that sends heartbeats is not lost, however long the run takes
		case <-time.After(500 * time.Millisecond):
		case <-t.Context().Done():
		}
		if got := p.acme.get(t, r.ID); got.Status != run.Running {
			t.Fatalf("taken from a peer that answers: %+v", got.Error)
		}
		silent.Store(true)
		p.wire.drop()
		if got := p.ended(t, r.ID); got.Error == nil || got.Error.Code != string(fault.Unavailable) || got.Error.Details["peer_lost"] != true {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_Paused checks that a peer isn't given up for a silence during which this process was stopped, and could not have
// heard it. Otherwise a suspended machine would lose all of its remote runs when it wakes up.
//
// Requirements: P5.
func TestForwarder_Paused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 200})
		began := time.Now()
		var paused atomic.Bool
		p.now = func() time.Time {
			if paused.Load() {
				return began
			}
			return time.Now()
		}
		paused.Store(true)
		var silent atomic.Bool
		p.wire.before = func(forward.Call) error {
			if silent.Load() {
				return errLost
			}
			return nil
		}
		p.execute(t, func(w *worker) { w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`) })
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
		silent.Store(true)
		p.wire.drop()
		select {
		case <-time.After(600 * time.Millisecond):
		case <-t.Context().Done():
		}
		if got := p.acme.get(t, r.ID); got.Status != run.Running {
			t.Fatalf("given up for our own pause: %+v", got.Error)
		}
		paused.Store(false)
		if got := p.ended(t, r.ID); got.Error == nil || got.Error.Details["peer_lost"] != true {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_Unable checks that a peer that answers with a temporary error, for example because it has no leader, is neither
// silent nor lost.
//
// Requirements: P5.
func TestForwarder_Unable(t *testing.T) {
	for name, is := range map[string]func(c forward.Call) bool{
		"to take the run": func(c forward.Call) bool { return c.Method == http.MethodPost },
		"to tell of it":   func(c forward.Call) bool { return c.Method == http.MethodGet },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{lostAfterMS: 200})
				p.execute(t, (*worker).finish)
				var first atomic.Int64
				p.wire.instead = func(c forward.Call) *http.Response {
					if first.CompareAndSwap(0, time.Now().UnixNano()); !is(c) || time.Since(time.Unix(0, first.Load())) > 600*time.Millisecond {
						return nil
					}
					return answer(nil, fault.New(fault.Unavailable, "There is no leader."))
				}
				p.node(t, "stk_acme_1")
				if got := p.ended(t, p.create(t, "").ID); got.Status != run.Completed {
					t.Errorf("ended as %s: %+v", got.Status, got.Error)
				}
			})
		})
	}
}

// TestForwarder_Away checks that a run whose peer has become unreachable is shown as waiting for it, until the peer is back, even
// if there are no new events.
//
// Requirements: P5.
func TestForwarder_Away(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		var silent atomic.Bool
		p.wire.before = func(forward.Call) error {
			if silent.Load() {
				return errLost
			}
			return nil
		}
		p.execute(t, func(w *worker) { w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`) })
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		until(t, func() bool { return p.acme.get(t, r.ID).Status == run.Running })
		if got := p.acme.get(t, r.ID).Waiting; got != nil {
			t.Fatalf("of a peer that answers it waits for %+v", got)
		}
		silent.Store(true)
		p.peers.set(false)
		p.wire.drop()
		until(t, func() bool {
			got := p.acme.get(t, r.ID).Waiting
			return got != nil && got.For == run.ForPeer && got.Peer == "globex"
		})
		silent.Store(false)
		p.peers.set(true)
		until(t, func() bool { return p.acme.get(t, r.ID).Waiting == nil })
	})
}

// TestForwarder_Quiet follows a stream that is silent for longer than the route allows. A peer that answers other calls in the
// meantime is not lost, one that doesn't is.
func TestForwarder_Quiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 200})
		mute, speak := io.Pipe()
		t.Cleanup(func() { _ = speak.Close() })
		p.wire.frames = func(uint64) io.Reader { return mute }
		var silent atomic.Bool
		p.wire.before = func(forward.Call) error {
			if silent.Load() {
				return errLost
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		began := time.Now()
		until(t, func() bool { return p.wire.looks.Load() >= 5 && time.Since(began) > 600*time.Millisecond })
		if got := p.acme.get(t, r.ID); got.Status.Final() {
			t.Fatalf("taken from a peer that answers: %+v", got.Error)
		}
		silent.Store(true)
		if got := p.ended(t, r.ID); got.Error == nil || got.Error.Details["peer_lost"] != true {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
	})
}

// TestForwarder_Clock checks that silence is not measured by the wall clock. Otherwise, setting a clock an hour ahead would make
// all peers count as lost whose route allows a minute of silence.
func TestForwarder_Clock(t *testing.T) {
	at, err := forward.LastByte(strings.NewReader("data"))
	if err != nil || at == at.Round(0) { // Round removes the monotonic reading
		t.Errorf("the last byte came at %v, %v", at, err)
	}
}

// stuck is a stream that is silent, and takes some time to end after it is closed.
type stuck struct {
	closed chan struct{}
	reads  atomic.Int64 // reads that have not returned
}

func (s *stuck) Read([]byte) (int, error) {
	s.reads.Add(1)
	defer s.reads.Add(-1)
	<-s.closed
	<-time.After(50 * time.Millisecond)
	return 0, io.ErrUnexpectedEOF
}

func (s *stuck) Close() error {
	close(s.closed)
	return nil
}

// TestForwarder_CloseWaits checks that after Close no goroutine reads from a stream any more.
func TestForwarder_CloseWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		body := &stuck{closed: make(chan struct{})}
		p.wire.frames = func(uint64) io.Reader { return body }
		stop := p.node(t, "stk_acme_1")
		p.create(t, "")
		until(t, func() bool { return body.reads.Load() == 1 })
		stop()
		if n := body.reads.Load(); n != 0 {
			t.Errorf("%d reads go on", n)
		}
	})
}
