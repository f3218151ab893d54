package history

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// Sent is what a partner has sent with a turn of its conversation.
type Sent struct {
	// Messages are those of the input before the task.
	Messages []model.Message
	// ClientTools are the names of the client's tools that the turn's model may call.
	ClientTools []string
}

// PartnerHistory returns the messages that a partner has sent before a task, with this cluster's own work
// on the earlier turns. It is for a run for which IsPartnerTurn holds. whole is as in Resume.
func (s *Service) PartnerHistory(ctx context.Context, a *run.Assignment, sent Sent, whole bool) (h History, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadLeased(r, a.Lease)
		if err == nil {
			h, err = resumePartner(r, st, sent, whole)
		}
		return err
	})
	return h, err
}

// IsPartnerTurn reports whether a run's history is in its input, because it is a turn of a partner's
// conversation or the replay of one.
func IsPartnerTurn(r storage.Reader, st *state.State) (bool, error) {
	turn, err := originalTurn(r, st)
	return turn != nil, err
}

// originalTurn is readPartnerTurn for a run that may be a replay.
func originalTurn(r storage.Reader, st *state.State) (_ *partnerTurn, err error) {
	if st.ReplayOf != "" {
		if st, err = st.ReadSource(r); err != nil {
			return nil, err
		}
	}
	return readPartnerTurn(r, st)
}

// partnerLoader is a historyLoader for which each exchange of an input counts as an earlier run.
type partnerLoader struct {
	historyLoader
	exchanges   []exchange
	clientTools []string
}

// resumePartner is Resume for a run for which IsPartnerTurn holds.
func resumePartner(r storage.Reader, st *state.State, sent Sent, whole bool) (History, error) {
	turn, err := originalTurn(r, st)
	if err != nil {
		return History{}, err
	}
	if turn == nil {
		return History{}, state.ErrDamaged("turn", st.Keys, nil)
	}

	l := partnerLoader{exchanges: exchangesOf(sent.Messages), clientTools: sent.ClientTools}
	// The cause of a failure may be withheld, so the model gets only the note that the partner has.
	l.historyLoader = historyLoader{r: r, of: new(*st), steps: maxSteps, whole: whole, outbound: true}
	l.of.Earlier = int64(len(l.exchanges))
	if err := l.findContext(l.of); err != nil && !state.Unreadable(err) {
		return History{}, err
	}

	inherits := l.context == nil
	afresh := l
	h, err := l.load(newTurnFinder(r, turn))
	if err != nil || !inherits || !l.lacksSummary() {
		return h, err
	}

	afresh.context = new(payload.Context)
	return afresh.load(newTurnFinder(r, turn))
}

// lacksSummary reports whether the context leaves exchanges to a summary whose turn wasn't found. The
// partner has sent their texts, so they needn't be lost with that turn.
func (l *partnerLoader) lacksSummary() bool {
	c := l.context
	return l.summary == "" && c != nil && c.Summarized != nil && *c.Summarized != payload.Position{}
}

func (l *partnerLoader) load(finder *turnFinder) (History, error) {
	inputs, remembers := 0, false
	for i := len(l.exchanges) - 1; i >= 0 && l.needs(int64(i)); i-- {
		turn, err := finder.find(i, l.exchanges[i])
		if err == nil && turn != nil {
			err = l.remember(i, turn)
		}

		switch {
		case err != nil && !state.Unreadable(err):
			return History{}, err
		case err == nil && turn != nil:
			remembers = true
			continue
		case !remembers:
			inputs += len(l.exchanges[i])
		}
		l.turns = append(l.turns, &transcript{messages: l.exchanges[i]})
	}

	h := l.join()
	h.Journaled = true
	h.Remembered = remembers
	h.inputs = inputs
	return h, nil
}

// remember adds the exchange with this index as the journal of its turn has it.
func (l *partnerLoader) remember(index int, turn *partnerTurn) error {
	if l.context == nil {
		if err := l.findContext(turn.State); err != nil {
			return err
		}
		shiftContext(l.context, int64(index-turn.input.Exchanges))
	}

	t := l.newTranscript(int64(index))
	t.add(l.exchanges[index][0])
	if turn.input.ClientSteps && !t.dialogueOnly {
		afterTask, err := l.restoreInput(index, turn)
		if err != nil {
			return err
		}
		t.add(afterTask...)
	}

	if err := t.readJournals(l.r, turn.State); err != nil {
		return err
	}

	answered := withoutCalls(t.messages[:t.accepted], l.notOffered(t))
	t.messages = slices.Concat(answered, withoutCalls(t.messages[t.accepted:], l.notOffered(t)))
	t.accepted = len(answered)

	l.add(turn.State, t)
	return nil
}

// restoreInput gives the exchanges before index the steps that they had in the input of its turn, and
// returns the steps that followed the task there.
func (l *partnerLoader) restoreInput(index int, turn *partnerTurn) ([]model.Message, error) {
	t := &transcript{maxSteps: l.steps}
	if err := t.readInput(l.r, turn.State); err != nil {
		return nil, err
	}

	tasks := exchangesOf(slices.Clone(t.messages[:t.task]))
	t.dropFiles() // those of tool results; the user's come from the present input

	for i, then := range exchangesOf(t.messages[:t.task]) {
		at := i + index - turn.input.Exchanges
		stillSent := at >= 0 && at < index && taskDigest(&l.exchanges[at][0]) == taskDigest(&tasks[i][0])
		if stillSent && then.hasSteps() {
			l.exchanges[at] = slices.Concat(l.exchanges[at][:1], withoutCalls(then[1:], l.notOffered(t)))
			l.steps -= model.Size(then)
		}
	}
	return withoutCalls(t.messages[t.task+1:], l.notOffered(t)), nil
}

// notOffered selects the calls in t of client's tools that the present turn doesn't have. The partner's
// route may withhold them by now, and a call that the partner has made up must not pass for the agent's.
func (l *partnerLoader) notOffered(t *transcript) func(callID, name string) bool {
	return func(callID, name string) bool { return t.clientCalls[callID] && !slices.Contains(l.clientTools, name) }
}

// shiftContext moves the positions of an earlier turn's context, which count the exchanges of that turn's
// input. c may be nil.
func shiftContext(c *payload.Context, by int64) {
	if c == nil {
		return
	}

	for _, p := range []*payload.Position{&c.Turns, &c.Steps, &c.Results, &c.Texts, &c.Suspects, c.Summarized} {
		switch {
		case p == nil:
		case p.Run+by < 0:
			*p = payload.Position{}
		default:
			p.Run += by
		}
	}
}
