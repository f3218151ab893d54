//go:build simulation

package lifecycle_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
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
		// An earlier release doesn't record when it connected the database, so any run may be missing.
		editStore(w, func(tx storage.Tx) { tx.Delete("feed-gap") })

		wantWarning(w, leaving, false, false)
		wantWarning(w, leaving, true, true)
		wantWarning(w, staying, true, false) // it has no runs
	}, "offers are changed")}
	runCase(t, p)
}
