package ledger

import (
	"context"
	"errors"
	"slices"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// The two operators replace a stopped ledger at different times. A run that ends in between is on a
// page of the new generation, while the origin's own line is open in the one before.

// carryArgs move the origin's open lines of some runs from the previous generation to a ledger.
type carryArgs struct {
	target
	Runs []runRef `json:"runs"`
}

// previous returns the generation before l, or nil.
func (l *Ledger) previous(r storage.Reader) (*Ledger, error) {
	if l.Generation == 0 {
		return nil, nil
	}
	name := l.Name
	name.Generation--
	return jsonkv.Find[Ledger](r, ledgerKey(l.PeeringID, name.storedID(l.Role)))
}

// carryOver moves the own lines that a page answers to l, and updates l.
func (s *Service) carryOver(ctx context.Context, l *Ledger, lines []*receipt.Line) error {
	var refs []runRef
	err := s.view(ctx, func(r storage.Snapshot) error {
		old, err := l.previous(r)
		if old == nil || old.OpenLines == 0 {
			return err
		}
		for _, line := range lines {
			if line == nil {
				continue
			}
			if e, err := old.entry(r, l.ref(line)); err != nil {
				return err
			} else if e != nil && e.OpenMS != 0 {
				refs = append(refs, l.ref(line))
			}
		}
		return nil
	})
	for part := range slices.Chunk(refs, maxHeld) {
		if err == nil {
			err = update(ctx, s, l, s.o.Commands.carry, carryArgs{s.target(l), part})
		}
	}
	return err
}

func evalCarry(tx storage.Tx, l *Ledger, a carryArgs) error {
	old, err := l.previous(tx)
	if old == nil {
		return err
	}
	removed, added := changes{}, changes{}
	for _, ref := range a.Runs {
		e, err := old.entry(tx, ref)
		if err != nil {
			return err
		} else if e == nil || e.OpenMS == 0 {
			continue
		}
		old.leaveOpen(tx, ref, e.OpenMS)
		tx.Delete(entryKey(ref.TenantID, ref.RunID, old.ID))
		removed.removeUnsettled(e.Line)
		if err := l.open(tx, e, a.Now, added); err != nil {
			return err
		}
	}
	return errors.Join(old.apply(tx, removed.list(), 0), old.put(tx), l.apply(tx, added.list(), 0))
}
