package run

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// MaxMoves is how often a run moves to another member because its own can't reach a model or a tool.
const MaxMoves = 2

// UnsentCall is a tool call that is open in the journal, but has certainly not reached its tool.
type UnsentCall struct {
	ID     string `json:"tool_call_id"`
	ToolID string `json:"tool_id"`
	StepID string `json:"step_id"`
	SpanID string `json:"span_id"`
}

// EndedUnsent returns the error of an UnsentCall whose run ends.
func EndedUnsent() *payload.Error {
	return new(payload.ErrorOf(fault.New(fault.Unavailable,
		"The tool could not be reached, and the run ended before another member of the cluster could make the call.").
		With(payload.DetailUndelivered, true)))
}
