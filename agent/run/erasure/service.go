package erasure

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// turn is how long one call of Erase works, while the deletions of other tenants wait.
	turn = time.Second
	// restFactor is the ratio of the pause after a sweep that has deleted nothing to its duration.
	restFactor = 4
	// perCommand is how many findings one command erases.
	perCommand = 50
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
	o      Options
	sweeps map[string]*sweep // the latest, by deleted tenant
}

// New returns a Service.
func New(o Options) *Service { return &Service{o: o, sweeps: map[string]*sweep{}} }

// sweep is one pass over all records that can belong to a deleted tenant.
type sweep struct {
	searches      []*search // those that have not ended
	found, erased int
	failed        error // of the first finding that could not be erased
	took          time.Duration
	again         time.Time // when the next sweep may begin; zero until this sweep has ended
}

// Erase continues the erasure of a tenant that has been removed, and reports whether nothing is left.
func (s *Service) Erase(ctx context.Context, tenantID string) (done bool, err error) {
	began := time.Now()
	maps.DeleteFunc(s.sweeps, func(_ string, w *sweep) bool { return !w.again.IsZero() && began.After(w.again) })

	w := s.sweeps[tenantID]
	if w == nil {
		w = new(sweep)
		err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			w.searches, err = s.plan(r, tenantID)
			return err
		})
		if err != nil {
			return false, err
		}
		s.sweeps[tenantID] = w
	}

	for len(w.searches) > 0 && err == nil && time.Since(began) < turn {
		err = s.erasePage(ctx, w)
	}
	w.took += time.Since(began)
	if err != nil || len(w.searches) > 0 {
		return false, err
	}

	if w.again.IsZero() {
		w.again = time.Now()
		if w.erased == 0 {
			w.again = w.again.Add(restFactor * w.took)
		}
	}
	return w.found == 0, w.failed
}

// erasePage erases what the next page of a sweep has. After an error, the same page is read again.
func (s *Service) erasePage(ctx context.Context, w *sweep) error {
	next := w.searches[0]

	var p page
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		p, err = next.read(r)
		return err
	})
	if err != nil {
		return err
	}
	w.found += len(p.findings)

	for _, f := range p.findings {
		if f.state != nil {
			w.failed = cmp.Or(w.failed, s.end(ctx, f.state))
		}
	}

	out, err := leader.Split(len(p.findings), perCommand, func(from, to int) error {
		erased, _, err := s.o.Commands.erase.Do(ctx, s.o.Store, "", eraseArgs{next.scope, p.findings[from:to]})
		w.erased += erased
		return err
	})
	if err != nil {
		return err
	}
	w.failed = cmp.Or(w.failed, out.Err())

	next.keys = p.rest
	if p.last {
		w.searches = w.searches[1:]
	}
	return nil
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
