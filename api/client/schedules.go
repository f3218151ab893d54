package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Schedule is a create request for runs, and when to send it.
type Schedule struct {
	ID       string `json:"schedule_id,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
	// RunRequest is the body of a create request (RunCreate), with the agent_id.
	RunRequest json.RawMessage `json:"run_request"`
	Cron       string          `json:"cron"` // minute, hour, day of the month, month, day of the week
	Timezone   string          `json:"timezone,omitempty"`
	Overlap    string          `json:"overlap,omitempty"`     // skip, enqueue, cancel or allow
	CatchUpMS  *int64          `json:"catch_up_ms,omitempty"` // how late a run may be created after an outage
	// Event takes the place of Cron in a trigger. The node sets HookURL, to which the events are sent.
	Event   *ScheduleEvent `json:"event,omitempty"`
	HookURL string         `json:"hook_url,omitempty"`
	// ManagedBy is as in Agent.
	ManagedBy string `json:"managed_by,omitempty"`
	// Status is active or paused. The other fields are what the node says.
	Status        string         `json:"status,omitempty"`
	PausedBecause string         `json:"paused_because,omitempty"`
	PrincipalID   string         `json:"principal_id,omitempty"`
	CreatedAt     time.Time      `json:"created_at,omitzero"`
	UpdatedAt     time.Time      `json:"updated_at,omitzero"`
	LastRunID     string         `json:"last_run_id,omitempty"`
	Skips         []ScheduleSkip `json:"skips,omitempty"`
	NextAt        []time.Time    `json:"next_at,omitempty"`
}

// ScheduleEvent says which events start the runs of a trigger.
type ScheduleEvent struct {
	Verify string `json:"verify"` // github, standard, slack, stripe, hmac or bearer
	// Header names the header that has the signature, if Verify is hmac.
	Header string `json:"header,omitempty"`
	// Secret is shared with the sender. If a put omits it, the stored secret is kept. If there is no
	// stored secret, the node generates a secret and returns it once.
	Secret string `json:"secret,omitempty"`
	// When is a JSON Schema that an event's body must match.
	When json.RawMessage `json:"when,omitempty"`
	// Conversation is a JSON pointer. Events with the same value there share a conversation.
	Conversation string `json:"conversation,omitempty"`
	// MaxPerHour limits the runs that each node starts; 0 means 60.
	MaxPerHour int `json:"max_per_hour,omitempty"`
	// RetryFailed lets a repeated event that has no message id start another run if its run has failed.
	RetryFailed bool `json:"retry_failed,omitempty"`
}

// ScheduleSkip is a time at which a schedule created no run.
type ScheduleSkip struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
}

// Schedules lists the tenant's schedules, sorted by id.
func (c *Client) Schedules() *List[Schedule] {
	return &List[Schedule]{c: c, path: "/v1/schedules", query: url.Values{}, plural: "schedules"}
}

// GetSchedule returns one schedule.
func (c *Client) GetSchedule(ctx context.Context, scheduleID string) (*Schedule, error) {
	return get[Schedule](ctx, c, "schedule", "/v1/schedules/{schedule_id}", scheduleID)
}

// PutSchedule creates or replaces a schedule.
func (c *Client) PutSchedule(ctx context.Context, scheduleID string, s Schedule) (*Schedule, error) {
	return change[Schedule](ctx, c, http.MethodPut, "schedule", "/v1/schedules/{schedule_id}", map[string]any{"schedule": s}, scheduleID)
}

// DeleteSchedule deletes a schedule. Its runs remain.
func (c *Client) DeleteSchedule(ctx context.Context, scheduleID string) error {
	return c.remove(ctx, "/v1/schedules/{schedule_id}", scheduleID)
}

// PauseSchedule keeps a schedule from creating runs.
func (c *Client) PauseSchedule(ctx context.Context, scheduleID string) (*Schedule, error) {
	return change[Schedule](ctx, c, http.MethodPost, "schedule", "/v1/schedules/{schedule_id}:pause", nil, scheduleID)
}

// ResumeSchedule lets a schedule create runs again, from its next time on.
func (c *Client) ResumeSchedule(ctx context.Context, scheduleID string) (*Schedule, error) {
	return change[Schedule](ctx, c, http.MethodPost, "schedule", "/v1/schedules/{schedule_id}:resume", nil, scheduleID)
}

// TriggerSchedule creates a run of a schedule now.
func (c *Client) TriggerSchedule(ctx context.Context, scheduleID string) (*Run, error) {
	return change[Run](ctx, c, http.MethodPost, "run", "/v1/schedules/{schedule_id}:trigger", nil, scheduleID)
}

// TriggerScheduleWithEvent creates a run of a trigger from the body of an event. If the event doesn't
// match the trigger's When, the error says why.
func (c *Client) TriggerScheduleWithEvent(ctx context.Context, scheduleID string, event json.RawMessage) (*Run, error) {
	s, err := c.GetSchedule(ctx, scheduleID)
	if err != nil {
		return nil, err
	}
	if s.Event == nil { // the node would ignore the event, and create a run without it
		return nil, fault.Invalid("event", "event must be omitted, because the schedule is not a trigger.")
	}

	body := map[string]json.RawMessage{"event": event}
	return change[Run](ctx, c, http.MethodPost, "run", "/v1/schedules/{schedule_id}:trigger", body, scheduleID)
}
