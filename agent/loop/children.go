package loop

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// childOptions returns what t, a tool of kind agent, says about the runs that its calls create.
func (p *Plan) childOptions(t *agent.Tool) service.ChildOptions {
	config := tool.AgentConfigOf(t)
	o := service.ChildOptions{Organization: config.Organization, OutputSchema: config.OutputSchema}
	if config.Organization != "" {
		o.Call = &run.ToolCall{ToolID: t.ID, Accepted: config.Accepted()}
	}
	if config.Files {
		o.FilesOf = append(slices.Clip(p.History), model.Message{Files: p.Files})
		o.FilesWithinOrganization = config.FilesWithinOrganization
	}
	if config.History {
		o.HistoryOf = t.ID
	}
	return o
}

// prepareChildren prepares the runs of the agents that are about to be called: where they go is decided outside of the command that creates them.
func (w *worker) prepareChildren(calls []service.OpenCall) error {
	for i := range calls {
		c := &calls[i]
		if c.Child == nil {
			continue
		}
		err := w.persist(func() error { return w.r.o.Runs.PrepareChild(w.r.ctx, &w.work.Assignment, c.SpanID, c.Child) })
		if err != nil {
			return err
		}
	}
	return nil
}

// forModel returns what the model reads of a call's outcome. In a withheld run, the error of a called
// agent, or of a tool that is down, is reduced to its code: the message may name a supplier, its
// price or a host, and the model may repeat it to the partner. The journal keeps the whole error.
func (s *State) forModel(c *toolCall, body *payload.ToolCallCompleted) string {
	if !s.plan.Withheld || body.Error == nil {
		return body.ForModel()
	}
	code, fromRun := body.Error.Details["code"].(string) // a misfit of the call's input has none
	what := "called agent"
	if t := s.allowed(c.ToolID); t != nil && t.Kind != agent.KindAgent && t.Kind != "builtin" && body.Error.OfTool() {
		what, code = "tool", string(body.Error.Code)
	} else if !fromRun || t != nil && t.Kind != agent.KindAgent {
		return body.ForModel()
	}
	if fault.IsNoHopsLeft(string(body.Error.Message)) { // it names nobody, and tells the origin what to do
		return body.ForModel()
	}
	if !fault.Code(code).Known() {
		code = string(fault.Unavailable)
	}
	reduced := fault.New(body.Error.Code, "The %s failed with error code %s.", what, code)
	if body.Error.Uncertain() {
		reduced.Unknown().Message += " " + tool.CheckFirst
	}
	shown := *body
	shown.Error = errorOf(reduced)
	if body.Error.Acted() {
		shown.Error = shown.Error.AfterEffect()
	}
	return shown.ForModel()
}
