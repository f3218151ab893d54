package agentcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/model"
)

const (
	// stepTimeout limits a message with its task.
	stepTimeout = 2 * time.Minute
	// pollPause is the pause before each poll of a task.
	pollPause = 250 * time.Millisecond
	// maxShown limits an answer or a question in the report, in bytes.
	maxShown = 2 << 10
	// buyerDomain is the organisation of the invented buyers.
	buyerDomain = "check.invalid"
)

// conversation is the only conversation of an invented buyer.
type conversation struct {
	tool     *agent.Tool
	tenantID string
	context  json.RawMessage
	earlier  []model.Message
}

func newConversation(t *agent.Tool) *conversation {
	return &conversation{tool: t, tenantID: "tnt_" + randomWord()}
}

// has reports whether a buyer would read a word.
func (s Step) has(word string) bool {
	text := s.Answer + s.Question
	if s.Error != nil {
		text = s.Error.ForBuyer
	}
	return strings.Contains(strings.ToLower(text), word)
}

// send sends the next turn of a conversation, and adds it to the report. The result has the whole texts.
func (c *check) send(ctx context.Context, talk *conversation, title, text string) Step {
	step := Step{Title: title, Message: text}

	switch status := c.call(ctx, talk, text); {
	case status.Err != nil:
		f := fault.Of(status.Err)
		step.Error = &Failure{Code: f.Code, Message: f.Message}
		step.Error.ForBuyer, _ = f.Details[a2a.ForCaller].(string)
	case status.Question != nil:
		var asked struct{ Question string }
		_ = json.Unmarshal(status.Question, &asked) // the tool has encoded it
		step.Question = asked.Question
	default:
		step.Answer = tool.A2AResultOf(status.Output).Words
	}

	talk.earlier = append(talk.earlier,
		model.Message{Role: "user", Content: text},
		model.Message{Role: "assistant", Content: cmp.Or(step.Answer, step.Question)})

	shown := step
	shown.Answer = truncate.WithEllipsis(step.Answer, maxShown)
	shown.Question = truncate.WithEllipsis(step.Question, maxShown)
	c.report.Steps = append(c.report.Steps, shown)
	return step
}

// call calls the tool as a buyer's run does. It has no run's id, so returned files are not stored.
func (c *check) call(ctx context.Context, talk *conversation, text string) agent.TaskStatus {
	deadline := time.Now().Add(stepTimeout)
	exchange := &tool.Exchange{Context: talk.context, Earlier: talk.earlier}

	output, _, err := c.Tools.Invoke(ctx, tool.Invocation{
		Auth:        c.Auth,
		Tenant:      c.Tenant,
		Tool:        talk.tool,
		User:        tool.User{Origin: caller.PartnerValue(buyerDomain, talk.tenantID)},
		Caller:      &caller.Caller{Organization: "check", TenantID: talk.tenantID, PrincipalID: "usr_check@" + buyerDomain},
		EffectID:    id.New(id.ToolCall),
		Traceparent: c.Traceparent,
		Input:       rawjson.Object([]rawjson.Member{{Name: "text", Value: rawjson.Quote(text)}}),
		Timeout:     min(c.Tools.Timeout(talk.tool), stepTimeout),
		Exchange:    exchange,
	})
	talk.context = exchange.Context

	pending, isOpen := errors.AsType[*tool.Pending](err)
	if !isOpen {
		return agent.TaskStatus{Output: output, Err: err}
	}
	return c.await(ctx, talk.tool, pending.State, deadline)
}

// await polls a task until it ends. If it asks a question or takes too long, the task is canceled.
func (c *check) await(ctx context.Context, t *agent.Tool, task json.RawMessage, deadline time.Time) (status agent.TaskStatus) {
	for status.Question == nil && time.Now().Before(deadline) && retry.Wait(ctx, nil, pollPause) {
		status = c.Tasks.Poll(ctx, t, task)
		if status.Output != nil || status.Err != nil {
			return status
		}
	}

	c.Tasks.Cancel(context.WithoutCancel(ctx), t, task, false)
	if status.Question == nil {
		status.Err = fault.New(fault.Timeout,
			"The agent's task did not end within the %d ms that a check waits.", stepTimeout.Milliseconds())
	}
	return status
}
