package run_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/tenancy"
)

// The runs of a deleted agent keep its period, whether that is longer or shorter than the tenant's. The
// period's record goes with the last run.
func TestRetention_DeletedAgent(t *testing.T) {
	for _, tenantPeriod := range []time.Duration{time.Second, 0} {
		synctest.Test(t, func(t *testing.T) {
			w := mustWorld(t, tenancy.Quotas{})
			w.store.Start()
			w.mustKeep(t, tenantPeriod)

			a := agent.Agent{ID: "agt_long", RunRetentionMS: new(time.Hour.Milliseconds())}
			if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), a); err != nil {
				t.Fatal(err)
			}
			w.mustEnded(t, text("a")) // it also opens the session
			r, _, _, err := w.runs.Create(t.Context(), actor(tenantID), a.ID, text("b"), meta)
			if err != nil {
				t.Fatal(err)
			}
			w.mustEnd(t, w.first(r.ID), completed("ok"))
			if _, err := w.catalog.DeleteAgent(t.Context(), actor(tenantID), a.ID); err != nil {
				t.Fatal(err)
			}

			time.Sleep(59 * time.Minute)
			synctest.Wait()
			if !w.there(t, r.ID) {
				t.Fatalf("with %v for the tenant, the run is gone before its hour is over", tenantPeriod)
			}

			time.Sleep(10 * time.Minute)
			synctest.Wait()
			if w.there(t, r.ID) {
				t.Errorf("with %v for the tenant, the run has outlived its hour", tenantPeriod)
			}
			for key := range w.all(t) {
				if strings.Contains(key, "/kept-retention/") {
					t.Errorf("the record %s has outlived the agent's last run", key)
				}
			}
		})
	}
}
