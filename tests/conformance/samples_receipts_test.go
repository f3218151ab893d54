package conformance_test

import (
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// receipted sends a run of the seeded tenant to globex, and returns a request about it once its
// receipt is countersigned.
func (w *world) receipted() request {
	d := suite.Shared(w.t)
	seeded := d.Client(d.Key(w.t, "tnt_demo", "tenant_admin"))
	runID := seeded.Ask(w.t, "agt_globex_summarizer_v1", "hello")
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		return seeded.Do(w.t, "GET", "/v1/runs/"+runID+"/receipt", nil).Str("receipt.state") == "agreed"
	}) {
		w.t.Fatalf("the run %s gets no receipt", runID)
	}
	return request{as: seeded, params: map[string]string{"run_id": runID}}
}

func receiptSamples() map[string]sample {
	return map[string]sample{
		"GET /v1/runs/{run_id}/receipt": func(w *world) request {
			r := w.receipted()
			r.query = "content=true"
			return r
		},
		"GET /v1/federation/receipts": func(w *world) request { return request{as: w.receipted().as} },
		"GET /v1/federation/peerings/{peering_id}/statements": root(func(w *world) request {
			w.receipted()
			return request{params: map[string]string{"peering_id": w.peering}, query: "manifest=true"}
		}),
		"GET /v1/federation/statements": root(func(w *world) request {
			w.receipted()
			return request{}
		}),
		// No line is disputed here; tests/federation adjusts one.
		"PUT /v1/federation/peerings/{peering_id}/adjustments": root(expect(404, func(w *world) request {
			body := object{"ledger_id": "ldg_1", "page": 1, "position": 0, "amount": "0"}
			return request{params: map[string]string{"peering_id": w.peering}, body: body}
		})),
		"GET /v1/federation/peerings/{peering_id}/pages": root(func(w *world) request {
			w.receipted()
			ledger := w.Root.Want(w.t, 200, "GET", "/v1/federation/peerings/"+w.peering+"/statements", nil).Str("statements.0.statement.ledger")
			return request{params: map[string]string{"peering_id": w.peering}, query: "ledger_id=" + ledger}
		}),
	}
}
