package loop

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
)

// question is the part of a tool call whose tool wants to know something from a person before it goes on. The call is left to others until the
// answer comes, and then made again with it.
type question struct {
	asks  *mcp.Question   // not registered yet
	task  json.RawMessage // of an outside agent, not registered yet
	asked json.RawMessage // what the tool wants back with the answer
	reply json.RawMessage // the answer
	// workers counts those that may have gone on with the call since the answer came; without an answer, it is 0. A call that a former worker
	// may have gone on with has an unknown outcome, like any other.
	workers int
}

// ask takes what a tool has asked instead of ending the call. It returns the error of the call if there was another one, or if the run can't wait.
func (s *State) ask(c *toolCall, err error) error {
	asks, ok := errors.AsType[*mcp.Question](err)
	switch {
	case !ok:
		return err
	case !s.plan.CanPark || s.plan.NoQuestions:
		return fault.New(fault.UnsupportedCapability,
			"The tool call failed: the tool asked for user input, and this run does not support waiting for input.").With("missing", []string{"run_waiting"})
	}
	c.question = question{asks: asks}
	return nil
}

// registerQuestion leaves a call to whoever answers its tool. If nothing else is left to do, the same append parks the run.
func (s *State) registerQuestion(now time.Time, c *toolCall) Action {
	open := service.OpenCall{ID: c.CallID, ToolID: c.ToolID, Needs: run.NeedsAnswer, StepID: c.step.id, SpanID: c.step.span, Question: c.asks.State}
	var err error
	if open.Input, err = json.Marshal(map[string]any{"question": c.asks.Text, "schema": c.asks.Schema}); err != nil {
		panic("loop: question is not valid JSON: " + err.Error()) // package mcp has encoded the schema
	}
	if t := s.allowed(c.ToolID); t != nil && t.WaitMS > 0 {
		open.Until = now.Add(time.Duration(t.WaitMS) * time.Millisecond)
	}
	s.next, s.starting = Register, c
	return s.leave(now, c, open)
}

// goesOn counts a worker that has begun to work on the run.
func (q *question) goesOn() {
	if q.reply != nil {
		q.workers++
	}
}

func (s *State) foldReply(body *payload.ToolCallAnswered) {
	c := s.call(body.CallID)
	if c == nil {
		return
	}
	c.outside, c.asks, c.reply, c.workers = nil, nil, body.Output, 0
	if !s.parked {
		c.goesOn()
	}
}
