package budget

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// RunsLimit is details.limit of the refusal of a party's run.
const RunsLimit = "budget.max_concurrent_runs"

// runLimit is a budget's max_concurrent_runs in the index by subject.
type runLimit struct {
	BudgetID string `json:"budget_id"`
	Max      int64  `json:"max"`
}

func runLimitsKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "run-limits") }

func runsKey(tenantID, name string) string { return tenancy.TenantKey(tenantID, "budget-runs", name) }

func slotKey(tenantID, runID string) string {
	return tenancy.TenantKey(tenantID, "budget-slots", runID)
}

// indexRunLimits rebuilds the index of the limits on runs, and refuses duplicates.
func indexRunLimits(tx storage.Tx, tenantID string, all []*Budget) error {
	index := map[string]runLimit{}
	for _, b := range all {
		if b.MaxConcurrentRuns == nil {
			continue
		}

		name := Subject{b.Per, b.ID}.Key()
		if other, ok := index[name]; ok {
			return fault.Invalid("budget.max_concurrent_runs",
				"The budgets %s and %s both set max_concurrent_runs, so they must differ in per or id.", other.BudgetID, b.BudgetID)
		}
		index[name] = runLimit{BudgetID: b.BudgetID, Max: *b.MaxConcurrentRuns}
	}

	if len(index) == 0 {
		tx.Delete(runLimitsKey(tenantID))
		return nil
	}
	return jsonkv.Set(tx, runLimitsKey(tenantID), index)
}

// Slots counts the concurrent runs of one party. A nil Slots has no limit, and counts nothing.
type Slots struct {
	tenantID string
	party    Subject
	limit    runLimit
	used     int64
}

// LimitsRuns reports whether any budget of the tenant limits concurrent runs.
func LimitsRuns(r storage.Reader, tenantID string) (bool, error) {
	raw, err := r.Get(runLimitsKey(tenantID))
	return raw != nil, err
}

// ReadSlots returns the slots of a party, or nil if no budget limits them.
func ReadSlots(r storage.Reader, tenantID string, party Subject) (*Slots, error) {
	index, err := readIndex[map[string]runLimit](r, runLimitsKey(tenantID))
	if err != nil || index == nil {
		return nil, err
	}

	limit, ok := index[party.Key()]
	if !ok {
		limit, ok = index[Subject{Per: party.Per}.Key()]
	}
	if !ok {
		return nil, nil
	}

	s := &Slots{tenantID: tenantID, party: party, limit: limit}
	_, err = jsonkv.Get(r, runsKey(tenantID, party.Key()), &s.used)
	return s, err
}

// Full reports whether the party may not begin another run.
func (s *Slots) Full() bool { return s != nil && s.used >= s.limit.Max }

// CheckRun returns fault.RateLimited if the party may not begin another run.
func CheckRun(r storage.Reader, tenantID string, party Subject) error {
	s, err := ReadSlots(r, tenantID, party)
	if err != nil || !s.Full() {
		return err
	}

	remedy := "retry when a run has ended"
	if s.limit.Max == 0 {
		remedy = "no run can start until the tenant's administrator raises or deletes that budget"
	}

	return fault.New(fault.RateLimited, "This %s has reached its limit of %d concurrent runs (budget %s); %s.",
		party.Per, s.limit.Max, s.limit.BudgetID, remedy).
		With("limit", RunsLimit).With("max", s.limit.Max).
		With("budget_id", s.limit.BudgetID).With("per", party.Per).With("id", party.ID).After(time.Second)
}

// Acquire counts the slot that a run has got, also beyond the limit.
func (s *Slots) Acquire(tx storage.Tx, runID string) error {
	if s == nil {
		return nil
	}

	name := s.party.Key()
	s.used++
	tx.Set(slotKey(s.tenantID, runID), []byte(name))
	return jsonkv.Set(tx, runsKey(s.tenantID, name), s.used)
}

// ReleaseSlot stops counting a run's slot, if it was counted. The budgets may have changed since.
func ReleaseSlot(tx storage.Tx, tenantID, runID string) error {
	name, err := tx.Get(slotKey(tenantID, runID))
	if err != nil || name == nil {
		return err
	}

	key := runsKey(tenantID, string(name))
	var used int64
	if _, err := jsonkv.Get(tx, key, &used); err != nil {
		return err
	}

	tx.Delete(slotKey(tenantID, runID))
	if used <= 1 {
		tx.Delete(key)
		return nil
	}
	return jsonkv.Set(tx, key, used-1)
}
