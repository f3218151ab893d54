package bill_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/negotiation"
)

type entry struct {
	t    event.Type
	body string
}

func failed(failure string) entry { return entry{event.RunFailed, `{"error":` + failure + `}`} }

func TestCompute(t *testing.T) {
	const fee, tokens = 1000, 7
	const (
		owed    = iota // the fee is due
		counted        // it only counts in the grant's budget
		waived
	)
	var (
		started     = entry{event.RunStarted, `{}`}
		moved       = entry{event.RunStarted, `{"moved":true}`}
		requested   = entry{event.ModelRequested, `{}`}
		answered    = entry{event.ModelCompleted, `{"status":"ok"}`}
		refused     = entry{event.ModelCompleted, `{"error":{"code":"quota_exceeded"}}`}
		unreachable = entry{event.ModelCompleted, `{"route":{},"error":{"code":"dependency_unavailable"}}`}
		stopped     = entry{event.ModelCompleted, `{"route":{},"error":{"code":"conflict"}}`}
		called      = entry{event.ToolCallRequested, `{}`}
		returned    = entry{event.ToolCallCompleted, `{"error":{"code":"conflict"}}`}
		unsent      = entry{event.ToolCallCompleted, `{"error":{"code":"dependency_unavailable","details":{"undelivered":true}}}`}
		late        = entry{event.ToolCallCompleted, `{"error":{"code":"timeout","details":{"cause":"limit"}}}`}
		childsTime  = failed(`{"code":"timeout","details":{"cause":"timeout_ms"}}`)
		rejected    = failed(`{"code":"invalid_request","details":{"cause":"input"}}`)
		asks        = entry{event.RunWaiting, `{"calls":[{"needs":"answer"}]}`}
		approval    = entry{event.RunWaiting, `{"calls":[{"needs":"approval"}]}`}
		canceled    = entry{event.RunCanceled, `{}`}
		timeout     = failed(`{"code":"timeout","message":"The run did not end within its 5 ms.","details":{"timeout_ms":5}}`)
		abandoned   = entry{event.RunFailed, strings.Replace(timeout.body, "{", `{"unreachable":true,`, 1)}
		steps       = failed(`{"code":"step_limit"}`)
		schema      = failed(`{"code":"internal_error","details":{"reason":"output_schema"}}`)
		noTokens    = failed(`{"code":"quota_exceeded","details":{"reason":"run_limit","quota":"max_tokens"}}`)
		noMoney     = failed(`{"code":"quota_exceeded","details":{"reason":"run_limit","quota":"max_cost_usd"}}`)
		all         = bill.Buyer{Steps: true, Time: true, Wait: true, Tokens: true, Cost: true, Schema: true, Cancel: true}
	)
	for name, c := range map[string]struct {
		events []entry
		buyer  bill.Buyer
		want   int
	}{
		"completed":                   {[]entry{{event.RunCompleted, `{}`}}, bill.Buyer{}, owed},
		"canceled before any work":    {[]entry{canceled}, all, waived},
		"canceled in a model call":    {[]entry{stopped, canceled}, all, owed},
		"canceled without a backend":  {[]entry{unreachable, canceled}, all, waived},
		"canceled in a tool call":     {[]entry{called, returned, canceled}, all, owed},
		"canceled by the seller":      {[]entry{answered, canceled}, bill.Buyer{}, waived},
		"buyer's steps":               {[]entry{answered, steps}, bill.Buyer{Steps: true}, owed},
		"seller's steps":              {[]entry{answered, steps}, bill.Buyer{Time: true}, counted},
		"buyer's time":                {[]entry{answered, timeout}, bill.Buyer{Time: true}, owed},
		"seller's time":               {[]entry{answered, timeout}, bill.Buyer{Wait: true}, counted},
		"buyer's wait":                {[]entry{answered, approval, timeout}, bill.Buyer{Wait: true}, owed},
		"unanswered question":         {[]entry{answered, asks, timeout}, bill.Buyer{}, owed},
		"buyer's approval":            {[]entry{answered, approval, timeout}, bill.Buyer{Approvals: true}, owed},
		"seller's approval":           {[]entry{answered, approval, timeout}, bill.Buyer{}, counted},
		"time after a wait":           {[]entry{answered, asks, started, timeout}, all, owed},
		"time after a crash":          {[]entry{answered, started, timeout}, all, waived},
		"time during a crash":         {[]entry{answered, requested, timeout}, all, waived},
		"tokens after a crash":        {[]entry{answered, started, noTokens}, all, waived},
		"time after a move":           {[]entry{answered, moved, timeout}, all, counted},
		"streamed text after a move":  {[]entry{answered, moved, timeout}, bill.Buyer{Time: true, Streamed: true}, owed},
		"tokens after a move":         {[]entry{answered, moved, noTokens}, all, owed},
		"buyer's tokens":              {[]entry{answered, noTokens}, bill.Buyer{Tokens: true}, owed},
		"buyer's money":               {[]entry{answered, noMoney}, bill.Buyer{Cost: true}, owed},
		"limit before the first call": {[]entry{refused, noMoney}, all, waived},
		"cap":                         {[]entry{answered, noMoney}, bill.Buyer{Tokens: true}, counted},
		"buyer's schema":              {[]entry{answered, schema}, bill.Buyer{Schema: true}, owed},
		"steps for corrections":       {[]entry{{event.ModelCompleted, `{"output":{}}`}, steps}, bill.Buyer{Schema: true}, owed},
		"seller's schema":             {[]entry{answered, schema}, bill.Buyer{}, counted},
		"buyer's input":               {[]entry{called, returned, rejected}, bill.Buyer{}, owed},
		"input that was never sent":   {[]entry{called, unsent, rejected}, all, waived},
		"unmarked failure":            {[]entry{called, returned, failed(`{"code":"invalid_request"}`)}, all, waived},
		"canceled before a delivery":  {[]entry{called, unsent, canceled}, all, waived},
		"time in a tool call":         {[]entry{called, returned, timeout}, all, owed},
		"time without a worker":       {[]entry{answered, called, returned, abandoned}, all, waived},
		"time without a connection":   {[]entry{answered, called, unsent, timeout}, all, waived},
		"time without a model":        {[]entry{answered, unreachable, stopped, timeout}, all, waived},
		"time at a supplier":          {[]entry{called, late, timeout}, all, counted},
		"buyer's time in a child":     {[]entry{called, returned, childsTime}, all, owed},
		"seller's time in a child":    {[]entry{called, returned, childsTime}, bill.Buyer{}, counted},
		"time after a recovery":       {[]entry{unreachable, answered, timeout}, all, owed},
		"tool's own timeout": {
			[]entry{called, returned, failed(`{"code":"timeout","details":{"timeout_ms":5}}`)}, all, waived,
		},
		"rejection at an earlier supplier": {
			[]entry{called, returned, {event.RunFailed, `{"error":{"code":"invalid_request"},"fee_due":true}`}}, all, owed,
		},
		"seller's failure": {[]entry{answered, failed(`{"code":"internal_error"}`)}, all, waived},
		"seller's budget":  {[]entry{answered, failed(`{"code":"quota_exceeded"}`)}, all, counted},
		"reserved budget":  {[]entry{answered, failed(`{"code":"rate_limited","details":{"limit":"budget"}}`)}, all, counted},
		"vendor's filter": {
			[]entry{answered, failed(`{"code":"invalid_request","details":{"reason":"content_filter"}}`)}, all, counted,
		},
		"supplier's steps": {
			[]entry{answered, {event.RunFailed, `{"error":{"code":"step_limit"},"fee_due":false}`}}, all, counted,
		},
		"malformed end": {[]entry{answered, {event.RunFailed, `{"error":5`}}, all, waived},
	} {
		j := bill.Journal{InputTokens: 3, OutputTokens: 2}
		for _, e := range append([]entry{started}, c.events...) {
			j.Add("initech.progress", []byte(`{}`)) // an event of an unknown type must change no bill
			j.Add(e.t, []byte(e.body))
		}
		want := map[int]bill.Bill{
			owed:    {Charge: bill.Charge{Amount: fee + tokens, FeeDue: true}, Counted: fee + tokens},
			counted: {Charge: bill.Charge{Amount: tokens}, Counted: fee + tokens},
			waived:  {Charge: bill.Charge{Amount: tokens}, Counted: tokens},
		}[c.want]
		price := bill.Price{Terms: negotiation.Terms{Fee: fee, Input: 1e6, Output: 2e6, Cap: 2 * fee}, Limit: 2 * fee}
		if got := bill.Compute(&j, price, c.buyer); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestPrice_Charge(t *testing.T) {
	terms := negotiation.Terms{Fee: 10, Output: 1e6, Cap: 20}
	for _, c := range []struct {
		limit  negotiation.Amount
		output int64
		want   bill.Charge
	}{
		{20, 10, bill.Charge{Amount: 20, FeeDue: true}},
		{30, 11, bill.Charge{Amount: 20, FeeDue: true, Capped: true}},
		{15, 10, bill.Charge{Amount: 15, FeeDue: true, Capped: true}},
		{20, 1 << 62, bill.Charge{Amount: 20, FeeDue: true, Capped: true}},
	} {
		if got := (bill.Price{Terms: terms, Limit: c.limit}).Charge(0, c.output, true); got != c.want {
			t.Errorf("%d tokens under a limit of %d: got %+v, want %+v", c.output, c.limit, got, c.want)
		}
	}
}

// A buyer that stops each call before its first token would otherwise spend the host's money without limit.
func TestCompute_StoppedCall(t *testing.T) {
	price := bill.Price{Terms: negotiation.Terms{Input: 1_000_000, Cap: 1_000_000}, Limit: 1_000_000}
	for _, byBuyer := range []bool{true, false} {
		j := bill.Journal{Estimated: bill.Tokens{Input: 500}}
		j.Add(event.ModelCompleted, []byte(`{"route":{},"error":{"code":"conflict"}}`))
		j.Add(event.RunCanceled, []byte(`{}`))
		want := negotiation.Amount(0)
		if byBuyer {
			want = 500
		}
		if b := bill.Compute(&j, price, bill.Buyer{Cancel: byBuyer}); b.Amount != 0 || b.Counted != want {
			t.Errorf("canceled by the buyer: %v; %+v, want nothing owed and %d counted", byBuyer, b, want)
		}
	}
}

// Input that no backend reports is free, so only the grant's budget bounds it.
func TestCompute_UnreportedInput(t *testing.T) {
	price := bill.Price{Terms: negotiation.Terms{Input: 1_000_000, Cap: 1_000_000}, Limit: 1_000_000}
	for reported, want := range map[int64]negotiation.Amount{0: 500, 20: 20} {
		j := bill.Journal{InputTokens: reported, OutputTokens: 1, Estimated: bill.Tokens{Input: 500}}
		j.Add(event.RunCompleted, []byte(`{}`))
		if got := bill.Compute(&j, price, bill.Buyer{}).Counted; got != want {
			t.Errorf("%d reported tokens: got %d counted, want %d", reported, got, want)
		}
	}
}

// A sale whose record lacks the feature buyer_faults keeps the rules of its admission.
func TestCompute_ByCode(t *testing.T) {
	price := bill.Price{Terms: negotiation.Terms{Fee: 10, Cap: 10}, Limit: 10}
	for _, end := range []string{
		`{"error":{"code":"invalid_request"}}`,
		`{"error":{"code":"timeout","message":"The run did not end within its 5 ms."},"unreachable":true}`,
	} {
		for _, byCode := range []bool{true, false} {
			j := bill.Journal{ByCode: byCode}
			j.Add(event.ToolCallRequested, []byte(`{}`))
			j.Add(event.ToolCallCompleted, []byte(`{"error":{"code":"conflict"}}`))
			j.Add(event.RunFailed, []byte(end))
			if got := bill.Compute(&j, price, bill.Buyer{Time: true}).FeeDue; got != byCode {
				t.Errorf("%s by code %v: got a fee %v, want %v", end, byCode, got, byCode)
			}
		}
	}
}
