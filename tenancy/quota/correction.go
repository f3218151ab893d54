package quota

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
)

// Charge is a settled reservation whose cost may turn out to be lower.
type Charge struct {
	TenantID string    `json:"tenant_id"`
	Usage    Usage     `json:"usage"`
	Made     time.Time `json:"made"`
	Window   string    `json:"window,omitempty"`
	// Booked is the time of the usage record. It is zero if that is Made.
	Booked time.Time `json:"booked,omitzero"`
}

// maxSkew is how far the end of a bought run may lie outside of its reservation, by the seller's clock.
const maxSkew = 24 * time.Hour

// SettleRun ends the reservation of a bought run, if that still exists, and records u on the day on
// which the run ended, as the statement does. The budget counts it in the window that has reserved it.
func SettleRun(tx storage.Tx, tenantID, reservationID string, u *Usage, ended time.Time) (*Charge, error) {
	h, reserved, err := readHeld(tx, tenantID, reservationID)
	if err != nil {
		return nil, err
	}
	if ended.Before(h.made.Add(-maxSkew)) || ended.After(tx.Now().Add(maxSkew)) {
		ended = tx.Now()
	}
	if reserved && !feature.Settlement.Enabled(tx) { // an earlier leader corrects the day of the reservation
		ended = h.made
	}
	count := func(s *spend) { s.add(u) }
	if reserved {
		err = errors.Join(end(tx, tenantID, h, nil), h.change(tx, tenantID, count))
	} else {
		h.made = ended
		err = h.refund(tx, tenantID, count)
	}
	charge := &Charge{TenantID: tenantID, Usage: *u, Made: h.made, Window: h.window, Booked: ended}
	return charge, errors.Join(err, book(tx, tenantID, ended, u))
}

// Lower replaces the charge's cost by a lower one, in the usage records and in the budget, and counts
// it as exact. It does nothing if the records are gone.
func (c *Charge) Lower(tx storage.Tx, costNUSD int64) error {
	key := rowKey(c.TenantID, cmp.Or(c.Booked, c.Made), &c.Usage)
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

// Rebook changes the usage of the day that contains at, and the budget, by a cost for which there is
// no reservation. A negative cost comes out of the day's records of u's agent, model and operation,
// whatever their principal, and is limited to what those hold.
func Rebook(tx storage.Tx, tenantID string, at time.Time, u *Usage) error {
	h := held{made: at, window: "hour"}
	if u.CostNUSD >= 0 {
		return cmp.Or(book(tx, tenantID, at, u), h.refund(tx, tenantID, func(s *spend) { s.add(u) }))
	}
	marked := *u
	marked.PrincipalID = "*" // which no id contains
	prefix, suffix, _ := strings.Cut(rowKey(tenantID, at, &marked), "*")
	var keys []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		if strings.HasSuffix(key, suffix) {
			keys = append(keys, strings.Clone(key))
		}
		return true
	})
	var taken int64
	for _, key := range keys {
		row, err := readTally(tx, key)
		if err != nil {
			return err
		}
		part := min(row.cost, -u.CostNUSD-taken)
		row.cost, taken = row.cost-part, taken+part
		row.write(tx, key)
	}
	return cmp.Or(err, h.refund(tx, tenantID, func(s *spend) { s.cost = max(s.cost-taken, 0) }))
}
