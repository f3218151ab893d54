//go:build simulation

package lifecycle_test

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// A customer's runs adopt the time limit of the seller's agent. Whatever happens to nodes, such a run
// doesn't time out before that limit, and doesn't outlast it.
var _ = register(feature{
	name:     "time_limits",
	counters: []string{"adopted time limits"},
	setup:    func(*draw) step { return newStep(sellPatientAgent, "a customer buys an agent with a long time limit") },
	actions:  []action{{1, buyPatientRun}},
	onEvent:  checkEarlyTimeout,
	check:    checkAdoptedDeadlines,
})

const (
	patientAgentID = "agt_patient"
	patientLimit   = 200 * time.Second
)

type patientSales struct {
	customer *client.Client
	adopted  map[*modelRun]time.Time // when each open run was extended
}

func sellPatientAgent(w *world) {
	const tenantID = "tnt_patient"
	o := w.orgs[0]

	_, err := o.addTenant(tenantID).PutAgent(w.ctx(), patientAgentID, client.Agent{
		ModelRef: "builtin/echo-1", RunDefaults: fmt.Appendf(nil, `{"timeout_ms":%d}`, patientLimit.Milliseconds()),
	})
	w.must(err)

	_, access, err := o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
		TenantID: tenantID, AgentID: patientAgentID, CustomerID: "tnt_unhurried",
	})
	w.must(err)
	stateOf[patientSales](w).customer = o.client(access.Secret)
}

func buyPatientRun(d *draw) step {
	text := "/wait " + oneOf(d, "2s", "2s", "10s", "185s", "230s") + "\n/say done"

	return newStep(func(w *world) {
		create := client.RunCreate{Input: client.Text{Type: "text", Text: text}}
		_, err := stateOf[patientSales](w).customer.CreateRun(w.ctx(), patientAgentID, create)
		w.accepted(err)
	}, "buy %q without a timeout", text)
}

func checkEarlyTimeout(w *world, r *modelRun, e *journalEvent) {
	sales := stateOf[patientSales](w)
	if e.Type == event.RunExtended && e.AgentID == patientAgentID {
		w.tally["adopted time limits"]++
		put(&sales.adopted, r, e.time)
	}

	if _, adopted := sales.adopted[r]; !adopted || !e.Type.Final() {
		return
	}
	delete(sales.adopted, r)

	took := e.time.Sub(r.created.time)
	if e.Payload.Error.Code == "timeout" && took < patientLimit-time.Second {
		w.violate("a run gets the time that it has adopted", "%v: got a timeout after %v, want %v", r, took, patientLimit)
	}
}

func checkAdoptedDeadlines(w *world) {
	for r, since := range stateOf[patientSales](w).adopted {
		if deadline := since.Add(patientLimit); w.late(deadline, grace+time.Second) {
			w.violate("a run ends by its adopted deadline", "%v is %v overdue", r, time.Since(deadline))
		}
	}
}
