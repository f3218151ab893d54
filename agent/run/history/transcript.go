package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// refusedFilesNote replaces files that were refused. It doesn't quote the error, which may quote them.
const refusedFilesNote = "[Files were here, which the model could not take.]"

// plainCorrection asks a model to correct its answer, where the reason is unknown.
const plainCorrection = "Your answer can't be used. Answer again, with the whole answer."

// transcript collects a run's messages from its journal. They have the same indexes as those that
// the run's worker builds, because the journal refers to them by index.
type transcript struct {
	// Options of read.
	maxSteps     int  // bytes of tool calls and results; beyond them, the oldest are elided
	shortened    bool // the model gets only stubs of the results
	dialogueOnly bool // the steps aren't needed, so that of a completed run only the end is read
	ownOnly      bool // the input doesn't get back the steps of earlier runs
	outbound     bool // the messages are for another organisation
	received     bool // an executor's answers are read without the values that were restored in them
	verbatim     bool // they return to that executor

	messages        []model.Message
	task            int // the index of the user's last message in the input
	inputs          int // how many of the messages are the input
	creator, origin string
	userID          string
	dialogue, steps int // sizes in bytes
	elided          int // the index before which steps are elided
	skippedCalls    int
	policy          tenancy.PolicyContext // of the run
	forwarded       bool
	accepted        int            // how many of the messages a model has answered
	suspect         bool           // the others are still there, and might be refused
	failure         *payload.Error // of the run
	modelFailed     bool           // a backend got the latest call, and failed
	summary         string         // the latest
	summaryRestored []model.Restored

	calls    []payload.ToolCall // of the latest answer
	closed   bool               // their outcomes are the last messages
	outcomes map[string]string  // by the calls' ids
	begun    map[string]bool    // by the ids of calls that may have had their effect

	edits map[string]json.RawMessage // the inputs that approvers have edited, by the calls' ids

	clientTools []string        // the names of those in the input
	clientCalls map[string]bool // the ids of the calls of a client's tools
}

// read collects the messages of a run.
func (t *transcript) read(r storage.Reader, st *state.State) error {
	if err := t.readInput(r, st); err != nil {
		return err
	}
	return t.readJournals(r, st)
}

// readInput collects the messages of a run's input.
func (t *transcript) readInput(r storage.Reader, st *state.State) error {
	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return state.ErrDamaged("request", st.Keys, err)
	}
	t.policy = rec.Auth.PolicyContext
	t.forwarded = st.Remote.ToPeer()
	t.creator, t.origin, t.userID = rec.Auth.Principal.ID, rec.Origin, req.Context.UserID
	for _, tool := range req.Input.Tools {
		t.clientTools = append(t.clientTools, tool.Name)
	}

	input := req.Input.ForModel()
	for _, m := range input {
		for _, c := range m.ToolCalls {
			t.markClientCall(c.ID)
		}
	}

	if !t.ownOnly && !t.forwarded {
		if input, err = (stepReader{r, st.TenantID, st.RunID, st.AgentID, rec.Origin, t.userID, &rec.Auth}).restore(input); err != nil {
			return err
		}
	}
	t.add(input...)
	t.task, t.inputs = run.TaskOf(input), len(input)
	return nil
}

func (t *transcript) markClientCall(callID string) {
	if t.clientCalls == nil {
		t.clientCalls = make(map[string]bool)
	}
	t.clientCalls[callID] = true
}

// firstFinalEvent returns where the events begin with which a completed run ends: model.completed,
// step.completed and run.completed. Only the first lists the restored values.
func firstFinalEvent(st *state.State) uint64 {
	const finalEvents = 3
	return max(st.Sequence, finalEvents) - finalEvents + 1
}

// readJournals collects the messages that follow a run's input.
func (t *transcript) readJournals(r storage.Reader, st *state.State) error {
	t.suspect = st.Status != run.Completed
	t.outcomes = make(map[string]string)
	t.begun = make(map[string]bool)

	first := uint64(1)
	if t.dialogueOnly && st.Status == run.Completed && st.Summary.ToolCalls > 0 && st.ResumeOf == "" {
		first = firstFinalEvent(st)
		t.skippedCalls = st.Summary.ToolCalls
	}
	sources, err := st.Sources(r)
	if err != nil {
		return err
	}
	for _, source := range sources {
		if err := t.foldEvents(r, source, 1, source.Sequence-1); err != nil { // without its end
			return err
		}
	}
	return t.foldEvents(r, st, first, st.Sequence)
}

func (t *transcript) foldEvents(r storage.Reader, st *state.State, from, to uint64) error {
	return st.ReadEvents(r, from, to, func(v *event.View) (err error) {
		if t.received {
			if v, err = placeholder.AsReceived(r, st, v); err != nil {
				return err
			}
		}

		if err := t.fold(v); err != nil {
			return state.ErrDamaged(fmt.Sprint("event ", v.Sequence), st.Keys, err)
		}
		return nil
	})
}

func (t *transcript) add(messages ...model.Message) {
	const overhead = 48 // of a message in a request to a peer, beyond what model.Size counts
	for _, m := range messages {
		if t.shortened {
			m = m.WithoutLargeResult()
		}
		t.messages = append(t.messages, m)
		if size := model.Size(t.messages[len(t.messages)-1:]); m.InStep() {
			t.steps += size
		} else {
			t.dialogue += size + overhead
		}
	}
	for ; t.steps > max(t.maxSteps, 0) && t.elided < len(t.messages); t.elided++ {
		if m := &t.messages[t.elided]; m.InStep() {
			t.steps -= model.Size(t.messages[t.elided : t.elided+1])
			*m = m.Elided()
		}
	}
}

// fold adds what an event says to the messages.
func (t *transcript) fold(v *event.View) error {
	switch event.Type(v.Type) {
	case event.ModelRequested:
		t.foldCorrection(v)
		return nil
	case event.ToolCallDecided:
		if p := DecodePayload[payload.ToolCallDecided](v); len(p.Input) > 0 {
			if t.edits == nil {
				t.edits = make(map[string]json.RawMessage)
			}
			t.edits[p.CallID] = p.Input
		}
		return nil
	case event.ModelCompleted, event.ToolCallRequested, event.ToolCallCompleted, event.RunCompleted, event.RunFailed, event.RunCanceled:
	default:
		return nil
	}
	envelope := v.Envelope()
	body, err := envelope.Decoded()
	if err != nil {
		return err
	}
	switch body := body.(type) {
	case *payload.ModelCompleted:
		t.modelFailed = body.Error != nil && body.Route != nil && body.Error.Code != fault.RateLimited
		if body.Error == nil && body.Output != nil {
			t.accepted = len(t.messages)
			t.add(t.answer(body.Output))
			t.calls, t.closed = body.Output.ToolCalls, false
			clear(t.outcomes)
			clear(t.edits)
		} else if body.Summary != "" && !t.forwarded {
			t.summary, t.summaryRestored = string(body.Summary), body.SummaryRestored
		}
	case *payload.ToolCallRequested:
		t.reopen(body.CallID)
		t.begun[body.CallID] = true
	case *payload.ToolCallCompleted:
		if t.outcomes[body.CallID] = body.ForModel(); !slices.ContainsFunc(t.calls, func(c payload.ToolCall) bool { return t.outcomes[c.CallID] == "" }) {
			t.close()
		}
	case *payload.RunCompleted:
		text := string(body.Output.Text)
		if len(body.Output.ToolCalls) > 0 {
			for _, c := range t.calls {
				t.outcomes[c.CallID] = "The call was passed to the client."
			}
			text = model.AwaitedResults
		}
		t.end(model.Message{Role: "assistant", Name: t.author(), Content: text})
	case *payload.RunFailed:
		t.failure = &body.Error
		note := model.FailedBecause(string(body.Error.Message))
		if t.outbound || t.forwarded { // it may name a provider and its prices, or describe this organisation
			note = model.Message{Role: "assistant", Content: model.FailedAnswer}
		}
		t.end(note)
	case *payload.RunCanceled:
		t.end(model.Message{Role: "assistant", Content: model.CanceledAnswer})
	}
	return nil
}

// answer returns the message of a model's answer. A peer's lists of restored values are ignored:
// they would let it choose what is replaced in later turns, and by a text of any length.
func (t *transcript) answer(o *payload.ModelOutput) model.Message {
	m := o.ForModel()
	m.Name = t.author()
	for _, c := range o.ToolCalls {
		if c.ToolID == ClientToolID {
			t.markClientCall(c.CallID)
		}
	}

	if t.forwarded {
		m.Restored = nil
		for i := range m.ToolCalls {
			m.ToolCalls[i].Restored = nil
		}
	}
	return m
}

// author returns the name that the run's answers have.
func (t *transcript) author() string {
	if t.verbatim {
		return run.VerbatimAuthor
	}
	return ""
}

// foldCorrection adds what the model was told if it is called again after an answer without calls.
func (t *transcript) foldCorrection(requested *event.View) {
	if last := &t.messages[len(t.messages)-1]; last.Role != "assistant" || len(last.ToolCalls) > 0 {
		return
	}
	text := plainCorrection
	if !t.forwarded { // a peer doesn't speak for the user
		text = cmp.Or(string(DecodePayload[payload.ModelRequested](requested).Correction), text)
	}
	t.add(model.Message{Role: "user", Content: text})
}

// close adds the outcomes of the latest answer's calls, in the order of the calls. Those that never got one count as canceled: many models
// refuse a conversation in which a call is open.
func (t *transcript) close() {
	if t.closed {
		return
	}
	for _, c := range t.calls {
		outcome := t.outcomes[c.CallID]
		switch {
		case outcome != "":
		case t.begun[c.CallID]:
			outcome = "Canceled: the run ended before the call had an outcome. It may have had its effect."
		default:
			outcome = "Canceled: the run ended before the call was made."
		}
		outcome = payload.WithEdit(t.edits[c.CallID], outcome)
		t.add(model.Message{Role: "tool", ToolCallID: c.CallID, Name: string(c.Name), Content: outcome})
	}
	t.closed = true
}

// reopen takes back the outcome of a call that a resumed run makes again.
func (t *transcript) reopen(callID string) {
	if t.outcomes[callID] == "" || !slices.ContainsFunc(t.calls, func(c payload.ToolCall) bool { return c.CallID == callID }) {
		return
	}
	if delete(t.outcomes, callID); t.closed {
		n := len(t.messages) - len(t.calls)
		t.steps -= model.Size(t.messages[max(n, t.elided):])
		t.messages, t.elided, t.closed = t.messages[:n], min(t.elided, n), false
	}
}

// end adds answer, unless the run has its answer. If it is a note, the gateway moves it to the user's
// next message.
func (t *transcript) end(answer model.Message) {
	t.close()
	if last := &t.messages[len(t.messages)-1]; last.Role != "assistant" {
		t.add(answer)
	}
}

// RefusesContent reports whether an error may be due to what the messages of a call contain, so
// that each later call with them would fail too.
func RefusesContent(e *payload.Error) bool {
	switch e.Code {
	case fault.PolicyBlocked, fault.PayloadTooLarge:
		return true
	case fault.UnsupportedCapability:
		return e.Details["reason"] != model.ReasonNoTools
	case fault.InvalidRequest:
		field, _ := e.Details["field"].(string)
		return field == "" || strings.HasPrefix(field, "input") || strings.HasPrefix(field, "messages")
	}
	return e.Details["quota"] == "max_tokens_per_request"
}

func (t *transcript) blocked() bool { return t.failure != nil && t.failure.Code == fault.PolicyBlocked }

// rejected reports whether a backend has refused the run's first call as invalid. The cause may be
// anywhere in the conversation.
func (t *transcript) rejected() bool {
	return t.failure != nil && t.failure.Code == fault.InvalidRequest && RefusesContent(t.failure) && t.modelFailed && t.accepted == 0
}

// replaceRefused replaces what may have made the run fail. If there are files, they are the likely
// cause, and the texts stay as suspects. Some servers don't refuse a broken file, but fail on it.
func (t *transcript) replaceRefused() {
	if t.failure == nil {
		return
	}
	unanswered, refused := t.messages[t.accepted:], RefusesContent(t.failure)
	switch hasFiles := slices.ContainsFunc(unanswered, func(m model.Message) bool { return len(m.Files) > 0 }); {
	case hasFiles && (refused || t.modelFailed):
		for i := range unanswered {
			removeFiles(&unanswered[i], refusedFilesNote)
		}
		if refused {
			t.messages[len(t.messages)-1] = model.Message{Role: "assistant", Content: model.RefusedAnswer}
		}
	case refused && t.failure.Code != fault.UnsupportedCapability: // every model takes text
		t.replaceUnanswered(model.RefusedNote)
	}
}

// replaceUnanswered replaces the messages that no model has answered by a note. Any of them might
// be what was refused.
func (t *transcript) replaceUnanswered(note string) {
	t.suspect = false
	if t.accepted == 0 {
		t.task, t.inputs, t.messages = 0, 1, []model.Message{{Role: "user", Content: note}, {Role: "assistant", Content: model.RefusedAnswer}}
		return
	}
	last := len(t.messages) - 1
	for i := t.accepted + 1; i < last; i++ {
		t.messages[i] = t.messages[i].Replaced(note)
	}
	if last > t.accepted {
		t.messages[last] = model.Message{Role: "assistant", Content: model.RefusedResults}
	}
}

// dropFiles removes the files of a turn that later turns don't get them from: each call of a tool
// brings all files anew, and a run that no peer took may have been refused because of them.
func (t *transcript) dropFiles() {
	for i := range t.messages {
		if m := &t.messages[i]; len(m.Files) > 0 {
			m.Files, m.Content = nil, cmp.Or(m.Content, "[Files were here.]")
		}
	}
}

// lookBack is how many events there may be between a model's answer and the wait for the calls in it.
const lookBack = 256 + state.MaxSkipped

// CallArguments returns the input of a call in the latest answer of the model, as its approvers have
// left it, or an empty object.
func CallArguments(r storage.Reader, st *state.State, callID string) (json.RawMessage, error) {
	for n := st.Sequence; n > 0 && st.Sequence-n < lookBack; n-- {
		v, err := st.ReadEvent(r, n)
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		if err == nil && event.Type(v.Type) == event.ToolCallDecided {
			if p := DecodePayload[payload.ToolCallDecided](&v); p.CallID == callID && len(p.Input) > 0 {
				return p.Input, nil
			}
		}
		if err != nil || event.Type(v.Type) != event.ModelCompleted {
			continue
		}
		var said payload.ModelCompleted
		if err := json.Unmarshal(v.Payload, &said); err != nil || said.Output == nil {
			continue
		}
		for _, c := range said.Output.ToolCalls {
			if c.CallID == callID && len(c.Arguments) > 0 {
				return c.Arguments, nil
			}
		}
		break
	}
	if st.ResumeOf != "" {
		source, err := state.ReadState(r, state.KeysOf(st.TenantID, st.ResumeOf))
		if err != nil {
			return nil, err
		}
		return CallArguments(r, source, callID)
	}
	return json.RawMessage("{}"), nil
}
