package console

import (
	"encoding/json"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// blankTrigger is what a new trigger begins as.
const blankTrigger = `{
  "run_request": {
    "agent_id": "agt_support",
    "input": {"type": "text", "text": "Handle this event."}
  },
  "event": {"verify": "bearer"}
}`

// ScheduleKinds returns the tabs of the form for a new schedule.
func (v *objectView) ScheduleKinds() []choice {
	isTrigger := form.Get([]byte(v.Text), "event") != nil
	return []choice{
		{Name: "At set times", Path: Root + "schedules/new", Chosen: !isTrigger},
		{Name: "On an event", Path: Root + "schedules/new?kind=event", Chosen: isTrigger},
	}
}

// showTrigger removes from a trigger's definition the fields that only cron expressions use, and a
// generated secret, which the page shows once.
func (v *objectView) showTrigger(q *request, s client.Schedule) {
	event := *s.Event
	event.Secret = ""
	s.Event = &event

	v.Text = definition(rawjson.MustMarshal(s), append(v.omitted(), "cron", "timezone", "overlap", "catch_up_ms"))
	v.Overlap = overlapOf(v.Text)
	v.Own = v.Own && q.rights().May("tenants:admin")
}

// tryEvent starts a trigger's run with the event in the form.
func tryEvent(q *request, scheduleID string) (string, error) {
	event := json.RawMessage(q.form("event"))
	if !json.Valid(event) {
		return "", fault.Invalid("event", "The event must be valid JSON.")
	}

	api := q.api.With(client.Call{IdempotencyKey: q.form("once")})
	r, err := api.TriggerScheduleWithEvent(q.r.Context(), scheduleID, event)
	if err != nil {
		return "", err
	}
	return ui.Path("runs", r.ID), nil
}
