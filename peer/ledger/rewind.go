package ledger

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// A recovered cluster keeps its id, and may have lost the end of each ledger. It gets those pages
// back as a restored one does, before it signs anything else.

// returnWait is how long an executor waits for its lost pages before its operator may give them up.
const returnWait = 10 * time.Minute

// Rewind marks the open ledgers as possibly incomplete. A recovered cluster calls it before any of
// its leader tasks runs.
func (s *Service) Rewind(ctx context.Context) error {
	var all []target
	err := s.view(ctx, func(r storage.Snapshot) error {
		peerings, err := registry.ListPeerings(r)
		for _, p := range peerings {
			if !p.Live() {
				continue
			}
			for role, name := range map[Role]Name{
				Origin: {p.ID, s.o.ClusterID, p.ClusterID, 0}, Executor: {p.ID, p.ClusterID, s.o.ClusterID, 0},
			} {
				// The whole ledger may be lost. A damaged one signs nothing, and must not prevent the start.
				if l, err := latestOrNew(r, name, role, s.now()); err == nil {
					all = append(all, s.target(l))
				}
			}
		}
		return err
	})
	for _, t := range all {
		err = errors.Join(err, commit(ctx, s, s.o.Commands.rewind, rewindArgs{t, true}))
	}
	return err
}

type rewindArgs struct {
	target
	Rewound bool `json:"rewound"`
}

func evalRewind(_ storage.Tx, l *Ledger, a rewindArgs) error {
	l.Rewound, l.BehindSince = a.Rewound && l.State == Open, time.Time{}
	return nil
}

func evalBehind(tx storage.Tx, l *Ledger, _ target) error {
	if l.Rewound {
		l.BehindSince = tx.Now()
	}
	return nil
}

// gaveUp reports whether the executor's operator has given up the lost pages of a ledger that is still open.
func (l *Ledger) gaveUp() bool { return !l.Rewound && !l.BehindSince.IsZero() }

// resume lets a rewound executor write pages again, and updates l. If the request shows that pages or
// countersignatures are lost, it asks for them with an error: a lower head would stop the ledger.
func (s *Service) resume(ctx context.Context, l *Ledger, q *SyncRequest) error {
	delivered := q.After
	if len(q.Countersignatures) > 0 {
		delivered = q.Countersignatures[0].Number - 1
	}
	if q.After > l.Head || delivered > l.Countersigned {
		if l.BehindSince.IsZero() {
			if err := commit(ctx, s, s.o.Commands.behind, s.target(l)); err != nil {
				return err
			}
		}
		return fault.New(fault.Conflict,
			"Cannot sync the ledger: the executor lost pages in a recovery. The origin must resend the pages after page %d.",
			l.Countersigned).With("return_after", l.Countersigned)
	}
	if err := update(ctx, s, l, s.o.Commands.rewind, rewindArgs{target: s.target(l)}); err != nil {
		return err
	}
	if err := s.review(ctx, l, false); !stale(err) { // writes the deferred lines
		return err
	}
	return nil
}

// pagesWanted is the response of an executor that lacks the pages after a number.
type pagesWanted struct {
	error
	after int64
}

// callReturning is call, but first returns the pages that a rewound executor asks for.
func (s *Service) callReturning(ctx context.Context, l *Ledger, q *SyncRequest) (*SyncResponse, error) {
	for reached := int64(-1); ; {
		a, err := s.call(ctx, l, q)
		theirs, _ := errors.AsType[peerError](err)
		wanted, ok := theirs.error.(pagesWanted)
		if !ok || wanted.after <= reached || wanted.after >= l.Head {
			return a, err
		}
		behind := *l
		behind.Countersigned, reached = wanted.after, wanted.after
		if q, err = s.closedRequest(ctx, &behind); err != nil {
			return nil, err
		}
	}
}

// takePage stores a page at the origin of an open ledger. A rewound one may have lost its
// countersignature, or its request for a statement.
func (s *Service) takePage(ctx context.Context, l *Ledger, p *receipt.Page, certs *receipt.Certificates, acknowledged int64) error {
	if l.Rewound && p.Countersignature != nil {
		return s.recoverPage(ctx, l, p, certs)
	}
	if l.Rewound {
		c, _, err := s.verify(l, p, certs)
		if err == nil && c.Statement != nil && !s.now().Before(statementDue(c.Statement.Month)) {
			if err := update(ctx, s, l, s.o.Commands.ask, askArgs{s.target(l), c.Statement.Month}); err != nil {
				return err
			}
		}
	}
	return s.acceptPage(ctx, l, p, certs, acknowledged)
}

// recovered reports whether old places the same run as line on a recovered page. The run's end was
// then lost, and it has ended a second time.
func (l *Ledger) recovered(r storage.Reader, old *entry, line *receipt.Line) bool {
	if old == nil || !old.Recovered {
		return false
	}
	page, err := loadPage(r, l.ID, old.Page)
	if err != nil || old.Position >= len(page.Lines) {
		return false
	}
	signed, err := receipt.DecodeLine(page.Lines[old.Position])
	return err == nil && signed.Input == line.Input
}

// holdLine stores an own line as open, unless the ledger has its run already.
func (l *Ledger) holdLine(tx storage.Tx, own *entry, now time.Time, sums changes) error {
	old, err := l.entry(tx, l.ref(own.Line))
	switch {
	case err != nil:
		return err
	case old != nil && l.State != Open: // its page has come back, or the origin has used the run's id again
		return nil
	case l.recovered(tx, old, own.Line): // both the page and the run have booked it
		_ = storage.Attempt(tx, func() error { return facts.ReleasePurchase(tx, own.Purchase) }) // or else it expires
		l.rebook(tx, own.Line, own.Line.Amount, 0)
		if l.Role == Executor {
			old.Recovered = false // a further run with this id is billed
		}
		return l.putEntry(tx, l.ref(own.Line), old)
	case own.Deferred:
		if old != nil && old.Line != nil {
			l.leaveOpen(tx, l.ref(own.Line), old.OpenMS)
			sums.removeUnsettled(old.Line)
		}
		now = now.Add(-concludeWait - reviewEvery) // due at the next review, also by another node's clock
	}
	return l.open(tx, own, now, sums)
}
