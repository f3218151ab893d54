package run

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Turn is what a model's vendor wants back, unchanged, when the run continues after one of the model's answers. It isn't part of the
// journal: no reader and no peer sees it, and it is deleted when the run ends.
type Turn struct {
	EventID string          `json:"event_id"` // of the model.completed event with the answer
	State   json.RawMessage `json:"state,omitempty"`
}

// MaxTurn limits the size of Turn.State, in bytes.
const MaxTurn = 256 << 10

// Validate checks the turn's event id and size.
func (t *Turn) Validate() error {
	switch {
	case !id.Valid(t.EventID):
		return fault.Invalid("turns", "A turn has a broken event id.")
	case len(t.State) > MaxTurn:
		return fault.New(fault.PayloadTooLarge, "What is kept of a turn has at most %d bytes.", MaxTurn).With("field", "turns")
	}
	return nil
}

// SaveTurns stores turns; one without a state is deleted.
func (k Keys) SaveTurns(tx storage.Tx, turns []Turn) {
	for i := range turns {
		if key := k.turnKey(turns[i].EventID); len(turns[i].State) > 0 {
			tx.Set(key, turns[i].State)
		} else {
			tx.Delete(key)
		}
	}
}

// ReadTurns returns the run's turns, in no particular order.
func (k Keys) ReadTurns(r storage.Reader) (turns []Turn, err error) {
	prefix := k.turnKey("")
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		turns = append(turns, Turn{EventID: key[len(prefix):], State: append(json.RawMessage(nil), value...)})
		return true
	})
	return turns, err
}

// forgetTurns deletes the turns of a run that has ended. A run that was completed by its first answer never had any.
func (st *State) forgetTurns(tx storage.Tx) error {
	if calls := st.Summary.ModelCalls; calls == 0 || calls == 1 && st.Status == Completed {
		return nil
	}
	turns, err := st.ReadTurns(tx)
	for i := range turns {
		tx.Delete(st.turnKey(turns[i].EventID))
	}
	return err
}
