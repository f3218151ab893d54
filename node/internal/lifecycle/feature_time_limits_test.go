//go:build simulation

package lifecycle_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// A customer's runs adopt the time limit of the seller's agent. Whatever happens to nodes, such a run
// doesn't time out before that limit, and doesn't outlast it.
var _ = register(feature{
	name:     "time_limits",
	counters: []string{"adopted time limits"},
	setup:    func(*draw) step { return newStep(sellPatientAgent, "a customer buys an agent with a long time limit") },
	actions:  []action{{1, buyPatientRun}},
	windDown: awaitPatientRuns,
	atRest:   checkAdoptedLimits,
})

const (
	patientSellerID = shopID + "_patient"
	patientBuyerID  = shopID + "_unhurried"
	patientAgentID  = "agt_patient"
	patientLimit    = 200 * time.Second
)

type patientSales struct {
	customer *client.Client
	runIDs   []string
}

func sellPatientAgent(w *world) {
	o := w.orgs[0]

	_, err := o.addTenant(patientSellerID).PutAgent(w.ctx(), patientAgentID, client.Agent{
		ModelRef: "builtin/echo-1", RunDefaults: fmt.Appendf(nil, `{"timeout_ms":%d}`, patientLimit.Milliseconds()),
	})
	w.must(err)

	_, access, err := o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
		TenantID: patientSellerID, AgentID: patientAgentID, CustomerID: patientBuyerID, Terms: &client.Terms{},
	})
	w.must(err)
	stateOf[patientSales](w).customer = o.client(access.Secret)
}

func buyPatientRun(d *draw) step {
	text := "/wait " + oneOf(d, "2s", "2s", "10s", "185s", "230s") + "\n/say done"

	return newStep(func(w *world) {
		create := client.RunCreate{Input: client.Text{Type: "text", Text: text}}
		sales := stateOf[patientSales](w)

		created, err := sales.customer.CreateRun(w.ctx(), patientAgentID, create)
		if w.accepted(err) {
			sales.runIDs = append(sales.runIDs, created.ID)
		}
	}, "buy %q without a timeout", text)
}

func awaitPatientRuns(w *world) bool {
	open := stateOf[shop](w).open
	return !slices.ContainsFunc(stateOf[patientSales](w).runIDs, func(runID string) bool {
		return open[patientSellerID+"/"+runID] || open[patientBuyerID+"/"+runID]
	})
}

func checkAdoptedLimits(w *world) {
	sales := stateOf[patientSales](w)
	for _, runID := range sales.runIDs {
		r, err := sales.customer.GetRun(w.ctx(), runID)
		if !w.accepted(err) || r.StartedAt == nil {
			continue
		}
		w.tally["adopted time limits"]++

		if r.Options.TimeoutMS != patientLimit.Milliseconds() || r.CompletedAt == nil {
			w.violate("a customer's run adopts its agent's limit, and ends", "got %s, want a limit of %v", toJSON(r), patientLimit)
			return
		}

		took := r.CompletedAt.Sub(r.CreatedAt)
		timedOut := r.Error != nil && r.Error.Code == "timeout"
		if timedOut && took < patientLimit-time.Second {
			w.violate("a run gets the time that it has adopted", "%s: got a timeout after %v, want %v", runID, took, patientLimit)
		}
		if r.Status == "completed" && r.CompletedAt.After(r.Deadline.Add(time.Second)) {
			w.violate("no run completes after its adopted deadline", "%s took %v, want at most %v", runID, took, patientLimit)
		}
	}
}
