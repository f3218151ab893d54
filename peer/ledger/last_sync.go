package ledger

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

const (
	// lastSyncTime is how long a revocation waits for the lines of runs that have ended, and
	// closingTime how long it then waits for the closing statements.
	lastSyncTime = 3 * time.Second
	closingTime  = 7 * time.Second
	// closingTries limits the calls for a closing statement that may fail at the peer.
	closingTries = 3
)

// LastSync lets the ledgers of an active peering settle before it is revoked, and has their closing
// statements signed. What fails stays unsettled or provisional.
func (s *Service) LastSync(ctx context.Context, peeringID string) {
	if p, _ := s.o.Peerings.ByID(peeringID); p.State != registry.PeeringActive {
		return
	}
	s.awaitLines(ctx, peeringID)
	if !s.o.Settlement(peeringID) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closingTime)
	defer cancel()
	all, _ := s.Ledgers(ctx, storage.Read{}, peeringID)
	for i := range all {
		l := &all[i]
		switch {
		case l.State != Open && !l.settles():
		case l.Role == Origin:
			s.closeMonths(ctx, l)
		case l.Head > 0:
			for range closingTries { // only the origin can ask for a statement
				if _, err := s.call(ctx, l, &SyncRequest{Ledger: l.Name, Close: true}); err == nil {
					break
				}
			}
		}
	}
}

// serveClose answers an executor that is about to revoke the peering p.
func (s *Service) serveClose(ctx context.Context, p *registry.Peering, name Name) (*SyncResponse, error) {
	var l *Ledger
	err := s.view(ctx, func(r storage.Snapshot) (err error) {
		l, err = Get(r, p.ID, name.LedgerID())
		return err
	})
	if err != nil {
		return nil, err
	}
	if l.Role != Origin {
		return nil, fault.Invalid("close", "Cannot close the ledger: the request must come from the executor cluster.")
	}
	ctx, cancel := context.WithTimeout(ctx, closingTime)
	defer cancel()
	s.closeMonths(ctx, l)
	return &SyncResponse{Pages: []*receipt.Page{}, Signers: []receipt.Signer{}}, nil
}

// closeMonths syncs at the origin until both sides have signed the statements of all months up to the
// present one, or ctx ends.
func (s *Service) closeMonths(ctx context.Context, l *Ledger) {
	failures := 0
	_ = retry.Poll(ctx, lastSyncTime/60, func() bool {
		var month receipt.Month
		err := s.view(ctx, func(r storage.Snapshot) (err error) {
			if err = l.reload(r); err == nil {
				month, err = l.unstated(r)
			}
			return err
		})
		due := month != "" && month <= receipt.MonthOf(s.now())
		if err != nil || l.State != Open && !l.settles() || !due && l.Countersigned == l.Head {
			return true
		}
		more := false
		if l.settles() {
			more, err = s.syncClosed(ctx, l, 0)
		} else {
			more, err = s.syncOnce(ctx, l)
		}
		if err == nil && !more && due && month > l.Asked { // it has all pages
			err = commit(ctx, s, s.o.Commands.ask, askArgs{s.target(l), month})
		}
		if _, theirs := errors.AsType[peerError](err); theirs {
			failures++
		}
		return failures == closingTries
	})
}

// askArgs ask for a month's statement before it is due.
type askArgs struct {
	target
	Month receipt.Month `json:"month"`
}

func evalAsk(_ storage.Tx, l *Ledger, a askArgs) error {
	l.Revision++
	l.Asked = max(l.Asked, a.Month)
	return nil
}

// awaitLines waits until the lines of a peering are countersigned, for at most lastSyncTime. An
// executor can only wait for its origin's call.
func (s *Service) awaitLines(ctx context.Context, peeringID string) {
	ctx, cancel := context.WithTimeout(ctx, lastSyncTime)
	defer cancel()
	began := time.Now()
	_ = retry.Poll(ctx, lastSyncTime/12, func() bool {
		var pending []Ledger
		marked := false
		err := s.view(ctx, func(r storage.Snapshot) (err error) {
			if pending, err = List(r, peeringID); err != nil {
				return err
			}
			return r.Scan(storage.Prefix(run.MarkerKeys), func(string, []byte) bool {
				marked = true
				return false
			})
		})
		pending = slices.DeleteFunc(pending, func(l Ledger) bool {
			return l.State != Open || l.OpenLines == 0 && l.Head == l.Countersigned
		})
		for i := range pending {
			if pending[i].Role == Origin {
				_, _ = s.syncOnce(ctx, &pending[i]) // what fails stays unsettled
			}
		}
		// The markers may be another peering's, so they get one pass and no more.
		return err != nil || len(pending) == 0 && (!marked || time.Since(began) > gather*3/2)
	})
}
