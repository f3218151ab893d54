package erasure

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// turn is how long one call of Erase works, while the deletions of other tenants wait. For
	// betweenTurns afterwards, calls only report, so that many erasures take one turn together.
	turn, betweenTurns = time.Second, time.Second / 2
	// restFactor is the ratio of the pause after a sweep that has deleted nothing to its duration.
	restFactor = 4
	// gather is how long a new erasure waits for others that can share its first sweep. A sweep that is
	// due waits up to maxGather for other erasures at its sellers that are about to be due.
	gather, maxGather = time.Second, 3 * time.Second
	// abandoned is when an erasure is forgotten that nobody asks for, as after a change of leader.
	abandoned = 10 * time.Minute
)

// Options configure a Service. All are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Runs     *service.Service
	Outbound *outbound.Service
	// Sellers returns the tenants of this cluster that a tenant buys from, or has bought from.
	Sellers func(r storage.Reader, buyerID string) ([]string, error)
	// PseudonymKey returns the key with which a seller hides a buyer from its suppliers, or "".
	PseudonymKey func(r storage.Reader, sellerID, buyerID string) (string, error)
}

// Service erases the data of deleted tenants. It is not safe for concurrent use.
type Service struct {
	o        Options
	erasures map[string]*erasure // by deleted tenant
	sweeps   []*sweep            // those under way, in the order of their turns
	nextTurn time.Time
}

// New returns a Service.
func New(o Options) *Service { return &Service{o: o, erasures: map[string]*erasure{}} }

// erasure is the state of one deleted tenant.
type erasure struct {
	tenantID string
	asked    time.Time // when Erase was last called for it
	// settled is when its last requests have ended. Only a sweep that begins later is the last check.
	settled time.Time
	// stops are where its next sweep goes, and due is when. planned says that stops are up to date.
	stops   []stop
	planned bool
	due     time.Time

	sweeping      bool
	found, erased int   // by the present sweep
	failing       error // of the first finding that the present sweep could not erase

	done   bool
	failed error // of the last sweep, until the next begins
}

// Erase continues the erasure of a tenant that has been removed, together with those of all others,
// and reports whether nothing of this tenant is left.
func (s *Service) Erase(ctx context.Context, tenantID string) (done bool, err error) {
	now := time.Now()
	maps.DeleteFunc(s.erasures, func(_ string, e *erasure) bool { return now.Sub(e.asked) > abandoned && e.tenantID != tenantID })

	e := s.erasures[tenantID]
	if e == nil {
		e = &erasure{tenantID: tenantID, due: now.Add(gather)}
		s.erasures[tenantID] = e
	}
	e.asked = now

	if !now.Before(s.nextTurn) {
		s.beginSweeps(ctx, now)
		if err := s.takeTurn(ctx); err != nil {
			return false, err
		}
	}
	return e.done, e.failed
}

// beginSweeps begins a sweep for each group of erasures that are due and have a seller in common. An
// erasure never joins a sweep under way, which may have passed its records, but waits for the next.
func (s *Service) beginSweeps(ctx context.Context, now time.Time) {
	waiting := s.planWaiting(ctx, now)

	busy := sellers{}
	for _, w := range s.sweeps {
		maps.Copy(busy, w.sellers)
	}

	for i, first := range waiting {
		if first.sweeping || first.due.After(now) {
			continue
		}

		own := sellersOf(first)
		blocked := busy.reachedBy(first)
		maps.Copy(busy, own) // also if it has to wait, so that later erasures don't overtake it
		if blocked {
			continue
		}

		group, more := []*erasure{first}, false
		for _, e := range waiting[i+1:] {
			switch {
			case e.sweeping || !own.reachedBy(e):
			case e.due.After(now):
				more = true
			default:
				group = append(group, e)
			}
		}
		if more && now.Sub(first.due) < maxGather {
			continue
		}

		w := newSweep(group)
		maps.Copy(busy, w.sellers)
		s.sweeps = append(s.sweeps, w)
	}
}

// planWaiting returns the erasures that are due or about to be, the earliest first.
func (s *Service) planWaiting(ctx context.Context, now time.Time) (waiting []*erasure) {
	for _, e := range s.erasures {
		if e.done || e.sweeping || e.due.After(now.Add(maxGather)) {
			continue
		}

		if !e.planned {
			if err := s.plan(ctx, e); err != nil {
				e.failed = err
				continue
			}
		}
		waiting = append(waiting, e)
	}

	slices.SortFunc(waiting, func(a, b *erasure) int { return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.tenantID, b.tenantID)) })
	return waiting
}

func (s *Service) plan(ctx context.Context, e *erasure) error {
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if e.settled, err = tenancy.DeletionSettles(r, e.tenantID); err != nil {
			return err
		}
		e.stops, err = s.stops(r, tenancy.LocalBuyer{TenantID: e.tenantID}, 0)
		return err
	})

	e.planned = err == nil
	return err
}

// takeTurn continues the sweeps, a page of each in turn. After a transient error, the same page is
// read again. Any other ends its sweep, which would otherwise hold up all erasures at its sellers.
func (s *Service) takeTurn(ctx context.Context) error {
	for began := time.Now(); len(s.sweeps) > 0 && time.Since(began) < turn; {
		w := s.sweeps[0]
		err := s.erasePage(ctx, w)
		s.nextTurn = time.Now().Add(betweenTurns)
		if retry.Transient(err) {
			return err
		}

		s.sweeps = s.sweeps[1:]
		if err == nil && len(w.searches) > 0 {
			s.sweeps = append(s.sweeps, w)
			continue
		}
		for _, e := range w.erasures {
			e.conclude(w, err)
		}
	}
	return nil
}

// conclude decides after a sweep whether the erasure is complete, or when it needs the next one.
func (e *erasure) conclude(w *sweep, aborted error) {
	now := time.Now()
	e.failed = cmp.Or(aborted, e.failing)
	e.sweeping = false
	e.planned = false

	switch left := e.failed != nil || e.erased < e.found; {
	case left && e.erased == 0:
		e.due = now.Add(restFactor * w.took)
	case left:
		e.due = now
	case e.found == 0 && !w.began.Before(e.settled):
		e.done = true
	default:
		e.due = now
		if e.settled.After(now) {
			e.due = e.settled
		}
	}
}
