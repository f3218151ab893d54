// Package circuit is the state of a circuit breaker, which spares something that keeps failing. The
// model gateway and the placement of runs share it. They decide what counts as a failure and when to
// make a trial, and they close a circuit by discarding it.
package circuit

import (
	"math"
	"time"
)

// The gateway's default pauses.
const (
	DefaultPause    = 2 * time.Second
	DefaultMaxPause = 10 * time.Second
)

// Policy says when a circuit opens, and for how long.
type Policy struct {
	// Threshold is the number of failures in a row that opens a circuit.
	Threshold int
	// Pause is the time before the first trial. It doubles with each failed trial, up to MaxPause.
	Pause, MaxPause time.Duration
}

// Circuit counts failures in a row. The zero value is closed. It is not safe for concurrent use.
type Circuit struct {
	failures int
	opened   int // consecutive times it has opened
	until    time.Time
}

// Failures returns the number of failures in a row.
func (c *Circuit) Failures() int { return c.failures }

// IsOpen reports whether the circuit has opened. It stays open after its pause.
func (c *Circuit) IsOpen() bool { return c.opened > 0 }

// Pause returns how long it is until a trial may be made, or 0.
func (c *Circuit) Pause(now time.Time) time.Duration { return max(c.until.Sub(now), 0) }

// Fail counts a failure, which opens the circuit if there were enough of them.
func (c *Circuit) Fail(now time.Time, p Policy) {
	c.failures++

	tolerated := c.failures < p.Threshold && !c.IsOpen()
	if tolerated || c.Pause(now) > 0 { // what was in flight when it opened fails as well
		return
	}

	pause := float64(p.Pause) * math.Pow(2, float64(min(c.opened, 30)))
	c.opened++
	c.until = now.Add(time.Duration(min(pause, float64(p.MaxPause))))
}

// OpenFor opens the circuit with at least this pause. It does nothing if the pause isn't positive.
func (c *Circuit) OpenFor(now time.Time, pause time.Duration) {
	if pause > c.Pause(now) {
		c.opened = max(c.opened, 1)
		c.until = now.Add(pause)
	}
}
