package budget

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

const maxBudgets = 100

// noWindow is the window of a budget that limits only concurrent runs.
const noWindow = "none"

// Budget limits the cost per calendar window, or the concurrent runs, of one subject or, without an
// id, of each of its kind.
type Budget struct {
	BudgetID   string   `json:"budget_id"`
	TenantID   string   `json:"tenant_id"`
	Per        string   `json:"per"`
	ID         string   `json:"id,omitempty"`
	MaxCostUSD *float64 `json:"max_cost_usd"` // a missing amount must not pass for zero
	Window     string   `json:"window"`
	// LowerCap lowers the cap of a bought run to the rest of the budget, instead of refusing the run.
	// Nil means true.
	LowerCap *bool `json:"lower_cap,omitempty"`
	// MaxConcurrentRuns limits the slots of a principal or a buyer; nil means no limit.
	MaxConcurrentRuns *int64    `json:"max_concurrent_runs,omitempty"`
	CreatedAt         time.Time `json:"created_at"`
	UpdatedAt         time.Time `json:"updated_at"`
}

// normalize completes a budget that limits only runs. Released clients expect an amount and a window.
func (b *Budget) normalize() {
	if b.MaxConcurrentRuns == nil {
		return
	}

	b.Window = cmp.Or(b.Window, noWindow)
	if b.Window == noWindow {
		b.MaxCostUSD = cmp.Or(b.MaxCostUSD, new(0.0))
		b.LowerCap = nil
	}
}

func (b *Budget) validate() error {
	limitsRuns := b.MaxConcurrentRuns != nil

	switch {
	case !validPer(b.Per):
		return fault.Invalid("budget.per", "budget.per must be principal, user, agent or buyer.")
	case !printable(b.ID):
		return fault.Invalid("budget.id", "budget.id must be printable text of at most %d bytes.", maxIDBytes)
	case b.Per == Agent && b.ID != "" && !id.Valid(b.ID):
		return fault.Invalid("budget.id", "budget.id must be an agent id: 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case b.MaxCostUSD == nil || !(*b.MaxCostUSD >= 0 && *b.MaxCostUSD <= spending.MaxUSD):
		return fault.Invalid("budget.max_cost_usd", "budget.max_cost_usd must be between 0 and %d.", spending.MaxUSD)
	case limitsRuns && b.Per != Principal && b.Per != Buyer:
		return fault.Invalid("budget.per", "budget.per must be principal or buyer in a budget with max_concurrent_runs.")
	case limitsRuns && *b.MaxConcurrentRuns < 0:
		return fault.Invalid("budget.max_concurrent_runs", "budget.max_concurrent_runs must not be negative.")
	case limitsRuns && b.Window == noWindow && *b.MaxCostUSD == 0:
		return nil
	case spending.Index(b.Window) < 0:
		return fault.Invalid("budget.window", "budget.window must be minute, hour, day or month.")
	}
	return nil
}

// Commands are the commands with which budgets change the store.
type Commands struct {
	table  *tenancy.Table[Budget]
	put    storage.Call[putArgs, putResult]
	delete storage.Call[deleteArgs, struct{}]
}

// Define registers the commands and the kinds of records with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: &tenancy.Table[Budget]{
		Part: "budgets", Noun: "budget", Plural: "budgets", ListedBy: "GET /v1/budgets", Max: maxBudgets,
		ID:    func(b *Budget) string { return b.BudgetID },
		Dates: func(b *Budget) (created, updated *time.Time) { return &b.CreatedAt, &b.UpdatedAt },
	}}
	c.table.Declare(reg, "budget", tenancy.ExportJSON(tenancy.Whole[Budget]))
	const t = "{tenant}"
	tenancy.Derived.Declare(reg, limitsKey(t, "{subject}"), counterKey(t, "{subject}"), anyKey(t), countKey(t))
	tenancy.Derived.Declare(reg, runLimitsKey(t), runsKey(t, "{subject}"), slotKey(t, "{run}"))
	c.put = storage.Define(reg, "budget.put", c.evalPut)
	c.delete = storage.Define(reg, "budget.delete", c.evalDelete)
	return c
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Budget Budget     `json:"budget"`
}

type putResult struct {
	Budget  *Budget `json:"budget"`
	Created bool    `json:"created"`
}

func (c *Commands) evalPut(tx storage.Tx, a putArgs) (putResult, error) {
	b := &a.Budget
	b.normalize()
	if err := b.validate(); err != nil {
		return putResult{}, err
	}
	details := map[string]any{"per": b.Per, "id": b.ID, "max_cost_usd": *b.MaxCostUSD, "window": b.Window}
	if b.MaxConcurrentRuns != nil {
		details["max_concurrent_runs"] = *b.MaxConcurrentRuns
	}
	if b.LowerCap != nil {
		details["lower_cap"] = *b.LowerCap
	}

	created, err := c.table.Put(tx, a.By, b, details)
	if err != nil {
		return putResult{}, err
	}
	return putResult{b, created}, c.reindex(tx, a.By.TenantID)
}

type deleteArgs struct {
	By       tenancy.By `json:"by"`
	BudgetID string     `json:"budget_id"`
}

func (c *Commands) evalDelete(tx storage.Tx, a deleteArgs) (none struct{}, err error) {
	if err := c.table.Delete(tx, a.By, a.BudgetID); err != nil {
		return none, err
	}
	return none, c.reindex(tx, a.By.TenantID)
}

// limit is a budget in the index by subject.
type limit struct {
	BudgetID string `json:"budget_id"`
	Window   string `json:"window"`
	NUSD     int64  `json:"nusd"`
	LowerCap *bool  `json:"lower_cap,omitempty"`
}

func (l limit) sameWindow(o limit) bool { return l.Window == o.Window }

func limitsKey(tenantID, name string) string {
	return tenancy.TenantKey(tenantID, "budget-limits", name)
}
func anyKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "budgets") }

// List returns a tenant's budgets. It skips a damaged record, which must not block changes to the others.
func List(r storage.Reader, tenantID string) ([]*Budget, error) {
	prefix := tenancy.TenantKey(tenantID, "budgets", "")
	all, _, err := tenancy.Page(r, prefix, "", maxBudgets, func(name string, raw []byte) (*Budget, bool) {
		b := new(Budget)
		err := jsonkv.Decode(prefix+name, raw, b)
		return b, err == nil && b.validate() == nil
	})
	return all, err
}

// reindex rebuilds the index by subject, and refuses duplicates.
func (c *Commands) reindex(tx storage.Tx, tenantID string) error {
	all, err := List(tx, tenantID)
	if err != nil {
		return err
	}
	if err := indexRunLimits(tx, tenantID, all); err != nil {
		return err
	}

	index := map[string][]limit{}
	for _, b := range all {
		if b.Window == noWindow {
			continue
		}

		name := Subject{b.Per, b.ID}.Key()
		l := limit{BudgetID: b.BudgetID, Window: b.Window, NUSD: money.Floor(*b.MaxCostUSD), LowerCap: b.LowerCap}
		if i := slices.IndexFunc(index[name], l.sameWindow); i >= 0 {
			return fault.Invalid("budget", "The budgets %s and %s must differ in per, id or window.",
				index[name][i].BudgetID, b.BudgetID)
		}
		index[name] = append(index[name], l)
	}
	tx.DeleteRange(storage.Prefix(limitsKey(tenantID, "")))
	if len(index) == 0 {
		tx.Delete(anyKey(tenantID))
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(index)) {
		err = cmp.Or(err, jsonkv.Set(tx, limitsKey(tenantID, name), index[name]))
	}
	return cmp.Or(err, jsonkv.Set(tx, anyKey(tenantID), true))
}

// Any reports whether the tenant has a budget of this package that limits cost.
func Any(r storage.Reader, tenantID string) (bool, error) {
	raw, err := r.Get(anyKey(tenantID))
	return raw != nil, err
}

// readIndex reads a record that changes only with the budgets. It is zero if there is none.
func readIndex[T any](r storage.Reader, key string) (none T, err error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return none, err
	}

	index, err := jsonkv.DecodeRecent[T](key, raw)
	return *index, err
}

// limitsOf returns the budgets that apply to s, longest window first, and whether one has its id.
func limitsOf(r storage.Reader, tenantID string, s Subject) (limits []limit, named bool, err error) {
	defaults, err := readIndex[[]limit](r, limitsKey(tenantID, Subject{Per: s.Per}.Key()))
	if err != nil {
		return nil, false, err
	}
	limits, err = readIndex[[]limit](r, limitsKey(tenantID, s.Key()))
	named = limits != nil

	limits = append(limits, defaults...)
	slices.SortStableFunc(limits, func(a, b limit) int { return spending.Index(b.Window) - spending.Index(a.Window) })
	return slices.CompactFunc(limits, limit.sameWindow), named, err
}
