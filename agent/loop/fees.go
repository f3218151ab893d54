package loop

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
)

// This file marks the failures of tools whose cause depends on the feature refined_fees.

// toolFailure returns the error of a tool call for the journal. In a partner's run whose record
// lacks the feature, every refusal by an HTTP tool is a rejection of the input.
func (p *Plan) toolFailure(err error) *payload.Error {
	e := rejection(err)

	everyRefusal := p.ForPartner && !p.RefinedFees
	if everyRefusal && e.Code == fault.InvalidRequest && tool.RefusesCall(httpStatus(e)) {
		return e.With(payload.DetailCause, payload.CauseInput)
	}
	return e
}

// markRefusal returns the error that ends a partner's run. If the agent's only tool has refused the
// call without blaming the input, the error counts as a limit of the seller: the run is free, but the
// grant's budget bounds how often a buyer can have the tool called.
func (s *State) markRefusal(e *payload.Error) *payload.Error {
	if !s.plan.RefinedFees || s.plan.OnlyCall == nil {
		return e
	}

	t := s.allowed(s.plan.OnlyCall.ToolID)
	if t == nil || t.Kind == agent.KindAgent { // a child run has marked its own failure
		return e
	}

	if e.Cause() != "" || !refusedByTool(e) {
		return e
	}
	return e.With(payload.DetailCause, payload.CauseLimit)
}

// refusedByTool reports whether a tool has received a call, and has refused it for another reason
// than an outage or the seller's credentials.
func refusedByTool(e *payload.Error) bool {
	refused := e.Code == fault.InvalidRequest || e.Code == fault.NotFound || e.Code == fault.PayloadTooLarge
	if !refused || e.Undelivered() {
		return false
	}

	if status := httpStatus(e); status != 0 {
		return tool.RefusesCall(status)
	}

	workersCode, _ := e.Details["code"].(string)
	return fault.Code(workersCode) != fault.Unauthorized && fault.Code(workersCode) != fault.Forbidden
}

// httpStatus returns the status with which a tool has responded, or 0.
func httpStatus(e *payload.Error) int {
	switch status := e.Details["status"].(type) {
	case int:
		return status
	case float64: // it was read from the journal
		return int(status)
	}
	return 0
}
