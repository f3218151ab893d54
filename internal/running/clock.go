// Package running measures time during which this process was running. A stopped process receives nothing, so the silence of others
// must not be measured by a clock that went on while it was stopped.
package running

import (
	"sync"
	"time"
)

const (
	// every is the interval at which a Clock notes that the process is running.
	every = 100 * time.Millisecond
	// pause is the shortest interruption that doesn't count as running time. Shorter ones are normal on a busy machine.
	pause = 5 * every
	// suspension is the shortest pause that Resumed reports.
	suspension = time.Second
	// catchUp is how long a process gets after such a pause to read what has arrived meanwhile.
	catchUp = 2 * time.Second
)

// Clock is a clock that stands still while the process is stopped: by a signal, together with its virtual machine, or because the
// machine is suspended. It is safe for concurrent use. A nil Clock notices no pause.
type Clock struct {
	stop chan struct{}
	done chan struct{}

	mu      sync.Mutex
	last    time.Time // when the process was last seen running
	paused  time.Duration
	resumed time.Time
}

// NewClock returns a Clock that runs until Close.
func NewClock() *Clock {
	c := &Clock{stop: make(chan struct{}), done: make(chan struct{}), last: time.Now()}
	go c.run()
	return c
}

// Close stops the clock. It must not be read any more.
func (c *Clock) Close() {
	close(c.stop)
	<-c.done
}

func (c *Clock) run() {
	defer close(c.done)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-c.stop:
			return
		case <-tick.C:
			c.Now()
		}
	}
}

// Now returns the time, less all pauses of the process since the clock was created. Only the difference of two readings has a
// meaning.
func (c *Clock) Now() time.Time {
	if c == nil {
		return time.Now()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	gap := now.Sub(c.last)
	if gap > pause {
		c.paused += gap
	}
	if max(gap, now.Round(0).Sub(c.last.Round(0))) > suspension { // the monotonic clock may stand still in a suspended machine
		c.resumed = now
	}
	c.last = now
	return now.Add(-c.paused)
}

// Resumed returns when the process went on after its last pause of more than a second, or the zero time if there was none.
func (c *Clock) Resumed() time.Time {
	if c == nil {
		return time.Time{}
	}

	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resumed
}

// CatchingUp returns how much longer a process that has resumed at the given time gets to read what
// has arrived during its pause. Nothing should time out before that.
func CatchingUp(resumed time.Time) time.Duration {
	return max(time.Until(resumed.Add(catchUp)), 0)
}

// realTime returns when Now will return t, unless the process pauses again.
func (c *Clock) realTime(t time.Time) time.Time {
	c.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return t.Add(c.paused)
}
