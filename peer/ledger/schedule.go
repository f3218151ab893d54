package ledger

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// syncEvery is the longest time between two syncs of a ledger.
	syncEvery = 24 * time.Hour
	// An origin that waits for something asks every minPause. The pause grows to a tenth of the time
	// for which nothing has changed, up to maxPause: one lost run must not cause a week of polling.
	minPause = time.Second
	maxPause = 5 * time.Minute
	// reviewEvery divides a day, so a review is due when a statement is.
	reviewEvery = time.Hour
)

// timing is what the leader remembers of a ledger between two turns. A pass uses it only while no
// turn of that ledger is running.
type timing struct {
	// progress is the ledger as it was at changedAt.
	progress  progress
	changedAt time.Time
	// nextSync is the earliest time for the next call.
	nextSync time.Time
	// nextReview is a time of the ledger's clock.
	nextReview time.Time
}

type progress struct {
	head, countersigned, open int64
	proposed                  Proposal // the last
	asked                     receipt.Month
	state                     State
}

// waits reports whether the origin expects something from the executor, or has something to tell it.
// Missing lines don't count: the daily sync fetches one that comes.
func (l *Ledger) waits() bool {
	if l.State == Stopped {
		return !l.StopShared
	}
	return l.Rewound || l.OpenLines > 0 || len(l.Proposals) > 0 || l.Head > l.Countersigned || l.Asked > l.Stated || l.Rejected != ""
}

// syncPass starts the turn of each ledger that is due. Turns run side by side, so a silent peer
// delays no other.
func (s *Service) syncPass(ctx context.Context) (time.Duration, error) {
	known, _ := s.known.Get()
	now := s.now()
	list, until := s.agenda.next(known, now)
	wait := min(leader.Idle, until.Sub(now))
	for _, l := range list {
		p, _ := s.o.Peerings.ByID(l.PeeringID)
		if l.State == Closed || l.StopShared || !l.joins(s.o.ClusterID, &p) {
			s.agenda.rest(known, l)
			continue
		}
		if !s.syncs.Ready(l.ID) {
			continue
		}
		t := s.timings[l.ID]
		if t == nil {
			t = &timing{}
			s.timings[l.ID] = t
		}
		if now.Before(t.nextReview) && known.awaitsPage(l) { // the page wakes this task
			wait = min(wait, t.nextReview.Sub(now))
			continue
		}
		calls := l.Role == Origin && p.State == registry.PeeringActive
		if due := t.due(l, calls, now); due >= until.Sub(now) {
			s.agenda.rest(known, l)
		} else if due > 0 {
			wait = min(wait, due)
		} else {
			s.syncs.Go(l.ID, func() error { return s.turn(ctx, *l, t, calls) })
		}
	}
	return min(wait, s.o.MaxSleep), nil
}

// due returns how long it is until the ledger's next turn.
func (t *timing) due(l *Ledger, calls bool, now time.Time) time.Duration {
	p := progress{head: l.Head, countersigned: l.Countersigned, open: l.OpenLines, asked: l.Asked, state: l.State}
	if n := len(l.Proposals); n > 0 {
		p.proposed = l.Proposals[n-1]
	}
	if p != t.progress || t.changedAt.IsZero() {
		t.progress, t.changedAt = p, time.Now()
		if soon := time.Now().Add(minPause); soon.Before(t.nextSync) {
			t.nextSync = soon
		}
	}
	review := t.nextReview.Sub(now)
	switch {
	case !calls:
		return review
	case l.waits():
		return min(review, time.Until(t.nextSync))
	}
	return min(review, max(l.SyncedAt.Add(syncEvery).Sub(now), time.Until(t.nextSync)))
}

// turn syncs a ledger if that is due, and then reviews it if that is.
func (s *Service) turn(ctx context.Context, l Ledger, t *timing, calls bool) error {
	now := s.now()
	reviews := !now.Before(t.nextReview)
	var month receipt.Month
	err := s.view(ctx, func(r storage.Snapshot) (err error) {
		if err = l.reload(r); err == nil && reviews {
			month, err = l.toAsk(r, reviewArgs{s.target(&l), true})
		}
		return err
	})
	if err != nil {
		return err
	}
	current, stated := false, l.Stated
	if calls && (!reviews || l.waits() || month != "" || now.Sub(l.SyncedAt) >= syncEvery) {
		t.nextSync = time.Now().Add(min(max(time.Since(t.changedAt)/10, minPause), maxPause))
		more, err := s.syncOnce(ctx, &l)
		if l.Stated != stated {
			t.nextReview, reviews = time.Time{}, true // the next month may be due too
		}
		if more {
			t.nextSync = time.Time{}
			return nil
		}
		if _, theirs := errors.AsType[peerError](err); err != nil && !theirs && !errors.Is(err, errEarly) && !stale(err) {
			return err
		}
		if current = err == nil; !current {
			s.log.Debug("failed to sync ledger", zap.String("organization", l.Organization), zap.Error(err))
		}
	}
	if !reviews {
		return nil
	}
	if l.State == Open {
		if err := s.review(ctx, &l, current); stale(err) {
			return nil
		} else if err != nil {
			return err
		}
	}
	t.nextReview = now.Truncate(reviewEvery).Add(reviewEvery)
	if calls && !current && month != "" { // the statement is asked for after the next sync that succeeds
		t.nextReview = now.Add(max(time.Until(t.nextSync), minPause))
	}
	return nil
}
