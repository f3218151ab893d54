//go:build simulation

package lifecycle_test

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// quietTenantID behaves well, and sorts after busyTenantID in every index.
const quietTenantID = "tnt_quiet"

// allowedDelay is how late another tenant's work may make a timer, a schedule or a webhook.
const allowedDelay = 2 * time.Second

// In each organisation, a well-behaved tenant has a schedule, a webhook, and runs with a timer. They
// are on time, whatever the busy tenant does, and recover from every fault.
var _ = register(feature{
	name:     "progress",
	always:   true,
	counters: []string{"deliveries to quiet tenants"},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			for _, o := range w.orgs {
				addQuietTenant(w, o)
			}
		}, "%s begins its work", quietTenantID)
	},
	onEvent: func(w *world, r *modelRun, e *journalEvent) {
		q := &stateOf[quietTenants](w)[r.org.index]
		switch {
		case r.tenantID != quietTenantID:
		case e.Type == event.RunCreated && e.AgentID == scheduledAgent:
			q.nextFiring = e.time.Truncate(time.Minute).Add(time.Minute)
		case e.Type == event.RunCompleted:
			if !q.announced[r] {
				put(&q.unannounced, r, true)
			}
		case e.Type.Final():
			w.violate(progress, "%v ended with %s: %v", r, e.Type, e.Payload.Error)
		}
	},
	onReceived: func(w *world, r received) {
		if r.url.Path == "/quiet" {
			// A commit can be read before its watchers are called, so the delivery may be observed first.
			q, run := &stateOf[quietTenants](w)[r.org.index], w.notifiedOf(r)
			put(&q.announced, run, true)
			delete(q.unannounced, run)
			w.tally["deliveries to quiet tenants"]++
		}
	},
	flows: map[string]flowRule{"quiet": func(w *world, n []int, at sink) bool {
		return at.org.index == n[0] && at.servesTenant(quietTenantID)
	}},
	check:    checkProgress,
	windDown: stopQuietTenants,
})

const (
	progress       = "a well-behaved tenant makes progress"
	scheduledAgent = "agt_scheduled"
	// quietProgram takes quietDuration.
	quietProgram  = "/call tool.wait {\"seconds\":1}\n/wait 2s\n/say done"
	quietDuration = 3 * time.Second
)

type quietTenants [3]struct {
	client              *client.Client
	nextRun, nextFiring time.Time
	announced           map[*modelRun]bool
	unannounced         map[*modelRun]bool
	stopped             bool
}

func quietRun(o *org) client.RunCreate {
	return client.RunCreate{
		Input:   client.Text{Type: "text", Text: mark("quiet", o.index) + "\n" + quietProgram},
		Options: &client.RunOptions{TimeoutMS: time.Hour.Milliseconds()},
	}
}

func addQuietTenant(w *world, o *org) {
	q := &stateOf[quietTenants](w)[o.index]
	q.client, q.nextFiring = o.addTenant(quietTenantID), time.Now().Truncate(time.Minute).Add(time.Minute)
	for _, agentID := range []string{agentOf(o.index), scheduledAgent} {
		_, err := q.client.PutAgent(w.ctx(), agentID, client.Agent{ModelRef: quietModel(w), ToolIDs: []string{"tool.wait"}})
		w.must(err)
	}
	_, err := q.client.PutSchedule(w.ctx(), scheduleID(0), everyMinute(scheduledAgent, quietRun(o), "allow"))
	w.must(err)
	_, err = q.client.PutWebhook(w.ctx(), webhookID(0), client.Webhook{
		URL: endpoint("/quiet", 200, 0), Events: []string{string(event.RunCompleted)},
	})
	w.must(err)
}

// quietRunTime returns how long a quiet run takes if nothing else happens.
func quietRunTime(w *world) time.Duration {
	if !w.plan.has("lag") {
		return quietDuration
	}

	// In each of the run's two attempts, a follower has to see that the run is queued, that it has
	// the lease, and that the first step is stored.
	return quietDuration + 6*maxApplyLag
}

func checkProgress(w *world) {
	for _, r := range w.unfinished() {
		if r.tenantID == quietTenantID && w.late(r.created.time.Add(quietRunTime(w)), allowedDelay) {
			w.violate(progress, "%v has taken %v", r, time.Since(r.created.time))
		}
	}
	for _, o := range w.orgs {
		checkTasks(w, o)
		q := &stateOf[quietTenants](w)[o.index]
		for r := range q.unannounced {
			if w.late(r.ended.time, allowedDelay) {
				w.violate(progress, "its webhook wasn't told of %v for %v", r, time.Since(r.ended.time))
			}
		}
		// After an outage, a schedule may leave out what it has missed.
		if missed := q.nextFiring; !q.stopped && missed.Before(w.disturbed.Add(recovery)) && time.Since(missed) > recovery {
			q.nextFiring = missed.Add(time.Minute)
		}
		if !q.stopped && w.late(q.nextFiring, allowedDelay) {
			w.violate(progress, "its schedule at %s is %v late", o.name, time.Since(q.nextFiring))
		}
		if !q.stopped && o.healthy() && !time.Now().Before(q.nextRun) {
			q.nextRun = time.Now().Add(10 * time.Second)
			_, err := q.client.CreateRun(w.ctx(), agentOf(o.index), quietRun(o))
			if err != nil && w.recovered() && o.healthy() {
				w.violate(progress, "%s refuses its run: %v", o.name, err)
			}
		}
	}
}

// checkTasks fails if a leader task keeps failing, for all of its items or for one. The runner would
// otherwise hide such an item from the other tenants, and from this test.
func checkTasks(w *world, o *org) {
	for _, p := range o.running() {
		for _, task := range p.node.Tasks() {
			stuck := task.FailingItems > 0 && task.Name != "peer_notifications" // a revoked peer can't be reached
			if (task.Stalled || stuck) && w.recovered() {
				w.violate("no leader task keeps failing", "%s: %+v", p.store.name, task)
			}
		}
	}
}

// stopQuietTenants ends their work once the busy tenants' runs have ended.
func stopQuietTenants(w *world) (done bool) {
	for _, r := range w.unfinished() {
		if r.tenantID == busyTenantID {
			return false
		}
	}
	done = true
	for _, o := range w.orgs {
		q := &stateOf[quietTenants](w)[o.index]
		if !q.stopped {
			q.stopped = w.accepted(q.client.DeleteSchedule(w.ctx(), scheduleID(0)))
		}
		done = done && q.stopped && len(q.unannounced) == 0
	}
	return done
}
