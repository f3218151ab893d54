package forward

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/peer/forward/internal/window"
)

// slowestUpload is the speed, in bytes per second, for which the first attempt of a forward allows time.
const slowestUpload = 32 << 10

// upload is the state of sending a run and its files.
type upload struct {
	// turn is held while a request waits for room in the peer's window, or is in progress.
	turn *window.Turn

	// files go with the run. completeFor is the latest attempt in which all of them were sent.
	files       []outbound.OutgoingFile
	completeFor uint64

	// failedPieces counts the pieces in a row that a peer has not taken.
	failedPieces int
}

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

	peeringID := r.run.Target().PeeringID
	w, ok := f.uploads[peeringID]
	if !ok {
		w = windows{runs: window.New(callTime), files: window.New(pieceTime)}
		f.uploads[peeringID] = w
	}
	return w
}

// forwardTimeout returns the time for a forward with a body of that size, up to the response's header.
func (r *relay) forwardTimeout(bytes int) time.Duration {
	return r.liveness.doubled(callTime + time.Duration(bytes)*time.Second/slowestUpload)
}

// awaitTurn waits until the upload's turn is admitted. If the run needs attention first, it ends the turn and
// returns errInterrupted. The wait doesn't count as the peer's silence.
func (r *relay) awaitTurn() error {
	if r.upload.turn.Admitted() {
		return nil
	}

	began := r.f.o.Now()
	defer r.liveness.excuse(began)

	for {
		select {
		case <-r.upload.turn.Ready():
			return nil
		case <-time.After(time.Second):
			if _, reachable := r.node(); reachable && r.inTime() {
				continue
			}
		case <-r.wake:
		case <-r.ctx.Done():
		}

		r.upload.returnTurn()
		return errInterrupted
	}
}

// endTurn tells the window how the upload has ended; err is the error of its call.
func (u *upload) endTurn(err error) {
	switch {
	case responded(err):
		u.turn.Done(window.Answered)
	case errors.Is(err, context.DeadlineExceeded):
		u.turn.Done(window.TimedOut)
	}

	u.returnTurn()
}

// returnTurn gives up the turn, if there is one.
func (u *upload) returnTurn() {
	u.turn.Done(window.Unknown)
	u.turn = nil
}

// describeFiles returns the descriptions of the run's files.
func (u *upload) describeFiles() (list []file.Description) {
	for i := range u.files {
		list = append(list, u.files[i].Description)
	}

	return list
}

// pieceTimeout returns the time for the call that sends the next piece of a file.
func (u *upload) pieceTimeout() time.Duration {
	return pieceTime << min(u.failedPieces, maxDoublings)
}
