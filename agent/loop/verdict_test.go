package loop_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
)

// The bill, the circuits of routes and the marks of offers each decide whose failure an error is. This file asks
// all of them about the errors in verdictRows.

const soldTool = "tool.sold"

// occurrence is an error, and where a journal has it.
type occurrence struct {
	// in is the event with the error. A model call's error then ends the run, unless the call is repeated. So
	// does a tool call's, as in an agent with only_tool.
	in  event.Type
	err *payload.Error

	called         bool // a backend has got the model call
	repeatedAtOnce bool
	lost           bool
	ending         bool // the run's cancel or deadline has stopped the call, and ends the run
	unreachable    bool
	defaultTimeout bool // the run's request has set no timeout

	providerKind string
}

// verdicts are the columns of the table.
type verdicts struct {
	// bill is for a run whose model has answered once: "fee", "counted" in the grant's budget only, or "free".
	bill string
	// circuit lists the targets whose circuit counts the run: "local" and "seller".
	circuit string
	// replacement is "given up" at the model call, "replaced" after the run has failed, or "".
	replacement string
	// mark lists who sees the offer as unavailable: the "buyer", another "tenant" of its organisation, another
	// "organisation", and the buyer after three such runs ("streak").
	mark string
}

func (o occurrence) endsRun() bool { return !o.repeatedAtOnce && !o.ending }

func (o occurrence) endAtSeller() *payload.Error {
	if o.in == event.ToolCallCompleted {
		return loop.ForPartner(o.err, soldTool)
	}
	return loop.ForPartner(o.err, "")
}

// body returns the payload of an event with an error.
func (o occurrence) body(t *testing.T, in event.Type, e *payload.Error) []byte {
	fields := struct {
		Error       *payload.Error `json:"error"`
		Route       *struct{}      `json:"route,omitempty"`
		RetryInMS   *int64         `json:"retry_in_ms,omitempty"`
		Lost        bool           `json:"lost,omitempty"`
		ToolID      string         `json:"tool_id"`
		Unreachable bool           `json:"unreachable,omitempty"`
	}{Error: e, ToolID: soldTool, Unreachable: o.unreachable}

	if in == event.ModelCompleted {
		fields.Lost = o.lost
		if o.called {
			fields.Route = new(struct{})
		}
		if o.repeatedAtOnce {
			fields.RetryInMS = new(int64)
		}
	}

	raw, err := json.Marshal(fields)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// forBuyer returns an error as the seller passes it on.
func forBuyer(e *payload.Error) *payload.Error {
	own := &fault.Error{Code: e.Code, Message: string(e.Message), Details: e.Details}
	return new(payload.ErrorOf(event.ErrorForPeer(own, "globex")))
}

func (o occurrence) bill(t *testing.T) string {
	var j bill.Journal
	j.Add(event.RunStarted, []byte(`{}`))
	j.Add(event.ModelCompleted, []byte(`{}`))

	if o.in != event.RunFailed {
		j.Add(o.in, o.body(t, o.in, o.err))
	}

	switch {
	case o.ending:
		j.Add(event.RunCanceled, []byte(`{}`))
	case o.repeatedAtOnce:
		j.Add(event.RunCompleted, []byte(`{}`))
	default:
		j.Add(event.RunFailed, o.body(t, event.RunFailed, o.endAtSeller()))
	}

	const fee = 1000
	price := bill.Price{Terms: negotiation.Terms{Fee: fee, Cap: fee}, Limit: fee}
	buyer := bill.Buyer{Steps: true, Time: !o.defaultTimeout, Tokens: true, Cost: true, Schema: true, Cancel: true}

	switch b := bill.Compute(&j, price, buyer); {
	case b.FeeDue:
		return "fee"
	case b.Counted > 0:
		return "counted"
	}
	return "free"
}

// blames returns whether a model call, and whether the end of the run, counts as the executor's failure.
func (o occurrence) blames(t *testing.T, local bool) (call, end bool) {
	blame := run.Blame{Local: local}
	callError, endError := o.err, o.err

	if !local {
		callError, endError = forBuyer(o.err), forBuyer(o.endAtSeller())
	}
	if !local && o.defaultTimeout {
		blame.TimeoutBelowMS = 1 << 62
	}

	call = o.in != event.RunFailed && blame.OnExecutor(o.in, o.body(t, o.in, callError))
	end = o.endsRun() && blame.OnExecutor(event.RunFailed, o.body(t, event.RunFailed, endError))
	return call, end
}

func (o occurrence) mark(t *testing.T) string {
	origin := &run.Origin{PeeringID: "prg_acme", Organization: "acme", TenantID: "tnt_a"}
	found := query.EvidenceOf(o.in, o.body(t, o.in, o.err), query.Circumstances{Ending: o.ending})

	var marked []string
	for _, buyer := range []struct{ name, peeringID, buyerID string }{
		{"buyer", "prg_acme", "acme/tnt_a"}, {"tenant", "prg_acme", "acme/tnt_b"}, {"organisation", "prg_hooli", "hooli/tnt_a"},
	} {
		if (query.Purchase{PeeringID: buyer.peeringID, BuyerID: buyer.buyerID}).Among(found.Marks, origin) {
			marked = append(marked, buyer.name)
		}
	}

	if found.Unanswered {
		marked = append(marked, "streak")
	}
	return strings.Join(marked, " ")
}

func (o occurrence) verdicts(t *testing.T) verdicts {
	v := verdicts{bill: o.bill(t), mark: o.mark(t)}

	var circuits []string
	if call, end := o.blames(t, true); call || end {
		circuits = append(circuits, "local")
	}

	call, end := o.blames(t, false)
	if call || end {
		circuits = append(circuits, "seller")
	}
	v.circuit = strings.Join(circuits, " ")

	switch {
	case call:
		v.replacement = "given up"
	case end:
		v.replacement = "replaced"
	}
	return v
}

// Requirements: P5.
func TestVerdicts(t *testing.T) {
	for _, row := range verdictRows(t) {
		if got := row.verdicts(t); got != row.want {
			t.Errorf("%s (%s): got %q, want %q", row.name, row.in, got, row.want)
		}
	}
}
