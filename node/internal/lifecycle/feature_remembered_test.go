//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"

	"github.com/nexixai/agentos/api/client"
)

// An executor gives its model the tool results of a partner's earlier turns, and those of no other
// conversation. The rule for the markers of results keeps them from the buyer of a withheld journal.
var _ = register(feature{
	name:     "remembered",
	needs:    []string{"forwarding", "conversations", "accounts"},
	counters: []string{"remembered results"},
	actions:  []action{{2, createPartnerTurns}},
})

// createPartnerTurns adds two turns to a conversation at a partner. The first calls a tool.
func createPartnerTurns(d *draw) step {
	name := drawConversation(d)
	turn := func(r *request) {
		r.origin, r.host = 0, 1
		r.create.Conversation = &client.Conversation{ID: name, IfBusy: "enqueue"}
	}

	first := d.newRequestWith(turn)
	first.create.Input.Text = first.marker() + "\n" + d.effectCall(payTool) + "\n/say done"
	next := d.newRequestWith(turn)

	return newStep(func(w *world) {
		w.submit(first)
		w.submit(next)
	}, "create a run of %v, then of %v", first, next)
}

// toolResult matches the content of a message with an endpoint's own result, as JSON.
var toolResult = regexp.MustCompile(`^"\{\\"done\\":\\"~result(\d+)\.`)

// checkRemembered fails if a request to a model has a result that belongs to another conversation than its task.
func (w *world) checkRemembered(at *org, body []byte) {
	var sent accountRequest
	if !bytes.Contains(body, []byte("~result")) || json.Unmarshal(body, &sent) != nil {
		return
	}

	var tasks, earlier []*request
	for _, m := range sent.Messages {
		if m.Role == "user" {
			tasks = w.requestsIn(m.Content)
		}
		if match := toolResult.FindSubmatch(m.Content); match != nil && m.Role == "tool" {
			number, _ := strconv.Atoi(string(match[1]))
			earlier = append(earlier, w.plan.requests[number])
		}
	}
	if len(tasks) == 0 { // a summary
		return
	}

	task := tasks[len(tasks)-1] // an unanswered message is joined with the next
	for _, r := range earlier {
		switch {
		case r == task || r.conversation() == "":
		case r.origin != task.origin || r.member != task.member || r.conversation() != task.conversation():
			w.violate(flowInvariant, "the model of request %d at %s got a result of request %d", task.number, at.name, r.number)
		case at.index > task.origin:
			w.tally["remembered results"]++
		}
	}
}
