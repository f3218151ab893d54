package loop

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// The errors that the loop itself writes into a journal.

func (p *Plan) timedOut() *payload.Error {
	return errorOf(fault.RunTimedOut("%d ms timeout; %s.", p.TimeoutMS, p.LimitSources.TimeAdvice()).
		With("timeout_ms", p.TimeoutMS))
}

func (p *Plan) stepLimit() *payload.Error {
	return errorOf(fault.New(fault.StepLimit,
		"The run reached its limit of %d steps without an answer; %s.", p.MaxSteps, p.LimitSources.StepsAdvice()).
		With("max_steps", p.MaxSteps))
}

func lostWorker() *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The node stopped before the model's response was recorded.").
		With("service", payload.ServiceWorker))
}

func unknownOutcome(why string) *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The tool call was started, but its outcome is unknown. %s %s", tool.CheckFirst, why).
		With("service", payload.ServiceWorker).Unknown())
}

// errNoTool says why a tool isn't among those of the run.
func (p *Plan) errNoTool(toolID string) error {
	i := slices.IndexFunc(p.ToolsOmitted, func(o payload.OmittedTool) bool {
		return o.ToolID == toolID || strings.HasPrefix(toolID, o.ToolID+".") // a server stands for its tools
	})
	switch {
	case i < 0 || p.ToolsOmitted[i].Reason == tool.NotOfAgent:
		return fault.New(fault.Forbidden, "The agent has no tool %s; go on without it.", toolID)
	case p.ToolsOmitted[i].Reason == tool.Unknown:
		return fault.New(fault.Forbidden, "There is no tool %s; go on without it.", toolID).With("reason", unknownTool)
	}
	return fault.New(fault.Forbidden, "The run may not call %s; go on without it.", toolID)
}

const unknownTool = "unknown_tool"

// rejection returns err for the journal, marked as the caller's if it rejects an input: it is a
// fault.Invalid that doesn't name a part of a tool's definition, or has an outside agent's explanation.
func rejection(err error) *payload.Error {
	e := errorOf(err)
	field, _ := e.Details["field"].(string)
	if e.Code == fault.InvalidRequest && (field != "" && !strings.HasPrefix(field, "tool.") || e.Details[a2a.ForCaller] != nil) {
		return e.With(payload.DetailCause, payload.CauseInput)
	}
	return e
}

// forPartner returns the error of a partner's run. A code that asks to correct the request stays only if
// the request was at fault. Otherwise this organisation is unavailable.
func (p *Plan) forPartner(e *payload.Error) *payload.Error {
	ownToolsUnusable := e.Details["reason"] == model.ReasonNoTools && len(p.Client.Tools) == 0
	if e.LacksSetup() || e.Details["reason"] == unknownTool || ownToolsUnusable {
		cause := fault.WithoutAdvice(string(e.Message)) // the advice isn't for the partner
		return errorOf(fault.New(fault.Unavailable,
			"The agent is unavailable because of a configuration problem at the organisation that hosts it. %s.", cause).
			With("reason", payload.ReasonNotSetUp))
	}

	rejected := fault.IsBackendRejected(e.Code, string(e.Message))
	if p.PlainRequest && rejected && e.Cause() == "" && e.Details["reason"] == nil {
		return &payload.Error{Code: fault.Unavailable, Message: e.Message, Retryable: true, Details: e.Details}
	}
	misleading := []fault.Code{fault.InvalidRequest, fault.NotFound, fault.PayloadTooLarge, fault.Unauthorized}
	if p.OnlyCall == nil || e.Cause() != "" && e.Cause() != payload.CauseLimit || !slices.Contains(misleading, e.Code) {
		return e
	}
	hosts := *e
	if !e.Undelivered() && e.Details["status"] == nil { // the tool had taken the call
		hosts = *e.With("outcome", "unknown")
	}
	hosts.Code, hosts.Retryable = fault.Unavailable, !hosts.Uncertain()
	return &hosts
}
