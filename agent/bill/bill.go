package bill

import (
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Price is the terms of one run, and the most that it may cost.
type Price struct {
	Terms negotiation.Terms  `json:"terms"`
	Limit negotiation.Amount `json:"limit"`
}

// Charge is the amount of a run, and how it came about.
type Charge struct {
	Amount negotiation.Amount `json:"amount"`
	// FeeDue says that Amount includes the fee, and Capped that the cap or the limit has cut it.
	FeeDue bool `json:"fee_due,omitempty"`
	Capped bool `json:"capped,omitempty"`
}

// Charge returns the price of so many tokens, and of the fee if that is due.
func (p Price) Charge(inputTokens, outputTokens int64, feeDue bool) Charge {
	uncapped := p.Terms
	uncapped.Cap = negotiation.MaxAmount + 1
	full := uncapped.Charge(inputTokens, outputTokens, feeDue)
	amount := min(full, p.Terms.Cap, p.Limit)
	return Charge{Amount: amount, FeeDue: feeDue, Capped: amount < full}
}

// Buyer says which of the things that can end a run are the buyer's. All others are the seller's.
type Buyer struct {
	// These are set for each limit that the buyer has set below the seller's.
	Steps  bool `json:"steps,omitempty"`
	Time   bool `json:"time,omitempty"`
	Wait   bool `json:"wait,omitempty"`
	Tokens bool `json:"tokens,omitempty"`
	Cost   bool `json:"cost,omitempty"`
	// Schema says that the output schema is the buyer's, and Approvals that it may approve calls.
	Schema    bool `json:"schema,omitempty"`
	Approvals bool `json:"approvals,omitempty"`
	// Cancel says that the buyer has canceled the run.
	Cancel bool `json:"cancel,omitempty"`
	// Expired says that the cancel came at a deadline that the buyer hasn't chosen.
	Expired bool `json:"-"`
	// Streamed says that the buyer gets the model's text as it is generated. Once there is any, no limit
	// waives the fee: the buyer could ask for its answer, and then for work until the limit.
	Streamed bool `json:"streamed,omitempty"`
}

// Bill is what a run that has ended costs its buyer.
type Bill struct {
	Charge
	// Counted is what the run counts in the buyer's budget at the seller. It includes a fee that is
	// waived because of a limit of the seller, and the tokens of a call that was stopped before its
	// answer. Otherwise the buyer could have any amount of work for free.
	Counted negotiation.Amount
}

// Compute returns the bill of a run that has ended: its tokens, plus the fee once work has begun,
// unless the seller's fault or limit has ended the run.
func Compute(j *Journal, p Price, b Buyer) Bill {
	cause := j.cause(b)
	if cause == sellerLimit && b.Streamed && j.releasedText() {
		cause = buyer
	}
	begun := j.begun() || j.end == event.RunCompleted
	counted := Tokens{j.InputTokens, j.OutputTokens}
	// The host pays for a call that was stopped, or whose usage is unknown. In a completed run with
	// reported usage, estimates are of the host's own failures.
	if cause != sellerFault && (j.end != event.RunCompleted || j.InputTokens == 0 || j.OutputTokens == 0) {
		counted = Tokens{max(counted.Input, j.Estimated.Input), max(counted.Output, j.Estimated.Output)}
	}
	return Bill{
		Charge:  p.Charge(j.InputTokens, j.OutputTokens, begun && cause == buyer),
		Counted: p.Charge(counted.Input, counted.Output, begun && cause != sellerFault).Amount,
	}
}

// cause is what has ended a run.
type cause int

const (
	buyer cause = iota // its answer, its cancel, its limit or its input
	sellerLimit
	sellerFault
)

func limitOf(isBuyers bool) cause {
	if isBuyers {
		return buyer
	}
	return sellerLimit
}

func (j *Journal) cause(b Buyer) cause {
	c := sellerFault
	switch {
	case j.end == event.RunCompleted:
		return buyer
	case j.end == event.RunCanceled && b.Cancel:
		c = limitOf(!b.Expired || j.unanswered(b))
	case j.end == event.RunFailed && j.failure != nil:
		c = j.causeOf(j.failure, b)
	}
	undecided := j.Undecided || j.childLimited && j.failure != nil && j.failure.RunTimedOut()
	if j.waived || undecided && !j.ByCode && !j.unanswered(b) { // only the supplier knows whose limit it was
		return max(c, sellerLimit)
	}
	return c
}

// causeOf returns the cause of a failure. It is the seller's unless the error names a limit, or the code
// that has raised it has marked it.
func (j *Journal) causeOf(e *payload.Error, b Buyer) cause {
	reason, marked := e.Details["reason"], markOf(e)
	switch {
	case j.interrupted && (e.RunTimedOut() || marked == quota.MaxTokens), e.RunTimedOut() && j.stalled() && !j.unanswered(b):
		return sellerFault // its failure has used up the time or the tokens
	case j.moved && e.RunTimedOut() && !j.unanswered(b):
		return sellerLimit // the move has cost time, but a buyer can provoke one
	case e.RunTimedOut():
		return limitOf(b.Time || j.waiting && (b.Wait || j.unanswered(b)))
	case marked == payload.CauseTime:
		return limitOf(b.Time || b.Wait)
	case e.Code == fault.StepLimit:
		return limitOf(b.Steps || j.answered && b.Schema)
	case reason == "output_schema":
		return limitOf(b.Schema)
	case reason == "content_filter" || reason == "model_refusal" || reason == "empty_answer":
		return sellerLimit
	case e.Code == fault.RateLimited && e.Details["limit"] == quota.ReservedLimit:
		return sellerLimit
	case marked == payload.CauseInput, j.ByCode && (e.Code == fault.InvalidRequest || e.Code == fault.PayloadTooLarge):
		return buyer
	case marked != "" || e.Code == fault.QuotaExceeded || e.Code == fault.PolicyBlocked:
		return limitOf(marked == quota.MaxTokens && b.Tokens || marked == quota.MaxCost && b.Cost)
	}
	return sellerFault
}

func markOf(e *payload.Error) string {
	if name, _ := e.Details["quota"].(string); e.Details["reason"] == quota.ReasonRunLimit {
		return name
	}
	return e.Cause()
}

// CauseOf returns the payload.DetailCause for the call of a child run that has failed with e, or "" if
// that is the host's failure. feeDue says that a supplier has charged for the run.
func CauseOf(e *payload.Error, feeDue bool) string {
	switch marked, c := markOf(e), (&Journal{ByCode: feeDue}).causeOf(e, Buyer{}); {
	case e.RunTimedOut():
		return payload.CauseTime
	case marked == quota.MaxTokens || marked == quota.MaxCost || marked == payload.CauseTime:
		return marked
	case c == buyer:
		return payload.CauseInput
	case c == sellerLimit || feeDue:
		return payload.CauseLimit
	}
	return ""
}
