package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
)

const (
	// pollTimeout limits a poll, and CancelTimeout the wait for an agent to confirm a cancel.
	pollTimeout   = 10 * time.Second
	CancelTimeout = 5 * time.Second
	// An agent that returns at once may store a task, or its new state, only afterwards. So for a
	// while after a message, an unknown task and the question just answered count as work in progress.
	unknownTaskGrace = 3 * time.Second
	oldQuestionGrace = 30 * time.Second
	// maxAgentQuestion limits an agent's question, in bytes of JSON.
	maxAgentQuestion = 8 << 10
)

// Poll asks an outside agent about the task of a Pending. t is nil if the tool has been deleted. The
// task of an agent that can't be reached stays open.
func (k *A2A) Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) (status agent.TaskStatus) {
	c, err := k.resume(t, state)
	if err != nil {
		return agent.TaskStatus{Err: err}
	}
	bounded, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	age := time.Since(time.UnixMilli(c.state.SentMS))
	get := c.Get
	if c.state.WithFiles {
		get = c.GetWithoutFiles
	}
	task, err := get(bounded, c.state.TaskID)

	kept := c.state.Kept
	if err != nil || task.Explained {
		kept = nil
	}
	if kept != nil {
		task.StatusID = kept.ID
	}

	switch {
	case err != nil && fault.CodeOf(err).Retryable() && !errors.Is(err, a2a.ErrBadResponse):
		status.Unreachable = true
	case fault.Is(err, fault.NotFound) && age < unknownTaskGrace:
	case err != nil:
		c.cancel(ctx)
		failure := *fault.Of(err)
		failure.Message += " " + CheckFirst
		status.Err = failure.Unknown()
	case task.State == a2a.InputRequired && c.state.Answers > 0 && task.StatusID == c.state.Asked && age < oldQuestionGrace:
	case task.State == a2a.InputRequired && !c.state.NoQuestions:
		task.Prompts.Restore(c.state.Prompts)
		c.state.Prompts = task.Prompts
		c.state.Asked = task.StatusID
		status.State = c.state.encode()
		status.Question, status.Err = questionOf(task, kept)
	case task.State == a2a.InputRequired, task.State == a2a.AuthRequired:
		c.cancel(ctx) // nobody can give the agent what it waits for
		fallthrough
	case task.State.Final():
		if status.Output, status.Err = c.outcome(ctx, task); status.Err == nil {
			status.Output, status.Truncated = Cut(status.Output)
		} else if errors.Is(status.Err, errNotSaved) && retry.Transient(status.Err) {
			status.Err = nil // the next poll gets the result again
		} else if errors.Is(status.Err, errNotSaved) {
			status.Err = uncertain(status.Err)
		}
	}
	return status
}

// keepQuestion stores the question in the response to a message, in place of an earlier one.
func (c *a2aCall) keepQuestion(task *a2a.Task) {
	c.state.Kept = nil

	former := c.state.Answers > 0 && task.StatusID == c.state.Asked // the agent hasn't read the answer yet
	if task.State != a2a.InputRequired || former {
		return
	}

	if text, _ := CutText(task.OwnQuestion(), maxAgentQuestion); text != "" {
		c.state.Kept = &keptQuestion{ID: task.StatusID, Text: text}
	}
}

// questionOf returns the input of a call that needs an answer, which may be any JSON. kept may be nil.
func questionOf(task *a2a.Task, kept *keptQuestion) (json.RawMessage, error) {
	text := task.Question()
	if kept != nil {
		text = kept.Text
	}

	text, _ = CutText(cmp.Or(text, "The agent needs more input."), maxAgentQuestion)
	return rawjson.Marshal(struct {
		Question string `json:"question"`
	}{text})
}

// Cancel asks an outside agent to cancel the task of a Pending, and reports whether it has confirmed
// that. With ifOpen, it first asks whether the task has ended.
func (k *A2A) Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) (confirmed bool) {
	c, err := k.resume(t, state)
	if err != nil {
		return false
	}
	if ifOpen {
		bounded, cancel := context.WithTimeout(ctx, CancelTimeout)
		defer cancel()
		if task, err := c.Get(bounded, c.state.TaskID); err == nil && task.State.Final() {
			return task.State == a2a.Canceled
		}
	}
	return c.cancel(ctx)
}

func (c *a2aCall) cancel(ctx context.Context) (confirmed bool) {
	ctx, cancel := context.WithTimeout(ctx, CancelTimeout)
	defer cancel()
	task, err := c.Cancel(ctx, c.state.TaskID)
	return err == nil && task.State == a2a.Canceled
}
