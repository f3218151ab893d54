package ledger

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// upkeep is the leader's task that closes ledgers, releases their reservations, syncs those that a
// restore has closed, and deletes expired pages.
type upkeep struct {
	s    *Service
	task *leader.Task
	// Only passes use these.
	agenda   agenda
	rounds   map[string]*round
	searched bool // for ledgers that the backup lacks
}

// round is what the leader remembers of a ledger. A pass uses it only while no turn is running.
type round struct {
	// day is when the last daily turn was complete, by the ledger's clock.
	day time.Time
	// waitingSince is when a closed ledger last made progress, and retry when it is synced again.
	waitingSince, retry time.Time
	// reached is the most countersigned pages that the executor has reported while it was waited for.
	reached int64
	// released is the number of open lines when the ledger's reservations were last released.
	released int64
}

// mayRelease reports whether a ledger that takes no more lines may still hold reservations.
func (r *round) mayRelease(l *Ledger) bool { return l.State != Open && l.OpenLines != r.released }

func (s *Service) startUpkeep() *leader.Task {
	u := &upkeep{s: s, agenda: agenda{task: upkeepTask}}
	u.task = leader.Start(leader.Options{
		Store: s.o.Store, Name: "ledger_upkeep", Pass: u.pass, Logger: s.log,
		Begin: func() { u.rounds, u.searched = map[string]*round{}, false; u.agenda.reset() },
	})
	s.known.Subscribe(u.task.Wake)
	s.o.Peerings.Subscribe(func() { u.agenda.reset(); u.task.Wake() })
	return u.task
}

func (u *upkeep) pass(ctx context.Context) (wait time.Duration, err error) {
	s, now := u.s, u.s.now()
	today := now.Truncate(syncEvery) // statements are due at the beginning of a day
	wait = min(today.Add(syncEvery).Sub(now), s.o.MaxSleep)
	if !u.searched {
		if u.searched, err = s.addLost(ctx); !u.searched {
			wait = min(wait, minPause)
		}
	}
	known, _ := s.known.Get()
	list, _ := u.agenda.next(known, now) // a new day begins a new period
	for _, l := range list {
		if !u.task.Ready(l.ID) {
			continue
		}
		r := u.rounds[l.ID]
		if r == nil {
			r = &round{}
			u.rounds[l.ID] = r
		}
		if l.State == Open {
			r.released = 0
		}
		p, _ := s.o.Peerings.ByID(l.PeeringID)
		calls := l.Role == Origin && l.settles() && p.State == registry.PeeringActive && (l.Head == 0 || l.Head > l.Expired)
		switch {
		case time.Now().Before(r.retry):
			wait = min(wait, time.Until(r.retry))
		case l.closeReason(s.o.ClusterID, &p) != "":
			r.retry = time.Now().Add(minPause) // the command does nothing if the peering here is outdated
			u.task.Go(l.ID, func() error { return commit(ctx, s, s.o.Commands.close, closeArgs{s.target(l), s.o.ClusterID}) })
		case r.day.Before(today) || r.mayRelease(l) || calls && (l.SyncedAt.IsZero() || !r.waitingSince.IsZero()):
			u.task.Go(l.ID, func() error { return u.turn(ctx, *l, r, calls) })
		default:
			u.agenda.rest(known, l)
		}
	}
	return wait, err
}

// turn does a ledger's daily work, and syncs it until it has settled if calls is set.
func (u *upkeep) turn(ctx context.Context, l Ledger, r *round, calls bool) error {
	s, began := u.s, u.s.now()
	if r.mayRelease(&l) {
		if err := s.releaseReservations(ctx, &l); err != nil {
			return err
		}
		r.released = l.OpenLines
	}
	if !u.task.DeletionsPostponed() { // otherwise the next day's turn does it
		if err := s.expire(ctx, &l); err != nil {
			return err
		}
	}
	if r.day = began; !calls {
		return nil
	}
	more, err := s.syncClosed(ctx, &l, r.reached)
	if more || r.waitingSince.IsZero() {
		r.waitingSince = time.Now()
	}
	if more {
		r.reached = max(r.reached, l.Countersigned)
		return nil
	}
	pause := maxPause
	if l.recovers() && time.Since(r.waitingSince) < syncEvery {
		pause = recoveryWait / 2
	}
	r.retry = time.Now().Add(min(max(time.Since(r.waitingSince)/10, minPause), pause))
	if err == nil {
		r.waitingSince, r.reached = time.Time{}, 0
	}
	if _, theirs := errors.AsType[peerError](err); theirs || errors.Is(err, errPending) || errors.Is(err, errEarly) || stale(err) {
		s.log.Debug("failed to sync closed ledger", zap.String("organization", l.Organization), zap.Error(err))
		return nil
	}
	return err
}

// addLost adds an empty, closed ledger for each peering to which the backup had sent no run, since
// the first may have been sent afterwards. It reports whether the store was ready for that.
func (s *Service) addLost(ctx context.Context) (done bool, err error) {
	var lost []Name
	err = s.view(ctx, func(r storage.Snapshot) error {
		c, err := registry.GetCluster(r)
		if done = err == nil && c.ID == s.o.ClusterID; !done || c.FormerID == "" {
			return nil // a new cluster has no record at first
		}
		peerings, err := registry.ListPeerings(r)
		for i := 0; i < len(peerings) && err == nil; i++ {
			p, known := &peerings[i], false
			var all []Ledger
			all, err = List(r, p.ID)
			for j := range all {
				known = known || all[j].OriginClusterID == c.FormerID
			}
			if !known && p.Live() && p.CreatedAt.Before(c.RestoredAt) {
				lost = append(lost, Name{PeeringID: p.ID, OriginClusterID: c.FormerID, ExecutorClusterID: p.ClusterID})
			}
		}
		return err
	})
	for i := 0; i < len(lost) && err == nil; i++ {
		err = commit(ctx, s, s.o.Commands.close, closeArgs{target{lost[i], Origin, s.now()}, s.o.ClusterID})
	}
	return done && err == nil, err
}
