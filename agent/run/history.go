package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Limits on what is read of journals as messages, in bytes.
const (
	// maxHistory limits the messages of the earlier runs of a conversation. Beyond it, the oldest runs are left out.
	maxHistory = 1 << 20
	// maxOwn limits the messages of a run itself, when its context is read back.
	maxOwn = 8 << 20
)

// History is what a run's model gets of the conversation before the run.
type History struct {
	Messages []model.Message `json:"messages"`
	// Dropped is how many of the oldest runs are left out.
	Dropped int64 `json:"history_dropped,omitempty"`
}

// Context returns the messages of a run and of the conversation before it, as its models get them, without the agent's instructions.
func (s *Service) Context(ctx context.Context, read storage.Read, tenantID, runID string) (h *History, index uint64, err error) {
	err = storage.Find(ctx, s.store, read, func(r storage.Snapshot) error {
		index = r.Index()
		if !id.Valid(runID) {
			return errNoRun()
		}
		st, err := readState(r, keys{tenantID, runID})
		if err != nil {
			return err
		}
		own, err := st.transcript(r, maxOwn)
		if err != nil {
			return err
		}
		before, err := st.history(r, own.policy, maxHistory)
		before.Messages = append(before.Messages, own.messages...)
		h = &before
		return err
	})
	return h, index, err
}

// history returns the messages of the runs before st in its conversation, as many of the latest runs as have up to limit bytes.
// It ends before a run that policy, which is that of st, doesn't cover. A new turn inherits the
// policy of all others, so that only happens if a stricter one was put ahead of st.
func (st *state) history(r storage.Reader, policy tenancy.PolicyContext, limit int) (h History, err error) {
	var turns [][]model.Message
	refused := false // whether policy has refused a call whose new messages included the end of this run
	for previous := st.Previous; previous != ""; {
		one, err := readState(r, keys{st.tenantID, previous})
		if unreadable(err) {
			break // and so are those before it
		}
		if err != nil {
			return h, err
		}
		t, err := one.transcript(r, limit)
		if err != nil && !unreadable(err) {
			return h, err
		}
		if err != nil || t.size > limit || !policy.Covers(t.policy) {
			break
		}
		if refused = t.blocked || refused && one.Status != Completed; refused {
			t.dropRefused()
			refused = t.accepted == 0
		}
		if st.ParentID != "" || one.Remote.out() && one.StartedMS == 0 {
			t.dropFiles()
		}
		turns, previous, limit = append(turns, t.messages), one.Previous, limit-t.size
	}
	h.Dropped = st.Earlier - int64(len(turns))
	slices.Reverse(turns)
	h.Messages = slices.Concat(turns...)
	return h, nil
}

// transcript returns the messages of a run. It stops when they have more than limit bytes.
func (st *state) transcript(r storage.Reader, limit int) (*transcript, error) {
	rec, err := readRecord(r, st.keys)
	if err != nil {
		return nil, err
	}
	req, err := rec.request()
	if err != nil {
		return nil, broken("request", st.keys, err)
	}
	t := &transcript{policy: rec.Auth.PolicyContext, outcomes: make(map[string]string), begun: make(map[string]bool)}
	t.add(req.Input.ForModel()...)
	for n := uint64(1); n <= st.Sequence && t.size <= limit; n++ {
		v, err := st.readEvent(r, n)
		if err != nil {
			return nil, err
		}
		if err := t.fold(&v); err != nil {
			return nil, broken(fmt.Sprint("event ", n), st.keys, err)
		}
	}
	return t, nil
}

// transcript collects a run's messages from its journal.
type transcript struct {
	messages []model.Message
	size     int                   // of the messages, in bytes
	calls    []payload.ToolCall    // of the latest answer, until all have their outcomes
	outcomes map[string]string     // by the calls' ids
	begun    map[string]bool       // by the ids of calls that may have had their effect
	policy   tenancy.PolicyContext // of the run
	accepted int                   // how many of the messages a model has answered
	blocked  bool                  // the run failed because policy refused something
}

// dropRefused leaves only the messages that have passed the policy. Any other might be what it has
// refused, and would be refused in every later turn.
func (t *transcript) dropRefused() {
	if t.messages = t.messages[:t.accepted]; t.accepted > 0 {
		const note = "(The rest of this turn is left out, because policy refused it. Tool calls in it may have had their effect.)"
		t.messages = append(t.messages, model.Message{Role: "assistant", Content: note})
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

func (t *transcript) add(messages ...model.Message) {
	const overhead = 64 // role, ids and names
	for i := range messages {
		t.size += overhead + len(messages[i].Content)
		for _, c := range messages[i].ToolCalls {
			t.size += overhead + len(c.Arguments)
		}
	}
	t.messages = append(t.messages, messages...)
}

// fold adds what an event says to the messages.
func (t *transcript) fold(v *event.View) error {
	switch event.Type(v.Type) {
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
		if body.Error == nil && body.Output != nil {
			t.accepted = len(t.messages)
			t.add(body.Output.ForModel())
			t.calls = body.Output.ToolCalls
		}
	case *payload.ToolCallRequested:
		t.begun[body.CallID] = true
	case *payload.ToolCallCompleted:
		if t.outcomes[body.CallID] = body.ForModel(); !slices.ContainsFunc(t.calls, func(c payload.ToolCall) bool { return t.outcomes[c.CallID] == "" }) {
			t.close()
		}
	case *payload.RunCompleted:
		t.end(string(body.Output.Text))
	case *payload.RunFailed:
		t.blocked = body.Error.Code == fault.PolicyBlocked
		t.end("(I could not answer: the run failed. " + string(body.Error.Message) + ")")
	case *payload.RunCanceled:
		t.end("(I did not answer: the run was canceled.)")
	}
	return nil
}

// close adds the outcomes of the latest answer's calls, in the order of the calls. Those that never got one count as canceled: many models
// refuse a conversation in which a call is open.
func (t *transcript) close() {
	for _, c := range t.calls {
		outcome := t.outcomes[c.CallID]
		switch {
		case outcome != "":
		case t.begun[c.CallID]:
			outcome = "Canceled: the run ended before the call had an outcome. It may have had its effect."
		default:
			outcome = "Canceled: the run ended before the call was made."
		}
		t.add(model.Message{Role: "tool", ToolCallID: c.CallID, Name: string(c.Name), Content: outcome})
	}
	t.calls = nil
}

// end adds answer, unless the run has its answer: many models refuse two messages of the user in a row.
func (t *transcript) end(answer string) {
	t.close()
	if last := &t.messages[len(t.messages)-1]; last.Role != "assistant" {
		t.add(model.Message{Role: "assistant", Content: answer})
	}
}
