package ledger

import (
	"context"
	"crypto/rand"

	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
)

// A page ends before it has more bytes or more rows of sums than these, so that both sides can store
// it with one command.
const (
	maxPageText = 640 << 10
	maxPageRows = 100
)

// writeArgs add a page to the executor's ledger. The page is not signed yet: only what is committed
// is ever signed, so a new leader can't make a second page with the same number.
type writeArgs struct {
	target
	Page    packedPage     `json:"page"`
	Markers []facts.Marker `json:"markers,omitempty"`
	Placed  []placement    `json:"placed,omitempty"`
	Sums    []change       `json:"sums,omitempty"`
	// Month is that of a statement.
	Month receipt.Month `json:"month,omitempty"`
}

// writePages puts lines on pages, and advances l's head.
func (s *Service) writePages(ctx context.Context, l *Ledger, lines []ownLine) error {
	for len(lines) > 0 {
		a, sums := writeArgs{target: s.target(l)}, changes{}
		groups := map[receipt.Group]bool{}
		var texts []string
		for size := 0; len(lines) > 0 && len(texts) < receipt.MaxLines && size < maxPageText && len(groups) < maxPageRows; {
			own := &lines[0]
			if own.Marker != nil {
				a.Markers = append(a.Markers, *own.Marker)
			}
			if own.OpenMS == 0 { // a held line is in the sums already
				sums.addUnsettled(own.Line)
			}
			groups[own.Line.Group(receipt.Unsettled)] = true
			a.Placed = append(a.Placed, placement{runRef: l.ref(own.Line), Position: len(texts), OpenMS: own.OpenMS})
			text := own.Line.Encode()
			texts, size, lines = append(texts, text), size+len(text), lines[1:]
		}
		a.Sums = sums.list()
		if err := s.writePage(ctx, l, receipt.KindLines, texts, a); err != nil {
			return err
		}
	}
	return nil
}

// writePage completes a with the page of texts, commits it, and advances l's head.
func (s *Service) writePage(ctx context.Context, l *Ledger, kind receipt.Kind, texts []string, a writeArgs) error {
	salt := make([]byte, receipt.SaltSize)
	_, _ = rand.Read(salt) // crypto/rand never fails
	head := receipt.Head{Parties: l.Parties(), Number: l.Head + 1, Kind: kind, Time: a.Now, Prev: l.HeadHash}
	page, err := receipt.NewPage(head, texts, salt)
	if err != nil {
		return err
	}
	a.Page = pack(page, head.Number)
	if err := commit(ctx, s, s.o.Commands.write, a); err != nil {
		return err
	}
	l.Head, l.HeadHash = head.Number, page.Hash()
	return nil
}

func (c *Commands) evalWrite(tx storage.Tx, l *Ledger, a writeArgs) error {
	head, err := receipt.DecodeHead(a.Page.Head)
	if err != nil {
		return err
	}
	if l.State != Open && (!l.settles() || a.Month == "") || head.Prev != l.HeadHash {
		return errStale()
	}
	for _, m := range a.Markers {
		if cleared, err := c.runs.ClearMarker(tx, m); err != nil {
			return err
		} else if !cleared {
			return errStale()
		}
	}
	if err := l.append(tx, &a.Page, a.Month); err != nil {
		return err
	}
	if err := l.place(tx, a.Placed); err != nil {
		return err
	}
	return l.apply(tx, a.Sums, l.Head)
}
