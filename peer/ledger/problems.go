package ledger

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

const (
	// recent is how long disputed and missing lines count as a problem.
	recent = 24 * time.Hour
	// maxAudited limits the disputed lines that one audit record names.
	maxAudited = 10
)

// Problem is something about a ledger that needs an operator.
type Problem struct {
	// Name is one of ProblemNames.
	Name string
	// Text says it in one clause.
	Text string
	// Stuck says that the ledger makes no progress.
	Stuck bool
}

// ProblemNames returns the names that a Problem can have.
func ProblemNames() []string {
	return []string{"disputed", "missing", "rejected", "overdue", "stopped"}
}

// Problems returns what is wrong with the ledger at a time.
func (l *Ledger) Problems(now time.Time) (all []Problem) {
	if l.DisputedLines > 0 && now.Sub(l.DisputedAt) < recent {
		all = append(all, Problem{"disputed", fmt.Sprintf("has new disputed lines (%d in total)", l.DisputedLines), false})
	}
	if l.MissingLines > 0 && now.Sub(l.MissingAt) < recent {
		all = append(all, Problem{"missing", fmt.Sprintf("has new missing lines (%d in total)", l.MissingLines), false})
	}
	if l.State != Stopped && l.Rejected != "" {
		all = append(all, Problem{"rejected", "is receiving invalid responses from the peer (" + l.Rejected + ")", true})
	}
	if !l.BehindSince.IsZero() {
		all = append(all, Problem{"rejected", "lost pages in a recovery; the peer may need to upgrade to resend them", true})
	}
	if l.State == Open && l.Overdue {
		all = append(all, Problem{"overdue", "has a page or statement that still lacks a signature after 7 days", true})
	}
	if l.State == Stopped {
		all = append(all, Problem{"stopped", "has stopped (" + l.Reason + "), so priced runs are refused", true})
	}
	return all
}

// Title names the ledger for people.
func (l *Ledger) Title() string {
	if l.IsLocal() {
		return "ledger of runs that " + l.Local.BuyerID + " bought from " + l.Local.SellerID + " (" + l.PeeringID + ")"
	}
	if l.Role == Origin {
		return "ledger of runs sent to " + l.Organization
	}
	return "ledger of runs from " + l.Organization
}

// disputedLine describes a dispute in the audit log.
type disputedLine struct {
	Position int    `json:"position"`
	RunID    string `json:"run_id,omitempty"`
	Reason   string `json:"reason"`
}

func describeDisputes(c *receipt.Contents, disputes []receipt.Dispute) (some []disputedLine) {
	disputes = slices.DeleteFunc(slices.Clone(disputes), func(d receipt.Dispute) bool { return d.Reason == receipt.ReasonVoid })
	for _, d := range disputes[:min(len(disputes), maxAudited)] {
		one := disputedLine{Position: d.Position, Reason: d.Reason}
		if d.Position < len(c.Lines) && c.Lines[d.Position] != nil {
			one.RunID = c.Lines[d.Position].RunID
		}
		some = append(some, one)
	}
	return some
}

// noteDisputes counts and audits the disputes of one page.
func (l *Ledger) noteDisputes(tx storage.Tx, page int64, count int, some []disputedLine, now time.Time) error {
	if count == 0 {
		return nil
	}
	l.DisputedLines, l.DisputedAt = l.DisputedLines+int64(count), now
	return l.audit(tx, "ledger.dispute", map[string]any{"page": page, "count": count, "lines": some})
}

// Evidence is the executor's signed head that has stopped a ledger. The pages that it contradicts
// stay in the ledger.
type Evidence struct {
	Head      string            `json:"head"`
	Signature receipt.Signature `json:"signature"`
	Signer    receipt.Signer    `json:"signer"`
}

type stopArgs struct {
	target
	Reason   string    `json:"reason"`
	Evidence *Evidence `json:"evidence,omitempty"`
}

func (s *Service) stop(ctx context.Context, l *Ledger, a stopArgs) error {
	if l.State != Open {
		return peerError{fmt.Errorf("failed to synchronise the closed ledger: the peer's copy conflicts with the local copy (%s)",
			a.Reason)}
	}
	a.target = s.target(l)
	return update(ctx, s, l, s.o.Commands.stop, a)
}

func evalStop(tx storage.Tx, l *Ledger, a stopArgs) error {
	if l.State != Open {
		return nil
	}
	l.State, l.Reason, l.StopShared = Stopped, a.Reason, l.Role == Executor
	l.Rewound, l.BehindSince = false, time.Time{}
	if a.Evidence != nil {
		if err := jsonkv.Set(tx, evidenceKeys+l.ID, a.Evidence); err != nil {
			return err
		}
	}
	return l.audit(tx, "ledger.stop", map[string]any{"reason": a.Reason, "head": l.Head})
}
