package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/running"
)

const (
	// pollTimeout limits a poll, and CancelTimeout the wait for an agent to confirm a cancel.
	pollTimeout   = 10 * time.Second
	CancelTimeout = 5 * time.Second
	// maxPollFailures is how many polls in a row an agent must answer with an error, or without knowing
	// the task, before the call fails. They take over half a minute. Another replica may have the task.
	maxPollFailures = 20
	// An agent that returns at once may store a task's new state only afterwards. So for a while after
	// a message, the question just answered counts as work in progress.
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

	task, err := c.get(ctx)
	if err != nil {
		return c.pollFailed(ctx, err)
	}

	progressed := task.State != a2a.InputRequired || c.state.hasNewStatus(task)
	tookAnswer := c.state.Lingering && progressed
	if tookAnswer {
		c.keepQuestion(task)
	}
	if tookAnswer || c.state.Failures > 0 {
		c.state.Failures = 0
		status.State = c.state.encode()
	}

	asked := c.state.questionIn(task)
	age := time.Since(time.UnixMilli(c.state.SentMS))
	switch {
	case task.State == a2a.InputRequired && asked.lingers: // a second answer would reach the next question
	case task.State == a2a.InputRequired && asked.repeated && age < oldQuestionGrace:
	case task.State == a2a.InputRequired && !c.state.NoQuestions:
		c.state.Wording = task.Wording() // before the files get their links
		c.state.Recorded = task.Recorded
		if c.linkFiles(ctx, &task.Status) != nil { // the next poll gets the question again
			break
		}
		task.Prompts.Restore(c.state.Prompts)
		c.state.Prompts = task.Prompts
		c.state.ask(asked)
		status.State = c.state.encode()
		status.Question, status.Err = questionOf(task, asked.kept)
	case task.State == a2a.InputRequired, task.State == a2a.AuthRequired:
		status.CancelAgain = c.cancel(ctx).CancelAgain // nobody can give the agent what it waits for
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

// get polls the call's task.
func (c *a2aCall) get(ctx context.Context) (*a2a.Task, error) {
	ctx, cancel := running.WithTimeout(ctx, pollTimeout)
	defer cancel()

	if c.state.WithFiles {
		return c.GetWithoutFiles(ctx, c.state.TaskID)
	}
	return c.Get(ctx, c.state.TaskID)
}

// pollFailed returns the status of a task whose poll has failed. Neither an outage nor an HTTP status,
// which may be a gateway's, says anything about the task.
func (c *a2aCall) pollFailed(ctx context.Context, err error) agent.TaskStatus {
	failure := *fault.Of(err)
	outage := failure.Code.Retryable() && !errors.Is(err, a2a.ErrBadResponse)
	if outage || failure.Details["status"] != nil {
		return agent.TaskStatus{Unreachable: true}
	}

	c.state.Failures++
	clientRefused := errors.Is(err, toolauth.ErrUnauthorized) // by the token endpoint
	permanent := clientRefused || errors.Is(err, a2a.ErrTooLarge)
	if c.state.Failures < maxPollFailures && !permanent {
		return agent.TaskStatus{Unreachable: true, State: c.state.encode()}
	}

	failure.Message += " " + CheckFirst
	return agent.TaskStatus{Err: failure.Unknown(), CancelAgain: c.cancel(ctx).CancelAgain}
}

// hasMovedOn reports whether the task is known to no longer ask the question that was shown.
// A message can't name the question that it answers.
func (c *a2aCall) hasMovedOn(ctx context.Context) bool {
	task, err := c.get(ctx)
	if err != nil || task.Recorded != c.state.Recorded { // some agents stamp each response
		c.state.Recorded = 0
	}
	if err != nil {
		return false
	}

	bothWorded := task.Wording() != "" && c.state.Wording != ""
	reworded := bothWorded && task.Wording() != c.state.Wording
	return task.State != a2a.InputRequired || reworded
}

// hasNewStatus reports whether the task is known to have recorded a status since its last question.
func (s *a2aState) hasNewStatus(task *a2a.Task) bool {
	return s.Recorded != 0 && task.Recorded > s.Recorded
}

// askedQuestion is what a polled task asks, if it requires input.
type askedQuestion struct {
	// id identifies the question, and polledID what the poll has of it.
	id, polledID string
	// artifactID is the task's ArtifactID.
	artifactID string
	// kept, unless nil, stands in for what the poll lacks.
	kept *keptQuestion
	// lingers says that the task shows no sign of the last answer yet. repeated says that the question is
	// the one that was answered.
	lingers, repeated bool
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

	q.lingers = s.Lingering && nothingNew
	q.repeated = s.Answers > 0 && q.id == s.Asked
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
	c.state.Lingering = c.state.Answers > 0 && nothingNew && !c.state.Blocking && !c.state.hasNewStatus(task)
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

// Cancel is TryCancel for a caller that only needs to know whether the agent has confirmed it.
func (k *A2A) Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) (confirmed bool) {
	return k.TryCancel(ctx, t, state, ifOpen).Canceled
}

// TryCancel asks an outside agent once to cancel the task of a Pending. With ifOpen, it first asks
// whether the task has ended.
func (k *A2A) TryCancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) agent.TaskStatus {
	c, err := k.resume(t, state)
	if err != nil {
		return agent.TaskStatus{}
	}
	if ifOpen {
		bounded, cancel := context.WithTimeout(ctx, CancelTimeout)
		defer cancel()
		if task, err := c.Get(bounded, c.state.TaskID); err == nil && task.State.Final() {
			return agent.TaskStatus{Canceled: task.State == a2a.Canceled}
		}
	}
	return c.cancel(ctx)
}

// cancel sends a cancellation. It has to be repeated unless the task has ended or the agent itself refuses.
func (c *a2aCall) cancel(ctx context.Context) agent.TaskStatus {
	ctx, cancel := context.WithTimeout(ctx, CancelTimeout)
	defer cancel()

	task, err := c.Cancel(ctx, c.state.TaskID)
	if err != nil {
		return agent.TaskStatus{CancelAgain: fault.Of(err).Details["state"] != "refused"}
	}
	return agent.TaskStatus{Canceled: task.State == a2a.Canceled, CancelAgain: !task.State.Final()}
}
