package quota

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

// GrantUsage is the number of a peer's runs that have a slot under one grant, with the limit that
// applies to them. A grant is identified by its peering and the peer's tenant, because several of
// those may act as one tenant here.
type GrantUsage struct {
	Runs int64
	// Limit is the grant's max_concurrent_runs: negative if it has none, and 0 while the grant is
	// withdrawn or its peering isn't active.
	Limit int64

	key    string
	stored bool
}

// ReadGrantUsage reads the usage of the grant under which peerTenantID acts as tenantID.
func ReadGrantUsage(r storage.Reader, tenantID, peeringID, peerTenantID string) (GrantUsage, error) {
	u := GrantUsage{Limit: -1, key: tenancy.TenantKey(tenantID, "quota", "grant", peeringID, peerTenantID)}
	raw, err := r.Get(u.key)
	if err != nil || raw == nil {
		return u, err
	}
	u.stored = true
	if n, err := fmt.Sscan(string(raw), &u.Runs, new(int64), &u.Limit); n == 0 { // releases store no limit
		return u, fmt.Errorf("quota: failed to read record %s: %w", u.key, err)
	}
	return u, nil
}

// ServedPeerings returns the ids of the peerings under which a tenant has ever taken a run, once for
// each of the peer's tenants. A grant's usage outlasts its runs, the grant and the peering.
func ServedPeerings(r storage.Reader, tenantID string) (peeringIDs []string, err error) {
	prefix := tenancy.TenantKey(tenantID, "quota", "grant", "")
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		peeringID, _, _ := strings.Cut(key[len(prefix):], "/")
		peeringIDs = append(peeringIDs, strings.Clone(peeringID))
		return true
	})
	return peeringIDs, err
}

// GrantLimit returns a grant's max_concurrent_runs, which may be nil, as a GrantUsage.Limit.
func GrantLimit(maxRuns *int64) int64 {
	if maxRuns == nil {
		return -1
	}
	return *maxRuns
}

// Save stores the usage, with the time that release 1402a29 expects.
func (u *GrantUsage) Save(tx storage.Tx) {
	tx.Set(u.key, fmt.Appendf(nil, "%d %d %d", max(u.Runs, 0), tx.Now().UnixMilli(), u.Limit))
}

// LimitGrant applies a changed limit to the runs that exist under a grant, if it ever had any.
func LimitGrant(tx storage.Tx, tenantID, peeringID, peerTenantID string, limit int64) error {
	u, err := ReadGrantUsage(tx, tenantID, peeringID, peerTenantID)
	if err == nil && u.stored {
		u.Limit = limit
		u.Save(tx)
	}
	return err
}

// The values of details.reason in errors that a limit on a run or a grant's budget causes. Their
// figures are the caller's own, so another organisation may see them.
const (
	ReasonRunLimit    = "run_limit"
	ReasonGrantBudget = "grant_budget"
)

// RunsPerBudget is the part of a grant's budget that one run may cost if nothing else says so.
const RunsPerBudget = 100

// GrantBudget limits what the runs of a peer's tenant may cost per calendar window, in UTC.
type GrantBudget struct {
	MaxCostUSD float64 `json:"max_cost_usd"`
	Window     string  `json:"window"` // minute, hour, day or month
	// LowerCap lowers the cap of a priced run to the rest of the budget, instead of refusing the run.
	// Nil means true.
	LowerCap *bool `json:"lower_cap,omitempty"`
}

// LowersCap reports whether LowerCap is on.
func (b *GrantBudget) LowersCap() bool { return b.LowerCap == nil || *b.LowerCap }

// ValidWindow reports whether name is a kind of budget window.
func ValidWindow(name string) bool { return spending.Index(name) >= 0 }

// GrantSpend is what a peer's runs have spent and reserved under one grant.
type GrantSpend struct {
	key string
	c   spending.Counter
}

// ReadGrantSpend reads the spending of the grant under which peerTenantID acts as tenantID.
func ReadGrantSpend(r storage.Reader, tenantID, peeringID, peerTenantID string, now time.Time) (*GrantSpend, error) {
	s := &GrantSpend{key: tenancy.TenantKey(tenantID, "quota", "grant-budget", peeringID, peerTenantID)}
	numbers := []*int64{&s.c.AtMS}
	for i := range s.c.Spent {
		numbers = append(numbers, &s.c.Spent[i], &s.c.Reserved[i])
	}
	if _, err := readNumbers(r, s.key, numbers...); err != nil {
		return nil, err
	}
	s.c.Advance(now)
	return s, nil
}

// ReadFreeRuns reads a counter with one nano-dollar for each free run in a local peering's budget. Those
// count with the seller's own cost, which the buyer must not learn.
func ReadFreeRuns(r storage.Reader, tenantID, peeringID string, now time.Time) (*GrantSpend, error) {
	return ReadGrantSpend(r, tenantID, peeringID, "(free)", now) // no tenant can have this id
}

func (s *GrantSpend) save(tx storage.Tx) {
	numbers := []int64{s.c.AtMS}
	for i := range s.c.Spent {
		numbers = append(numbers, s.c.Spent[i], s.c.Reserved[i])
	}
	writeNumbers(tx, s.key, numbers...)
}

// Status returns the state of b in its current window.
func (s *GrantSpend) Status(b GrantBudget) Budget {
	w := windowAt(b.Window, s.c.At())
	i := spending.Index(w.name)
	return Budget{
		Level: "grant", Unit: "usd", Window: w.name, ResetsAt: w.end,
		Limit: b.MaxCostUSD, Spent: USD(s.c.Spent[i]), Reserved: USD(s.c.Reserved[i]),
	}
}

func (s *GrantSpend) balance(b GrantBudget) spending.Balance {
	return s.c.Balance(windowAt(b.Window, s.c.At()).name, NUSD(b.MaxCostUSD))
}

// Unspent returns what is left of b if no reservation is used, in nano-dollars.
func (s *GrantSpend) Unspent(b GrantBudget) int64 { return s.balance(b).Unspent() }

// Check returns nil if b has room for a run that may cost nusd. The error is fault.RateLimited if
// only the reservations of unfinished runs are in the way, and fault.QuotaExceeded otherwise. It is
// for the peer, so it names the budget but not what was spent, which may be the host's own cost.
func (s *GrantSpend) Check(b GrantBudget, nusd int64) error {
	w := windowAt(b.Window, s.c.At())
	resets := w.end.Format(time.RFC3339)
	amount := max(nusd, 1) // a spent budget also refuses a run that may cost nothing

	var refusal *fault.Error
	switch s.balance(b).Check(amount, spending.ForReservations) {
	case spending.Exhausted:
		refusal = fault.New(fault.QuotaExceeded,
			"Too little of the grant's budget of %s USD per %s is left for this run, which may cost %s USD; the budget resets at %s.",
			FormatUSD(NUSD(b.MaxCostUSD)), w.name, FormatUSD(nusd), resets).After(max(w.end.Sub(s.c.At()), time.Second))
	case spending.Wait:
		refusal = fault.New(fault.RateLimited,
			"Cannot start the run: active runs have reserved too much of the grant's budget (%s USD per %s); retry when they finish.",
			FormatUSD(NUSD(b.MaxCostUSD)), w.name).After(time.Second)
	default:
		return nil
	}
	return refusal.With("reason", ReasonGrantBudget).With("limit", b.MaxCostUSD).With("window", w.name).With("resets_at", resets)
}

// Reserve reserves nusd, and returns the time that Settle needs.
func (s *GrantSpend) Reserve(tx storage.Tx, nusd int64) time.Time {
	made := s.c.Reserve(nusd)
	s.save(tx)
	return made
}

// Settle replaces a reservation by what was spent, in the windows in which it was made. A negative
// spent corrects an earlier settlement.
func (s *GrantSpend) Settle(tx storage.Tx, made time.Time, reserved, spent int64) {
	s.c.Settle(made, reserved, spent)
	s.save(tx)
}

// CountSales raises the spending of the current day and month to what the tenant has sold to a
// partner's tenant in them. It is for a grant that gets a budget, because runs without one are not
// tracked. Sales are recorded by day, so the shorter windows stay as they are.
func (s *GrantSpend) CountSales(tx storage.Tx, tenantID, organization, peerTenantID string) error {
	for _, window := range [...]string{"day", "month"} {
		sales, err := Sales(tx, tenantID, s.c.At(), s.c.At(), window, false)
		if err != nil {
			return err
		}
		var sold int64
		for _, sale := range sales {
			if sale.Organization == organization && sale.PartnerTenantID == peerTenantID {
				sold = add(sold, sale.ChargedNUSD)
			}
		}
		if i := spending.Index(window); sold > s.c.Spent[i] {
			s.c.Spent[i] = sold
			s.save(tx)
		}
	}
	return nil
}

// MaxUSD is the largest amount that a limit on runs or a grant's budget may have.
const MaxUSD = spending.MaxUSD

// ValidateUSD refuses an amount that is negative or above MaxUSD.
func ValidateUSD(field string, usd float64) error {
	if !(usd >= 0 && usd <= MaxUSD) {
		return fault.Invalid(field, "The amount must be between 0 and %d USD.", MaxUSD)
	}
	return nil
}

// FormatUSD formats nano-dollars as dollars, without an exponent.
func FormatUSD(nusd int64) string { return strconv.FormatFloat(USD(nusd), 'f', -1, 64) }
