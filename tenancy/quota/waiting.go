package quota

import (
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxWaitingRuns is the name of the limit on runs that wait for calls.
const maxWaitingRuns = "max_waiting_runs"

// AdmitWaitingRun takes one create from the tenant's rate and one of its places for runs that wait, or returns fault.RateLimited with
// Retry-After set.
func AdmitWaitingRun(tx storage.Tx, t *tenancy.Tenant) error {
	s, err := readRuns(tx, t.ID)
	if err != nil {
		return err
	}
	if wait := s.take(&t.Quotas.Runs, tx.Now()); wait > 0 {
		return limited(runCreateQPS, wait, "The tenant has exceeded its rate limit for creating runs (run_create_qps); retry later.")
	}
	s.write(tx)
	return HoldRun(tx, t, false)
}

// ParkRun exchanges a run's slot for one of the tenant's places for runs that wait, and reports whether there was one. If not, the run keeps
// its slot. With always, there is one even if the tenant has used up its places: the run only waits for others, which may need its slot.
func ParkRun(tx storage.Tx, t *tenancy.Tenant, always bool) (parked bool, err error) {
	n, err := WaitingRuns(tx, t.ID)
	if most := t.Quotas.Runs.MaxWaitingRuns; err != nil || !always && most != nil && n >= *most {
		return false, err
	}
	setWaiting(tx, t.ID, n+1)
	return true, ReleaseRun(tx, t.ID)
}

// HoldRun gives a new run, for which there is no slot, one of the tenant's places for runs that wait. It returns fault.RateLimited if there is
// none either, except with always: a run waits for this one, and would wait for ever.
func HoldRun(tx storage.Tx, t *tenancy.Tenant, always bool) error {
	n, err := WaitingRuns(tx, t.ID)
	if err != nil {
		return err
	}
	if most := t.Quotas.Runs.MaxWaitingRuns; !always && most != nil && n >= *most {
		return limited(maxWaitingRuns, slotRetry, "The tenant has reached max_waiting_runs (%d); retry later.", n).With("max", *most)
	}
	setWaiting(tx, t.ID, n+1)
	return nil
}

// WakeRun gives a parked run its slot back. It never refuses, so the tenant may have more runs than its limit for a while; creates are refused
// until it has fewer.
func WakeRun(tx storage.Tx, tenantID string) error {
	if err := EndWaiting(tx, tenantID); err != nil {
		return err
	}
	s, err := readRuns(tx, tenantID)
	if err == nil {
		s.slots++
		s.write(tx)
	}
	return err
}

// EndWaiting gives up the place of a parked run, which has ended.
func EndWaiting(tx storage.Tx, tenantID string) error {
	n, err := WaitingRuns(tx, tenantID)
	if err == nil {
		setWaiting(tx, tenantID, max(n-1, 0))
	}
	return err
}

func waitingKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "waiting") }

// WaitingRuns returns how many of the tenant's runs wait without a slot.
func WaitingRuns(r storage.Reader, tenantID string) (int64, error) {
	var n int64
	_, err := readNumbers(r, waitingKey(tenantID), &n)
	return n, err
}

func setWaiting(tx storage.Tx, tenantID string, n int64) {
	if n == 0 {
		tx.Delete(waitingKey(tenantID))
		return
	}
	writeNumbers(tx, waitingKey(tenantID), n)
}
