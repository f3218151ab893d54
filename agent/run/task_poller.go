package run

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// OutsideAgents reaches the agents that have the tasks of calls. The tool is nil if it has been
// deleted, and state is the call's OpenCall.Task. Both methods limit their own duration.
type OutsideAgents interface {
	Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) agent.TaskStatus
	// Cancel reports whether the agent has confirmed it. With ifOpen, the task may have ended already.
	Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) (confirmed bool)
}

// Limits on the requests to outside agents that are in flight.
const (
	pollsAtOnce    = 256
	pollsPerTenant = 32
)

// TaskPoller is the leader's task that polls and cancels the tasks of outside agents.
type TaskPoller struct {
	store    storage.Store
	commands *ReconcileCommands
	agents   OutsideAgents
	task     *leader.Task
}

// NewTaskPoller registers the task with store, which must not have been started. It must be closed.
func NewTaskPoller(store storage.Store, commands *ReconcileCommands, agents OutsideAgents, log *zap.Logger) *TaskPoller {
	p := &TaskPoller{store: store, commands: commands, agents: agents}
	p.task = leader.Start(leader.Options{Store: store, Name: "a2a_tasks", Queue: TaskPolls, Pass: p.pass, Logger: log})
	return p
}

// Close stops watching the store.
func (p *TaskPoller) Close() { p.task.Close() }

func (p *TaskPoller) pass(ctx context.Context) (time.Duration, error) {
	entries, err := p.task.DueFairly(ctx, pollsAtOnce, pollsPerTenant, nil)
	for _, e := range entries {
		p.task.Go(e.Key, func() error { return p.handle(ctx, e) })
	}
	return leader.Idle, err
}

// taskRequest is what an entry of TaskPolls asks for. Without a state, it is nothing.
type taskRequest struct {
	AbandonedTask
	tool              *agent.Tool
	cancel, abandoned bool
}

// handle makes the request that an entry asks for, and records the result.
func (p *TaskPoller) handle(ctx context.Context, e leader.Entry) error {
	var q taskRequest
	err := p.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if q, err = readTaskRequest(r, e); err != nil || q.State == nil {
			return err
		}
		if q.tool, err = p.commands.agents.Tool(r, e.TenantID, q.ToolID); fault.Is(err, fault.NotFound) {
			q.tool, err = nil, nil
		}
		return err
	})
	if err != nil {
		return err
	}
	args := PollResult{Key: e.Key, EventID: id.New(id.Event)}
	switch {
	case q.State == nil:
	case q.cancel:
		args.Confirmed = new(p.agents.Cancel(ctx, q.tool, q.State, q.abandoned))
	default:
		status := p.agents.Poll(ctx, q.tool, q.State)
		args.Output, args.Truncated, args.Question, args.State = status.Output, status.Truncated, status.Question, status.State
		if status.Err != nil {
			args.Error = new(payload.ErrorOf(fault.Of(status.Err)))
		}
	}
	if ctx.Err() != nil { // the request was interrupted, and the next leader repeats it
		return ctx.Err()
	}
	_, _, err = p.commands.polled.Do(ctx, p.store, "", args)
	return err
}

func readTaskRequest(r storage.Reader, e leader.Entry) (q taskRequest, err error) {
	raw, err := r.Get(e.Key)
	if err != nil || len(raw) > 0 {
		q.cancel, q.abandoned = true, true
		_ = json.Unmarshal(raw, &q.AbandonedTask) // a damaged entry is only deleted
		return q, err
	}
	st, c, err := polledCall(r, e)
	if c == nil {
		return q, err
	}
	q.ToolID, q.State = c.ToolID, c.Task.State
	q.cancel = e.MS == PollFirst || st.CancelMS != 0 || c.Until != nil && e.MS >= c.Until.UnixMilli()
	return q, nil
}
