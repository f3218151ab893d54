package ledger

import (
	"context"
	"math"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// releaseReservations frees the budget that is reserved for lines which a stopped or closed ledger
// may never get. Otherwise it would stay reserved for a month. A line that still comes is booked as
// usual.
func (s *Service) releaseReservations(ctx context.Context, l *Ledger) error {
	if l.Role != Origin {
		return nil
	}
	var held []*run.Purchase
	err := s.view(ctx, func(r storage.Snapshot) error {
		refs, err := l.openBefore(r, s.now().Add(maxAhead), math.MaxInt)
		for _, ref := range refs {
			e, err := l.entry(r, ref)
			if err != nil || e == nil || e.Purchase == nil {
				continue // the reservation of a damaged entry expires
			}
			if found, _ := quota.GetReservation(r, e.Purchase.TenantID, e.Purchase.Reservation.ID); found != nil {
				held = append(held, e.Purchase)
			}
		}
		return err
	})
	for part := range slices.Chunk(held, maxCorrections) {
		if err == nil {
			_, _, err = s.o.Commands.release.Do(ctx, s.o.Store, "", part)
		}
	}
	return err
}

func evalRelease(tx storage.Tx, purchases []*run.Purchase) (none struct{}, err error) {
	for _, p := range purchases {
		// One tenant's damaged records must not stop the ledger of all.
		_ = storage.Attempt(tx, func() error { return facts.ReleasePurchase(tx, p) })
	}
	return none, nil
}
