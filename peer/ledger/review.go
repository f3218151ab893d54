package ledger

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
)

const (
	// concludeWait is how long the executor holds the line of a run that the origin doesn't conclude.
	concludeWait = 7 * 24 * time.Hour
	// missingAfter leaves the executor a day more than that.
	missingAfter = 8 * 24 * time.Hour
	// countersignWait is how long the executor takes priced runs without a countersignature.
	countersignWait = 7 * 24 * time.Hour
	// maxMissing limits the lines that one command lists as missing.
	maxMissing = 200
)

// reviewArgs apply the rules that depend on the time.
type reviewArgs struct {
	target
	// Current says that the origin has just fetched all pages.
	Current bool `json:"current,omitempty"`
}

// review applies the rules that depend on the time, and updates l. It commits only what has changed.
func (s *Service) review(ctx context.Context, l *Ledger, current bool) error {
	for {
		a, due := reviewArgs{s.target(l), current}, false
		var unconcluded []ownLine
		err := s.view(ctx, func(r storage.Snapshot) (err error) {
			if due, err = l.reviewDue(r, a); err == nil && l.Role == Executor && !l.Rewound {
				unconcluded, err = l.oldLines(r, a.Now.Add(-concludeWait), receipt.MaxLines)
			}
			return err
		})
		switch {
		case err != nil:
		case len(unconcluded) > 0:
			err = s.writePages(ctx, l, unconcluded)
		case due:
			err = update(ctx, s, l, s.o.Commands.review, a)
		default:
			return nil
		}
		if err != nil || l.State != Open {
			return err
		}
	}
}

// reviewDue reports whether evalReview would change anything.
func (l *Ledger) reviewDue(r storage.Reader, a reviewArgs) (bool, error) {
	overdue, err := l.overdue(r, a.Now)
	if err != nil || l.Role == Executor || overdue != l.Overdue {
		return overdue != l.Overdue, err
	}
	old, err := l.openBefore(r, a.Now.Add(-missingAfter), 1)
	if err != nil {
		return false, err
	}
	month, err := l.toAsk(r, a)
	return len(old) > 0 || month != "", err
}

func evalReview(tx storage.Tx, l *Ledger, a reviewArgs) error {
	if l.Role == Origin {
		l.Revision++
		old, err := l.oldLines(tx, a.Now.Add(-missingAfter), maxMissing)
		if err != nil {
			return err
		}
		if len(old) > 0 { // all of them are listed before a statement is asked for
			return l.listMissing(tx, old, a.Now)
		}
		month, err := l.toAsk(tx, a)
		if err != nil {
			return err
		}
		l.Asked = max(l.Asked, month)
	}
	return l.updateOverdue(tx, a.Now)
}

// oldLines returns up to limit own lines that have been open since before a time.
func (l *Ledger) oldLines(r storage.Reader, before time.Time, limit int) (old []ownLine, err error) {
	refs, err := l.openBefore(r, before, limit)
	for _, ref := range refs {
		e, err := l.entry(r, ref)
		if err != nil {
			return nil, err
		}
		if e == nil || e.Line == nil || e.OpenMS >= before.UnixMilli() {
			return nil, errors.New("the pending ledger line for run " + ref.RunID + " was not found")
		}
		old = append(old, ownLine{entry: *e})
	}
	return old, err
}

// listMissing stops waiting for lines. Each is still compared if it comes. A run that is void, or may
// never have reached the executor, is not listed.
func (l *Ledger) listMissing(tx storage.Tx, old []ownLine, now time.Time) error {
	sums, missing := changes{}, []string{}
	for _, own := range old {
		ref := l.ref(own.Line)
		l.leaveOpen(tx, ref, own.OpenMS)
		l.noteLate(tx, ref, now)
		own.OpenMS = 0
		sums.removeUnsettled(own.Line)
		_ = storage.Attempt(tx, func() error { return facts.ReleasePurchase(tx, own.Purchase) }) // or else it expires
		if !own.Unconfirmed && own.Ending != run.EndedVoid {
			own.MissingIn = after(l.Asked, receipt.MonthOf(own.Line.CompletedAt))
			sums.note(own.MissingIn, false, own.Line, receipt.Missing)
			missing = append(missing, ref.RunID)
		}
		if err := l.putEntry(tx, ref, &own.entry); err != nil {
			return err
		}
	}
	if err := l.apply(tx, sums.list(), 0); err != nil || len(missing) == 0 {
		return err
	}
	l.MissingLines, l.MissingAt = l.MissingLines+int64(len(missing)), now
	return l.audit(tx, "ledger.missing", map[string]any{"count": len(missing), "runs": missing[:min(len(missing), maxAudited)]})
}

// toAsk returns the month whose statement the origin should ask for now, or "". It must have all
// pages, or it would list lines as missing that only wait to be fetched.
func (l *Ledger) toAsk(r storage.Reader, a reviewArgs) (receipt.Month, error) {
	month, err := l.unstated(r)
	if !a.Current || month <= l.Asked || a.Now.Before(statementDue(month)) {
		return "", err
	}
	return month, err
}

// overdue reports whether a page or a statement should have both signatures by now.
func (l *Ledger) overdue(r storage.Reader, now time.Time) (bool, error) {
	month, err := l.unstated(r)
	if err != nil {
		return false, err
	}
	if month != "" && (l.Role == Executor || month <= l.Asked) && now.Sub(statementDue(month)) > countersignWait {
		return true, nil
	}
	if l.Role == Origin || l.Countersigned == l.Head {
		return false, nil
	}
	oldest, err := loadHead(r, l.ID, l.Countersigned+1)
	if err != nil {
		return false, err
	}
	head, err := receipt.DecodeHead(oldest.Head)
	return err == nil && now.Sub(head.Time) > countersignWait, err
}

func (l *Ledger) updateOverdue(tx storage.Tx, now time.Time) error {
	overdue, err := l.overdue(tx, now)
	if err != nil || overdue == l.Overdue {
		return err
	}
	if l.Overdue = overdue; !overdue {
		return nil
	}
	return l.audit(tx, "ledger.overdue", map[string]any{"head": l.Head, "countersigned": l.Countersigned})
}
