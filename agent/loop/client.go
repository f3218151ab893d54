package loop

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/partner"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// Client is what the run's creator adds to its model calls. The zero value adds nothing.
type Client struct {
	RunID string
	// Tools are executed by the client, after the run has ended with their calls.
	Tools      []model.Tool
	ToolChoice string
	// Names are those of the client's tools, even if it has chosen that none is called.
	Names []string
	// Steps are the tool calls and results that follow the user's last message in the input.
	Steps []model.Message
	// Turns are those of the runs whose tool calls are in the input.
	Turns      []run.Turn
	Parameters *run.Parameters
}

// planClient adds the client's part of the input to the plan, and returns the messages before the task.
// host limits the input of a partner.
func (w *worker) planClient(p *Plan, host *partner.Agent) (earlier []model.Message, err error) {
	asked := *w.original()
	in := &asked.Request.Input
	if *in = w.work.Request.Input; asked.Origin != "" {
		*in = host.Input(in)
	}
	input := in.ForModel()
	var kept []run.Turn
	if in.HasToolCalls() {
		if input, kept, err = w.r.o.History.InputMessages(w.r.ctx, &asked); err != nil {
			return nil, err
		}
	}
	task := run.TaskOf(input)
	p.Input, p.Files = input[task].Content, input[task].Files
	p.Client = Client{RunID: w.work.RunID, Steps: input[task+1:], Turns: kept, Parameters: in.Parameters}
	if added := in.Instructions(); added != "" && p.Instructions != "" {
		p.Instructions += "\n\n" + added
	} else if added != "" {
		p.Instructions = added
	}
	for _, t := range in.Tools {
		p.Client.Names = append(p.Client.Names, t.Name)
	}
	if in.ToolChoice == "none" {
		return input[:task], nil
	}
	for _, t := range in.Tools {
		p.Client.Tools = append(p.Client.Tools, model.Tool{
			ID: history.ClientToolID, Name: t.Name, Description: t.Description, InputSchema: t.InputSchema, Strict: t.Strict,
		})
	}
	if (in.ToolChoice == "required" || p.Client.has(in.ToolChoice)) && in.ToolChoice != "auto" {
		p.Client.ToolChoice = in.ToolChoice
	}
	return input[:task], nil
}

// has reports whether the client has a tool with this name. It hides a tool of the agent.
func (c *Client) has(name string) bool {
	return slices.ContainsFunc(c.Tools, func(t model.Tool) bool { return t.Name == name })
}

// applyClient adds the client's tools and parameters to a request that has the agent's.
func (s *State) applyClient(request *model.ChatRequest) {
	c := &s.plan.Client
	switch {
	case len(c.Tools) == 0 || s.repairs():
	case c.ToolChoice != "": // a call of the agent's tools would satisfy "required" for ever
		request.Tools, request.ToolChoice = c.Tools, c.ToolChoice
	default:
		own := slices.DeleteFunc(slices.Clone(request.Tools), func(t model.Tool) bool { return c.has(t.Name) })
		request.Tools = append(own, c.Tools...)
	}
	p := c.Parameters
	if p == nil {
		return
	}
	request.Temperature = cmp.Or(request.Temperature, p.Temperature)
	request.ReasoningEffort = cmp.Or(request.ReasoningEffort, p.ReasoningEffort)
	request.TopP, request.MaxOutputTokens, request.Stop, request.Seed = p.TopP, p.MaxOutputTokens, p.Stop, p.Seed
	if len(request.Tools) > 0 && !s.repairs() {
		request.ParallelToolCalls = p.ParallelToolCalls
	}
}

// foldClientCalls takes an answer that calls only the client's tools as the end of the run.
func (s *State) foldClientCalls(body *payload.ModelCompleted) {
	if s.find(func(c *toolCall) bool { return !s.plan.Client.has(string(c.Name)) }) != nil {
		return
	}
	answer := &payload.Output{Type: "text", Text: body.Output.Message.Content, Truncated: body.Truncated}
	for _, c := range s.calls {
		if c.Unfit == "" && !clientActsOn(*c.ToolCall) {
			callID := history.ClientCallID(s.plan.Client.RunID, len(answer.ToolCalls))
			answer.ToolCalls = append(answer.ToolCalls, payload.ClientCall{ID: callID, Name: string(c.Name), Arguments: c.Arguments})
		}
	}
	// Otherwise the model is told why the calls can't be made. If the client gets anything of an
	// answer that was cut off, that is enough: the model would reach its output limit again.
	partial := body.Truncated && len(s.plan.OutputSchema) == 0 && (answer.Text != "" || len(answer.ToolCalls) > 0)
	if len(answer.ToolCalls) == len(s.calls) || partial {
		s.answer, s.calls = answer, nil
	}
}

// firstCallID returns the id by which a later run's input would know the first call of an answer, or "".
func (s *State) firstCallID(out *payload.ModelOutput) string {
	c := &s.plan.Client
	isAgents := func(call payload.ToolCall) bool { return !c.has(string(call.Name)) }
	switch {
	case len(c.Tools) == 0 || len(out.ToolCalls) == 0:
		return ""
	case out.ToolCalls[0].Unfit != "", slices.ContainsFunc(out.ToolCalls, clientActsOn), slices.ContainsFunc(out.ToolCalls, isAgents):
		return out.ToolCalls[0].CallID
	}
	return history.ClientCallID(c.RunID, 0)
}

// errClientCall is what the model reads of a call of the client's tool that isn't passed on.
func errClientCall() error {
	return fault.New(fault.Conflict, "The call was not made, because of the other calls in the same answer. "+
		"Make it again now, in an answer without calls of other kinds of tools.")
}
