//go:build simulation

package lifecycle_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
)

// Users of a chat application edit a message, whose run may still wait for them.
var _ = register(feature{
	name:     "edits",
	needs:    []string{"questions"},
	counters: []string{abandonedTurns},
	actions:  []action{{3, editMessage}},
	check:    checkEdits,
})

const abandonedTurns = "canceled abandoned turns"

// edit is a message that was sent again with other words.
type edit struct {
	replacement *request
	// abandoned is the run of the first wording, which had waited for a person since parked.
	abandoned *modelRun
	parked    time.Time
}

type edits struct{ open []edit }

func editMessage(d *draw) step {
	first := d.newChatRequest(func(*request) {})
	second := d.newChatRequest(func(r *request) {
		r.origin = first.origin
		r.host = first.host
		r.user = first.user
		r.create.Context.UserID = first.create.Context.UserID
	})
	chatID := fmt.Sprint("chat-", first.number)

	return newStep(func(w *world) {
		sender := sendInChat(w, chatID, first)

		w.after(5*time.Second, func() {
			w.catchUp()

			// After a revocation, another principal sends the second message, and so has another chat.
			sameSender := sender != nil && !sender.retired
			if r := w.rootOf(first); sameSender && r != nil && r.waitsForPerson() {
				state := stateOf[edits](w)
				state.open = append(state.open, edit{replacement: second, abandoned: r, parked: r.parked})
			}
			sendInChat(w, chatID, second)
		})
	}, "send %v in a chat, and edit it to %v", first, second)
}

// sendInChat returns the user who has sent the request, or nil if there is none.
func sendInChat(w *world, chatID string, r *request) *user {
	u, ok := w.user(r.origin, r.user)
	if !ok {
		return nil
	}

	call := &chatCall{request: r, chatID: chatID}
	w.after(20*time.Second, call.send(w, u, 0))
	return u
}

// rootOf returns the run that a request has created at its origin, or nil.
func (w *world) rootOf(request *request) *modelRun {
	for _, r := range w.runs {
		derived := r.parent != nil || r.source != nil
		if r.request == request && !derived && r.org.index == request.origin {
			return r
		}
	}
	return nil
}

func (r *modelRun) waitsForPerson() bool {
	asks := slices.ContainsFunc(r.waitsFor, func(c openCall) bool { return c.Needs == "answer" || c.Needs == "approval" })
	return asks && r.final == "" && !r.parked.IsZero()
}

func checkEdits(w *world) {
	state := stateOf[edits](w)
	state.open = slices.DeleteFunc(state.open, func(e edit) bool { return e.settled(w) })
}

// settled reports whether the abandoned run has stopped waiting, and fails if that is overdue.
func (e edit) settled(w *world) bool {
	replacement := w.rootOf(e.replacement)
	if replacement == nil {
		return false
	}

	if e.abandoned.final == event.RunCanceled {
		w.tally[abandonedTurns]++
	}
	if e.abandoned.final != "" || !e.abandoned.parked.Equal(e.parked) {
		return true
	}

	undisturbed := w.disturbed.Add(recovery).Before(e.abandoned.created.time)
	if undisturbed && w.late(w.cancelDue(e.abandoned, replacement.created.time), grace) {
		w.violate("an edited message cancels its waiting run", "%v still waits", e.abandoned)
	}
	return false
}
