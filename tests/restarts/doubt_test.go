package restarts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A run that times out while its node is down must say whether a payment is in doubt, because a
// retry would pay again.
//
// Requirements: A2.
func TestOutage_PaymentInDoubt(t *testing.T) {
	t.Parallel()
	const (
		timeout = 15 * time.Second
		grace   = 15 * time.Second // for which the store leaves an overdue run to its worker
	)

	o := newOffice(t)
	acme, globex := newCompany(t, o, "acme", 1), newCompany(t, o, "globex", 1)
	acme.buyFrom(t, globex)

	// The seller's agent waits for a child run of its own, which pays.
	globex.tenant.Want(t, 200, "PUT", "/v1/agents/"+sold,
		`{"agent":{"description":"Settles an order.","model_ref":"office/clerk","tool_ids":["tool.agt_clerk"]}}`)

	options := fmt.Sprintf(`"run_options":{"timeout_ms":%d}`, timeout.Milliseconds())

	sibling := acme.begin(t, 0, clerk, secondPayment, options)
	eventually(t, "the result of the first payment", func() bool {
		messages := acme.tenant.Want(t, 200, "GET", "/v1/runs/"+sibling.runID+"/context", nil)
		return strings.Contains(string(messages.Body), "paid")
	})

	inDoubt := map[string]job{
		"one payment":                acme.begin(t, 0, clerk, payment, options),
		"a payment with a sibling":   sibling,
		"the payment of a child run": acme.begin(t, 0, manager, payment, options),
	}
	inDoubt["a payment below a bought run"] = acme.begin(t, 0, broker, payment, options)
	certain := map[string]job{
		"a first model call":            acme.begin(t, 0, clerk, firstModelCall, options),
		"a model call after payment":    acme.begin(t, 0, clerk, secondModelCall, options),
		"the model call of a child run": acme.begin(t, 0, manager, firstModelCall, options),
	}

	acme.Nodes[0].Kill(t)
	pass(timeout + grace + time.Second)
	acme.start(t, 0)

	check := func(name string, j job, wantDoubt bool) {
		run := acme.awaitEnd(t, j.runID)
		doubt := run.Str("run.error.details.outcome") == "unknown"
		wantRetryable := !wantDoubt && name != "a model call after payment"

		if run.Str("run.error.code") != "timeout" || doubt != wantDoubt || run.At("run.error.retryable") != wantRetryable {
			t.Errorf("%s: got %v, want a timeout that is in doubt: %t", name, run.At("run.error"), wantDoubt)
		}
	}
	for name, j := range certain {
		check(name, j, false)
	}

	for name, j := range inDoubt {
		check(name, j, true)

		out := acme.command(t, acme.tenant.Key, "runs", "retry", j.runID)
		if out.Code == 0 || !strings.Contains(out.Stderr, "--yes-really") {
			t.Errorf("%s: runs retry: got %+v, want that it asks for --yes-really", name, out)
		}
	}
}
