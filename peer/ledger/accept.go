package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

const (
	// maxStrays limits a ledger's lines that answer no open line of the origin. Every other line
	// takes the place of one, so the origin's own runs bound what an executor can make it store.
	maxStrays = 2 * receipt.MaxLines
	// maxAhead is how far a head may be dated ahead of the origin's clock.
	maxAhead = 24 * time.Hour
	// maxCorrections limits the charges that one command corrects.
	maxCorrections = 50
)

// acceptArgs store a page that the origin has compared and countersigned.
type acceptArgs struct {
	target
	Revision int64            `json:"revision"`
	Page     packedPage       `json:"page"`
	Signers  []receipt.Signer `json:"signers"`
	Placed   []placement      `json:"placed,omitempty"`
	Sums     []change         `json:"sums,omitempty"`
	Disputed []disputedLine   `json:"disputed,omitempty"`
	Strays   int64            `json:"strays,omitempty"`
	// Found counts lines that were missing.
	Found int64 `json:"found,omitempty"`
	// Adjustment is the page's line if that is one, and agreed.
	Adjustment *receipt.Line `json:"adjustment,omitempty"`
	// Month is that of a statement.
	Month receipt.Month `json:"month,omitempty"`
	// Countersigned is the last page that the executor has acknowledged.
	Countersigned int64 `json:"countersigned"`
}

// comparison is the origin's verdict on one page.
type comparison struct {
	acceptArgs
	disputes    []receipt.Dispute
	corrections []correction
	// open are the runs of the page that have not ended here.
	open []runRef
	// stop is the reason for which the page stops the ledger, and known says that it is stored already.
	stop  string
	known bool
}

// acceptPage verifies, compares, countersigns and stores one page, and updates l.
func (s *Service) acceptPage(
	ctx context.Context, l *Ledger, p *receipt.Page, certs *receipt.Certificates, acknowledged int64,
) error {
	contents, signer, err := s.verify(l, p, certs)
	if err != nil {
		return rejection{fmt.Errorf("failed to verify ledger page %d: %w", l.Head+1, err)}
	}
	if err := s.carryOver(ctx, l, contents.Lines); err != nil {
		return err
	}
	c := comparison{acceptArgs: acceptArgs{target: s.target(l), Revision: l.Revision, Countersigned: acknowledged}}
	err = s.view(ctx, func(r storage.Snapshot) error { return c.compare(r, s.o.Commands.runs, l, p, contents) })
	if err != nil || c.known {
		return cmp.Or(s.expectEnds(ctx, l, c.open), err)
	}
	if c.stop != "" {
		evidence := &Evidence{Head: p.Head, Signature: *p.Signature, Signer: signer}
		return s.stop(ctx, l, stopArgs{Reason: c.stop, Evidence: evidence})
	}
	for part := range slices.Chunk(c.corrections, maxCorrections) {
		if err := commit(ctx, s, s.o.Commands.correct, correctArgs{c.target, part}); err != nil {
			return err
		}
	}
	if i := slices.Index(contents.Lines, nil); i >= 0 { // the signed dispute has only one word
		_, why := receipt.DecodeLine(p.Lines[i])
		s.log.Warn("disputing a malformed ledger line", zap.String("organization", l.Organization),
			zap.Int64("page", contents.Number), zap.Int("position", i), zap.Error(why))
	}
	// The countersignature leaves this cluster only after the commit.
	var countersigner receipt.Signer
	if p.Countersignature, countersigner, err = receipt.Countersign(s.o.Key, p.Head, c.disputes); err != nil {
		return err
	}
	c.Page, c.Signers = pack(p, contents.Number), []receipt.Signer{signer, countersigner}
	c.Disputed = describeDisputes(contents, c.disputes)
	return update(ctx, s, l, s.o.Commands.accept, c.acceptArgs)
}

// verify checks that a page is of this ledger, and signed under one of the peer's present CAs.
func (s *Service) verify(l *Ledger, p *receipt.Page, certs *receipt.Certificates) (*receipt.Contents, receipt.Signer, error) {
	var signer receipt.Signer
	if p.Signature != nil {
		signer = certs.Signer(p.Signature.Signer)
	}
	if err := signer.VerifyHead(p.Head, p.Signature); err != nil {
		return nil, signer, err
	}
	// The page of a local ledger comes from this process.
	if peering, _ := s.o.Peerings.ByID(l.PeeringID); !l.IsLocal() && !signer.In(peering.Bundle) {
		return nil, signer, errUnknownCA
	}
	c, err := p.Open()
	switch {
	case err != nil:
	case c.Parties != l.Parties():
		err = errors.New("the peer sent a ledger page that belongs to a different ledger")
	case c.Time.After(s.now().Add(maxAhead)):
		err = errors.New("the peer's ledger page is dated more than a day in the future")
	case c.Statement == nil && slices.ContainsFunc(p.Lines, func(line string) bool { return len(line) > receipt.MaxLineBytes }):
		err = fmt.Errorf("a ledger line exceeds %d bytes", receipt.MaxLineBytes)
	}
	return c, signer, err
}

// compare finds the page's place in the ledger, and what the origin disputes.
func (c *comparison) compare(r storage.Reader, runs Runs, l *Ledger, p *receipt.Page, contents *receipt.Contents) error {
	// A revocation syncs beside the leader, and may have stored this page or asked for its statement.
	if err := l.reload(r); err != nil {
		return err
	}
	switch c.Revision = l.Revision; {
	case contents.Number <= l.Head:
		forked, err := l.diverges(r, contents.Number, p.Hash())
		if c.known = !forked; forked {
			c.stop = stopFork
		}
		return err
	case contents.Number > l.Head+1:
		c.stop = stopGap
	case contents.Prev != l.HeadHash:
		c.stop = stopFork
	case contents.Statement != nil:
		return c.compareStatement(r, l, contents.Statement.Month, p.Lines[0])
	case contents.Adjustment() != nil:
		return c.compareAdjustment(r, l, contents.Adjustment())
	default:
		return c.compareLines(r, runs, l, contents.Lines)
	}
	return nil
}

// compareStatement disputes a statement unless it has the very bytes that the origin's sums give.
func (c *comparison) compareStatement(r storage.Reader, l *Ledger, month receipt.Month, text string) error {
	asked := *l
	asked.State = Open // it may have been closed since it asked
	q, err := asked.statementRequest(r)
	if err != nil {
		return err
	}
	if q == nil || q.Month != month {
		c.stop = stopStatement
		return nil
	}
	own, err := l.statement(r, month, q.Missing)
	if c.Month = month; err == nil && own.Encode() != text {
		c.disputes = []receipt.Dispute{{Reason: receipt.ReasonStatement}}
	}
	return err
}

func (c *comparison) compareLines(r storage.Reader, runs Runs, l *Ledger, lines []*receipt.Line) error {
	sums, seen := changes{}, make(map[runRef]bool, len(lines))
	var early error
	for i, line := range lines {
		own, reason, err := findOwn(r, runs, l, line, seen)
		if errors.Is(err, errEarly) {
			ref, ended := l.ref(line), false
			if ended, err = facts.HasMarker(r, ref.TenantID, ref.RunID, Origin); !ended {
				c.open = append(c.open, ref)
			}
			early = errEarly
		}
		if err != nil {
			return err
		}
		if own == nil {
			c.Strays++
		} else if reason = c.match(l, own, line, i, sums); reason != "" {
			c.Placed[len(c.Placed)-1].Unbooked = new(own.unbooked(line))
		}
		state := receipt.Agreed
		if reason = l.afterRestore(reason); reason != "" {
			state, c.disputes = receipt.StateOf(reason), append(c.disputes, receipt.Dispute{Position: i, Reason: reason})
		}
		if line != nil {
			sums.settle(l, line, state)
		}
	}
	if c.Sums = sums.list(); l.StrayLines+c.Strays > maxStrays {
		c.stop = stopStrays
	}
	return early
}

// findOwn returns the origin's open line for the executor's, or else the reason to dispute that.
func findOwn(r storage.Reader, runs Runs, l *Ledger, line *receipt.Line, seen map[runRef]bool) (*entry, string, error) {
	if line == nil {
		return nil, receipt.ReasonMalformed, nil
	}
	ref := l.ref(line)
	own, err := l.entry(r, ref)
	switch {
	case err != nil:
		return nil, "", err
	case own != nil && (own.Line == nil || seen[ref]):
		return nil, receipt.ReasonRepeated, nil
	case own != nil:
		seen[ref] = true
		return own, "", nil
	}
	reason := receipt.ReasonUnknown
	err = r.Scan(storage.Prefix(entryKey(ref.TenantID, ref.RunID, "")), func(key string, raw []byte) bool {
		var other entry
		if jsonkv.Decode(key, raw, &other) == nil && other.PeeringID == l.PeeringID && other.Page > 0 {
			reason = receipt.ReasonRepeated // in an earlier ledger
		}
		return true
	})
	if err != nil || reason != receipt.ReasonUnknown {
		return nil, reason, err
	}
	early, err := runs.OpenAtOrigin(r, ref.TenantID, ref.RunID)
	if early {
		err = errEarly
	}
	return nil, reason, err
}

// match answers an own line by the executor's, and returns the reason to dispute that, or "".
func (c *comparison) match(l *Ledger, own *entry, line *receipt.Line, position int, sums changes) (reason string) {
	ref := l.ref(line)
	c.Placed = append(c.Placed, placement{runRef: ref, Position: position, OpenMS: own.OpenMS})
	switch {
	case own.OpenMS != 0:
		sums.removeUnsettled(own.Line)
	case own.MissingIn != "":
		if c.Found++; own.MissingIn > l.Asked {
			sums.note(own.MissingIn, true, own.Line, receipt.Missing)
		}
	}
	expected, amount := *own.Line, negotiation.Amount(line.Amount)
	switch own.Ending {
	case run.EndedVoid:
		return receipt.ReasonVoid
	case run.EndedByBuyer:
		one := correction{runRef: ref}
		if reason = own.continued(line).Diff(*line); reason == "" {
			one.Owed = &run.Owed{
				InputTokens: line.InputTokens, OutputTokens: line.OutputTokens, Amount: amount, CompletedAt: line.CompletedAt,
			}
		}
		if own.Purchase != nil && !own.Corrected {
			c.corrections = append(c.corrections, one)
		}
		return reason
	}
	if own.InputUnknown {
		expected.Input = line.Input
	}
	if own.Estimate.Covers(amount) {
		expected.Amount = line.Amount
	}
	if reason = expected.Diff(*line); reason != "" && own.Superseded {
		reason = receipt.ReasonSuperseded
	}
	if own.Estimate != nil && !own.Corrected && (reason == "" || own.Superseded) {
		c.corrections = append(c.corrections, correction{runRef: ref, Amount: amount})
	}
	return reason
}

func evalAccept(tx storage.Tx, l *Ledger, a acceptArgs) error {
	if a.Revision != l.Revision || l.State == Stopped {
		return errStale()
	}
	if err := l.append(tx, &a.Page, a.Month); err != nil {
		return err
	}
	l.Revision++
	l.Countersigned, l.Rejected = max(l.Countersigned, a.Countersigned), ""
	l.StrayLines, l.MissingLines = l.StrayLines+a.Strays, l.MissingLines-a.Found
	l.Overdue = l.Overdue && a.Month == ""
	return errors.Join(
		l.place(tx, a.Placed),
		l.apply(tx, a.Sums, l.Head),
		l.endDispute(tx, a.Adjustment, l.Head, a.Page.Countersignature),
		storeSigners(tx, l.PeeringID, a.Signers...),
		l.noteDisputes(tx, l.Head, l.countDisputes(a.Page.Countersignature.Disputes), a.Disputed, a.Now),
	)
}

// correction lowers the estimated charge of a run to the amount on the executor's line.
type correction struct {
	runRef
	Amount negotiation.Amount `json:"amount"`
	// Owed replaces Amount for a run that the buyer has ended. It is nil if the line is disputed.
	Owed *run.Owed `json:"owed,omitempty"`
}

// correctArgs precede their page's command, which has no room for a thousand corrections.
type correctArgs struct {
	target
	Corrections []correction `json:"corrections"`
}

func (c *Commands) evalCorrect(tx storage.Tx, l *Ledger, a correctArgs) error {
	for _, one := range a.Corrections {
		e, err := l.entry(tx, one.runRef)
		if err != nil {
			return err
		}
		if e == nil || e.Line == nil || e.Corrected {
			continue
		}
		c.correctUsage(tx, e, one)
		if err := l.putEntry(tx, one.runRef, e); err != nil {
			return err
		}
	}
	return nil
}
