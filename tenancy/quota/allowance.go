package quota

import (
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
)

// Allowance is the part of a block that one spender may use. It is reserved in that spender's budgets.
type Allowance struct {
	Spender  budget.Spender `json:"spender"`
	CostNUSD int64          `json:"cost_nusd"`
	// Holds and FreeNUSD are set when it is granted. FreeNUSD is what was free in the budgets before.
	Holds    budget.Holds `json:"holds,omitempty"`
	FreeNUSD int64        `json:"free_nusd,omitempty"`
	// SpentNUSD is set when its block is closed, to the cost of the calls that have ended.
	SpentNUSD int64 `json:"spent_nusd,omitempty"`
}

// grantAllowances reserves the wanted allowances that their budgets can spare, and adds them to b.
func (b *Block) grantAllowances(tx storage.Tx, tenantID string, wanted []Allowance) error {
	for _, a := range wanted {
		budgets, err := budget.Read(tx, tenantID, a.Spender, tx.Now())
		if err != nil { // the spender's calls report it, and the previous block must still be closed
			continue
		}

		withinBlock := a.CostNUSD >= 0 && a.CostNUSD <= b.Size.CostNUSD
		if !withinBlock || !budgets.CanSpare(a.CostNUSD, blockShare, tx.Now().Add(BlockLife)) {
			continue
		}

		a.FreeNUSD = budgets.Left().Free
		if a.Holds, err = budgets.Reserve(tx, a.CostNUSD); err != nil {
			return err
		}
		b.Allowances = append(b.Allowances, a)
	}
	return nil
}

// attachAllowances names the allowances in the block's reservation, so that they end or expire with it.
func (b *Block) attachAllowances(tx storage.Tx, tenantID string) error {
	if len(b.Allowances) == 0 {
		return nil
	}

	h, _, err := readHeld(tx, tenantID, b.ID)
	if err != nil {
		return err
	}

	for _, a := range b.Allowances {
		h.Holds = h.Holds.WithPart(a.Holds, a.CostNUSD)
	}
	h.write(tx, tenantID)
	return nil
}

// chargeAllowances records in the spenders' budgets what the block's calls have spent or still reserve.
func (r *BlockReport) chargeAllowances(tx storage.Tx, tenantID string) error {
	for _, a := range r.Block.Allowances {
		if err := a.Holds.Settle(tx, tenantID, a.Spender.PrincipalID, 0, a.SpentNUSD); err != nil {
			return err
		}
	}

	for _, call := range r.Running {
		if err := call.Holds.Extend(tx, tenantID, call.CostNUSD); err != nil {
			return err
		}
	}
	return nil
}
