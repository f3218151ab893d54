package request

import (
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
)

// longRedaction is the number of matches from which a redaction takes turns.
const longRedaction = 512

// redactionLoad implements model.RedactionLoad for a request.
type redactionLoad struct {
	c    *Call
	turn *turns.Turn
}

// CountRedaction makes the matches that a ruleset finds in the authenticated request count towards the pools.
func (c *Call) CountRedaction() {
	c.Request = c.Request.WithContext(model.WithRedactionLoad(c.Context(), &redactionLoad{c: c}))
}

// Hold implements model.RedactionLoad.
func (l *redactionLoad) Hold(matches int) error {
	if err := model.CheckMatches(matches); err != nil {
		return err
	}

	if matches >= longRedaction {
		if l.turn == nil {
			_, l.turn = l.c.node.Turns.Begin(l.c.Context(), l.c.bodySender())
		}
		l.turn.Take()
	}
	if err := l.c.Context().Err(); err != nil {
		return err
	}
	return l.c.HoldTotal(int64(matches) * model.MatchBytes)
}

// Done implements model.RedactionLoad.
func (l *redactionLoad) Done() {
	l.turn.End()
	l.turn = nil
}
