package quota

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Charge is a settled reservation whose cost may turn out to be lower.
type Charge struct {
	TenantID string    `json:"tenant_id"`
	Usage    Usage     `json:"usage"`
	Made     time.Time `json:"made"`
	Window   string    `json:"window,omitempty"`
}

// ChargeFor returns the charge that settling a reservation with u makes, or nil if it has ended.
func ChargeFor(r storage.Reader, tenantID, reservationID string, u *Usage) (*Charge, error) {
	h, ok, err := readHeld(r, tenantID, reservationID)
	if err != nil || !ok {
		return nil, err
	}
	return &Charge{TenantID: tenantID, Usage: *u, Made: h.made, Window: h.window}, nil
}

// Lower replaces the charge's cost by a lower one, in the usage records and in the budget, and counts
// it as exact. It does nothing if the records are gone.
func (c *Charge) Lower(tx storage.Tx, costNUSD int64) error {
	key := rowKey(c.TenantID, c.Made, &c.Usage)
	row, err := readTally(tx, key)
	if err != nil || row == (tally{}) {
		return err
	}
	excess := max(c.Usage.CostNUSD-max(costNUSD, 0), 0)
	row.remove(tally{cost: excess, estimated: tallyOf(&c.Usage).estimated})
	row.write(tx, key)
	h := held{made: c.Made, window: c.Window}
	return h.refund(tx, c.TenantID, func(s *spend) { s.cost = max(s.cost-excess, 0) })
}

// refund applies do to every budget window that may count the charge for h. A budget that has been
// given another kind of window since may have started with the charge, from the usage records.
func (h held) refund(tx storage.Tx, tenantID string, do func(*spend)) error {
	windows := []string{"day", "month"}
	if !slices.Contains(windows, h.window) {
		windows = append(windows, h.window)
	}
	for _, h.window = range windows {
		if err := h.change(tx, tenantID, do); err != nil {
			return err
		}
	}
	return nil
}
