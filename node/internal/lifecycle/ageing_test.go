//go:build simulation

package lifecycle_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/form"
)

const (
	// The slack allows for longer numbers, and for work that falls on either side of a measurement's
	// end. Reading one key for each stored item exceeds it.
	slackKeys, slackBytes = 12, 3000
	bytesTolerance        = 1.02

	// eventWindow is how long the tasks' reads count for an event. It is longer than a deletion takes.
	eventWindow = 20 * time.Second
	// idleWindow includes the passes that tasks make once an hour.
	idleWindow = time.Hour

	// keptPeriod gives its tenant keptRechecks turns in idleWindow, and none in an eventWindow.
	keptPeriod, keptRechecks = 10 * time.Minute, 60
	// keysOfKeptRun is how many keys it takes to see that a conversation keeps a run.
	keysOfKeptRun = 4
)

// ageingEvent is something that wakes tasks. prepare, if set, is not measured.
type ageingEvent struct {
	name        string
	prepare, do func(*aged)
}

// growth allows a task's reads to grow with the store, for some events.
type growth struct {
	task   string
	events []string
	// perUnit is how many more keys it may read for each unit of the store's size; see fill.
	perUnit int
	// reason says why, and share what bounds its share of the leader's time.
	reason, share string
}

const (
	nothingDue = "nothing is due"
	newLeader  = "the leader changes"
)

// allowedGrowth lists all exceptions. A task that isn't listed must not grow, and those for one event add up.
var allowedGrowth = []growth{
	{
		"run_retention",
		[]string{nothingDue},
		7,
		"It reads the periods and the oldest run of each tenant that has a period.",
		"Once in a tenth of that tenant's shortest period.",
	},
	{
		"run_retention",
		[]string{nothingDue},
		keptRechecks * keysOfKeptRun,
		"Nothing says when a conversation or a relative stops keeping a run, so such runs are examined again.",
		"A 200th, and at most once in a turn: 60 times an hour with a period of ten minutes.",
	},
	{
		"run_retention",
		[]string{newLeader},
		21,
		"How far the runs have been examined, and which are kept, is only in the leader's memory.",
		"Once in a leadership, in turns of ten pages.",
	},
	{
		"run_retention",
		[]string{nothingDue, newLeader, "runs expire that have many others between them", "an agent with a period is deleted"},
		12,
		"A customer follows its seller's periods, so each customer is a tenant with a period, which changes with the seller's.",
		"As for any tenant with a period, and once when its seller's periods change.",
	},
	{
		"run_review",
		[]string{
			nothingDue, newLeader, "a key is revoked", "a tenant's period changes", "a tenant is disabled", "a tenant is deleted",
			"a customer is erased",
		},
		36, // up to four passes: an erasure changes a peering, a tenant and its keys, not always at once
		"No index says which unfinished runs depend on a key, a tenant or a peering, and keys also expire.",
		"A fifth: it rests four times as long as it has read. Without a change, once an hour.",
	},
	{
		"tenant_deletion",
		[]string{"a tenant is deleted"},
		20,
		"Some indexes of the whole cluster name the tenant only in their values, or after a time.",
		"A fifth: it rests four times as long. One search serves all deletions, and each needs about two.",
	},
	{
		"tenant_deletion",
		[]string{"a customer is erased"},
		70,
		"Only a sweep of all the seller's records finds those that are damaged, or of an earlier release.",
		"Turns of a second with pauses, and a fifth while nothing can be erased. One sweep serves all erasures.",
	},
	{"tenant_deletion", []string{newLeader}, 1, "It looks for unfinished deletions.", "Once in a leadership."},
	{"audit_retention", []string{newLeader}, 3, "It reads the oldest record of each log with a period.", "Once in a leadership."},
	{"ledgers", []string{nothingDue, newLeader}, 12, "It checks each ledger for work that it has missed.", "Once an hour."},
	{"ledger_upkeep", []string{newLeader}, 8, "Each ledger has a daily turn.", "Once a day, and once in a leadership."},
	{"schedule_rewind", []string{nothingDue, newLeader}, 2, "A clock that was set back may have postponed any schedule.", "Once an hour."},
}

// TestAgeing counts the keys and bytes that each leader task reads, in two stores that have the same
// work due, but of which one holds ten times as much. Without it, a task could read the whole history
// again and again, which no test with a new store would notice.
func TestAgeing(t *testing.T) {
	size := form.Pick(3, 9)
	small, tasks := measureAgeing(t, size)
	large, _ := measureAgeing(t, 10*size)

	needed := map[int]bool{}
	for _, event := range slices.Sorted(maps.Keys(large)) {
		for _, task := range tasks {
			few, many := small[event][task], large[event][task]
			moreKeys := many.keys > few.keys+slackKeys
			moreBytes := many.bytes > int(bytesTolerance*float64(few.bytes))+slackBytes
			if !moreKeys && !moreBytes {
				continue
			}

			perUnit := (many.keys - few.keys) / (9 * size)
			allowed := 0
			for i, g := range allowedGrowth {
				if g.task == task && slices.Contains(g.events, event) {
					needed[i] = true
					allowed += g.perUnit
				}
			}

			switch {
			case allowed == 0:
				t.Errorf("%s, when %s: got %+v reads in the larger store (%d keys per unit), want about %+v",
					task, event, many, perUnit, few)
			case perUnit > allowed:
				t.Errorf("%s, when %s: got %d more keys per unit, want at most %d", task, event, perUnit, allowed)
			}
		}
	}

	for i, g := range allowedGrowth {
		if !needed[i] || g.reason == "" || g.share == "" {
			t.Errorf("the exception for %s when %v is not needed, or lacks its reason or its bound", g.task, g.events)
		}
	}
}

// measureAgeing returns the reads by event and task, and the names of all tasks.
func measureAgeing(t *testing.T, size int) (byEvent map[string]map[string]reads, tasks []string) {
	byEvent = map[string]map[string]reads{}
	inAged(t, func(a *aged) {
		for _, task := range a.running()[0].node.Tasks() {
			tasks = append(tasks, task.Name)
		}
		a.fill(size)

		// All measurements begin at the same phase of the tasks that come at multiples of an interval.
		measure := func(name string, window time.Duration, do func(*aged)) {
			a.wait(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + time.Second/2)))
			a.store.reads.take()
			end := time.Now().Add(window)
			do(a)
			a.wait(time.Until(end))
			byEvent[name] = a.store.reads.take()
		}

		measure(nothingDue, idleWindow, func(*aged) {})
		for _, e := range ageingEvents() {
			if e.prepare != nil {
				e.prepare(a)
				a.wait(eventWindow)
			}
			measure(e.name, eventWindow, e.do)
		}
	})
	return byEvent, tasks
}

// fill stores size units. Each has runs of all kinds, and one of everything else that a node collects.
func (a *aged) fill(size int) {
	a.putAgent(a.admin, minuteAgent, time.Minute)
	a.putAgent(a.admin, yearAgent, year)
	a.putAgent(a.admin, "agt_sparse", 0)
	a.run(a.admin, "agt_sparse", "/say done")

	// This tenant's own period is shorter than that of the agent which has its runs.
	mixed := a.addTenant("tnt_mixed")
	a.putAgent(mixed, yearAgent, year)
	a.putAgent(mixed, plainAgent, 0)
	a.setPeriod("tnt_mixed", time.Minute)

	// This tenant's conversation goes on, which keeps its runs past their period.
	talking := a.addTenant("tnt_talking")
	a.putAgent(talking, plainAgent, keptPeriod)

	for range size {
		a.converse(talking, "/say done")
		a.runWithKey(a.admin, minuteAgent)
		a.run(a.admin, plainAgent, "/say done")
		a.run(a.admin, yearAgent, "/say done")
		a.run(mixed, yearAgent, "/say done")
		a.run(a.admin, minuteAgent, askForever)
		a.issueKey()

		_, customer := a.addCustomer()
		a.run(customer, plainAgent, "/say done")

		withPeriods := a.newID("tnt_periods")
		a.addTenant(withPeriods)
		a.setPeriod(withPeriods, 10*time.Hour)
		_, err := a.operator.PutAuditRetention(a.ctx(), withPeriods, client.AuditRetention{RetentionMS: periodMS(year)})
		a.must(err)

		deleted := a.newID("tnt_deleted")
		a.addTenant(deleted)
		a.disable(deleted)
		a.remove(deleted, false)

		_, err = a.admin.PutSchedule(a.ctx(), a.newID("sch"), yearlySchedule())
		a.must(err)
	}
	a.converse(talking, askForever)

	// The results of commands expire, and both stores reach the same time of the day.
	a.wait(time.Until(time.Now().Truncate(time.Hour).Add(25 * time.Minute)))
}

func yearlySchedule() client.Schedule {
	return client.Schedule{Cron: "0 0 1 12 *", RunRequest: []byte(`{"agent_id":"agt_plain","input":{"type":"text","text":"hello"}}`)}
}

// ageingEvents returns the events. A new task's own event belongs here.
func ageingEvents() []ageingEvent {
	var tenantID, keyID, runID string
	var customer *client.Client
	newCustomer := func(a *aged) { tenantID, customer = a.addCustomer() }

	return []ageingEvent{
		{name: "a run ends", do: func(a *aged) { a.run(a.admin, plainAgent, "/say done") }},
		{name: "a run waits", do: func(a *aged) { runID = a.run(a.admin, plainAgent, askForever) }},
		{name: "a run is canceled", do: func(a *aged) {
			_, err := a.admin.CancelRun(a.ctx(), runID)
			a.must(err)
		}},
		{
			name:    "a user is deleted",
			prepare: func(a *aged) { a.runAs(a.admin, plainAgent, "ann", "/say done") },
			do:      func(a *aged) { a.order(a.admin, client.DeletionOrder{UserID: "ann", Confirm: true}) },
		},
		{name: "a timer ends", do: func(a *aged) { a.run(a.admin, plainAgent, `/call tool.wait {"seconds":5}`) }},
		{
			name:    "runs expire that have many others between them",
			prepare: func(a *aged) { a.run(a.admin, "agt_sparse", "/say done") },
			do:      func(a *aged) { a.putAgent(a.admin, "agt_sparse", 10*time.Second) },
		},
		{name: "an agent with a period is deleted", do: func(a *aged) { a.must(a.admin.DeleteAgent(a.ctx(), "agt_sparse")) }},
		{name: "a tenant's period changes", do: func(a *aged) { a.setPeriod("tnt_mixed", 2*time.Minute) }},
		{name: "an audit log gets a period", do: func(a *aged) {
			_, err := a.operator.PutAuditRetention(a.ctx(), "tnt_mixed", client.AuditRetention{RetentionMS: periodMS(year)})
			a.must(err)
		}},
		{name: "a schedule is put", do: func(a *aged) {
			_, err := a.admin.PutSchedule(a.ctx(), "sch_new", yearlySchedule())
			a.must(err)
		}},
		{name: "a key is created", do: func(a *aged) { keyID = a.issueKey() }},
		{name: "a key is revoked", do: func(a *aged) { a.must(a.operator.RevokeKey(a.ctx(), busyTenantID, keyID)) }},
		{name: "a tenant is created", do: func(a *aged) { a.addTenant("tnt_new") }},
		{name: "a tenant is disabled", do: func(a *aged) { a.disable("tnt_new") }},
		{name: "a tenant is deleted", do: func(a *aged) { a.remove("tnt_new", false) }},
		{name: "a customer is added", do: newCustomer},
		{name: "a run is sold", do: func(a *aged) { a.sell(customer) }},
		{name: "a customer is erased", prepare: func(a *aged) { a.disable(tenantID) }, do: func(a *aged) { a.remove(tenantID, true) }},
		{name: newLeader, do: (*aged).changeLeader},
	}
}
