// Package quota checks a tenant's limits inside the command that performs the action: run slots, rate of run creation,
// tool calls, model requests and budgets. One writer evaluates commands one by one, so no limit is exceeded at any
// moment.
//
// Its data is stored under tenant/{tenant_id}/quota/ (slots and rates), …/budget/ (spent and reserved amounts),
// …/reservation/ (the reservation of each call) and …/usage/ (usage records). DESIGN.md of package tenancy gives the
// reasons for the design.
package quota

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Names of limits, as used in errors and by Status.
const (
	MaxConcurrentRuns    = "max_concurrent_runs"
	runCreateQPS         = "run_create_qps"
	toolCallsPerMinute   = "tool_calls_per_minute"
	maxRequestsPerMinute = "max_requests_per_minute"
	MaxTokens            = "max_tokens"
	MaxCost              = "max_cost_usd"
)

const (
	// slotRetry is the Retry-After when all run slots are taken: nobody knows when a run will end.
	slotRetry = time.Second
	// neverRetry is the Retry-After when a limit is zero: waiting doesn't help, but an operator may raise the limit.
	neverRetry = time.Minute
	// longestRetry caps the wait that a very low rate would yield.
	longestRetry = time.Hour
)

// AdmitRun takes one create from the tenant's rate and one run slot, or returns fault.RateLimited with Retry-After set. The slot
// is held until ReleaseRun.
func AdmitRun(tx storage.Tx, t *tenancy.Tenant) error {
	s, err := readRuns(tx, t.ID)
	if err != nil {
		return err
	}
	limits := &t.Quotas.Runs
	if most := limits.MaxConcurrentRuns; most != nil && s.slots >= *most {
		return limited(MaxConcurrentRuns, slotRetry, "The tenant has reached max_concurrent_runs (%d active); retry later.",
			s.slots).With("max", *most)
	}
	if wait := s.take(limits, tx.Now()); wait > 0 {
		return limited(runCreateQPS, wait, "The tenant has exceeded its rate limit for creating runs (run_create_qps); retry later.")
	}
	s.slots++
	s.write(tx)
	return nil
}

// ReleaseRun returns one run slot. The command that makes a run final calls it once.
func ReleaseRun(tx storage.Tx, tenantID string) error {
	s, err := readRuns(tx, tenantID)
	if err != nil {
		return err
	}
	if s.slots == 0 {
		return nil // never below zero: one run too many would be worse than a counter that is briefly wrong
	}
	s.slots--
	s.write(tx)
	return nil
}

// RunSlots returns how many run slots the tenant holds, which equals the number of its runs that are not final.
func RunSlots(r storage.Reader, tenantID string) (int64, error) {
	s, err := readRuns(r, tenantID)
	return s.slots, err
}

// CountToolCall counts one tool call against the tenant's limit per minute, or returns fault.RateLimited.
func CountToolCall(tx storage.Tx, t *tenancy.Tenant) error {
	return takeMinute(tx, t.ID, "tools", t.Quotas.Tools.ToolCallsPerMinute, toolCallsPerMinute)
}

// CountModelRequest counts one model request against the tenant's limit per minute, or returns fault.RateLimited.
func CountModelRequest(tx storage.Tx, t *tenancy.Tenant) error {
	return takeMinute(tx, t.ID, "models", t.Quotas.Models.MaxRequestsPerMinute, maxRequestsPerMinute)
}

func takeMinute(tx storage.Tx, tenantID, part string, most *int64, name string) error {
	if most == nil {
		return nil // unlimited; if a limit is set later, its first minute starts empty
	}
	key := tenancy.TenantKey(tenantID, "quota", part)
	m, err := readMinute(tx, key)
	if err != nil {
		return err
	}
	if wait := m.take(*most, tx.Now()); wait > 0 {
		return limited(name, wait, "The tenant has reached %s (%d); retry later.", name, *most).With("max", *most)
	}
	m.write(tx, key)
	return nil
}

func limited(name string, wait time.Duration, format string, args ...any) *fault.Error {
	return fault.New(fault.RateLimited, format, args...).With("limit", name).After(wait)
}

// runs is the state of a tenant's run slots and of its create rate, which is a token bucket.
type runs struct {
	key   string
	slots int64
	level float64 // tokens in the bucket at mark
	mark  int64   // Unix nanoseconds; 0 before the first create
}

func readRuns(r storage.Reader, tenantID string) (s runs, err error) {
	s.key = tenancy.TenantKey(tenantID, "quota", "runs")
	var level int64
	_, err = readNumbers(r, s.key, &s.slots, &level, &s.mark)
	s.level = math.Float64frombits(uint64(level))
	return s, err
}

func (s *runs) write(tx storage.Tx) {
	writeNumbers(tx, s.key, s.slots, int64(math.Float64bits(s.level)), s.mark)
}

// take takes one token from the bucket, or returns how long to wait for one.
func (s *runs) take(q *tenancy.RunQuotas, now time.Time) (wait time.Duration) {
	if zero(q.RunCreateBurst) || q.RunCreateQPS != nil && *q.RunCreateQPS <= 0 {
		return neverRetry
	}
	if q.RunCreateQPS == nil {
		s.level, s.mark = 0, 0 // a limit set later starts with a full bucket
		return 0
	}
	rate, burst := *q.RunCreateQPS, burstOf(q)
	s.refill(rate, burst, now)
	const slack = 1e-9 // for floating-point rounding
	if s.level < 1-slack {
		return waitFor((1-s.level)/rate) + time.Duration(max(s.mark-now.UnixNano(), 0))
	}
	s.level = max(s.level-1, 0)
	return 0
}

// refill advances the bucket to now. A refusal writes nothing to the store, so after a clock has stepped backwards, each retry
// sees the same step: a small one is waited out; after a larger one, one create is let through, and that sets the mark. A clock
// that jumps forward can only fill the bucket.
func (s *runs) refill(rate, burst float64, now time.Time) {
	n := now.UnixNano()
	switch {
	case s.mark == 0:
		s.level, s.mark = burst, n
	case n >= s.mark:
		s.level += float64(n-s.mark) / float64(time.Second) * rate
		s.mark = n
	case s.mark-n > int64(smallStep):
		s.level, s.mark = max(s.level, 1), n
	}
	s.level = min(s.level, burst)
}

// smallStep is how far a clock may step backwards without being corrected for; nobody waits longer than this for it to catch up.
const smallStep = 2 * time.Second

// burstOf returns the size of the bucket: the configured burst, or else one second's worth of creates.
func burstOf(q *tenancy.RunQuotas) float64 {
	if q.RunCreateBurst != nil {
		return float64(*q.RunCreateBurst)
	}
	return max(1, math.Ceil(*q.RunCreateQPS))
}

func zero(n *int64) bool { return n != nil && *n <= 0 }

func waitFor(seconds float64) time.Duration {
	if seconds >= longestRetry.Seconds() {
		return longestRetry
	}
	return max(time.Duration(seconds*float64(time.Second)), time.Millisecond)
}

// Counters are stored as a fixed number of big-endian 64-bit integers.

// readNumbers reads the numbers at key into into. ok is false, and into unchanged, if there are none.
func readNumbers(r storage.Reader, key string, into ...*int64) (ok bool, err error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return false, err
	}
	if err := parseNumbers(raw, into...); err != nil {
		return false, fmt.Errorf("quota: failed to decode record %s: %w", key, err)
	}
	return true, nil
}

func parseNumbers(raw []byte, into ...*int64) error {
	if len(raw) != 8*len(into) {
		return fmt.Errorf("invalid record length (%d bytes)", len(raw))
	}
	for i, n := range into {
		*n = int64(binary.BigEndian.Uint64(raw[8*i:]))
	}
	return nil
}

func writeNumbers(tx storage.Tx, key string, numbers ...int64) {
	b := make([]byte, 0, 64)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	tx.Set(key, b)
}
