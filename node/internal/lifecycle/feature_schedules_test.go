//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Schedules create runs each minute, and when anybody triggers them. None fires twice in a minute.
var _ = register(feature{
	name:     "schedules",
	counters: []string{"scheduled runs"},
	actions:  []action{{2, putSchedules}, {2, triggerSchedule}, {1, pauseSchedule}},
	onEvent:  checkFiredOnce,
	windDown: deleteSchedules,
})

type schedules struct {
	stored   map[scheduleKey]bool
	triggers int
	// puts counts the schedules that were put with a request, and runs what they created by themselves.
	puts, runs map[*request]int
	since      map[*request]time.Time
}

type scheduleKey struct {
	org *org
	id  string
}

func scheduleID(i int) string { return fmt.Sprint("sch_", i) }

func everyMinute(agentID string, create client.RunCreate, overlap string) client.Schedule {
	return client.Schedule{Cron: "* * * * *", Overlap: overlap, RunRequest: runRequest(agentID, create)}
}

func runRequest(agentID string, create client.RunCreate) json.RawMessage {
	body := toJSON(struct {
		AgentID string `json:"agent_id"`
		client.RunCreate
	}{agentID, create})
	return json.RawMessage(body)
}

func putSchedules(d *draw) step {
	first, count, overlap := d.below(2), 1, oneOf(d, "skip", "enqueue", "cancel", "allow")
	if d.has("limits") && d.chance(15) {
		count = 20
	}
	r := d.newRequestWith(func(r *request) { r.create.Conversation, r.padding = nil, 0 })
	return newStep(func(w *world) {
		u, ok := w.user(r.origin, r.user)
		if !ok {
			return
		}
		s := stateOf[schedules](w)
		put(&s.puts, r, count)
		put(&s.since, r, time.Now())
		for i := range count {
			key := scheduleKey{w.orgs[r.origin], scheduleID(first + i)}
			put(&s.stored, key, true)
			_, err := u.client.PutSchedule(w.ctx(), key.id, everyMinute(agentOf(r.host), r.create, overlap))
			w.accepted(err)
		}
	}, "put %d schedules from %s on, with overlap %s, of %v", count, scheduleID(first), overlap, r)
}

func triggerSchedule(d *draw) step {
	id, index := scheduleID(d.below(2)), oneOf(d, -1, -1, 0, d.below(len(userPolicies)))
	return newStep(func(w *world) {
		u, ok := &user{client: w.orgs[0].admin}, true
		if index >= 0 {
			u, ok = w.user(0, index)
		}
		if ok {
			stateOf[schedules](w).triggers++
			run, err := u.client.TriggerSchedule(w.ctx(), id)
			w.recordCreation(u, run, err)
		}
	}, "user %d triggers %s", index, id)
}

func pauseSchedule(d *draw) step {
	id, verb, call := scheduleID(d.below(2)), "resume", (*client.Client).ResumeSchedule
	if d.chance(50) {
		verb, call = "pause", (*client.Client).PauseSchedule
	}
	return newStep(func(w *world) {
		_, err := call(w.orgs[0].admin, w.ctx(), id)
		w.accepted(err)
	}, verb+" %s", id)
}

func checkFiredOnce(w *world, r *modelRun, e *journalEvent) {
	s := stateOf[schedules](w)
	if e.Type != event.RunCreated || s.puts[r.request] == 0 || r.parent != nil || r.source != nil ||
		r.org.index != r.request.origin {
		return
	}
	put(&s.runs, r.request, s.runs[r.request]+1)
	w.tally["scheduled runs"]++
	minutes := int(e.time.Sub(s.since[r.request].Truncate(time.Minute)) / time.Minute)
	if s.runs[r.request] > minutes*s.puts[r.request]+s.triggers {
		w.violate("a schedule fires once at a time", "%v is run %d within %d minutes", r, s.runs[r.request], minutes)
	}
}

func deleteSchedules(w *world) bool {
	stored := stateOf[schedules](w).stored
	for key := range stored {
		err := key.org.admin.DeleteSchedule(w.ctx(), key.id)
		if err == nil || client.Is(err, fault.NotFound) || key.org.deleting {
			delete(stored, key)
		}
	}
	return len(stored) == 0
}
