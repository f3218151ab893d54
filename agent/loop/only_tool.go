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
	"github.com/nexixai/agentos/model"
)

// planInput checks the run's input against the agent's input schema, which may have changed since
// the run was created. For an agent with only_tool it plans the one call.
func (w *worker) planInput(p *Plan, a *agent.Agent) error {
	schema := a.InputSchema
	if len(schema) == 0 && a.OnlyTool != "" && len(p.Tools) == 1 {
		schema = p.Tools[0].CallerSchema()
	}
	started := func(e event.Envelope) bool { return e.Type == event.RunStarted }
	if a.OnlyTool == "" && (len(schema) == 0 || slices.ContainsFunc(w.work.Journal, started)) {
		return nil
	}
	input, err := w.r.o.Tools.InputValue(schema, p.Input)
	if err != nil || a.OnlyTool == "" {
		return err
	}
	if err := w.planOnlyPolicy(p, input); err != nil {
		return err
	}
	if len(p.Tools) == 1 && len(p.Files) > 0 {
		if err := w.planFiles(p, slices.ContainsFunc(w.work.Journal, started)); err != nil {
			return err
		}
	}
	// No journal event plans this call, so every worker has to derive the same id. Partners choose
	// the ids of their runs, hence the tenant.
	sum := sha256.Sum256([]byte(w.work.TenantID + "/" + w.work.FirstRun().RunID))
	p.OnlyCall = &payload.ToolCall{CallID: fmt.Sprintf("%s%X", id.ToolCall, sum[:13]), ToolID: a.OnlyTool}
	p.OnlyCall.Arguments, p.OnlyCall.Unfit = arguments(input, MaxOutput)
	return nil
}

// planFiles refuses a run whose outside agent doesn't take its files, before anything is sent or charged.
// A child run has all files of its parent, so the others are left out instead.
func (w *worker) planFiles(p *Plan, started bool) error {
	check := func(files ...model.File) error { return w.r.o.Tools.CheckFiles(w.r.ctx, &p.Tools[0], files) }
	if w.work.Child {
		p.Files = slices.DeleteFunc(slices.Clone(p.Files), func(f model.File) bool { return fault.Is(check(f), fault.InvalidRequest) })
	}
	if started { // the message may be on its way
		return nil
	}
	return check(p.Files...)
}

// foldOnlyOutput takes the outcome of an only_tool agent's call as the end of the run.
func (s *State) foldOnlyOutput(body *payload.ToolCallCompleted) {
	t := s.allowed(body.ToolID)
	outside := t != nil && t.Card != nil
	if body.Error != nil {
		s.fatal = body.Error
		return
	}
	value, words, truncated := json.RawMessage(body.Output), false, body.Truncated
	readable := string(value)
	var files json.RawMessage
	if outside && !body.Truncated {
		result := tool.A2AResultOf(value)
		files, truncated = result.Files, result.Truncated
		value, words = s.plan.answerIn(&result, value)
		readable = result.Words
	}
	err := deniedOutput(s.plan.CheckOutput, value) // that of a tool worker or a child run
	if err == nil && readable != string(value) {
		err = deniedOutput(s.plan.CheckOutput, []byte(readable))
	}
	if err != nil {
		s.fatal = errorOf(err)
		return
	}
	if len(s.plan.OutputSchema) > 0 {
		answer, why := s.plan.answerOf(string(value), files, true)
		if why != "" {
			misfit := fault.New(fault.Internal, "The tool's output doesn't match the run's output_schema: %s", why)
			s.fatal = new(payload.ErrorOf(misfit.With("reason", "output_schema")))
			return
		}
		s.answer, answer.Truncated = answer, truncated
		return
	}
	room := MaxOutput - len(files)
	text, cut := tool.CutText(readable, room)
	s.answer = &payload.Output{Type: "text", Text: payload.Text(text), Truncated: cut || truncated, Artifacts: files}
	if !s.plan.TextOnly && !words && !s.answer.Truncated && len(value) > 0 && tool.EncodedLen(text)+len(value) <= room {
		s.answer.Type, s.answer.Value = "json", value
	}
}

// answerIn returns what an outside agent has answered: its only data part, its words, or else its whole
// output. An output schema may have been written for the last.
func (p *Plan) answerIn(r *tool.A2AResult, whole json.RawMessage) (answer []byte, words bool) {
	fits := func(value []byte) bool {
		if len(p.OutputSchema) == 0 {
			return false
		}
		_, why := p.answerOf(string(value), r.Files, true)
		return why == ""
	}
	if len(p.OutputSchema) > 0 {
		whole = r.Artifacts
	}

	switch {
	case r.Data != nil && fits(r.Data):
		return r.Data, false
	case r.Data == nil && r.Files == nil && !r.More:
		return []byte(r.Text), true
	case r.More || fits(whole) || r.Data == nil && r.Text == "":
	case r.Data == nil:
		return []byte(r.Text), true
	case r.Text == "" || len(p.OutputSchema) > 0:
		return r.Data, false
	}
	return whole, false
}
