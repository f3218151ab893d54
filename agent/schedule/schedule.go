package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// MaxSchedules is the number of schedules that a tenant may have.
	MaxSchedules = 100

	defaultCatchUpMS = 60 * 60 * 1000
	maxCatchUpMS     = 30 * 24 * 60 * 60 * 1000
	maxRequest       = 256 << 10
	keptSkips        = 10
	shownTimes       = 5
)

// Schedule is a create request for runs, and when to send it.
type Schedule struct {
	ID       string `json:"schedule_id"`
	TenantID string `json:"tenant_id"`
	// RunRequest is the body of a create request, with the agent_id.
	RunRequest json.RawMessage `json:"run_request"`
	Cron       string          `json:"cron"`
	Timezone   string          `json:"timezone"`
	// Event takes the place of Cron in a trigger. HookURL is where its events are sent; the API sets it.
	Event   *trigger.Config `json:"event,omitempty"`
	HookURL string          `json:"hook_url,omitempty"`
	// Overlap says what happens if the run before has not ended: skip, enqueue, cancel or allow.
	Overlap string `json:"overlap"`
	// CatchUpMS is how late a run may be created after an outage.
	CatchUpMS *int64 `json:"catch_up_ms"`
	// Status is active or paused; PausedBecause says why if nobody asked for it.
	Status        string    `json:"status"`
	PausedBecause string    `json:"paused_because,omitempty"`
	PrincipalID   string    `json:"principal_id"` // whose runs these are
	CreatedAt     time.Time `json:"created_at"`
	UpdatedAt     time.Time `json:"updated_at"`
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
	// LastRunID is the newest run that the schedule has created.
	LastRunID string `json:"last_run_id,omitempty"`
	// Skips are the latest times without a run, the newest last.
	Skips []Skip `json:"skips"`
	// NextAt are the next five times. They aren't stored.
	NextAt []time.Time `json:"next_at"`
}

// Skip is a time at which no run was created.
type Skip struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
}

// Statuses and overlaps.
const (
	Active = "active"
	Paused = "paused"

	skip, enqueue, cancel, allow = "skip", "enqueue", "cancel", "allow"
)

// stored is a Schedule as stored.
type stored struct {
	Schedule
	// Auth has the rights with which the schedule was put.
	Auth         tenancy.Auth `json:"auth"`
	HomeTenantID string       `json:"home_tenant_id"`
	// NextMS is the next time of the line, and QueuedMS one whose run waits for the end of the run before. DueMS is the entry in the index of what
	// is due. All are in Unix milliseconds; 0 means none.
	NextMS   int64 `json:"next_ms"`
	QueuedMS int64 `json:"queued_ms,omitempty"`
	DueMS    int64 `json:"due_ms,omitempty"`
	// Sealed is a trigger's encrypted secret.
	Sealed []byte `json:"sealed_secret,omitempty"`
}

// Request decodes the run request.
func (s *Schedule) Request() (agentID string, r run.Request, err error) {
	var to struct {
		AgentID string `json:"agent_id"`
	}
	for _, into := range []any{&to, &r} {
		if err := strictjson.Decode(s.RunRequest, into); err != nil {
			return "", r, strictjson.Within("schedule.run_request", err)
		}
	}
	return to.AgentID, r, nil
}

// normalize fills in defaults and validates s. Errors name the field. A trigger has no line.
func (s *Schedule) normalize() (*line, error) {
	s.Timezone = cmp.Or(s.Timezone, "UTC")
	s.Overlap = cmp.Or(s.Overlap, skip)
	if s.CatchUpMS == nil {
		s.CatchUpMS = new(int64(defaultCatchUpMS))
	}
	raw := bytes.TrimSpace(s.RunRequest)
	switch {
	case !id.Valid(s.ID):
		return nil, fault.Invalid("schedule.schedule_id", "schedule_id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case len(raw) == 0 || raw[0] != '{':
		return nil, fault.Invalid("schedule.run_request",
			"run_request is required and must include agent_id.")
	case len(raw) > maxRequest:
		return nil, fault.New(fault.PayloadTooLarge, "run_request must be at most %d bytes.",
			maxRequest).With("field", "schedule.run_request")
	case s.Overlap != skip && s.Overlap != enqueue && s.Overlap != cancel && s.Overlap != allow:
		return nil, fault.Invalid("schedule.overlap", "overlap must be skip, enqueue, cancel or allow.")
	case *s.CatchUpMS < 0 || *s.CatchUpMS > maxCatchUpMS:
		return nil, fault.Invalid("schedule.catch_up_ms", "catch_up_ms must be between 0 and %d.", maxCatchUpMS)
	}
	agentID, r, err := s.Request()
	switch {
	case err != nil:
		return nil, err
	case !id.Valid(agentID):
		return nil, fault.Invalid("schedule.run_request.agent_id", "run_request.agent_id is required.")
	case r.IdempotencyKey != "":
		return nil, fault.Invalid("schedule.run_request.idempotency_key",
			"idempotency_key must be omitted; the schedule generates a key for each run.")
	case r.Options.DryRun:
		return nil, fault.Invalid("schedule.run_request.run_options.dry_run", "dry_run must not be set in a schedule.")
	}

	s.Status, s.PausedBecause, s.LastRunID, s.Skips, s.NextAt = Active, "", "", []Skip{}, nil
	s.HookURL = ""
	if s.Event == nil {
		return parse(s.Cron, s.Timezone)
	}

	s.Overlap = allow
	s.Timezone = "UTC"
	s.Event, err = s.Event.Normalized(&r)
	return nil, err
}

// checkScopes returns fault.Forbidden if auth lacks a scope that the schedule's overlap or event needs.
func (s *Schedule) checkScopes(auth *tenancy.Auth) error {
	if s.Overlap != cancel || auth.Has(tenancy.RunsCancel) {
		return s.checkTriggerScope(auth)
	}
	err := fault.New(fault.Forbidden, "The credential lacks the scope runs:cancel, which is required when overlap is \"cancel\".")
	return err.With("scope", string(tenancy.RunsCancel))
}

// show fills in what isn't stored in s. key is the policy context of the rights with which s is stored.
func (s *Schedule) show(now time.Time, key tenancy.PolicyContext) {
	s.showPolicy(key)
	s.PausedBecause = pauseReason(s.PausedBecause) // an old record may have it unfiltered
	s.NextAt = []time.Time{}
	l, err := parse(s.Cron, s.Timezone)
	if err != nil || s.Status != Active {
		return
	}
	for range shownTimes {
		if now = l.next(now); now.IsZero() {
			return
		}
		s.NextAt = append(s.NextAt, now)
	}
}
