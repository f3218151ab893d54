package forward

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/peer/registry"
)

// absence is how long a peer must be unreachable before the run is shown as waiting for it.
const absence = time.Second

// follow reads the executor's events, starting at the end of the journal, until the run or the stream has ended.
func (r *relay) follow() error {
	defer r.closeOpened()
	changed, pause := r.f.peersChanged(), longPause

	lost := r.confirmLost()
	peer, reachable := r.streamNode()
	if lost || !reachable || r.f.onlyUnready(r.it.Target(), r.tries) {
		if err := r.unreachable(r.it.Target()); err != nil {
			return err
		}
	}

	if lost {
		return r.giveUp(nil)
	}
	if r.revoked() {
		return r.giveUp(r.errRevoked())
	}
	if reachable {
		if err := r.valid(); err != nil {
			return err
		}
		changed = nil
		err := r.stream(&peer)
		r.recordResult(&peer, err)

		bad, disbelieved := errors.AsType[*event.Rejection](err)
		no, refused := errors.AsType[*refusal](err)
		switch {
		case errors.Is(err, errDone) || r.ctx.Err() != nil:
			return errDone
		case errors.Is(err, errLeft):
			return err
		case errors.Is(err, errLate):
			if more, err := r.extended(); more || err != nil {
				return err
			}
			return r.timeOut(fault.Timeout, "%s did not complete the run within the timeout of %v; increase run_options.timeout_ms.")
		case disbelieved:
			return r.giveUp(r.errPeer("%s sent an invalid event (%s); this cluster ended the run after event %d.",
				string(bad.Reason)+": "+clip(bad.Detail)).
				With("reason", string(bad.Reason)))
		case refused && no.reason == TenantDeleted:
			return r.giveUp(r.errDeleted())
		case refused && (no.status == http.StatusNotFound || no.status == http.StatusConflict):
			return r.giveUp(r.errPeer("%s accepted the run, but has lost it or has a different journal (%s); this cluster "+
				"ended the run after event %d.", string(no.code)).
				With("peer_lost", true))
		case err != nil:
			if refused && no.status == http.StatusForbidden {
				pause = refusedPause // a grant may be given back at any time
			}
			r.log().Info("event stream of forwarded run interrupted; reconnecting to peer",
				zap.String("peer_stack_id", peer.StackID), zap.Uint64("last_sequence", r.it.Last), zap.Error(err))
		}
	}
	r.tries++
	if err := r.letGo(); err != nil {
		return err
	}
	r.missing()
	return r.idle(changed, r.again(pause))
}

// streamNode returns the node whose stream is already open, or else the node to ask for one.
func (r *relay) streamNode() (registry.Peer, bool) {
	if r.opened != nil {
		return r.openedAt, true
	}
	return r.node()
}

// revoked reports whether the peering with the run's executor was revoked. Nothing can come back from there any more, even if the organisations pair
// again.
func (r *relay) revoked() bool {
	return r.f.o.Peerings != nil && r.f.o.Peerings.Revoked(r.it.Target().PeeringID)
}

func (r *relay) errRevoked() *fault.Error {
	return r.errPeer("%s accepted the run, but peering %s was then revoked; this cluster ended the run after event %d.",
		r.it.Target().PeeringID).
		With("peer_lost", true).With("reason", "peering_revoked")
}

func (r *relay) errDeleted() *fault.Error {
	return r.errPeer("%s accepted the run, but then deleted the run's tenant %s; this cluster ended the run after event %d.",
		r.it.Target().TenantID).
		With("peer_lost", true).With("reason", TenantDeleted)
}

// errPeer returns the error of a run whose executor is given up. The arguments of format are the organisation, why, and the last event.
func (r *relay) errPeer(format, why string) *fault.Error {
	t := r.it.Target()
	e := fault.New(fault.Unavailable, format+" The run may have had side effects: check before you retry.", t.Organization, why, r.it.Last)
	return e.With("service", "peer").With("peer", t.Organization).With("last_sequence", r.it.Last).Unknown()
}

// missing records that the peer doesn't answer, once that has lasted for a moment, so that everybody can see why the run makes no
// progress.
func (r *relay) missing() {
	if r.absent.IsZero() {
		r.absent = r.f.o.Now()
	}
	if !r.recorded && r.f.o.Now().Sub(r.absent) > absence {
		r.recorded = r.recordWait(run.ForPeer)
	}
}

// back withdraws that record when the peer answers again.
func (r *relay) back() {
	r.absent = time.Time{}
	if r.recorded {
		r.recorded = !r.recordWait("")
	}
}

func (r *relay) recordWait(what run.WaitsFor) bool {
	err := r.f.o.Holder.RecordWait(r.ctx, service.Wait{Lease: r.lease, After: r.it.Last, For: what})
	if err != nil && r.ctx.Err() == nil {
		r.log().Info("failed to update the waiting status of a forwarded run", zap.Error(err))
	}
	return err == nil
}

// stream follows one stream until it ends. It returns nil if the stream ended regularly before the run did.
func (r *relay) stream(peer *registry.Peer) error {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	response, err := r.open(ctx, peer)
	if err != nil {
		return err
	}
	r.seen(r.f.o.Now())
	var reading sync.WaitGroup
	defer func() { // both end the reading goroutine, which is then waited for
		cancel()
		_ = response.Body.Close()
		reading.Wait()
	}()
	if response.StatusCode == http.StatusNoContent {
		return nil // it says that we have the final event, but the store decides that
	}
	if response.StatusCode != http.StatusOK {
		return refusalOf(response)
	}
	r.back()
	body := listen(response.Body, r.f.o.Now)
	frames := make(chan frame, groupEvents)
	reading.Go(func() { read(ctx, body, frames) })
	watch := time.NewTicker(r.watchEvery())
	defer watch.Stop()
	probed := make(chan error, 1)
	for probing := false; ; {
		select {
		case <-ctx.Done():
			return errDone
		case <-r.wake:
			if err := r.load(); err != nil || r.it.Ended {
				return errors.Join(err, errDone)
			}
		case <-watch.C:
			if len(frames) > 0 {
				continue // the reader waits for this relay, not for the peer
			}

			r.seen(body.last())
			if err := r.watch(r.f.o.Now().Sub(body.last())); err != nil {
				return err
			}
			if err := r.letGo(); err != nil {
				return err
			}
			// If the route tolerates less silence than there is between two heartbeats, the peer is asked for a sign of life.
			if after := r.tolerance(); !probing && after > 0 && r.silent() > after/3 {
				probing = true
				it := r.it
				timeout := r.probeTime()
				r.f.relays.Go(func() { probed <- r.f.probe(ctx, it, peer, timeout, false) })
			}
		case err := <-probed:
			probing = false
			if err == nil {
				r.seen(r.f.o.Now())
			}

			quiet := r.f.o.Now().Sub(body.last()) >= r.probeTime()
			if quiet && errors.Is(err, context.DeadlineExceeded) {
				return errSilent
			}
		case first := <-frames:
			if err := r.appendFrames(peer, first, frames); err != nil {
				r.seen(body.last())
				return err
			}
		}
	}
}

// watch checks a stream on which nothing has come for this long.
func (r *relay) watch(quiet time.Duration) error {
	if r.lost() || quiet > silence {
		return errSilent
	}
	if quiet > absence { // the connection may outlive the peer
		if _, ok := r.node(); ok {
			r.back()
		} else {
			r.missing()
		}
	}
	return r.valid()
}

// watchEvery returns the interval at which a stream is checked for silence.
func (r *relay) watchEvery() time.Duration {
	if after := r.tolerance(); after > 0 {
		return max(min(after/4, time.Second), 10*time.Millisecond)
	}
	return time.Second
}

// seen records a sign of life.
func (r *relay) seen(at time.Time) {
	if at.After(r.lastSeen) {
		r.lastSeen = at
	}
}

func (r *relay) open(ctx context.Context, peer *registry.Peer) (*http.Response, error) {
	if response := r.opened; response != nil {
		r.opened = nil
		return response, nil
	}
	q := url.Values{"after_sequence": {strconv.FormatUint(r.it.Last, 10)}, "after_event_id": {r.it.LastID}}
	c := r.f.to(r.it, peer, http.MethodGet, EventsPath(r.lease.RunID)+"?"+q.Encode(), nil)
	c.NewConnection = r.timeouts > 0

	response, timer, err := r.requestStream(ctx, c, r.doubled(r.probeTime()))
	if err != nil {
		return nil, err
	}

	r.recordResult(peer, nil)
	if response.StatusCode == http.StatusOK {
		timer.Stop()
	}
	return response, nil
}

// listening records when the last data arrived, by Options.Now.
type listening struct {
	r     io.Reader
	now   func() time.Time
	began time.Time
	after atomic.Int64 // nanoseconds from began to the last byte
}

func listen(r io.Reader, now func() time.Time) *listening {
	return &listening{r: r, now: now, began: now()}
}

// Read implements io.Reader.
func (l *listening) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if n > 0 {
		l.after.Store(int64(l.now().Sub(l.began)))
	}
	return n, err
}

func (l *listening) last() time.Time { return l.began.Add(time.Duration(l.after.Load())) }

// frame is one frame of a stream, or the stream's end.
type frame struct {
	data  []byte
	delta bool
	gap   bool
	err   error
}

// read sends the frames of a stream to out, and then its end, until ctx is done.
func read(ctx context.Context, body io.Reader, out chan<- frame) {
	frames := sse.NewReader(body, event.MaxEnvelope+1<<10)
	for {
		f, err := frames.Next()
		one := frame{err: err}
		if err == nil {
			one = frame{data: bytes.Clone(f.Data), delta: !HasEvent(f), gap: f.Event == "agentos.gap"}
		}
		select {
		case out <- one:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// HasEvent reports whether a frame of a peer's stream is meant for the journal.
func HasEvent(f sse.Frame) bool {
	if f.HasID && (f.Event == "agentos.event" || f.Event == "message" || f.Event == "") {
		return true
	}
	v, _ := event.Scan(f.Data)
	return v.Sequence > 0
}

// Redelivered reports whether CheckRelayed has refused v only because it was delivered before.
// The executor's events so far follow prefix, and end with last and lastID.
func Redelivered(v *event.View, err error, prefix, last uint64, lastID string) bool {
	no, ok := errors.AsType[*event.Rejection](err)
	return ok && no.Reason == event.Duplicate && (string(v.ID) == lastID || prefix < v.Sequence && v.Sequence < last)
}
