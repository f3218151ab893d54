package loop

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
)

// A run moves to another member if its own can't reach its model or a tool. A model call is journaled as
// failed, and retried there. A tool call stays open, and the store tells the next worker that it is unsent.

// canMove reports whether another member may continue the run. It is safe for concurrent use.
func (w *worker) canMove() bool {
	can, err := w.r.o.Runs.CanMove(w.r.ctx, w.lease)
	return can && err == nil
}

// movesAfter reports whether the run moves because of the error of a model call, which may be nil.
func (w *worker) movesAfter(err error) bool {
	return sending.Unreachable(err) && w.ctx.Err() == nil && w.canMove()
}

// move ends the lease of a run that continues at another member.
func (w *worker) move(unsent []run.UnsentCall) error {
	var toolIDs []string
	for _, c := range unsent {
		toolIDs = append(toolIDs, c.ToolID)
	}
	w.log().Info("moving a run to another member, because this one can't reach its model or a tool",
		zap.Strings("tool_ids", toolIDs))

	return w.persist(func() error {
		ctx, cancel := context.WithTimeout(w.r.ctx, brief)
		defer cancel()
		return w.r.o.Runs.Move(ctx, w.lease, unsent)
	})
}

// Unsent tells s which open calls of the journal a former worker has certainly not delivered. It must be
// called after Fold.
func (s *State) Unsent(calls []run.UnsentCall) {
	for _, unsent := range calls {
		if c := s.call(unsent.ID); c != nil && c.open() {
			c.unsent = true
		}
	}
}

// neverArrived reports whether no earlier attempt at an open call can have reached its tool.
func (c *toolCall) neverArrived() bool { return !c.adopted && !c.uncertain && c.reply == nil }

// leftToNext reports whether the call waits for the run's next worker.
func (s *State) leftToNext(c *toolCall) bool { return s.moving && c.unsent }

// depart returns the next action of a run that moves. It first waits for the calls in progress, whose
// outcomes no other worker would know.
func (s *State) depart() Action {
	if s.Running() || len(s.facts) > 0 {
		return s.pauseUntil(time.Time{}, true)
	}

	action := Action{Kind: Stop, Release: true, Move: true}
	for _, c := range s.calls {
		if c.unsent {
			action.Unsent = append(action.Unsent, run.UnsentCall{ID: c.CallID, ToolID: c.ToolID, StepID: c.step.id, SpanID: c.step.span})
		}
	}
	return action
}

// resend makes a call for which the run has moved, unless its tool or the run's rights have changed since.
func (s *State) resend(now time.Time, c *toolCall) (Action, bool) {
	waitsFor, refusal := s.admit(now, c)
	if waitsFor != nil {
		refusal = fault.New(fault.Unavailable, "The tool call was not sent, and the tool has changed since; make the call again.").
			With("service", c.ToolID)
	}
	if refusal != nil {
		s.refuse(now, c, refusal)
		return Action{}, false
	}

	return s.continueCall(c), true
}

// closeUnsent records the end of the unsent calls of a run that ends.
func (s *State) closeUnsent(now time.Time) {
	for _, c := range s.calls {
		if c.unsent {
			s.toolDone(now, c, StatusError, &payload.ToolCallCompleted{Error: run.EndedUnsent()})
		}
	}
}
