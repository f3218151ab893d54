package loop

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
)

// The errors that the loop itself writes into a journal.

func timedOut(timeoutMS int64) *payload.Error {
	return errorOf(fault.New(fault.Timeout,
		"The run did not end within its %d ms; give it more time with run_options.timeout_ms.", timeoutMS).
		With("timeout_ms", timeoutMS))
}

func stepLimit(maxSteps int) *payload.Error {
	return errorOf(fault.New(fault.StepLimit,
		"The run took all of its %d steps without an answer; allow more with run_options.max_steps.", maxSteps).
		With("max_steps", maxSteps))
}

func lostWorker() *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The node that had asked the model stopped before the answer was recorded.").
		With("service", "worker"))
}

func unknownOutcome(why string) *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The call was begun, and its outcome is unknown. %s %s", tool.CheckFirst, why).Unknown())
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

// blameSetup returns the error of a partner's run. If the agent lacks its model, ruleset or only tool,
// the partner's request was right, and this organisation is unavailable.
func blameSetup(e *payload.Error) *payload.Error {
	if !e.LacksSetup() && e.Details["reason"] != unknownTool {
		return e
	}
	cause, _, _ := strings.Cut(strings.TrimSuffix(string(e.Message), "."), ";") // the advice isn't for the partner
	return errorOf(fault.New(fault.Unavailable, "The agent is unavailable until its organisation has set it up. %s.", cause).
		With("reason", payload.ReasonNotSetUp))
}
