package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// After a restore, one side of the closed ledger lacks its last pages. The other hands them over
// with both signatures, so the restored side only takes what it has once signed itself. The origin
// makes the call in either case.

// errPending says that the two sides of a closed ledger don't have the same pages and statements yet.
var errPending = errors.New("the closed ledger is still being synchronised with the peer")

// recoveryWait limits how long Recovering holds up runs, so that a recovery that fails stops no trade.
const recoveryWait = time.Minute

// recovers reports whether one side of an origin's closed ledger may still lack pages, and can get them.
func (l *Ledger) recovers() bool {
	return l.Role == Origin && l.settles() && l.Rejected == "" && (l.Head == 0 || l.Head > l.Expired) &&
		(l.SyncedAt.IsZero() || l.Countersigned < l.Head)
}

// Recovering reports from memory whether the budgets of a restored side may still lack runs that were
// bought by a peering. The caller has a priced run for it, and a node of the peer that responds.
func (s *Service) Recovering(peeringID string) bool {
	if id.IsLocalPeering(peeringID) { // a backup has both of its sides
		return false
	}
	t, _ := s.known.Get()
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, l := range t.ledgers {
		if l.PeeringID != peeringID {
			continue
		}
		if !l.recovers() && (!l.Rewound || l.Role != Origin) {
			s.awaited.Delete(l.ID) // after a mistaken reattachment, it may be closed again
		} else if since, _ := s.awaited.LoadOrStore(l.ID, time.Now()); time.Since(since.(time.Time)) < recoveryWait {
			return true
		}
	}
	return false
}

// syncClosed makes one call for a ledger that a restore has closed, and updates l. more says that
// the next one should follow at once. The executor can lower its count of countersigned pages, so
// only one above reached is progress.
func (s *Service) syncClosed(ctx context.Context, l *Ledger, reached int64) (more bool, err error) {
	q, err := s.closedRequest(ctx, l)
	if err != nil {
		return false, err
	}
	before := *l
	a, err := s.call(ctx, l, q)
	for i := 0; err == nil && i < len(a.Pages); i++ {
		certs := &receipt.Certificates{Signers: a.Signers, Authorities: a.Authorities}
		if p := a.Pages[i]; p.Countersignature == nil {
			err = s.acceptPage(ctx, l, p, certs, 0)
		} else {
			err = s.recoverPage(ctx, l, p, certs)
		}
	}
	if r, ok := errors.AsType[rejection](err); ok {
		return false, peerError{errors.Join(err, s.note(ctx, l, noteArgs{Rejected: carrier.Printable(r.Error())}))}
	}
	if err == nil {
		err = update(ctx, s, l, s.o.Commands.settle, settleArgs{s.target(l), a.Head, a.Countersigned})
	}
	switch {
	case err != nil:
		return false, err
	case l.Head > before.Head || l.Countersigned > max(before.Countersigned, reached) || l.Asked > before.Asked:
		return true, nil
	case a.Head != l.Head || l.Countersigned < l.Head || l.Asked > l.Stated:
		return false, errPending
	}
	return false, nil
}

// closedRequest returns a request with whole pages in place of their countersignatures, because the
// executor may have lost them.
func (s *Service) closedRequest(ctx context.Context, l *Ledger) (*SyncRequest, error) {
	q := &SyncRequest{Ledger: l.Name, After: l.Head, HeadHash: l.HeadHash}
	return q, s.view(ctx, func(r storage.Snapshot) error {
		certs, err := authorities(r, l.PeeringID)
		if err != nil {
			return err
		}
		if q.Returned, err = s.signedPages(r, l, max(l.Countersigned, l.Expired), maxPages, certs); err != nil {
			return err
		}
		if n := len(q.Returned); n > 1 { // the last one may exceed enoughBytes, and MaxRequest with it
			q.Returned = q.Returned[:n-1]
		}
		if len(q.Returned) > 0 {
			q.Signers, q.Authorities = certs.Signers, certs.Authorities
		}
		asking := *l
		asking.State = Open
		q.Statement, err = asking.statementRequest(r)
		return err
	})
}

// settleArgs record what the executor has of a closed ledger, which is less after its restore.
type settleArgs struct {
	target
	Head          int64 `json:"head"`
	Countersigned int64 `json:"countersigned"`
}

func evalSettle(tx storage.Tx, l *Ledger, a settleArgs) error {
	if !l.settles() {
		return errStale()
	}
	if l.Countersigned, l.Rejected = min(a.Countersigned, l.Head), ""; a.Head <= l.Head {
		l.SyncedAt = a.Now
	}
	month, err := l.toAsk(tx, reviewArgs{a.target, a.Head == l.Head})
	l.Asked = max(l.Asked, month)
	return err
}

// takeReturned stores the pages that the origin returns to the executor of a closed ledger.
func (s *Service) takeReturned(ctx context.Context, p *registry.Peering, q *SyncRequest) error {
	if len(q.Returned) == 0 {
		return nil
	}
	var l *Ledger
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		l, err = s.requested(r, p, q.Ledger)
		return err
	})
	certs := &receipt.Certificates{Signers: q.Signers, Authorities: q.Authorities}
	for i := 0; i < len(q.Returned) && err == nil && (l.settles() || l.Rewound); i++ {
		err = s.recoverPage(ctx, l, q.Returned[i], certs)
	}
	if _, ok := errors.AsType[rejection](err); ok {
		return fault.Invalid("returned", "Failed to recover the ledger: the origin cluster sent an invalid ledger page: %.300v.", err)
	} else if stale(err) {
		return nil
	}
	return err
}

// recoverArgs store a page of a closed ledger that has both signatures.
type recoverArgs struct {
	closeArgs
	Page packedPage `json:"page"`
	receipt.Certificates
}

// recoverPage verifies and stores a countersigned page if it is the next that l lacks, and updates l.
func (s *Service) recoverPage(ctx context.Context, l *Ledger, p *receipt.Page, certs *receipt.Certificates) error {
	c, err := p.Open()
	if err != nil {
		return rejection{err}
	}
	var origin, executor receipt.Certificates
	diverged := false
	err = s.view(ctx, func(r storage.Snapshot) (err error) {
		if origin, executor, err = l.knownAuthorities(r); err == nil && c.Number <= l.Head {
			diverged, err = l.diverges(r, c.Number, p.Hash())
		}
		return err
	})
	switch next := l.nextToRecover(); {
	case err != nil:
		return err
	case c.Parties != l.Parties() || diverged || c.Number == l.Head+1 && c.Prev != l.HeadHash:
		return rejection{fmt.Errorf("failed to recover ledger page %d: it belongs to a different ledger", c.Number)}
	case c.Number != next:
		return nil
	}
	// The peer may never have stored the CA from which the endorsements start, so the known ones are added.
	all := receipt.Certificates{Signers: certs.Signers, Authorities: slices.Clone(certs.Authorities)}
	for _, der := range slices.Concat(origin.Authorities, executor.Authorities) {
		all.AddAuthority(der)
	}
	signers, err := p.VerifyBoth(&all, fingerprints(origin), fingerprints(executor))
	if err != nil {
		return rejection{fmt.Errorf("failed to verify ledger page %d: %w", c.Number, err)}
	}
	if err := s.pages.Wait(ctx); err != nil {
		return err
	}
	return update(ctx, s, l, s.o.Commands.recover, recoverArgs{
		closeArgs{s.target(l), s.o.ClusterID}, pack(p, c.Number), receipt.Certificates{Signers: signers, Authorities: certs.Authorities},
	})
}

// nextToRecover returns the first page that this side doesn't have with both signatures.
func (l *Ledger) nextToRecover() int64 {
	if l.Role == Executor {
		return l.Countersigned + 1
	}
	return l.Head + 1
}

// knownAuthorities returns the present and former CAs of the two sides. What the peer has sent counts
// only for the peer.
func (l *Ledger) knownAuthorities(r storage.Reader) (origin, executor receipt.Certificates, err error) {
	c, err := registry.GetCluster(r)
	if err != nil {
		return origin, executor, err
	}
	p, err := registry.GetPeering(r, l.PeeringID)
	if err != nil {
		return origin, executor, err
	}
	var ours, theirs receipt.Certificates
	if _, err := jsonkv.Get(r, authorityKeys+l.PeeringID, &theirs); err != nil {
		return origin, executor, err
	}
	ours.AddAuthorities(c.CA)
	for _, former := range c.FormerCAs {
		ours.AddAuthorities(former.Certificate)
	}
	if present, _, err := trust.ParseBundle(p.Bundle); err == nil {
		for _, ca := range present { // also if the list is full
			theirs.Authorities = append(theirs.Authorities, ca.Raw)
		}
	}
	if l.Role == Executor {
		return theirs, ours, nil
	}
	return ours, theirs, nil
}

func fingerprints(c receipt.Certificates) (all []string) {
	for _, der := range c.Authorities {
		all = append(all, authorityOf(receipt.Signer{CA: der}))
	}
	return all
}

func evalRecover(tx storage.Tx, l *Ledger, a recoverArgs) error {
	if err := evalClose(tx, l, a.closeArgs); err != nil { // the backup may have lacked the whole ledger
		return err
	}
	if !l.settles() && !l.Rewound || a.Page.Number != l.nextToRecover() {
		return errStale()
	}
	known := a.Page.Number <= l.Head
	if err := storePage(tx, l.ID, &a.Page); err != nil {
		return err
	}
	page, err := loadPage(tx, l.ID, a.Page.Number)
	if err != nil {
		return err
	}
	c, err := page.Open()
	if err != nil {
		return err
	}
	for _, line := range c.Lines { // a run's own line says what it has booked, so it has to come first
		if line == nil || known {
			continue
		}
		ref := l.ref(line)
		if own, err := l.entry(tx, ref); err != nil {
			return err
		} else if l.Rewound && l.Role == Executor && own != nil && own.Line != nil {
			continue // a marker that reuses the run's id waits for this page
		}
		if marked, err := facts.HasMarker(tx, ref.TenantID, ref.RunID, l.Role); marked || err != nil {
			return cmp.Or(err, errStale())
		}
	}
	if !known {
		var month receipt.Month
		if c.Statement != nil {
			month = c.Statement.Month
		}
		if c.Prev != l.HeadHash {
			return errStale()
		}
		if err := l.append(tx, &a.Page, month); err != nil {
			return err
		}
	}
	if l.Revision++; l.Role == Executor {
		l.Countersigned = a.Page.Number
	} else {
		l.Asked = max(l.Asked, l.Stated)
	}
	l.DisputedLines += int64(l.countDisputes(page.Countersignature.Disputes))
	return errors.Join(
		l.recoverLines(tx, c, page.Countersignature, known),
		l.endDispute(tx, c.Adjustment(), c.Number, page.Countersignature),
		keepCertificates(tx, l.PeeringID, a.Certificates),
	)
}

// recoverLines counts a page's lines as its countersignature says, in place of this side's own.
// known says that the executor had the page, so that its lines are placed and unsettled.
func (l *Ledger) recoverLines(tx storage.Tx, c *receipt.Contents, verdict *receipt.Countersignature, known bool) error {
	var found comparison
	sums, seen := changes{}, map[runRef]bool{}
	for i, line := range c.Lines {
		if line == nil {
			continue
		}
		state, reason := verdict.State(i)
		sums.settle(l, line, state)
		ref := l.ref(line)
		own, err := l.entry(tx, ref)
		if l.Rewound && l.Role == Executor && (seen[ref] || own != nil && own.Line == nil) {
			own, seen[ref] = nil, false // another run with the same id
		}
		switch {
		case err != nil:
			return err
		case line.IsAdjustment():
		case known:
			sums.removeUnsettled(line)
			l.bookRecovered(tx, &entry{Line: line}, line, state)
		case seen[ref], l.Role == Origin && slices.Contains([]string{receipt.ReasonUnknown, receipt.ReasonRepeated}, reason):
		case own == nil:
			unbooked := l.bookRecovered(tx, nil, line, state)
			found.Placed = append(found.Placed, placement{runRef: ref, Position: i, Unbooked: &unbooked, recovered: true})
		case own.Line != nil:
			found.match(l, own, line, i, sums)
			found.Placed[len(found.Placed)-1].Unbooked = new(l.bookRecovered(tx, own, line, state))
		}
		seen[ref] = true
	}
	l.MissingLines -= found.Found
	return errors.Join(l.place(tx, found.Placed), l.apply(tx, sums.list(), c.Number))
}

// keepCertificates stores the signers of a recovered page, and the endorsements that lead to CAs
// which the backup doesn't know.
func keepCertificates(tx storage.Tx, peeringID string, certs receipt.Certificates) error {
	var kept receipt.Certificates
	_, err := jsonkv.Get(tx, authorityKeys+peeringID, &kept)
	added := false
	for _, der := range certs.Authorities {
		added = kept.AddAuthority(der) || added
	}
	if err == nil && added {
		err = jsonkv.Set(tx, authorityKeys+peeringID, kept)
	}
	return errors.Join(err, storeSigners(tx, peeringID, certs.Signers...))
}

// afterRestore returns the origin's reason for not accepting a line. In a ledger that a restore has
// closed, a run that it doesn't know or has ended itself is nobody's fault, and stays unsettled.
func (l *Ledger) afterRestore(reason string) string {
	if l.settles() && (reason == receipt.ReasonUnknown || reason == receipt.ReasonSuperseded) {
		return receipt.ReasonRestored
	}
	return reason
}

// countDisputes returns how many of a page's disputes need an operator.
func (l *Ledger) countDisputes(disputes []receipt.Dispute) (n int) {
	for _, d := range disputes {
		if d.Reason != receipt.ReasonVoid && (d.Reason != receipt.ReasonRestored || !l.settles()) {
			n++
		}
	}
	return n
}
