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
	"github.com/nexixai/agentos/internal/running"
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
	bounded, cancel := running.WithTimeout(ctx, pollTimeout)
	defer cancel()
	age := time.Since(time.UnixMilli(c.state.SentMS))
	get := c.Get
	if c.state.WithFiles {
		get = c.GetWithoutFiles
	}
	task, err := get(bounded, c.state.TaskID)

	var asked askedQuestion
	if err == nil {
		asked = c.state.questionIn(task)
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
	case task.State == a2a.InputRequired && asked.answered && age < oldQuestionGrace:
	case task.State == a2a.InputRequired && !c.state.NoQuestions:
		if c.linkFiles(ctx, &task.Status) != nil { // the next poll gets the question again
			break
		}
		task.Prompts.Restore(c.state.Prompts)
		c.state.Prompts = task.Prompts
		c.state.ask(asked)
		status.State = c.state.encode()
		status.Question, status.Err = questionOf(task, asked.kept)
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

// askedQuestion is what a polled task asks, if it requires input.
type askedQuestion struct {
	// id identifies the question, and polledID what the poll has of it.
	id, polledID string
	// artifactID is the task's ArtifactID.
	artifactID string
	// kept, unless nil, stands in for what the poll lacks.
	kept *keptQuestion
	// answered says that the agent has got an answer to the question.
	answered bool
}

// questionIn returns the question of a polled task.
func (s *a2aState) questionIn(task *a2a.Task) askedQuestion {
	blank := !task.Explained && task.Question() == ""
	nothingNew := blank || task.StatusID == s.Polled || task.StatusID == s.Asked || s.repeatsArtifact(task)
	movedOn := s.Lingering && !nothingNew

	q := askedQuestion{id: task.StatusID, polledID: task.StatusID, artifactID: task.ArtifactID}
	if s.Kept != nil && !task.Explained && !movedOn {
		q.kept = s.Kept
		q.id = s.Kept.ID
	}

	lingers := s.Lingering && nothingNew
	repeated := s.Answers > 0 && q.id == s.Asked
	q.answered = lingers || repeated
	return q
}

// repeatsArtifact reports whether a task has nothing but an artifact whose question has been asked. Its
// StatusID changes when the agent adds the answer to the history.
func (s *a2aState) repeatsArtifact(task *a2a.Task) bool {
	return task.Status.Text == "" && task.ArtifactID != "" && task.ArtifactID == s.Artifact
}

// ask records that a question is being asked.
func (s *a2aState) ask(q askedQuestion) {
	if s.Lingering { // Kept is still the former question
		s.Kept = q.kept
	}

	s.Lingering = false
	s.Asked = q.id
	s.Polled = q.polledID
	s.Artifact = cmp.Or(q.artifactID, s.Artifact)
}

// keepQuestion stores the question in the response to a message, in place of an earlier one. The earlier
// one stays while the task requires input and asks nothing new, since the agent hasn't read the answer yet.
func (c *a2aCall) keepQuestion(task *a2a.Task) {
	if task.State != a2a.InputRequired {
		c.state.Kept = nil
		c.state.Lingering = false
		return
	}

	text := cutQuestion(task.OwnQuestion())
	nothingNew := text == "" || task.StatusID == c.state.Asked || c.state.repeatsArtifact(task)
	c.state.Lingering = c.state.Answers > 0 && nothingNew
	if text != "" && !c.state.Lingering {
		c.state.Kept = &keptQuestion{ID: task.StatusID, Text: text}
		c.state.Artifact = cmp.Or(task.ArtifactID, c.state.Artifact)
	}
}

// questionOf returns the input of a call that needs an answer, which may be any JSON. kept may be nil.
func questionOf(task *a2a.Task, kept *keptQuestion) (json.RawMessage, error) {
	text := task.Question()
	if kept != nil {
		text = kept.Text
	}

	text = cutQuestion(cmp.Or(text, "The agent needs more input."))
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
