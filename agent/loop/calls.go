package loop

import (
	"context"
	"runtime/debug"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/tenancy/budget"
)

// callTool starts a tool call. Its result comes with an await.
func (w *worker) callTool(action *Action) (Outcome, error) {
	if err := w.valid(); err != nil {
		return Outcome{}, err
	}
	ctx, callID, in := w.ctx, action.Requested.CallID, tool.Invocation{
		Auth: new(w.work.Auth), Tenant: w.tenant, RunID: w.work.RunID, AgentID: w.work.AgentID, MemoryOwner: w.memoryOwner,
		User: tool.User{ID: w.work.Request.Context.UserID, Origin: w.work.Origin, FirstOrigin: w.work.FirstOrigin},
		Tool: action.Tool, EffectID: action.EffectID,
		CorrelationID: w.work.CorrelationID, Traceparent: event.WithSpan(w.work.Traceparent, action.Span), Input: action.Requested.Input,
		Question: action.Question, Answer: action.Answer, NoQuestions: !w.state.plan.CanPark || w.state.plan.NoQuestions,
		Timeout: time.Duration(action.Requested.TimeoutMS) * time.Millisecond, Exchange: new(action.Exchange), Caller: w.work.Caller,
		Screen: w.screen(action.Restored),
	}
	caller, checkOutput := w.caller, w.state.plan.CheckOutput
	w.calls.Go(func() {
		result := Outcome{Kind: WorkerFailed, CallID: callID, Err: errPanic}
		defer func() {
			if p := recover(); p != nil {
				w.log().Error("tool panicked", zap.Any("panic", p), zap.ByteString("stack", debug.Stack()))
			}
			w.results <- result
		}()
		result = w.invoke(budget.WithSpender(ctx, budget.Spender{UserID: caller.UserID, Exempt: caller.Exempt}), in)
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
	return Outcome{
		Kind: ToolReturned, Output: output, Truncated: truncated, Err: err, Took: time.Since(began), Interrupted: err != nil && ctx.Err() != nil,
		Attachments: *in.Attachments, Exchange: *in.Exchange,
	}
}

// await waits for the next result of a tool call, or whatever else ends the action.
func (w *worker) await(action *Action) Outcome {
	if action.Interrupt {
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
		return result
	case <-more:
		return Outcome{Kind: Overtaken}
	case <-until:
	case <-interrupted:
	case <-leaving:
	}
	return Outcome{Kind: Waited}
}
