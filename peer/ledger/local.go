package ledger

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
)

// This cluster keeps both sides of a local peering's ledger, and syncs them as it would with a peer.
// The buyer's side checks each line, and settles the buyer's usage and reservations.

// localLineWait is how long the deletion of a tenant waits for lines that are on no page.
// localCloseWait is how long it waits for the statement: a ledger that is stuck must not keep its data.
const (
	localLineWait  = time.Minute
	localCloseWait = time.Hour
)

// side names one side of a ledger.
type side struct {
	Name
	role Role
}

// storedID returns the id under which this cluster stores its side of the ledger.
func (n Name) storedID(role Role) string {
	if role == Origin && id.IsLocalPeering(n.PeeringID) {
		return n.LedgerID() + "-buyer"
	}
	return n.LedgerID()
}

// IsLocal reports whether the ledger is between two tenants of this cluster.
func (l *Ledger) IsLocal() bool { return l.Local.BuyerID != "" }

// localParties is Parties for a local ledger.
func (l *Ledger) localParties() receipt.Parties {
	p := receipt.Parties{Ledger: l.LedgerID(), Origin: l.Self, Executor: l.Self}
	p.Origin.TenantID, p.Executor.TenantID = l.Local.BuyerID, l.Local.SellerID
	return p
}

// CloseLocal has the closing statement of a local peering signed, and reports whether that is done.
// One of its tenants is being deleted, and has no open runs. A drill signs nothing.
func (s *Service) CloseLocal(ctx context.Context, peeringID string) (done bool, err error) {
	err = s.view(ctx, func(r storage.Snapshot) (err error) {
		done, err = drill.Active(r)
		return err
	})
	if done || err != nil {
		return done, err
	}
	first, _ := s.closingSince.LoadOrStore(peeringID, time.Now())
	since := first.(time.Time)
	all, err := s.Ledgers(ctx, storage.Read{}, peeringID)
	if err != nil {
		return false, err
	}
	for i := range all {
		l := &all[i]
		if l.State != Open || l.Role != Origin {
			continue
		}
		pending := l.OpenLines > 0 || len(l.Proposals) > 0
		if pending && time.Since(since) < localLineWait {
			return false, nil
		}
		closing, cancel := context.WithTimeout(ctx, closingTime)
		s.closeMonths(closing, l)
		cancel()
		var month receipt.Month
		err := s.view(ctx, func(r storage.Snapshot) (err error) {
			month, err = l.unstated(r)
			return err
		})
		unsigned := month != "" && month <= receipt.MonthOf(s.now()) || l.Countersigned < l.Head
		if err != nil || unsigned && time.Since(since) < localCloseWait {
			return false, err
		}
	}
	s.closingSince.Delete(peeringID)
	return true, nil
}

// localGather returns how long local lines are gathered after a pass with these batches. A page costs
// about as much as a run, so the more customers are active, the less often each gets one.
func localGather(batches map[side]*batch) (d time.Duration) {
	const perLedger, longest = 200 * time.Millisecond, 10 * time.Second
	for name := range batches {
		if name.role == Executor && id.IsLocalPeering(name.PeeringID) {
			d += perLedger
		}
	}
	return min(d, longest)
}

// onlyLocalLines reports whether all lines that are due can wait: they fit into one pass, and no peer expects any.
func (s *Service) onlyLocalLines(ctx context.Context) (only bool) {
	err := s.view(ctx, func(r storage.Snapshot) (err error) {
		only, err = facts.OnlyLocal(r, maxMarkers, s.localMarkers)
		return err
	})
	return only && err == nil
}
