package forward

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

// eventStream is an open stream of an executor's events.
type eventStream struct {
	peer   *registry.Peer
	body   *listening
	frames chan frame

	// probed gets the result of the probe that is in progress while probing is set.
	probed  chan error
	probing bool
}

// stream follows one stream until it ends. It returns nil if the stream ended regularly before the run did.
func (r *relay) stream(peer *registry.Peer) error {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()

	r.deltas.beginStream(r.f.o.Deltas)
	response, err := r.open(ctx, peer)
	if err != nil {
		return err
	}
	r.liveness.seen(r.f.o.Now())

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

	s := &eventStream{
		peer:   peer,
		body:   listen(response.Body, r.f.o.Now),
		frames: make(chan frame, groupEvents),
		probed: make(chan error, 1),
	}
	reading.Go(func() { read(ctx, s.body, s.frames) })

	return r.consume(ctx, s)
}

// consume appends a stream's events to the journal, and watches the stream for silence.
func (r *relay) consume(ctx context.Context, s *eventStream) error {
	watch := time.NewTicker(r.watchEvery())
	defer watch.Stop()

	for {
		select {
		case <-ctx.Done():
			return errDone

		case <-r.failureSettled():
			if err := r.abandon(s); err != nil {
				return err
			}

		case <-r.wake:
			if err := r.load(); err != nil || r.run.Ended {
				return errors.Join(err, errDone)
			}

		case <-watch.C:
			if err := r.checkStream(ctx, s); err != nil {
				return err
			}

		case result := <-s.probed:
			if err := r.endProbe(s, result); err != nil {
				return err
			}

		case first := <-s.frames:
			if err := r.appendFrames(s.peer, first, s.frames); err != nil {
				r.liveness.seen(s.body.last())
				return err
			}
		}
	}
}

// checkStream returns an error if the stream has been silent for too long, or isn't needed any more.
func (r *relay) checkStream(ctx context.Context, s *eventStream) error {
	if len(s.frames) > 0 {
		return nil // the reader waits for this relay, not for the peer
	}

	r.liveness.seen(s.body.last())
	if err := r.watch(s.body.quiet()); err != nil {
		return err
	}

	if err := r.letGo(); err != nil {
		return err
	}

	// If the route tolerates less silence than there is between two heartbeats, the peer is asked for a
	// sign of life.
	tolerance := r.tolerance()
	if !s.probing && tolerance > 0 && r.liveness.silent() > tolerance/3 {
		r.startProbe(ctx, s)
	}

	return nil
}

// startProbe asks the stream's node for a sign of life, without waiting for the result.
func (r *relay) startProbe(ctx context.Context, s *eventStream) {
	fwd := r.run
	timeout := r.probeTime()

	s.probing = true
	r.f.relays.Go(func() { s.probed <- r.f.probe(ctx, fwd, s.peer, timeout, anyConnection) })
}

// endProbe returns errSilent if neither the probe nor the stream has brought a sign of life.
func (r *relay) endProbe(s *eventStream, result error) error {
	s.probing = false
	if result == nil {
		r.liveness.seen(r.f.o.Now())
	}

	quiet := s.body.quiet() >= r.probeTime()
	if quiet && errors.Is(result, context.DeadlineExceeded) {
		return errSilent
	}

	return nil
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

func (r *relay) open(ctx context.Context, peer *registry.Peer) (*http.Response, error) {
	if response := r.opened; response != nil {
		r.opened = nil
		return response, nil
	}
	q := url.Values{"after_sequence": {strconv.FormatUint(r.run.Last, 10)}, "after_event_id": {r.run.LastID}}
	c := r.f.to(r.run, peer, http.MethodGet, EventsPath(r.lease.RunID)+"?"+q.Encode(), nil)
	c.NewConnection = r.liveness.timedOut()

	response, timer, err := r.requestStream(ctx, c, r.liveness.doubled(r.probeTime()))
	if err != nil {
		return nil, err
	}

	r.liveness.recordResult(peer.StackID, nil)
	if response.StatusCode == http.StatusOK {
		timer.Stop()
	}
	return response, nil
}
