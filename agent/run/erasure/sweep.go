package erasure

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// perCommand is how many findings one command erases.
const perCommand = 50

// sweep is one pass over all records that can belong to some deleted tenants.
type sweep struct {
	erasures []*erasure
	sellers  sellers
	searches []*search // those that have not ended
	began    time.Time
	took     time.Duration
}

// sellers is a set of tenants.
type sellers map[string]bool

func sellersOf(erasures ...*erasure) sellers {
	all := sellers{}
	for _, e := range erasures {
		for _, at := range e.stops {
			all[at.SellerID] = true
		}
	}
	return all
}

func (all sellers) reachedBy(e *erasure) bool {
	return slices.ContainsFunc(e.stops, func(at stop) bool { return all[at.SellerID] })
}

// newSweep plans a sweep. It visits a seller before its suppliers, to which it may still pass work on.
func newSweep(erasures []*erasure) *sweep {
	w := &sweep{erasures: erasures, sellers: sellersOf(erasures...), began: time.Now()}

	var targets []*target
	for _, e := range erasures {
		e.sweeping = true
		e.found, e.erased = 0, 0
		e.failing, e.failed = nil, nil
		for _, at := range e.stops {
			targets = append(targets, &target{at, e})
		}
	}

	byVisit := func(a, b *target) int {
		return cmp.Or(cmp.Compare(a.hops, b.hops), cmp.Compare(a.SellerID, b.SellerID))
	}
	slices.SortStableFunc(targets, byVisit)
	for len(targets) > 0 {
		n := 1
		for n < len(targets) && byVisit(targets[0], targets[n]) == 0 {
			n++
		}
		w.searches = append(w.searches, searchesAt(targets[:n])...)
		targets = targets[n:]
	}
	return w
}

// erasePage erases what the next page of a sweep has.
func (s *Service) erasePage(ctx context.Context, w *sweep) error {
	if len(w.searches) == 0 { // the tenant has bought nothing
		return nil
	}

	began := time.Now()
	defer func() { w.took += time.Since(began) }()

	var p page
	next := w.searches[0]
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		p, err = next.read(r)
		return err
	})
	if err != nil {
		return err
	}

	for _, t := range next.targets {
		if err := s.eraseFindings(ctx, t, p.findings[t]); err != nil {
			return err
		}
	}

	next.keys = p.rest
	if p.last {
		w.searches = w.searches[1:]
	}
	return nil
}

func (s *Service) eraseFindings(ctx context.Context, t *target, findings []finding) error {
	e := t.erasure
	e.found += len(findings)
	for _, f := range findings {
		if f.state != nil {
			e.failing = cmp.Or(e.failing, s.end(ctx, f.state))
		}
	}

	out, err := leader.Split(len(findings), perCommand, func(from, to int) error {
		erased, _, err := s.o.Commands.erase.Do(ctx, s.o.Store, "", eraseArgs{t.scope, findings[from:to]})
		e.erased += erased
		return err
	})
	e.failing = cmp.Or(e.failing, out.Err())
	return err
}

// end cancels an unfinished run, and stops waiting for a supplier that can't be told of a run's end.
func (s *Service) end(ctx context.Context, st *state.State) (err error) {
	ended := st.Status.Final()
	relayed := st.Remote.ToPeer() && st.Session != ""

	switch {
	case !ended && st.CancelMS == 0:
		err = s.o.Runs.CancelByNode(ctx, st.TenantID, st.RunID)
	case ended && relayed && time.Since(state.TimeOf(st.CompletedMS)) > outbound.AckTimeout:
		err = s.o.Outbound.RecordAck(ctx, st.Lease(), nil)
	}

	if fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) { // it has just ended
		return nil
	}
	return err
}
