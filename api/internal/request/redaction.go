package request

import (
	"context"
	"weak"

	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
)

// longRedaction is the number of matches from which a redaction takes turns.
const longRedaction = 512

// redactionLoad implements model.RedactionLoad for a request.
type redactionLoad struct {
	// call is weak, because stopped timers keep the context for a while, and would keep the prompt too.
	call weak.Pointer[Call]
	turn *turns.Turn
}

// CountRedaction makes the matches that a ruleset finds in the authenticated request count towards the pools.
func (c *Call) CountRedaction() {
	c.Request = c.Request.WithContext(model.WithRedactionLoad(c.Context(), &redactionLoad{call: weak.Make(c)}))
}

// Hold implements model.RedactionLoad.
func (l *redactionLoad) Hold(matches int) error {
	if err := model.CheckMatches(matches); err != nil {
		return err
	}

	c := l.call.Value()
	if c == nil {
		return context.Canceled
	}

	if matches >= longRedaction {
		if l.turn == nil {
			_, l.turn = c.node.Turns.Begin(c.Context(), c.bodySender())
		}
		l.turn.Take()
	}
	if err := c.Context().Err(); err != nil {
		return err
	}
	return c.HoldTotal(int64(matches) * model.MatchBytes)
}

// Done implements model.RedactionLoad.
func (l *redactionLoad) Done() {
	l.turn.End()
	l.turn = nil
}
