package run

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
)

// CreatedID returns the id of the run that a create command would create.
func CreatedID(args any) string { return args.(CreateArgs).RunID }

// Transition exposes the state machine of a run.
func Transition(s Status, t event.Type) (Status, bool) { return transition(s, t) }

// Fold returns the progress that results from a journal.
func Fold(journal []event.Envelope) (p Progress, err error) {
	for i := range journal {
		at, err := time.Parse(time.RFC3339Nano, journal[i].Time)
		if err != nil {
			return p, err
		}
		if err := p.Next(journal[i].Type, journal[i].Payload, at); err != nil {
			return p, err
		}
	}
	return p, nil
}

// Hot is a run's state, for checks of invariants.
type Hot struct {
	Progress
	Lease
	Place    string
	WatchMS  int64
	Deadline int64
	// Parked is set if the run waits without a lease and without a place in the queue, and Slotless if it has no slot.
	Parked, Slotless bool
}

// HotOf reads a run's state.
func HotOf(r storage.Reader, tenantID, runID string) (Hot, error) {
	st, err := ReadState(r, KeysOf(tenantID, runID))
	if err != nil {
		return Hot{}, err
	}
	return Hot{
		Progress: st.Progress, Lease: st.Lease(), Place: st.Place, WatchMS: st.WatchMS, Deadline: st.DeadlineMS,
		Parked: st.Phase() != Active, Slotless: st.Slotless,
	}, nil
}

// ReadJournal reads a run's events.
func ReadJournal(r storage.Reader, tenantID, runID string, length uint64) ([]event.Envelope, error) {
	return readJournal(r, KeysOf(tenantID, runID), 0, length)
}

// Examine makes the leader look at a run.
func Examine(tx storage.Tx, tenantID, runID string) { ScheduleCheckNow(tx, KeysOf(tenantID, runID)) }

// MaxBarren is how many leases may end without progress.
const MaxBarren = maxStalled

// IndexKeys returns the keys of a run's entry in each index that f uses.
func (f Filter) IndexKeys(tenantID, entry string) []string {
	walk, also := f.index(tenantID)
	out := []string{walk[0] + entry}
	for _, list := range also {
		out = append(out, list[0]+entry)
	}
	return out
}

// LabelKey returns the key under which nodes of the first release list a run with a label.
func LabelKey(tenantID, name, value, entry string) string {
	return LabelPrefix(tenantID, name, value) + entry
}

// Find returns the entries of a page of a list.
func (f Filter) Find(r storage.Reader, tenantID, before string, limit int) (entries []string, more string, err error) {
	return f.find(r, tenantID, before, limit)
}

// Hide does what nodes of the first release did at the end of a run whose origin had yet to report its own. which has the tenant and
// the run.
func Hide(tx storage.Tx, which [2]string) (none struct{}, err error) {
	st, err := ReadState(tx, KeysOf(which[0], which[1]))
	if err != nil {
		return none, err
	}
	tx.Set(st.hiddenKey(), []byte("final"))
	tx.Delete(StatusPrefix(st.TenantID, st.Status) + st.ListEntry())
	tx.Set(StatusPrefix(st.TenantID, Running)+st.ListEntry(), nil)
	return none, nil
}

// Reencode decodes a stored state, and returns what the run waits for by its phase, and its encoding.
func Reencode(raw []byte) (WaitsFor, []byte, error) {
	st, err := decodeState(Keys{}, raw)
	if err != nil {
		return "", nil, err
	}
	reasons := map[WaitPhase]WaitsFor{AwaitingTurn: ForConversation, AwaitingSlot: ForQuota, AwaitingModel: ForModel, AwaitingCalls: ForCall}
	return reasons[st.Phase()], st.encode(), nil
}

// Unschedule removes a run from the deadline index, as a timer for 1970 did in release 7bed3b09.
func Unschedule(tx storage.Tx, runID [2]string) (none struct{}, err error) {
	return none, Update(tx, KeysOf(runID[0], runID[1]), func(st *State) error { st.SetCheckTime(tx, 0); return nil })
}
