package bucket

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// checkInterval is how often the leader reads the markers, and markerInterval how often it adds one.
	checkInterval, markerInterval = 20 * time.Second, 24 * time.Hour
	// noticeTime lets an original that is running respond to the first marker of its copy.
	noticeTime = 45 * time.Second
	// maxTick is the longest step of ownership.Uptime, and the longest time between two collections.
	maxTick = 10 * time.Minute
	// maxBackoff limits the pause after a failed pass.
	maxBackoff = 2500 * time.Millisecond
)

// leadership holds monotonic times of this node's leadership. Only passes use it.
type leadership struct{ firstMarker, lastMarker, tick time.Time }

// pass is the leader's task: it writes markers, and collects garbage while it owns the bucket.
func (s *Service) pass(ctx context.Context) (wait time.Duration, err error) {
	v, err := s.state(ctx, storage.Read{})
	l, mode := &s.leadership, checkOnly
	switch {
	case err != nil || v.settings == nil || v.drill:
		return leader.Idle, err
	case time.Since(l.lastMarker) >= markerInterval:
		mode = renew
	case v.Suspended && v.Next == "":
		return 0, errSuspended()
	}
	inherited := v.Next != "" // an image may have the same token, so a new one must follow
	v, newest, err := s.checkOwner(ctx, mode)
	if err != nil {
		return 0, err
	}
	now := time.Now()
	l.firstMarker, l.tick = cmp.Or(l.firstMarker, now), cmp.Or(l.tick, now)
	if mode == renew && !inherited {
		l.lastMarker = now
	}
	writeErr := s.writeMarker(ctx, &v, newest)
	if v.Suspended {
		return 0, errSuspended()
	}
	wait, err = s.collectDue(ctx, &v) // even after a failed write, since a full bucket needs removals
	return min(wait, checkInterval), cmp.Or(writeErr, err)
}

// collectDue removes garbage whose grace period has ended, and that of tenants that wait for it.
func (s *Service) collectDue(ctx context.Context, v *state) (wait time.Duration, err error) {
	l, grace := &s.leadership, v.settings.grace()
	tick := min(max(grace/10, time.Second), maxTick)
	if time.Since(l.tick) >= tick {
		l.tick = time.Now()
		s.collecting.Store(true)
		if o := v.ownership; v.hasGarbage && o.Next == "" { // without markers, copies can't notice each other
			o.Uptime += tick
			_, err = s.swap(ctx, v, o)
		}
	}
	if err != nil || !s.collecting.Swap(false) {
		return tick - time.Since(l.tick), err
	}
	noticed := time.Since(l.firstMarker) >= noticeTime || s.confirmed.Load()
	more, err := s.collect(ctx, s.task.Try, func(g *garbage) bool {
		_, awaited := s.purging.Load(g.TenantID)
		due := awaited && noticed || v.Uptime-g.Uptime >= grace+tick // its first tick was a partial one
		if !g.pending() {
			due = g.Due.Before(time.Now())
		}
		if due || awaited {
			s.collecting.Store(true) // until it is gone
		}
		return due && s.task.Ready(g.ID)
	})
	if more {
		return time.Second, err
	}
	return tick - time.Since(l.tick), err
}
