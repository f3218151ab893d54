package loop

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/capacity"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/tenancy"
)

// append appends the action's entries. It retries as long as the store is merely unavailable and the lease is valid.
func (w *worker) append(action *Action) (Outcome, error) {
	events, err := drafts(action.Entries)
	if err != nil {
		return Outcome{Kind: AppendRefused, Err: err}, nil
	}
	a := service.Append{
		Lease: w.lease, After: w.state.Last(), Events: events, Tasks: action.Tasks, KeepTurns: action.KeepTurns,
		Reserve: action.Reserve, Settle: action.Settle, Turns: action.Turns, ToolCall: action.ToolCall, Open: action.Open, Park: action.Park, PauseMS: action.Pause.Milliseconds(), ModelBack: action.ModelBack,
	}
	if a.ToolCall && w.memoryOwner == agent.RunMemory {
		a.MemoryOfRun = tool.RunNamespace(w.lease.RunID)
	}
	if err := w.prepareChildren(a.Open); err != nil {
		return Outcome{}, err
	}
	var last uint64
	var late error
	err = w.persist(func() (err error) {
		last, err = w.r.o.Runs.Append(w.r.ctx, a)
		if fault.Is(err, fault.Timeout) {
			late, err = err, nil
		}
		return err
	})
	switch {
	case late != nil: // the reservation has expired, so retrying is pointless
		return Outcome{Kind: AppendRefused, Err: late}, nil
	case err == nil:
		w.observe(action.Entries)
		w.releaseHolds(action.Entries)
		return Outcome{Kind: Appended, Last: last}, nil
	case errors.Is(err, errGone) || retry.Transient(err):
		return Outcome{}, err
	case fault.Is(err, fault.Conflict):
		return Outcome{Kind: AppendConflict}, nil
	}
	if n := len(action.Entries); n > 0 && action.Entries[n-1].Type.Final() {
		w.log().Error("failed to store run's final event", zap.Error(err))
	}
	return Outcome{Kind: AppendRefused, Err: err}, nil
}

// drafts encodes entries.
func drafts(entries []Entry) ([]event.Draft, error) {
	out := make([]event.Draft, len(entries))
	for i := range entries {
		e := &entries[i]
		body, err := payload.Encode(e.Body)
		if err != nil {
			return nil, fmt.Errorf("loop: failed to encode %s event: %w", e.Type, err)
		}
		out[i] = event.Draft{ID: e.ID, Type: e.Type, StepID: e.StepID, SpanID: e.SpanID, Payload: body}
	}
	return out, nil
}

// reload reads what others have written to the journal.
func (w *worker) reload() (Outcome, error) {
	w.resume()
	waited := w.state.find(func(c *toolCall) bool { return c.outside != nil }) != nil
	err := w.persist(func() error {
		work, err := w.r.o.Runs.LoadNews(w.r.ctx, w.lease, w.state.Last())
		if err == nil {
			w.work.Journal, w.work.Open, w.work.Approved, w.work.Questions = work.Journal, work.Open, work.Approved, work.Questions
		}
		return err
	})
	if err != nil {
		return Outcome{}, err
	}
	if err := w.fold(); err != nil {
		return Outcome{Kind: WorkerFailed, Err: err}, nil
	}
	if waited {
		return w.reauthorize(Reloaded)
	}
	return Outcome{Kind: Reloaded}, nil
}

func (w *worker) prepareModel(request *model.ChatRequest) Outcome {
	if now, err := w.r.o.Tenants.Tenant(w.ctx, w.lease.TenantID); err == nil {
		if now.Status != tenancy.Active { // disabled since the run began: no more spending
			return Outcome{Kind: ModelPrepared, Err: fault.New(fault.Forbidden,
				"The run was stopped because the tenant has been disabled.")}
		}
		w.tenant, w.caller.Tenant = now, now
	}
	ctx := model.WithRedactionLoad(w.ctx, &redactionLoad{w: w})
	call, err := w.r.o.Gateway.Prepare(ctx, w.caller, request)
	if err != nil {
		return Outcome{Kind: ModelPrepared, Err: err, Interrupted: w.ctx.Err() != nil, Moves: w.movesAfter(err)}
	}
	if !w.admit(call) {
		return Outcome{Kind: ModelLimited, Err: w.errLimited(), ModelRef: call.ModelRef(), Cut: plannedCut(call)}
	}
	w.call = call
	return Outcome{Kind: ModelPrepared, ModelRef: call.ModelRef(), Reservation: call.Reservation(), Cut: plannedCut(call)}
}

func (w *worker) callModel() (Outcome, error) {
	if err := w.valid(); err != nil {
		return Outcome{}, err
	}
	call := w.call
	w.call = nil
	began := time.Now()
	var streamed atomic.Bool
	result, err := call.Do(capacity.NewContext(w.ctx, w.memory), w.sink(call.ModelRef(), &streamed))
	w.admission.Ticket.Done(limiter.Result{Outcome: limiter.Failed}) // unless Do has ended it
	w.admission.Only = w.admission.Untried()
	return Outcome{
		Kind: ModelReturned, Result: result, Err: err, Took: time.Since(began), StreamedText: streamed.Load(),
		Interrupted: err != nil && w.ctx.Err() != nil,
		Moves:       w.movesAfter(err),
		Advice:      w.admission.Advice, RetryAfter: w.admission.RetryAfter,
	}, nil
}

// sink returns a function that forwards fragments of an answer, or nil if the run isn't streamed.
// The function sets streamed once it has forwarded more than white space.
func (w *worker) sink(ref string, streamed *atomic.Bool) func(model.Delta) error {
	deltas := w.r.o.Deltas
	if deltas == nil || !w.work.Request.Options.StreamEvents {
		return nil
	}
	if w.state.context.summarizing { // requested like the run's other calls, but no part of its answer
		return func(model.Delta) error { return nil }
	}
	d := event.Delta{
		TenantID: w.work.TenantID, AgentID: w.work.AgentID, RunID: w.work.RunID,
		StepID: w.state.step.id, SpanID: w.state.step.span, Traceparent: w.work.Traceparent, ModelRef: ref,
		After: w.state.Last(),
	}
	return func(piece model.Delta) error {
		if piece.Text != "" {
			d.Text = piece.Text
			deltas(d)
			d.Offset += len(piece.Text)
		}
		if strings.TrimSpace(piece.Text) != "" {
			streamed.Store(true)
		}
		return nil
	}
}

// observe updates the metrics for entries that are now in the journal.
func (w *worker) observe(entries []Entry) {
	o := w.r.o.Observer
	if o == nil || w.work.Replay != nil { // a diverged replay must raise no alert
		return
	}
	for i := range entries {
		switch body := entries[i].Body.(type) {
		case *payload.RunStarted:
			if body.Attempt == 1 {
				o.Started(time.Since(w.work.CreatedAt))
			}
		case *payload.StepCompleted:
			o.Step(entries[i].stepKind, body.Status, time.Duration(body.DurationMS)*time.Millisecond)
		case *payload.ToolCallCompleted:
			o.ToolCall(w.work.TenantID, body)
		case *payload.RunCompleted:
			o.Run(&w.work.Assignment, run.Completed)
		case *payload.RunFailed:
			o.Run(&w.work.Assignment, run.Failed)
		case *payload.RunCanceled:
			o.Run(&w.work.Assignment, run.Canceled)
		}
	}
}
