package forward

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/peer/forward/internal/window"
)

// slowestUpload is the speed, in bytes per second, for which the first attempt of a forward allows time.
const slowestUpload = 32 << 10

// windows limit the uploads to one peer. Files have their own window, so that runs without files
// never wait for the peer's file bucket.
type windows struct {
	runs, files *window.Window
}

// windows returns those of the run's current target.
func (r *relay) windows() windows {
	f := r.f
	f.mu.Lock()
	defer f.mu.Unlock()

	peeringID := r.it.Target().PeeringID
	w, ok := f.uploads[peeringID]
	if !ok {
		w = windows{runs: window.New(callTime), files: window.New(pieceTime)}
		f.uploads[peeringID] = w
	}
	return w
}

// forwardTimeout returns the time for a forward with a body of that size, up to the response's header.
func (r *relay) forwardTimeout(bytes int) time.Duration {
	return r.doubled(callTime + time.Duration(bytes)*time.Second/slowestUpload)
}

// awaitTurn waits until r.turn is admitted. If the run needs attention first, it ends the turn and
// returns errInterrupted. The wait doesn't count as the peer's silence.
func (r *relay) awaitTurn() error {
	if r.turn.Admitted() {
		return nil
	}

	began := r.f.o.Now()
	defer func() { r.lastSeen = r.lastSeen.Add(r.f.o.Now().Sub(began)) }()

	for {
		select {
		case <-r.turn.Ready():
			return nil
		case <-time.After(time.Second):
			if _, reachable := r.node(); reachable && r.inTime() {
				continue
			}
		case <-r.wake:
		case <-r.ctx.Done():
		}

		r.returnTurn()
		return errInterrupted
	}
}

// endTurn tells the window how the upload has ended; err is the error of its call.
func (r *relay) endTurn(err error) {
	switch {
	case responded(err):
		r.turn.Done(window.Answered)
	case errors.Is(err, context.DeadlineExceeded):
		r.turn.Done(window.TimedOut)
	}
	r.returnTurn()
}

// returnTurn gives up the relay's turn, if it has one.
func (r *relay) returnTurn() {
	r.turn.Done(window.Unknown)
	r.turn = nil
}
