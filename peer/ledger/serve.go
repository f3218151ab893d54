package ledger

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Serve answers the origin's sync at the executor, on any of its nodes. p is the peering of the
// caller's certificate.
func (s *Service) Serve(ctx context.Context, p *registry.Peering, q *SyncRequest) (*SyncResponse, error) {
	if err := q.Validate(); err != nil {
		return nil, err
	}
	if q.Close {
		return s.serveClose(ctx, p, q.Ledger)
	}
	if err := s.takeReturned(ctx, p, q); err != nil {
		return nil, err
	}
	var l *Ledger
	var diverged bool
	// A head that is only outdated would look like a gap to the origin.
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if l, err = s.requested(r, p, q.Ledger); err != nil || q.After == 0 {
			return err
		}
		diverged, err = l.diverges(r, q.After, q.HeadHash)
		return err
	})
	if err == nil && l.Rewound && q.Stopped == "" {
		err = s.resume(ctx, l, q)
	}
	if err != nil {
		return nil, err
	}
	if l.gaveUp() && q.Stopped == "" { // a lower head makes the origin stop the ledger
		return &SyncResponse{Pages: []*receipt.Page{}, Head: l.Countersigned, Countersigned: l.Countersigned}, nil
	}
	after := q.After
	if diverged {
		after = max(min(after, l.Head)-1, 0)
	} else if err := s.takeAnswers(ctx, p, l, q); err != nil {
		return nil, err
	}
	if q.Stopped != "" && l.State == Open {
		if err := commit(ctx, s, s.o.Commands.stop, stopArgs{target: s.target(l), Reason: q.Stopped}); err != nil {
			return nil, err
		}
	}
	a, certs := &SyncResponse{Pages: []*receipt.Page{}}, receipt.Certificates{Signers: []receipt.Signer{}}
	err = s.view(ctx, func(r storage.Snapshot) (err error) {
		if l, err = s.requested(r, p, q.Ledger); err == nil && q.Stopped == "" {
			a.Pages, err = s.signedPages(r, l, after, maxPages, &certs)
		}
		if err == nil && l.settles() && len(a.Pages) > 0 {
			var all *receipt.Certificates
			if all, err = authorities(r, p.ID); err == nil {
				a.Authorities = all.Authorities
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	a.Head, a.Countersigned, a.Stopped, a.Signers = l.Head, l.Countersigned, l.State != Open, certs.Signers
	return a, nil
}

// requested returns the ledger that a peer asks for. The first one between the two present clusters
// exists even before its first line; a peer can't create any other.
func (s *Service) requested(r storage.Reader, p *registry.Peering, name Name) (*Ledger, error) {
	l, err := Get(r, p.ID, name.LedgerID())
	if fault.Is(err, fault.NotFound) && (name == (Name{p.ID, p.ClusterID, s.o.ClusterID, 0}) || p.IsLocal()) {
		l, err = newLedger(r, name, Executor, s.now())
	} else if fault.Is(err, fault.NotFound) && name.PeeringID == p.ID && name.ExecutorClusterID != s.o.ClusterID {
		// The backup may be older than the ledger. It is stored only with a page that this side has signed.
		if l, err = newLedger(r, name, Executor, s.now()); err == nil {
			l.State, l.Reason = Closed, closedRestored
		}
	} else if fault.Is(err, fault.NotFound) && name.PeeringID == p.ID && p.Replaced(name.OriginClusterID) {
		l, err = &Ledger{ID: name.LedgerID(), Name: name, Role: Executor, State: Closed}, nil // it has had no line
	}
	if fault.Is(err, fault.NotFound) || err == nil && l.Role != Executor {
		return nil, fault.New(fault.NotFound,
			"The ledger was not found in the executor cluster. If a cluster was restored or the ledger had a conflict, run "+
				"'agentos peerings reattach' in both organisations to start a new ledger.")
	}
	return l, err
}

// diverges reports whether the ledger has no page, or another one, at a number.
func (l *Ledger) diverges(r storage.Reader, number int64, hash receipt.Hash) (bool, error) {
	if number >= l.Head {
		return number > l.Head || hash != l.HeadHash, nil
	}
	h, err := loadHead(r, l.ID, number)
	if fault.Is(err, fault.NotFound) { // it has expired, and the next page names its hash
		return false, nil
	}
	return err == nil && h.hash() != hash, err
}

// takeAnswers stores the request's countersignatures, and then writes the adjustment or the
// statement that it asks for.
func (s *Service) takeAnswers(ctx context.Context, p *registry.Peering, l *Ledger, q *SyncRequest) error {
	certs := &receipt.Certificates{Signers: q.Signers}
	for _, c := range q.Countersignatures {
		if c.Number <= l.Countersigned || c.Number > l.Head {
			continue
		}
		var a *confirmArgs
		err := s.view(ctx, func(r storage.Snapshot) (err error) {
			a, err = s.checkAnswer(r, p, l.ID, c, certs)
			return err
		})
		if err == nil {
			err = commit(ctx, s, s.o.Commands.confirm, *a)
		}
		if err != nil && !stale(err) {
			return err
		}
	}
	err := s.writeAdjustment(ctx, l, q.Adjustments)
	if err == nil && q.Statement != nil {
		err = s.writeStatement(ctx, p, q)
	}
	if stale(err) {
		return nil
	}
	return err
}

type confirmArgs struct {
	target
	Countersigned
	Signers  []receipt.Signer `json:"signers"`
	Sums     []change         `json:"sums,omitempty"`
	Disputed []disputedLine   `json:"disputed,omitempty"`
	Void     []voidSale       `json:"void,omitempty"`
	// Adjustment is the page's line if that is one.
	Adjustment *receipt.Line `json:"adjustment,omitempty"`
	// Stated is the ledger's when Sums were computed.
	Stated receipt.Month `json:"stated,omitempty"`
}

// checkAnswer verifies a countersignature, and computes how it changes the sums.
func (s *Service) checkAnswer(
	r storage.Reader, p *registry.Peering, ledgerID string, c Countersigned, certs *receipt.Certificates,
) (*confirmArgs, error) {
	l, err := Get(r, p.ID, ledgerID)
	if err != nil {
		return nil, err
	}
	if c.Number != l.Countersigned+1 {
		return nil, errStale()
	}
	page, err := loadPage(r, l.ID, c.Number)
	if err != nil {
		return nil, err
	}
	cluster, err := registry.GetCluster(r)
	if err != nil {
		return nil, err
	}
	ours, theirs := certs.Signer(c.Signature.Signer), certs.Signer(c.Countersignature.Signer)
	err = errors.Join(ours.VerifyHead(page.Head, c.Signature), theirs.VerifyCountersignature(page.Head, c.Countersignature))
	own := func(s receipt.Signer) bool { return slices.Contains(cluster.CAFingerprints(), authorityOf(s)) }
	if known := p.IsLocal() && own(theirs) || theirs.In(p.Bundle); err == nil && (!known || !own(ours)) {
		err = errUnknownCA
	}
	if err != nil {
		return nil, fault.Invalid("countersignatures", "Invalid countersignature for ledger page %d: %.300v.", c.Number, err)
	}
	contents, err := page.Open()
	if err != nil {
		return nil, err
	}
	sums := changes{}
	for i, line := range contents.Lines {
		if state, _ := c.Countersignature.State(i); line != nil {
			sums.removeUnsettled(line)
			sums.settle(l, line, state)
		}
	}
	return &confirmArgs{
		target: s.target(l), Countersigned: c, Signers: []receipt.Signer{ours, theirs}, Sums: sums.list(),
		Disputed: describeDisputes(contents, c.Countersignature.Disputes), Stated: l.Stated,
		Void:       voidSalesOf(contents, c.Countersignature),
		Adjustment: contents.Adjustment(),
	}, nil
}

var errUnknownCA = errors.New("failed to verify a ledger signature: this cluster does not trust the signer's CA")

// authorityOf returns the fingerprint of a signer's CA.
func authorityOf(s receipt.Signer) string {
	sum := sha256.Sum256(s.CA)
	return hex.EncodeToString(sum[:])
}

func evalConfirm(tx storage.Tx, l *Ledger, a confirmArgs) error {
	if a.Number != l.Countersigned+1 || a.Stated != l.Stated {
		return errStale()
	}
	l.Countersigned = a.Number
	l.voidSales(tx, a.Void)
	return errors.Join(
		l.setSignatures(tx, a.Countersigned, a.Signers...),
		l.apply(tx, a.Sums, a.Number),
		l.noteDisputes(tx, a.Number, l.countDisputes(a.Countersignature.Disputes), a.Disputed, a.Now),
		l.endDispute(tx, a.Adjustment, a.Number, a.Countersignature),
		l.updateOverdue(tx, a.Now),
	)
}

func (l *Ledger) setSignatures(tx storage.Tx, c Countersigned, signers ...receipt.Signer) error {
	h, err := loadHead(tx, l.ID, c.Number)
	if err != nil {
		return err
	}
	h.Signature, h.Countersignature = c.Signature, c.Countersignature
	return errors.Join(jsonkv.Set(tx, headKey(l.ID, c.Number), h), storeSigners(tx, l.PeeringID, signers...))
}

// writeStatement writes the statement that the origin asks for, once it is due here too and every
// page is countersigned. Until then it does nothing, and the origin asks again.
func (s *Service) writeStatement(ctx context.Context, p *registry.Peering, q *SyncRequest) error {
	var l *Ledger
	var st *receipt.Statement
	month := q.Statement.Month
	err := s.view(ctx, func(r storage.Snapshot) (err error) {
		if l, err = s.requested(r, p, q.Ledger); err != nil {
			return err
		}
		current := l.State == Open && l.joins(s.o.ClusterID, p) || l.settles() && l.Head > 0
		due := statementDue(month)
		if q.Statement.Closing {
			due = month.Start()
		}
		if !current || l.Countersigned < l.Head || month <= l.Stated || s.now().Before(due) {
			return nil
		}
		first, err := l.unstated(r)
		if err != nil {
			return err
		}
		if month != first && (first != "" && first < month || month < receipt.MonthOf(p.CreatedAt.AddDate(0, 0, -1))) {
			return fault.Invalid("statement.month",
				"Cannot create the statement for %s: statements must be created in order of their months.", month)
		}
		st, err = l.statement(r, month, q.Statement.Missing)
		return err
	})
	if st == nil {
		return err
	}
	return s.writePage(ctx, l, receipt.KindStatement, []string{st.Encode()}, writeArgs{target: s.target(l), Month: month})
}
