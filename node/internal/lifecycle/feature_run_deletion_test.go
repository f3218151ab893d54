//go:build simulation

package lifecycle_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
)

// An insurer passes its users' claims on to an assessor in its cluster, and deletes one user, after which
// that user makes no more claims. The request ends, and is never reported as deleted while a marker remains.
// The other user loses nothing.
var _ = register(feature{
	name:     "run deletion",
	counters: []string{"deleted users", "runs kept beside a deletion"},
	started:  openInsurer,
	actions:  []action{{10, makeClaim}, {2, deleteClaimant}},
	flows: map[string]flowRule{"claim": func(_ *world, _ []int, at sink) bool {
		return at.org.index == 0 && (at.servesTenant(insurerID) || at.servesTenant(assessorID))
	}},
	windDown: awaitClaimantDeleted,
	atRest:   checkOtherClaims,
})

const (
	runDeletionInvariant = "a deletion removes all of its user's data, and no other"

	insurerID  = shopID + "_insurer" // see storedInShop
	assessorID = shopID + "_assessor"
)

type insurer struct {
	admin, assessor *client.Client
	// ordered is when the deletion was first tried, and accepted says that it was certainly stored.
	ordered        time.Time
	accepted, done bool
	kept           []string
}

func openInsurer(w *world) {
	s, o := stateOf[insurer](w), w.orgs[0]
	s.admin = o.addTenant(insurerID)
	s.assessor = o.addTenant(assessorID)

	var builtinOnly client.TenantUpdate
	builtinOnly.Entitlements.ModelBackendsAllowed = client.Some([]string{"builtin"})
	for _, tenantID := range []string{insurerID, assessorID} {
		_, err := o.operator.UpdateTenant(w.ctx(), tenantID, builtinOnly)
		w.must(err)
	}

	agent := client.Agent{Name: "Claims", ModelRef: "builtin/echo-1", MemoryOwner: "user", ToolIDs: []string{"tool.kv.put", "tool.ask"}}
	_, err := s.assessor.PutAgent(w.ctx(), "agt_assessor", agent)
	w.must(err)
	_, err = o.operator.AddOffer(w.ctx(), client.NewOffer{
		TenantID: assessorID, AgentID: "agt_assessor", Organization: id.LocalPeerings, PartnerTenantID: insurerID,
	})
	w.must(err)
	_, err = s.admin.UseOffer(w.ctx(), o.name, "agt_assessor", client.OfferUse{AsTool: "tool.assessor", NoRedact: true})
	w.must(err)

	agent.ToolIDs = append(agent.ToolIDs, "tool.assessor")
	_, err = s.admin.PutAgent(w.ctx(), "agt_claims", agent)
	w.must(err)

	submitClaim(w, leaving, "/say done")
}

func claimantID(user int) string { return fmt.Sprint("claimant-", user) }

func submitClaim(w *world, user int, ending string) {
	s := stateOf[insurer](w)
	if user == leaving && !s.ordered.IsZero() {
		user = staying
	}

	note := fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, mark("claim", user))
	created, err := s.admin.CreateRun(w.ctx(), "agt_claims", client.RunCreate{
		Input:   client.Text{Type: "text", Text: fmt.Sprintf("%s\n/call tool.assessor {\"text\":%[1]q}\n%s", note, ending)},
		Context: &client.RunContext{UserID: claimantID(user)}, Options: &client.RunOptions{TimeoutMS: 30_000, MaxWaitMS: 30_000},
	})
	if w.accepted(err) && user == staying {
		s.kept = append(s.kept, created.ID)
	}
}

func makeClaim(d *draw) step {
	user := oneOf(d, leaving, leaving, staying)
	ending := oneOf(d, "/say done", "/wait 5s", askPatient)
	return newStep(func(w *world) { submitClaim(w, user, ending) }, "%s makes a claim, which ends with %s", claimantID(user), ending)
}

func deleteClaimant(d *draw) step {
	if len(d.plan.steps) < stepsPerCase/2 {
		return instead(passTime(d))
	}
	return newStep(orderDeletion, "the insurer deletes a user")
}

// orderDeletion makes the request, or looks at its progress. The assessor approves what has arrived.
func orderDeletion(w *world) {
	s := stateOf[insurer](w)
	if s.ordered.IsZero() {
		s.ordered = time.Now()
	}

	result, err := s.admin.DeleteRuns(w.ctx(), client.DeletionOrder{UserID: claimantID(leaving), Confirm: !s.accepted})
	if !w.accepted(err) {
		return
	}
	s.accepted = true

	_, err = s.assessor.DeleteRuns(w.ctx(), client.DeletionOrder{Buyer: insurerID, Confirm: true})
	w.accepted(err)

	d := result.Deletions[0]
	s.done = d.Status == "deleted" && !slices.ContainsFunc(d.Peers, func(p client.DeletionPeer) bool { return p.Status != "deleted" })
	if !s.done {
		return
	}

	left := slices.Sorted(maps.Keys(w.orgs[0].recordsWith(mark("claim", leaving))))
	if len(left) > 0 {
		w.violate(runDeletionInvariant, "got %s, and its markers in %s", toJSON(d), strings.Join(left, ", "))
	}
}

func awaitClaimantDeleted(w *world) bool {
	s := stateOf[insurer](w)
	if s.admin == nil {
		return true
	}

	if !s.done {
		orderDeletion(w)
	}
	if !s.done && w.late(s.ordered, 30*time.Minute) {
		w.violate(runDeletionInvariant, "the request doesn't end")
	}
	return s.done && len(stateOf[shop](w).open) == 0
}

func checkOtherClaims(w *world) {
	s := stateOf[insurer](w)
	if s.admin == nil {
		return
	}

	w.tally["deleted users"]++
	for _, runID := range s.kept {
		if _, err := s.admin.GetRun(w.ctx(), runID); err != nil {
			w.violate(runDeletionInvariant, "the other user's %s: %v", runID, err)
		}
		w.tally["runs kept beside a deletion"]++
	}
}
