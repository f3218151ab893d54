package state

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// BeginPack makes Append collect the next n events, which EndPack then stores under one key. In
// between, they can't be read from tx. For a single event, it does nothing.
func (st *State) BeginPack(tx storage.Tx, n int) {
	if n > 1 && n <= event.MaxPacked {
		st.pack = &event.Pack{Head: st.Head(), Time: tx.Now(), Events: make([]event.Draft, 0, n)}
	}
}

// EndPack stores the events that were appended since BeginPack.
func (st *State) EndPack(tx storage.Tx) {
	if st.pack != nil {
		tx.Set(event.Key(st.TenantID, st.RunID, st.Sequence), st.pack.Encode())
		st.pack = nil
	}
}

// storeEvent stores d as the event with the sequence st.Sequence.
func (st *State) storeEvent(tx storage.Tx, d *event.Draft) {
	if st.pack != nil {
		st.pack.Events = append(st.pack.Events, *d)
		return
	}
	head := st.Head()
	envelope := event.AppendEnvelope(make([]byte, 0, 512+len(d.Payload)), &head, d, st.Sequence, tx.Now())
	tx.Set(event.Key(st.TenantID, st.RunID, st.Sequence), envelope)
}

// LastEvent reads the newest event of the journal.
func (st *State) LastEvent(r storage.Reader) (event.View, error) {
	return st.ReadEvent(r, st.Sequence)
}

// ReadEvent reads one event of the journal. One that is missing or damaged is unreadable.
func (k Keys) ReadEvent(r storage.Reader, sequence uint64) (found event.View, err error) {
	err = k.ReadEvents(r, sequence, sequence, func(v *event.View) error {
		found = *v
		return nil
	})
	return found, err
}

// ReadEvents calls visit for the events with the sequences from to to. A view is valid until the
// next call of visit. An event that is missing or damaged is unreadable.
func (k Keys) ReadEvents(r storage.Reader, from, to uint64, visit func(*event.View) error) error {
	next := from
	var failure error
	err := event.Read(r, k.TenantID, k.RunID, from, to, func(sequence uint64, envelope []byte) bool {
		v, err := event.ScanOwn(envelope)
		if err != nil || sequence != next {
			failure = ErrDamaged(fmt.Sprint("event ", next), k, err)
			return false
		}
		next++
		failure = visit(&v)
		return failure == nil
	})
	switch {
	case err != nil:
		return fmt.Errorf("run: failed to read event: %w", err)
	case failure == nil && next <= to:
		return ErrDamaged(fmt.Sprint("event ", next), k, nil)
	}
	return failure
}

// SaveTurns stores turns; one without a state is deleted.
func (k Keys) SaveTurns(tx storage.Tx, turns []run.Turn) {
	for i := range turns {
		if key := k.turnKey(turns[i].EventID); len(turns[i].State) > 0 {
			tx.Set(key, turns[i].State)
		} else {
			tx.Delete(key)
		}
	}
}

// ReadTurns returns the run's turns, in no particular order.
func (k Keys) ReadTurns(r storage.Reader) (turns []run.Turn, err error) {
	prefix := k.turnKey("")
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		turns = append(turns, run.Turn{EventID: key[len(prefix):], State: append(json.RawMessage(nil), value...)})
		return true
	})
	return turns, err
}

// forgetTurns deletes the turns of a run that has ended. A run that a peer has executed, or that was
// completed by its first answer, never had any.
func (st *State) forgetTurns(tx storage.Tx) error {
	calls := st.Summary.ModelCalls
	if st.KeepTurns || st.Remote.ToPeer() || calls == 0 || calls == 1 && st.Status == run.Completed {
		return nil
	}
	turns, err := st.ReadTurns(tx)
	for i := range turns {
		tx.Delete(st.turnKey(turns[i].EventID))
	}
	return err
}
