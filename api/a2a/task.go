package a2a

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// canceling is how long a cancel waits for the end of its run, which may have a step to finish.
const canceling = 5 * time.Second

// timestampLayout formats a time in UTC so that the texts sort like the times.
const timestampLayout = "2006-01-02T15:04:05.000Z"

// answerID is the id of the only artifact of a task.
const answerID = "answer"

// named returns the task that the request's parameters name.
func (q *request) named(ctx context.Context) (*task, error) {
	t, err := q.find(ctx)
	if err != nil {
		return nil, err
	}
	return q.version.task(t), nil
}

// find returns the task that the request's parameters name, in the form of version 1.0.
func (q *request) find(ctx context.Context) (*task, error) {
	var p struct {
		Tenant        string `json:"tenant"`
		ID            string `json:"id"`
		HistoryLength *int   `json:"historyLength"`
	}
	q.Params = camelCased(q.Params)
	if err := q.decodeParams(&p, &p.Tenant); err != nil {
		return nil, err
	}
	if p.ID == "" {
		return nil, fault.Invalid("params.id", "params.id (the task id) is required.")
	}
	if err := q.wantHistory("params.historyLength", p.HistoryLength); err != nil {
		return nil, err
	}
	return q.get(ctx, p.ID)
}

// get returns a task with as much of its history as the request wants.
func (q *request) get(ctx context.Context, taskID string) (*task, error) {
	run, err := q.run(ctx, taskID)
	if err != nil {
		return nil, err
	}
	return q.taskWithHistory(ctx, run)
}

// taskWithHistory is get for a run that has just been read.
func (q *request) taskWithHistory(ctx context.Context, run *client.Run) (*task, error) {
	t, err := q.task(ctx, run)
	if err == nil {
		t.History, err = q.history(ctx, run, t)
	}
	return t, err
}

// decodeParams reads the request's parameters into p. A tenant in them may only repeat that of the credential.
func (q *request) decodeParams(p any, tenant *string) error {
	if len(q.Params) == 0 {
		return fault.Invalid("params", "params is required for the method %s.", q.method)
	}
	if err := strictjson.Decode(q.Params, p); err != nil {
		return strictjson.Within("params", err)
	}
	if *tenant != "" && *tenant != q.TenantID {
		return fault.Invalid("params.tenant", "params.tenant must match the credential's tenant, or be omitted.")
	}
	return nil
}

// run returns the run of this agent that does a task's work: the one with its id, or the last
// replacement of that one.
func (q *request) run(ctx context.Context, taskID string) (*client.Run, error) {
	none := fault.New(fault.NotFound, "Task not found for this agent.")
	if taskID == "" || strings.ContainsAny(taskID, "/%") {
		return nil, none
	}
	run, err := q.api.LatestRun(ctx, taskID)
	if fault.Is(err, fault.NotFound) || err == nil && run.AgentID != q.AgentID {
		return nil, none
	}
	return run, err
}

// taskID returns the id of a run's task, which is that of the first run if it is a replacement.
func (q *request) taskID(ctx context.Context, run *client.Run) (string, error) {
	for run.Replaces != "" {
		replaced, err := q.api.GetRun(ctx, run.Replaces)
		if fault.Is(err, fault.NotFound) { // it has expired
			break
		} else if err != nil {
			return "", err
		}
		run = replaced
	}
	return run.ID, nil
}

// task returns a run as a task.
func (q *request) task(ctx context.Context, run *client.Run) (*task, error) {
	taskID, err := q.taskID(ctx, run)
	if err != nil {
		return nil, err
	}
	t := &task{ID: taskID, ContextID: cmp.Or(run.ConversationID, taskID), runID: run.ID}
	changed, err := q.changedAt(ctx, run)
	if err != nil {
		return nil, err
	}
	t.Status.Timestamp = changed.UTC().Format(timestampLayout)
	switch run.Status {
	case "queued":
		if t.Status.State = submitted; run.Replaces != "" {
			t.Status.State = working
		}
	case "completed":
		t.Status.State = completed
		t.Artifacts = []artifact{{ArtifactID: answerID, Parts: q.output(run)}}
		if run.Output != nil && run.Output.Truncated {
			t.Metadata = &taskMetadata{Truncated: true}
		}
	case "failed":
		t.Status.State = failed
		if run.Error != nil {
			details, _ := json.Marshal(map[string]any{"code": run.Error.Code, "retryable": run.Error.Retryable})
			t.say(run.ID+"-error", textPart(run.Error.Message), part{Data: details})
		}
	case "canceled":
		t.Status.State = canceled
	default:
		t.Status.State = working
		open, err := runwatch.OpenCalls(ctx, q.api, run)
		if err != nil {
			return nil, err
		}
		t.ask(open, q.MayApprove)
		t.delegated = runwatch.Delegated(run)
	}
	return t, nil
}

// changedAt returns the timestamp of a task's status.
func (q *request) changedAt(ctx context.Context, run *client.Run) (time.Time, error) {
	if run.Status == "running" {
		return q.Changed(ctx, run.ID)
	}
	return *cmp.Or(run.CompletedAt, run.StartedAt, &run.CreatedAt), nil
}

// say adds what the agent says about its state.
func (t *task) say(messageID string, parts ...part) {
	t.Status.Message = &message{MessageID: messageID, ContextID: t.ContextID, TaskID: t.ID, Role: roleAgent, Parts: parts}
}

// ask lets the task need input for calls, if there are any. Each is asked for in words and as data.
func (t *task) ask(open []client.OpenCall, mayApprove bool) {
	if len(open) == 0 {
		return
	}
	var parts []part
	var ids []string
	for _, c := range open {
		text := fmt.Sprintf("May %s be called? Answer \"approve %s\" or \"deny %[2]s\".", c.ToolID, approval.Code(c.ID))
		if c.Needs == "answer" {
			text, _ = runwatch.Question(c.Input)
		} else if !mayApprove {
			text = fmt.Sprintf("May %s be called? You can't decide that here; an approver decides in the console.", c.ToolID)
		}
		data, _ := json.Marshal(map[string]any{"tool_call_id": c.ID, "needs": c.Needs, "tool_id": c.ToolID, "input": c.Input})
		parts, ids = append(parts, textPart(text), part{Data: data}), append(ids, c.ID)
	}
	t.Status.State = inputRequired
	t.say(strings.Join(ids, "."), parts...)
}

// output returns what a run has answered.
func (q *request) output(run *client.Run) []part {
	if run.Output == nil {
		return []part{textPart("")}
	}
	parts := []part{textPart(run.Output.Text)}
	switch value := run.Output.Value; {
	case len(value) == 0, q.AsText:
	case json.Valid([]byte(run.Output.Text)): // the text only spells the value
		parts[0] = part{Data: value}
	default:
		parts = append(parts, part{Data: value})
	}
	if files := file.Results(run.ID, run.Output.Artifacts); len(files) > 0 {
		parts = append(parts, textPart("\n\n"+file.Links(files)))
	}
	return parts
}

// cancel cancels a task, and returns it as it is then: usually canceled, unless a step takes longer.
func (q *request) cancel(ctx context.Context) (*task, error) {
	t, err := q.find(ctx)
	if err != nil {
		return nil, err
	}
	ended := &protocolError{taskNotCancelable, "The task has ended."}
	if t.Status.State.final() {
		return nil, ended
	}
	if _, err = q.api.CancelRun(ctx, t.ID); fault.Is(err, fault.Conflict) {
		return nil, ended
	} else if err != nil {
		return nil, err
	}
	soon, stop := context.WithTimeout(ctx, canceling)
	defer stop()
	for _, err := range q.api.FollowReplacements(soon, t.ID, 0) {
		if err != nil {
			break
		}
	}
	return q.named(ctx)
}

// dropMessage gives back the memory of the request before a wait. A run may take long, and a message is
// large if it has files.
func (q *request) dropMessage() {
	q.Params = nil
	q.Release()
}

// watch follows a task whose client knows it as t, and emits what changes, until it rests.
func (q *request) watch(ctx context.Context, t *task, emit emit) error {
	if t.Status.State.final() {
		return nil
	}
	q.dropMessage()
	begun := false       // the client has a part of the answer
	if t.runID != t.ID { // the client may have a position in the journal of the replaced run
		q.After = 0
	}
	for f, err := range runwatch.Frames(ctx, q.api, t.runID, q.After) {
		switch {
		case err != nil:
			return err
		case f.Event == nil && t.delegated:
			if rests, err := q.look(ctx, t, 0, emit); err != nil || rests {
				return err
			}
		case f.Event == nil:
		case f.Delta() && q.Whole:
		case f.Delta():
			var delta struct {
				Text string `json:"text"`
			}
			if json.Unmarshal(f.Event.Payload, &delta) != nil || delta.Text == "" {
				continue
			}
			if err := emit(0, t.artifact(begun, false, textPart(delta.Text))); err != nil {
				return err
			}
			begun = true
		case f.Event.Type == "agentos.model.requested":
			begun = false // the next answer replaces what was said before a call
		case strings.HasPrefix(f.Event.Type, "agentos.run.") && !strings.HasPrefix(f.Event.Type, "agentos.run.step."):
			if rests, err := q.look(ctx, t, f.Event.Sequence, emit); err != nil || rests {
				return err
			}
		}
	}
	_, err := q.look(ctx, t, 0, emit)
	return err
}

// look emits how a task differs from t, which it then updates, and reports whether nothing more will happen. Events only say when to look: those
// that are older than t then change nothing.
func (q *request) look(ctx context.Context, t *task, sequence uint64, emit emit) (rests bool, err error) {
	run, err := q.run(ctx, t.ID)
	if err != nil {
		return false, err
	}
	now, err := q.task(ctx, run)
	if err != nil {
		return false, err
	}
	t.delegated = now.delegated
	if now.Status.State == t.Status.State && (now.Status.Message == nil || t.Status.Message != nil && now.Status.Message.MessageID == t.Status.Message.MessageID) {
		return false, nil
	}
	*t = *now
	for _, a := range now.Artifacts {
		// This replaces the pieces even if they add up to it: some clients keep only the last update.
		if err := emit(0, t.artifact(false, true, a.Parts...)); err != nil {
			return false, err
		}
	}
	u := update{StatusUpdate: &statusUpdate{TaskID: t.ID, ContextID: t.ContextID, Status: now.Status, Metadata: now.Metadata}}
	return now.Status.State.rests(), emit(sequence, u)
}

// artifact returns an event with parts of the task's answer.
func (t *task) artifact(more, last bool, parts ...part) update {
	return update{ArtifactUpdate: &artifactUpdate{
		TaskID: t.ID, ContextID: t.ContextID, Artifact: artifact{ArtifactID: answerID, Parts: parts}, Append: more, LastChunk: last,
	}}
}
