package history

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Limits on what is read of journals as messages, in bytes. They bound memory and time.
// The model gateway normally leaves out more, and then the next run doesn't read that at all.
const (
	// maxHistory limits the dialogue of the earlier runs of a conversation. Beyond it, the oldest runs
	// are left out.
	maxHistory = 1 << 20
	// maxSteps limits the tool calls and results of those runs. Beyond it, the oldest are left out.
	maxSteps = 2 << 20
	// maxOwn limits those of a run itself, when its context is read back.
	maxOwn = 8 << 20
)

// History is the part of a conversation before a run that the run's model may get.
type History struct {
	Messages []model.Message
	Window
	// Incomplete says that an earlier run is missing, because it was deleted or is damaged.
	Incomplete bool
	// skippedCalls counts the tool calls of runs of which only the dialogue was read.
	skippedCalls int
}

// WholeHistory is like Work.History, but includes what earlier model calls have left out. It is for
// a model with a larger context than theirs.
func (s *Service) WholeHistory(ctx context.Context, a *run.Assignment) (h History, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadLeased(r, a.Lease)
		if err == nil {
			h, err = Resume(r, st, a.Auth.PolicyContext, true)
		}
		return err
	})
	return h, err
}

// Dialogue returns the dialogue before st, up to limit bytes, for another organisation.
func Dialogue(r storage.Reader, st *state.State, policy tenancy.PolicyContext, limit int) (History, error) {
	l := historyLoader{r: r, of: st, dialogue: limit, steps: maxSteps, context: new(payload.Context), outbound: true}
	return l.load(policy)
}

// Resume returns the messages before st. Unless whole is set, it reads only what the latest
// model call has kept, so that its cost doesn't grow with the conversation.
func Resume(r storage.Reader, st *state.State, policy tenancy.PolicyContext, whole bool) (History, error) {
	if st.ReplayOf != "" { // it joins no conversation, and gets the history of its source
		source, err := st.ReadSource(r)
		if err != nil {
			return History{}, err
		}
		st = new(*st)
		st.Position, st.ParentID = source.Position, source.ParentID
	}
	l := historyLoader{r: r, of: st, dialogue: maxHistory, steps: maxSteps, whole: whole}
	if err := l.findContext(st); err != nil && !state.Unreadable(err) {
		return History{}, err
	}
	h, err := l.load(policy)
	h.Journaled = true
	return h, err
}

// historyLoader reads the runs of a conversation, from the newest to the oldest.
type historyLoader struct {
	r               storage.Reader
	of              *state.State
	dialogue, steps int // bytes that are left
	whole, outbound bool
	to              Receiver
	context         *payload.Context // of the latest model call that was answered; nil until it is found
	summary         string           // the latest
	summaryRestored []model.Restored

	turns    []*transcript // read so far, the newest first
	blocked  bool          // policy has refused a call whose new messages included the end of the next run
	rejected int           // how many runs directly after the next one a backend has rejected
}

// load returns the messages of the latest runs. It ends before a run that policy, which is that of
// the loader's run, doesn't cover. A new turn inherits the policy of all others, so that only
// happens if a stricter one was put ahead of it.
func (l *historyLoader) load(policy tenancy.PolicyContext) (History, error) {
	incomplete := false
	for previous := l.of.Previous; previous != "" && l.needs(l.of.Earlier-1-int64(len(l.turns))); {
		one, t, err := l.read(previous)
		if err != nil && !state.Unreadable(err) {
			return History{}, err
		}

		incomplete = err != nil
		if incomplete || t.dialogue > l.dialogue || !policy.Covers(t.policy) {
			break
		}

		l.add(one, t)
		previous = one.Previous
	}

	h := l.join()
	h.Incomplete = incomplete
	return h, nil
}

// add takes the messages of the next run, without what would make later calls fail too.
func (l *historyLoader) add(one *state.State, t *transcript) {
	completed := one.Status == run.Completed
	switch {
	case t.rejected():
		l.rejected++
	case completed && l.rejected >= 2: // different inputs have failed, so this answer is the likely cause
		t.messages[len(t.messages)-1] = model.Message{Role: "assistant", Content: model.RefusedNote}
		l.rejected = 0
	case completed:
		l.rejected = 0
	}

	blockedLater := l.blocked && !completed
	if t.blocked() || blockedLater {
		t.replaceUnanswered(model.BlockedNote)
		l.blocked = t.accepted == 0
	} else {
		t.replaceRefused()
		l.blocked = false
	}

	neverTaken := one.Remote.ToPeer() && one.StartedMS == 0
	if l.of.ParentID != "" || neverTaken {
		t.dropFiles()
	}
	if l.summary == "" {
		l.summary, l.summaryRestored = t.summary, t.summaryRestored
	}

	l.turns = append(l.turns, t)
	l.dialogue -= t.dialogue
	l.steps -= t.steps
	if t.elided > 0 {
		l.steps = 0
	}
}

// needs reports whether the run with this index is kept, or has yet to be summarised.
func (l *historyLoader) needs(run int64) bool {
	c := l.context
	return c == nil || c.Turns.Run == 0 || run >= c.Turns.Run || c.Summarized != nil && run >= c.Summarized.Run
}

// read returns one earlier run, without reading more of it than the model is going to get.
func (l *historyLoader) read(runID string) (*state.State, *transcript, error) {
	one, err := state.ReadState(l.r, state.KeysOf(l.of.TenantID, runID))
	if err == nil && l.context == nil {
		err = l.findContext(one)
	}
	if err != nil {
		return nil, nil, err
	}
	t := l.newTranscript(one.Earlier)
	if err := l.to.chooseForm(l.r, one, t); err != nil {
		return nil, nil, err
	}
	return one, t, t.read(l.r, one)
}

// newTranscript returns a transcript for as much of the run with this index as the model is going to get.
func (l *historyLoader) newTranscript(index int64) *transcript {
	t := &transcript{maxSteps: l.steps, dialogueOnly: l.steps <= 0, outbound: l.outbound}
	c := l.context
	if c == nil {
		return t
	}

	summarized := c.Summarized != nil && l.summary != "" && index < c.Summarized.Run
	if c.Summarized == nil || summarized {
		t.dialogueOnly = t.dialogueOnly || index < c.Steps.Run
		t.shortened = index < c.Results.Run
	}
	return t
}

// findContext looks in the journals of one and its sources for the latest model call that was answered.
func (l *historyLoader) findContext(one *state.State) error {
	sources, err := one.Sources(l.r)
	if err == nil {
		err = l.searchJournal(one, one == l.of)
	}
	for i := len(sources) - 1; i >= 0 && err == nil && l.context == nil; i-- {
		err = l.searchJournal(sources[i], one == l.of)
	}
	return err
}

// searchJournal is findContext for one journal. own says that it belongs to the loader's turn.
func (l *historyLoader) searchJournal(one *state.State, own bool) error {
	if one.Summary.ModelCalls == 0 || one.Remote.ToPeer() { // a peer's positions are its own
		return nil
	}
	for n := one.Sequence; n > 0; n-- {
		v, err := one.ReadEvent(l.r, n)
		if err != nil {
			return err
		}
		if event.Type(v.Type) != event.ModelCompleted {
			continue
		}
		call := DecodePayload[struct {
			Status  string          `json:"status"`
			Context payload.Context `json:"context"`
		}](&v)
		c := &call.Context
		if call.Status != "ok" || c.Temporary && !own {
			continue
		}
		if !own {
			c.NewestBytes = 0
		}
		if one.AgentID != l.of.AgentID { // its model may take what the other one refused
			c.Suspects = payload.Position{}
		}
		if l.context = c; l.whole {
			l.context = &payload.Context{Suspects: c.Suspects, Summarized: c.Summarized}
		}
		break
	}
	return nil
}

// join returns the history with the runs that were read.
func (l *historyLoader) join() (h History) {
	h.Dropped, h.Summary, h.SummaryRestored = l.of.Earlier-int64(len(l.turns)), l.summary, l.summaryRestored
	for _, t := range slices.Backward(l.turns) {
		start := len(h.Messages)
		h.starts, h.Messages = append(h.starts, start), append(h.Messages, t.messages...)
		h.skippedCalls += t.skippedCalls
		for i := t.accepted; i < len(t.messages) && t.suspect; i++ {
			if t.messages[i].Role != "assistant" {
				h.unanswered = append(h.unanswered, start+i)
			}
		}
	}
	h.starts = append(h.starts, len(h.Messages))
	if l.context != nil {
		h.restore(l.context)
	}
	return h
}

// ReadLeased reads the state of a run that l is the lease of, or returns fault.Conflict.
func ReadLeased(r storage.Reader, l run.Lease) (*state.State, error) {
	st, err := state.ReadState(r, state.KeysOf(l.TenantID, l.RunID))
	if err == nil && (st.Status.Final() || !st.LeasedTo(l)) {
		return nil, state.ErrFenced()
	}
	return st, err
}

// DecodePayload decodes what it can. A payload from another organisation may have members of other
// types; those stay zero.
func DecodePayload[T any](v *event.View) (p T) {
	_ = json.Unmarshal(v.Payload, &p)
	return p
}
