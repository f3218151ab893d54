package run_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// An event stays a duplicate for as long as its latest run is retained. If the deletion of its failed
// run took the event's key along, the next reminder would do the completed work again.
func TestEventRetry_Retention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const eventKey = "the event"
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()

		deliver := func(retryOf string, end event.Draft) string {
			t.Helper()
			delivered := meta
			delivered.EventKey = eventKey
			delivered.RetryOf = retryOf

			w.session.id = w.mustSession(t, stackID, 10)
			w.session.free = 1
			r, _, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, text("alert"), delivered)
			if err != nil {
				t.Fatal(err)
			}

			w.mustEnd(t, run.Lease{TenantID: tenantID, RunID: r.ID, SessionID: w.session.id, Epoch: 1}, end)
			return r.ID
		}
		wantRun := func(when, want string, wantRetry bool) {
			t.Helper()
			got, retry, err := w.runs.RetryOfEvent(t.Context(), tenantID, eventKey)
			if err != nil || got != want || retry != wantRetry {
				t.Errorf("%s: got the run %q, retry = %t and %v, want %q and %t", when, got, retry, err, want, wantRetry)
			}
		}

		failed := deliver("", draft(event.RunFailed, `{"status":"failed","error":{"code":"timeout","message":"Late."}}`))
		wantRun("after the failure", failed, true)

		<-time.After(48 * time.Hour)
		retry := deliver(failed, completed("ok"))

		w.mustKeep(t, 24*time.Hour)
		w.mustBeGone(t, map[string]string{"failed": failed})
		wantRun("after the failed run's deletion", retry, false)

		<-time.After(48 * time.Hour)
		w.mustBeGone(t, map[string]string{"retried": retry})
		wantRun("after both deletions", "", false)
	})
}

// An attempt to resume that no partner has taken doesn't prevent a retry, and can itself be resumed.
// After the retry, resuming it would do and buy the work a second time.
func TestEventRetry_RefusedResume(t *testing.T) {
	w, s := mustForwarding(t, globex)
	node := w.mustOpen(t, stackID, 2)
	waitFor(t, func() bool { return node.ID() != "" })

	f := &failover{world: w, t: t, leases: node.Relays()}
	create := func(eventKey, retryOf, resumeOf string) (*run.Run, error) {
		m := meta
		m.EventKey = eventKey
		m.RetryOf = retryOf
		m.ResumeOf = resumeOf

		r, _, _, err := s.Create(t.Context(), actor(tenantID), agentID, text("alert"), m)
		return r, err
	}

	failed, err := create("the event", "", "")
	f.must(err)
	f.offer()
	f.lose(fault.New(fault.Unavailable, "The partner is lost."))

	refused, err := create("", "", failed.ID)
	f.must(err)
	f.offer()
	f.must(s.Withdraw(t.Context(), f.lease, 1, run.Refusal{Code: fault.Forbidden, Message: "No.", Permanent: true}))

	if _, may, err := s.RetryOfEvent(t.Context(), tenantID, "the event"); err != nil || !may {
		t.Fatalf("got retry = %t and %v, want a retry", may, err)
	}
	retry, err := create("the event", failed.ID, "")
	f.must(err)

	for name, source := range map[string]string{"failed run": failed.ID, "refused attempt": refused.ID} {
		_, err := create("", "", source)
		if !refusedAs(err, "replaced") || fault.Of(err).Details["run_id"] != retry.ID {
			t.Errorf("resuming the %s: got %v, want a conflict that names %s", name, err, retry.ID)
		}
	}
}
