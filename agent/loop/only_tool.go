package loop

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// planInput checks the run's input against the agent's input schema, which may have changed since
// the run was created. For an agent with only_tool it plans the one call.
func (w *worker) planInput(p *Plan, a *agent.Agent) error {
	schema := a.InputSchema
	if len(schema) == 0 && a.OnlyTool != "" && len(p.Tools) == 1 {
		schema = p.Tools[0].InputSchema
	}
	started := func(e event.Envelope) bool { return e.Type == event.RunStarted }
	if a.OnlyTool == "" && (len(schema) == 0 || slices.ContainsFunc(w.work.Journal, started)) {
		return nil
	}
	input, err := w.r.o.Tools.InputValue(schema, p.Input)
	if err != nil || a.OnlyTool == "" {
		return err
	}
	// No journal event plans this call, so every worker has to derive the same id. Partners choose
	// the ids of their runs, hence the tenant.
	sum := sha256.Sum256([]byte(w.work.TenantID + "/" + w.work.RunID))
	p.OnlyCall = &payload.ToolCall{CallID: fmt.Sprintf("%s%X", id.ToolCall, sum[:13]), ToolID: a.OnlyTool}
	p.OnlyCall.Arguments, p.OnlyCall.Unfit = arguments(input, MaxOutput)
	return nil
}

// foldOnlyOutput takes the outcome of an only_tool agent's call as the end of the run.
func (s *State) foldOnlyOutput(body *payload.ToolCallCompleted) {
	value := json.RawMessage(body.Output)
	var said string
	var onlyText bool // an outside agent has answered in words, which are the run's output
	if t := s.allowed(body.ToolID); t != nil && t.Card != nil && !body.Truncated {
		if said, onlyText = tool.A2AText(value); onlyText {
			value = json.RawMessage(said)
		}
	}
	switch {
	case body.Error != nil:
		s.fatal = body.Error
		return
	case len(s.plan.OutputSchema) > 0:
		if _, why := s.plan.valueOf(string(value)); why != "" {
			misfit := fault.New(fault.Internal, "The tool's output doesn't fit the run's output_schema: %s", why)
			s.fatal = new(payload.ErrorOf(misfit.With("reason", "output_schema")))
			return
		}
	}
	text, cut := tool.CutText(string(value), MaxOutput)
	s.answer = &payload.Output{Type: "text", Text: payload.Text(text), Truncated: cut || body.Truncated}
	if !s.plan.TextOnly && (!onlyText || len(s.plan.OutputSchema) > 0 && json.Valid(value)) &&
		!s.answer.Truncated && len(value) > 0 && tool.EncodedLen(text)+len(value) <= MaxOutput {
		s.answer.Type, s.answer.Value = "json", value
	}
}
