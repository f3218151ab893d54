package forward

import (
	"context"
	"errors"
	"time"
)

// maxDoublings is how often a timeout doubles.
const maxDoublings = 2

// liveness is what a relay knows about whether its peer is alive.
type liveness struct {
	now func() time.Time // Options.Now, which all times here come from

	// lastSeen is when the peer last gave a sign of life.
	lastSeen time.Time

	// silentNode is the node whose latest call or stream has timed out, or "". timeouts counts such
	// calls in a row.
	silentNode string
	timeouts   int

	// absentSince is since when the peer that has the run has not answered; zero if it answers.
	// absenceRecorded says that the store knows.
	absentSince     time.Time
	absenceRecorded bool
}

// reset begins to count the peer's silence anew.
func (l *liveness) reset() { l.lastSeen = l.now() }

// seen records a sign of life, unless a later one is known.
func (l *liveness) seen(at time.Time) {
	if at.After(l.lastSeen) {
		l.lastSeen = at
	}
}

// excuse takes the time since began out of the peer's silence, because the relay wasn't listening.
func (l *liveness) excuse(began time.Time) { l.lastSeen = l.lastSeen.Add(l.now().Sub(began)) }

// silent returns how long the peer has given no sign of life while this node could have heard one.
func (l *liveness) silent() time.Duration { return l.now().Sub(l.lastSeen) }

// recordResult remembers whether a call to a node, or a stream from it, has ended in silence.
func (l *liveness) recordResult(stackID string, err error) {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		l.silentNode = stackID
		l.timeouts++

	case responded(err):
		l.timeouts = 0
		if stackID == l.silentNode {
			l.silentNode = ""
		}
	}
}

// timedOut reports whether the latest call has timed out, so that the next needs a new connection.
func (l *liveness) timedOut() bool { return l.timeouts > 0 }

// doubled returns a timeout, doubled for each call in a row that has timed out. The link may be slow
// rather than dead.
func (l *liveness) doubled(timeout time.Duration) time.Duration {
	return timeout << min(l.timeouts, maxDoublings)
}
