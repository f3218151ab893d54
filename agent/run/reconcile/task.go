package reconcile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// OutsideAgents reaches the agents that have the tasks of calls. The tool is nil if it has been
// deleted, and state is the call's OpenCall.Task. Both methods limit their own duration.
type OutsideAgents interface {
	Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) agent.TaskStatus
	// Cancel makes one attempt. With ifOpen, the task may have ended already.
	Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) agent.TaskStatus
}

// Limits on the requests to outside agents that are in flight.
const (
	pollsAtOnce    = 256
	pollsPerTenant = 32
)

// A cancellation is repeated after pauses that double from firstRecancel to lastRecancel, for half an hour.
const (
	firstRecancel = 250 * time.Millisecond
	lastRecancel  = time.Minute
	maxRecancels  = 38
)

// TaskPoller is the leader's task that polls and cancels the tasks of outside agents.
type TaskPoller struct {
	store    storage.Store
	commands *Commands
	agents   OutsideAgents
	clock    *running.Clock
	task     *leader.Task
	log      *zap.Logger
}

// NewTaskPoller registers the task with store, which must not have been started. It must be closed.
func NewTaskPoller(
	store storage.Store, commands *Commands, agents OutsideAgents, clock *running.Clock, log *zap.Logger,
) *TaskPoller {
	p := &TaskPoller{store: store, commands: commands, agents: agents, clock: clock, log: cmp.Or(log, zap.NewNop())}
	p.task = leader.Start(leader.Options{Store: store, Name: "a2a_tasks", Queue: state.TaskPolls, Pass: p.pass, Logger: log})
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
	state.AbandonedTask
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
	args := state.PollResult{Key: e.Key, EventID: id.New(id.Event)}
	switch {
	case q.State == nil:
	case q.cancel:
		status := p.agents.Cancel(ctx, q.tool, q.State, q.abandoned)
		args.Confirmed = &status.Canceled
		args.CancelAgain = status.CancelAgain
	default:
		status := p.agents.Poll(running.NewContext(ctx, p.clock), q.tool, q.State)
		args.Output, args.Truncated, args.Question, args.State = status.Output, status.Truncated, status.Question, status.State
		args.CancelAgain = status.CancelAgain
		if args.Unreachable = status.Unreachable; status.Err != nil {
			args.Error = new(payload.ErrorOf(fault.Of(status.Err)))
		}

		if fault.CodeOf(status.Err) == fault.Internal && ctx.Err() == nil {
			runID, _, _ := strings.Cut(e.ID, "/")
			p.log.Error("tool call failed with an internal error", zap.String("tenant_id", e.TenantID),
				zap.String("run_id", runID), zap.String("tool_id", q.ToolID), zap.Error(status.Err))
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
	q.cancel = e.MS == service.PollFirst || st.CancelMS != 0 || c.Until != nil && e.MS >= c.Until.UnixMilli()
	return q, nil
}

// polledCall returns the open call that an entry of TaskPolls is for, and its run. The call is nil if
// the entry is outdated or belongs to an abandoned task.
func polledCall(r storage.Reader, e leader.Entry) (st *state.State, c *state.CallRecord, err error) {
	runID, callID, _ := strings.Cut(e.ID, "/")
	k := state.KeysOf(e.TenantID, runID)
	if c, err = state.FindRecord[state.CallRecord](r, k.CallKey(callID)); c != nil && c.IsOpen() && c.Task != nil && c.Task.PollMS == e.MS {
		if st, err = state.ReadState(r, k); err == nil {
			return st, c, nil
		}
	}
	if state.Unreadable(err) {
		err = nil
	}
	return nil, nil, err
}

func evalPolled(tx storage.Tx, a state.PollResult) (none struct{}, err error) {
	e, _ := state.TaskPolls.Parse(a.Key)
	if a.CancelAgain {
		if err := cancelAgain(tx, e); err != nil {
			return none, err
		}
	}

	tx.Delete(a.Key)
	st, c, err := polledCall(tx, e)
	if c == nil {
		return none, err
	}
	if c.Task.PollMS = 0; a.Confirmed == nil {
		c.Task.Unreachable = a.Unreachable
	}
	switch {
	case a.Confirmed != nil:
		err = service.RecordTaskCancel(tx, st, c, &a)
	case a.Output != nil || a.Error != nil:
		err = st.ResolveTask(tx, c, &a)
	case a.Question != nil && st.Phase() == state.AwaitingCalls: // a worker wouldn't learn of it, so it waits
		err = askForTask(tx, st, c, &a)
	default:
		if a.Question == nil && a.State != nil {
			c.Task.State = a.State
		}
		c.Task.Polls++
		service.SchedulePoll(tx, st, c)
		err = st.SaveCall(tx, c)
	}
	st.Save(tx)
	return none, err
}

// cancelAgain schedules another cancellation of the task that an entry is for.
func cancelAgain(tx storage.Tx, e leader.Entry) error {
	q, err := readTaskRequest(tx, e)
	if err != nil || q.State == nil || q.Attempts >= maxRecancels {
		return err
	}

	at := tx.Now().Add(retry.Backoff(firstRecancel, lastRecancel, q.Attempts))
	q.Attempts++
	runID, callID, _ := strings.Cut(strings.TrimSuffix(e.ID, "/cancel"), "/")
	return q.CancelAt(tx, at, e.TenantID, runID, callID)
}

// askForTask makes a parked run's call wait for the answer to its task's question, and journals that.
func askForTask(tx storage.Tx, st *state.State, c *state.CallRecord, a *state.PollResult) (err error) {
	c.Needs, c.Input, c.Question = run.NeedsAnswer, a.Question, a.State
	if c.Elsewhere, err = st.AnsweredAt(tx); err != nil {
		return err
	}
	service.SchedulePoll(tx, st, c)
	if err := st.SaveCall(tx, c); err != nil {
		return err
	}
	open, err := st.OpenCalls(tx)
	if err != nil {
		return err
	}
	var w payload.RunWaiting
	for _, o := range open { // earlier events have the inputs of the others
		waits := payload.WaitingCall{
			CallID: o.ID, ToolID: o.ToolID, Needs: string(o.Needs), Until: o.Until, ChildRunID: o.ChildRunID,
			SeparateApprover: o.SeparateApprover,
		}
		if o.Task != nil && o.Needs == run.NeedsAnswer {
			waits.Input = o.Input
		}
		w.Calls = append(w.Calls, waits)
	}
	body, err := payload.Encode(&w)
	if err != nil {
		return fmt.Errorf("run: failed to encode run.waiting event: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunWaiting, Payload: body})
}
