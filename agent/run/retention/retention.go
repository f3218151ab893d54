package retention

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// onePage is how many runs are examined in one read, and maxExpired how many of them one command deletes.
	onePage, maxExpired = 1000, 200
	// maxLists limits the size of that command, in bytes of the keys under which its runs are listed.
	maxLists = storage.MaxCommandBytes / 4
	// pagesInTurn is how many full pages of one tenant's runs are examined before the next tenant's.
	pagesInTurn = 10
)

// Deleting runs is a matter of the leader. It computes from each run's end and the present periods
// which runs have expired, so a shorter period reaches old runs as well. What it remembers is only in
// its memory, so there is no index to agree with, and a new leader begins at the oldest runs.

// deleteExpiredRuns gives one turn to each tenant that is due, or whose periods may have changed.
func (r *Service) deleteExpiredRuns(ctx context.Context) (wait time.Duration, err error) {
	if err := r.task.Changed(ctx, r.forgetSearches, r.noteChange); err != nil {
		return 0, err
	}

	var due []string
	now := time.Now()
	for tenantID, s := range r.searches {
		if !s.again.After(now) {
			due = append(due, tenantID)
		}
	}
	slices.Sort(due)

	failed := map[string]bool{}
	for _, tenantID := range due {
		if !r.task.Try(tenantID, func() error { return r.deleteExpiredOf(ctx, r.searches[tenantID]) }) {
			failed[tenantID] = true // the task is woken for it
		}
	}

	var held int64
	next := now.Add(leader.Idle)
	for tenantID, s := range r.searches {
		held += max(s.kept.held, s.heldBefore)
		if s.again.Before(next) && !failed[tenantID] {
			next = s.again
		}
	}
	r.held.Store(held)
	return max(time.Until(next), 0), nil
}

func (r *Service) forgetSearches() {
	r.searches = map[string]*expirySearch{}
	r.followers = map[string]map[string]bool{}
	r.ends.reset()
}

// noteChange handles a change in the list of tenants with periods. listed is nil for a deleted tenant.
func (r *Service) noteChange(tenantID string, listed []byte) {
	switch s := r.searches[tenantID]; {
	case listed == nil:
		delete(r.searches, tenantID)
		r.ends.forget(tenantID)
	case s == nil:
		r.searches[tenantID] = newSearch(tenantID)
	default:
		s.again = time.Time{}
	}
	r.wakeFollowers(tenantID)
}

// wakeFollowers makes the customers due that follow a seller's periods.
func (r *Service) wakeFollowers(sellerID string) {
	for customerID := range r.followers[sellerID] {
		if s := r.searches[customerID]; s != nil {
			s.again = time.Time{}
		}
	}
}

// deleteExpiredOf is one turn of a tenant. It deletes the expired runs that it finds, and sets s.again.
func (r *Service) deleteExpiredOf(ctx context.Context, s *expirySearch) error {
	s.again = time.Time{}
	if err := r.plan(ctx, s); err != nil {
		return err
	}

	if err := r.deletePages(ctx, s); err != nil { // the walks may have passed runs that are still there
		r.searches[s.tenantID] = newSearch(s.tenantID)
		return err
	}
	if len(s.fresh)+len(s.recheck) > 0 {
		return nil
	}
	return r.endRound(ctx, s)
}

// plan reads the tenant's periods, and begins a round unless one is under way.
func (r *Service) plan(ctx context.Context, s *expirySearch) error {
	var p periods
	var freed bool
	var sellerIDs []string
	unverified := s.kept.held > 0 && r.archiveUnverified()
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) (err error) {
		if freed, err = s.archiveFreed(v, unverified); err != nil {
			return err
		}
		if sellerIDs, err = agent.FollowedSellers(v, s.tenantID); err != nil {
			return err
		}
		p, err = r.commands.periods(v, s.tenantID)
		return err
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}

	for _, sellerID := range sellerIDs {
		if r.followers[sellerID] == nil {
			r.followers[sellerID] = map[string]bool{}
		}
		r.followers[sellerID][s.tenantID] = true
	}

	now := time.Now()
	if !p.same(&s.periods) {
		s.setPeriods(p, now)
		s.hurry = true
		r.wakeFollowers(s.tenantID) // deleting an agent doesn't change the list
	}
	s.periods.heldMS = p.heldMS

	newRound := len(s.fresh) == 0
	if newRound {
		s.beginRound(now, &r.ends)
	}

	if len(s.recheck) > 0 {
		return nil
	}

	// The last turn before their time takes the kept runs, so that they are never late.
	keptDue := s.kept.again().Before(s.nextTurn(now))
	switch {
	case s.kept.count == 0:
		s.kept = keptRuns{since: now}
	case s.hurry, freed, keptDue && newRound:
		s.beginRecheck(now)
	}
	s.hurry = false
	return nil
}

// nextTurn returns when to come back after a round that began at a time. It is a multiple of the
// interval, so that one pass serves many tenants.
func (s *expirySearch) nextTurn(began time.Time) time.Time {
	interval := s.periods.interval()
	if s.kept.held > 0 {
		interval = min(interval, archiveRecheck)
	}
	return began.Add(interval - began.Sub(began.Truncate(interval))) // keeps the monotonic clock
}

// deletePages continues the round's walks, those for runs that have become due first.
func (r *Service) deletePages(ctx context.Context, s *expirySearch) error {
	for pages := 0; pages < pagesInTurn && len(s.fresh)+len(s.recheck) > 0; {
		again := len(s.fresh) == 0
		walks := &s.fresh
		if again {
			walks = &s.recheck
		}

		before := s.deleted
		done, err := r.deletePage(ctx, s, (*walks)[0], again)
		if err != nil {
			return err
		}
		if done {
			*walks = (*walks)[1:]
		}
		if !done || s.deleted > before {
			pages++
		}
	}
	return nil
}

func (r *Service) endRound(ctx context.Context, s *expirySearch) error {
	for _, runID := range s.gaps {
		if _, _, err := r.commands.clear.Do(ctx, r.store, "", clearArgs{TenantID: s.tenantID, RunID: runID}); err != nil {
			return err
		}
	}
	if s.deleted > 0 {
		r.log.Info("expired runs deleted", zap.String("tenant_id", s.tenantID), zap.Int("runs", s.deleted))
	}

	failed := s.failed
	s.hurry = s.hurry || failed != nil
	if !s.hurry {
		s.again = s.nextTurn(s.began)
	}
	s.heldBefore = 0
	s.round = round{}
	return failed
}

// deletePage deletes the next expired runs of a walk. One that can't be deleted counts as kept.
func (r *Service) deletePage(ctx context.Context, s *expirySearch, w *walk, again bool) (done bool, err error) {
	s.unverified = r.archiveUnverified() // before the snapshot, which then has any restart of the backfill
	err = r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) (err error) {
		done, err = s.look(v, w, again)
		return err
	})
	if err != nil {
		return false, err
	}

	replays, found := s.replays, s.found
	s.replays, s.found = nil, nil
	if err := r.expire(ctx, s, replays, true); err != nil {
		return false, err
	}

	before := s.deleted
	if err := r.expire(ctx, s, found, false); err != nil {
		return false, err
	}
	if s.deleted-before < len(found) { // the next look at the kept runs shows which are left
		for i := range found {
			s.kept.add(found[i].Entry)
		}
	}
	return done, nil
}

func (r *Service) expire(ctx context.Context, s *expirySearch, runs []service.ExpiredRun, scattered bool) error {
	out, err := leader.Split(len(runs), maxExpired, func(from, to int) error {
		n, _, err := r.commands.expire.Do(ctx, r.store, "", expireArgs{TenantID: s.tenantID, Runs: runs[from:to], Scattered: scattered})
		s.deleted += n
		return err
	})
	s.failed = cmp.Or(s.failed, err, out.Err())
	return err
}
