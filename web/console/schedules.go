package console

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// schedules are runs that are created by the clock or by events.
var schedules = &objects{
	Title: "Schedules", One: "schedule", Page: "schedules", plural: "schedules", writes: "runs:create",
	kind:     resourcekind.Of("schedule"),
	empty:    func() any { return new(client.Schedule) },
	Explains: "A schedule creates runs at set times, or when another system sends an event.",
	Blank: "{\n  \"run_request\": {\n    \"agent_id\": \"agt_support\",\n    \"input\": {\"type\": \"text\", \"text\": \"Summarize what is open.\"}\n  },\n" +
		"  \"cron\": \"0 8 * * 1-5\",\n  \"timezone\": \"UTC\",\n  \"overlap\": \"skip\"\n}",
	begin: scheduleAnAgent, line: scheduleLine, fields: objectform.Schedule,
	beside: func(q *request, v *objectView, raw json.RawMessage) error {
		s := decoded[client.Schedule](raw)
		slices.Reverse(s.Skips) // the newest first
		v.Schedule = &scheduleCard{
			Schedule: s, AgentID: agentOf(&s), ReadsRuns: q.rights().May("runs:read"),
		}
		if s.Event != nil {
			v.showTrigger(q, s)
		}
		return nil
	},
	acts: map[string]action{
		"event": tryEvent,
		"pause": func(q *request, scheduleID string) (string, error) {
			_, err := q.api.PauseSchedule(q.r.Context(), scheduleID)
			return ui.Path("schedules", scheduleID), err
		},
		"resume": resumeSchedule,
		"trigger": func(q *request, scheduleID string) (string, error) {
			r, err := q.api.With(client.Call{IdempotencyKey: q.form("once")}).TriggerSchedule(q.r.Context(), scheduleID)
			if err != nil {
				return "", err
			}
			return ui.Path("runs", r.ID), nil
		},
	},
}

func resumeSchedule(q *request, scheduleID string) (string, error) {
	var answer client.Answer
	_, err := q.api.With(client.Call{Answer: &answer}).ResumeSchedule(q.r.Context(), scheduleID)

	if warnings := answer.Warnings(); len(warnings) > 0 {
		q.done = &done{Text: "The schedule was resumed.", Warnings: warnings}
	}
	return ui.Path("schedules", scheduleID), err
}

// scheduleCard is what a page shows of a schedule beside its definition.
type scheduleCard struct {
	client.Schedule
	AgentID string
	// ReadsRuns says that the reader may open runs.
	ReadsRuns bool
}

// scheduleAnAgent puts an agent that exists into the definition of a new schedule, if there is one.
func scheduleAnAgent(q *request, blank string) string {
	if q.query("kind") == "event" {
		blank = blankTrigger
	}

	page, err := q.api.Agents().Page(q.r.Context(), "", client.MaxLimit)
	if err != nil { // whoever may not list agents may still know one
		return blank
	}
	for _, a := range page.Items {
		if !strings.HasPrefix(a.ID, ui.CheckAgent) {
			return strings.Replace(blank, "agt_support", a.ID, 1)
		}
	}
	return blank
}

// agentOf returns the agent whose runs a schedule creates.
func agentOf(s *client.Schedule) string {
	return decoded[struct {
		AgentID string `json:"agent_id"`
	}](s.RunRequest).AgentID
}

func scheduleLine(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
	s := decoded[client.Schedule](raw)
	l := objectLine{ID: s.ID, Status: s.Status, Gist: strings.Join(some(agentOf(&s), s.Cron+" "+cmp.Or(s.Timezone, "UTC")), " · ")}
	if s.Event != nil {
		l.Gist = agentOf(&s) + " · on event (" + s.Event.Verify + ")"
	}
	if s.PrincipalID != "" {
		l.Gist += " · runs as " + s.PrincipalID
	}

	switch n := len(s.Skips); {
	case s.PausedBecause != "":
		l.Gist = "Paused: " + s.PausedBecause
	case n > 0:
		l.Tags = append(l.Tags, ui.Plural(n, "skipped run"))
	}
	if s.Status != "paused" && len(s.NextAt) > 0 {
		l.Next = &s.NextAt[0]
	}
	return l, true
}
