package loop

import (
	"context"
	"encoding/json"
	"errors"
	"runtime/debug"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/running"
	"github.com/nexixai/agentos/tenancy/budget"
)

// invocation returns a call with the identity and the rights of the run, or of a replay's source.
func (w *worker) invocation(t *agent.Tool, input json.RawMessage) tool.Invocation {
	of := w.original()
	return tool.Invocation{
		Auth: new(of.Auth), Tenant: w.tenant, RunID: w.work.RunID, AgentID: w.work.AgentID, MemoryOwner: w.memoryOwner,
		User: tool.User{ID: of.Request.Context.UserID, Origin: of.Origin, FirstOrigin: w.work.FirstOrigin, Person: of.Person},
		Tool: t, Input: input, Caller: w.work.Caller, CorrelationID: w.work.CorrelationID,
		NoQuestions: !w.state.plan.CanPark || w.state.plan.NoQuestions,
	}
}

// callTool starts a tool call. Its result comes with an await.
func (w *worker) callTool(action *Action) (Outcome, error) {
	if err := w.valid(); err != nil {
		return Outcome{}, err
	}
	ctx := w.interruptible
	deadline := w.work.Deadline
	callID := action.Requested.CallID
	in := w.invocation(action.Tool, action.Requested.Input)
	in.EffectID, in.Traceparent = action.EffectID, event.WithSpan(w.work.Traceparent, action.Span)
	in.Question, in.Answer, in.Exchange = action.Question, action.Answer, new(action.Exchange)
	in.Timeout, in.Screen = time.Duration(action.Requested.TimeoutMS)*time.Millisecond, w.screen(action.Restored)
	if w.state.plan.ForPartner && !w.state.plan.Withheld {
		ctx = a2a.WithSharedErrors(ctx)
	}

	in.MayRetry = func() bool { return w.valid() == nil } // or another node has the run
	if byRule := w.state.plan.Approvals.ByRule; byRule != nil && action.Requested.AutoApproved {
		t := in.Tool
		input := in.Input
		in.MayRetry = func() bool { return w.valid() == nil && byRule(t, input) }
	}

	moves := false
	if action.MayMove {
		in.TriedElsewhere = func() bool {
			moves = w.canMove()
			return moves
		}
	}

	caller, checkOutput := w.caller, w.state.plan.CheckOutput
	w.calls.Go(func() {
		result := Outcome{Kind: WorkerFailed, CallID: callID, Err: errPanic}
		defer func() {
			if p := recover(); p != nil {
				w.log().Error("tool panicked", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
			}
			w.results <- &result
		}()
		spender := budget.Spender{UserID: caller.UserID, AgentID: caller.AgentID, Exempt: caller.Exempt, BuyerID: caller.BuyerID}
		bounded, cancel := running.WithDeadline(budget.WithSpender(ctx, spender), deadline)
		defer cancel()

		result = w.invoke(bounded, in)
		result.Moves = moves
		if result.Err == nil && len(result.Output) > 0 { // before the journal has it, which a partner may read
			if result.Err = deniedOutput(checkOutput, result.Output); result.Err != nil {
				result.Output = nil
			}
		}
		result.CallID, result.Err = callID, w.r.withExcerpt(caller, result.Err)
	})
	return Outcome{Kind: ToolStarted}, nil
}

func (w *worker) invoke(ctx context.Context, in tool.Invocation) Outcome {
	began := time.Now()
	in.Attachments = new(payload.Attachments)
	output, truncated, err := w.r.o.Tools.Invoke(ctx, in)
	if isInternalFailure(ctx, err) { // errorOf hides the cause from the tenant
		w.r.log.Error("tool call failed with an internal error",
			zap.String("tenant_id", in.Tool.TenantID), zap.String("run_id", in.RunID), zap.String("tool_id", in.Tool.ID),
			zap.String("correlation_id", in.CorrelationID), zap.Error(fault.ForLog(err)))
	}

	return Outcome{
		Kind: ToolReturned, Output: output, Truncated: truncated, Err: err, Took: time.Since(began), Interrupted: err != nil && ctx.Err() != nil,
		Attachments: *in.Attachments, Exchange: *in.Exchange,
	}
}

// isInternalFailure tells an internal error from the other errors without a code: those of a call that
// goes on elsewhere, or that was interrupted.
func isInternalFailure(ctx context.Context, err error) bool {
	_, asks := errors.AsType[*mcp.Question](err)
	_, pending := errors.AsType[*tool.Pending](err)
	return fault.CodeOf(err) == fault.Internal && !asks && !pending && ctx.Err() == nil
}

// await waits for the next result of a tool call, or whatever else ends the action.
func (w *worker) await(action *Action) Outcome {
	if action.Interrupt {
		// The deadline may have passed during a pause, in which responses have arrived.
		retry.Wait(w.interruptible, nil, running.CatchingUp(w.r.o.Clock.Resumed()))
		w.interrupt(errEnding)
	}
	var until <-chan time.Time
	if !action.Until.IsZero() {
		timer := time.NewTimer(time.Until(action.Until))
		defer timer.Stop()
		until = timer.C
	}
	var more <-chan struct{}
	if action.Outside {
		var stop func()
		more, stop = w.r.o.Runs.Follow(w.r.ctx, w.lease, w.state.Last())
		defer stop()
	}
	interrupted, leaving := w.ctx.Done(), w.r.accepting.Done()
	if w.state.Running() { // then the results say what was interrupted
		interrupted, leaving = nil, nil
	}
	if action.Ending {
		interrupted = nil
	}
	select {
	case result := <-w.results:
		return *result
	case <-more:
		return Outcome{Kind: Overtaken}
	case <-until:
	case <-interrupted:
	case <-leaving:
	}
	return Outcome{Kind: Waited}
}
