package history

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/partnerturn"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// DescribeTurn returns what later turns need to know of a partner's new run, whose record is given.
func DescribeTurn(record json.RawMessage) (*partnerturn.Input, error) {
	var rec state.Record
	if err := json.Unmarshal(record, &rec); err != nil {
		return nil, err
	}

	var req run.Request // the record has no options yet
	if err := json.Unmarshal(rec.Request, &req); err != nil {
		return nil, err
	}

	messages := req.Input.ForModel()
	task := run.TaskOf(messages)
	return &partnerturn.Input{
		Task:        taskDigest(&messages[task]),
		Exchanges:   len(exchangesOf(messages[:task])),
		ClientSteps: req.Input.HasToolCalls(),
		Policy:      rec.Auth.PolicyContext,
	}, nil
}

// partnerTurn is a run that this cluster has accepted as a turn of a partner's conversation.
type partnerTurn struct {
	*state.State
	from    *state.InboundRecord
	input   *partnerturn.Input
	earlier []string
}

// readPartnerTurn returns nil unless the run is a turn that can be recognised in a later one's input.
func readPartnerTurn(r storage.Reader, st *state.State) (*partnerTurn, error) {
	turn, err := partnerturn.Read(r, st)
	if err != nil || turn == nil || turn.Input == nil {
		return nil, err
	}

	from, err := state.ReadInbound(r, st.Keys)
	if err != nil {
		return nil, err
	}
	return &partnerTurn{State: st, from: from, input: turn.Input, earlier: turn.Earlier}, nil
}

// mayRemember reports whether t's model may get the work of an earlier turn. That both have the same
// partner was checked when t was accepted.
func (t *partnerTurn) mayRemember(earlier *partnerTurn) bool {
	sameParties := earlier.AgentID == t.AgentID && earlier.from.FirstOriginName() == t.from.FirstOriginName()
	executedHere := earlier.Status.Final() && !earlier.Remote.ToPeer()
	void := earlier.from.Superseded
	disclosed := earlier.from.Withheld && !t.from.Withheld // a full journal shows summaries and arguments

	return sameParties && executedHere && !void && !disclosed && t.input.Policy.Covers(earlier.input.Policy)
}

// endsAs reports whether an answer in the partner's dialogue is the one with which the turn has ended here.
func (t *partnerTurn) endsAs(r storage.Reader, sent string) (same bool, err error) {
	switch sent {
	case model.FailedAnswer, model.RefusedResults:
		return t.Status == run.Failed, nil
	case model.CanceledAnswer:
		return t.Status == run.Canceled, nil
	}

	first := firstFinalEvent(t.State)
	if t.Status != run.Completed { // it can have ended after an answer, such as one that breaks a schema
		first = 1
	}

	// The partner has the model's words if it has seen the journal, and otherwise the output.
	err = t.ReadEvents(r, first, t.Sequence, func(v *event.View) error {
		switch event.Type(v.Type) {
		case event.ModelCompleted:
			if out := DecodePayload[payload.ModelCompleted](v).Output; out != nil {
				same = sameApartFromRedaction(sent, string(out.Message.Content))
			}
		case event.RunCompleted:
			out := DecodePayload[payload.RunCompleted](v).Output
			awaitsClient := len(out.ToolCalls) > 0 && sent == model.AwaitedResults
			same = same || awaitsClient || sameApartFromRedaction(sent, string(out.Text))
		}
		return nil
	})
	return same, err
}

// turnFinder finds the runs behind the exchanges of a turn's input, from the newest to the oldest.
type turnFinder struct {
	r  storage.Reader
	of *partnerTurn
	// unread are the ids of the next runs of the chain. Each turn names only a few, so the chain
	// continues with those that the oldest of them names.
	unread []string
	// seen has the ids that were read, and those of resumed runs, whose work is part of their successor's.
	seen map[string]bool
	// candidates are the next runs that may be remembered. There are several, because a deleted or
	// changed turn must not hide those before it.
	candidates []*partnerTurn
	// reads is how many more runs may be read. A chain can be much longer than the dialogue.
	reads int
}

func newTurnFinder(r storage.Reader, of *partnerTurn) *turnFinder {
	return &turnFinder{r: r, of: of, unread: of.earlier, seen: map[string]bool{}, reads: 2 * run.MaxEarlierTurns}
}

// find returns the run that has answered the exchange with this index, or nil.
func (f *turnFinder) find(index int, e exchange) (*partnerTurn, error) {
	f.reads += 2
	task := taskDigest(&e[0])

	for i := 0; ; i++ {
		if err := f.readUpTo(i); err != nil || i == len(f.candidates) {
			return nil, err
		}

		// An exchange moves forward when the partner omits older ones, but never back.
		turn := f.candidates[i]
		if turn.input.Task != task || turn.input.Exchanges < index {
			continue
		}

		same, err := turn.endsAs(f.r, e.answer())
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		if same {
			f.candidates = f.candidates[i+1:]
			return turn, nil
		}
	}
}

// readUpTo follows the chain until there is a candidate with this index, if it can.
func (f *turnFinder) readUpTo(index int) error {
	for index >= len(f.candidates) && index < run.MaxEarlierTurns && len(f.unread) > 0 && f.reads > 0 {
		runID := f.unread[0]
		f.unread = f.unread[1:]
		f.reads--

		if err := f.read(runID); err != nil && !state.Unreadable(err) {
			return err
		}
	}
	return nil
}

func (f *turnFinder) read(runID string) error {
	st, err := state.ReadState(f.r, state.KeysOf(f.of.TenantID, runID))
	if err != nil {
		return err
	}

	turn, err := readPartnerTurn(f.r, st)
	if err != nil || turn == nil {
		return err
	}

	for _, earlier := range turn.earlier {
		if !f.seen[earlier] && !slices.Contains(f.unread, earlier) {
			f.unread = append(slices.Clip(f.unread), earlier)
		}
	}

	repeated := f.seen[runID] || runID == f.of.ResumeOf
	f.seen[runID] = true
	f.seen[turn.ResumeOf] = true
	if !repeated && f.of.mayRemember(turn) {
		f.candidates = append(f.candidates, turn)
	}
	return nil
}
