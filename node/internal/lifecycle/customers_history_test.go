//go:build simulation

package lifecycle_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// Without it, an offer could silently make retention delete a customer's runs that the database lacks.
func TestCustomers_FollowRetentionWarnsOfUncopiedRuns(t *testing.T) {
	wantWarning := func(w *world, patient int, follow, want bool) {
		var answer client.Answer
		_, err := w.orgs[0].operator.With(client.Call{Answer: &answer}).AddOffer(w.ctx(), client.NewOffer{
			TenantID: clinicID, AgentID: briefAgent, CustomerID: patientID(patient), FollowRetention: &follow,
		})
		w.must(err)

		if got := strings.Join(answer.Warnings(), " "); strings.Contains(got, "--postgres-backfill") != want {
			w.t.Errorf("patient %d, follow %v: got the warnings %q, want a warning about the copy: %v", patient, follow, got, want)
		}
	}

	avoidRaceDetectorCrash(t)
	p := drawPlan(1, []string{"erasure"})
	p.plainCopy = true
	p.steps = []step{newStep(func(w *world) {
		db := &w.orgs[0].database
		db.mu.Lock()
		db.downUntil = time.Now().Add(30 * time.Second)
		db.mu.Unlock()

		visit(w, leaving, briefAgent, "/say done")
		w.pass(25 * time.Second)

		wantWarning(w, leaving, false, false)
		wantWarning(w, leaving, true, true)
		wantWarning(w, staying, true, false) // it has no runs
	}, "offers are changed during an outage of the database")}
	runCase(t, p)
}
