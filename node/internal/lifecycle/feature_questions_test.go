//go:build simulation

package lifecycle_test

import (
	"encoding/json"

	"github.com/nexixai/agentos/api/client"
)

// Runs ask people, who answer or don't.
var _ = register(feature{
	name:     "questions",
	counters: []string{"answers"},
	setup: func(*draw) step {
		return newStep(func(w *world) { w.addTool("tool.ask", nil) }, "agents may ask")
	},
	actions:    []action{{4, answer}},
	directives: []directive{{5, func(*draw) string { return `/call tool.ask {"question":"Which one?"}` }}},
})

func answer(d *draw) step {
	choice := d.choice()
	return newStep(func(w *world) {
		if r, callID, ok := w.pickCall("answer", choice); ok {
			w.answer(r, callID)
		}
	}, "answer a question")
}

func (w *world) answer(r *modelRun, callID string) {
	w.log("    %s of %v", callID, r)
	began, origin := w.tick(), w.orgs[r.request.origin]
	if w.byID[runKey{origin, r.id}] == nil {
		origin = r.org // a child of a forwarded run
	}
	resolve := func(c *client.Client) error {
		_, err := c.ResolveCall(w.ctx(), r.id, callID, client.Resolve{Output: json.RawMessage(`"That one."`)})
		return err
	}

	err := resolve(w.answerer(origin, r, resolve))
	if w.accepted(err) && origin.index == r.request.origin {
		r.answered = append(r.answered, began)
		w.tally["answers"]++
	}
}
