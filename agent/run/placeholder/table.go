package placeholder

import (
	"crypto/rand"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// MaxTableBytes limits the values of one run, in bytes of JSON.
const MaxTableBytes = 256 << 10

// Table has the values whose placeholders a run's executor has got.
type Table struct {
	// Key is the secret with which the placeholders are hashed.
	Key []byte `json:"key"`
	// Offered are the values of the request. Answered are those that the outcomes of calls have added.
	Offered  []policy.Value `json:"offered,omitempty"`
	Answered []policy.Value `json:"answered,omitempty"`
}

// Values returns all values of the table.
func (t *Table) Values() []policy.Value { return slices.Concat(t.Offered, t.Answered) }

// CheckSize returns fault.PayloadTooLarge if the table has too many values.
func (t *Table) CheckSize() error {
	if len(rawjson.MustMarshal(t.Values())) <= MaxTableBytes {
		return nil
	}

	return fault.New(fault.PayloadTooLarge,
		"Nothing was sent to the other organisation: the redacted values of a run must total at most %d bytes. "+
			"Send fewer of them, or use a route without restore_values.", MaxTableBytes)
}

// Save stores the table of a run.
func (t *Table) Save(tx storage.Tx, k state.Keys) error { return jsonkv.Set(tx, k.RunKey("values"), t) }

// Read returns the table of a run's present offer, or nil if that restores no values.
func Read(r storage.Reader, st *state.State) (*Table, error) {
	if !st.Remote.Restores() {
		return nil, nil
	}

	t, err := find(r, st.Keys)
	if err == nil && t == nil {
		return nil, state.ErrDamaged("values", st.Keys, nil)
	}
	return t, err
}

func find(r storage.Reader, k state.Keys) (*Table, error) {
	return state.FindRecord[Table](r, k.RunKey("values"))
}

// Add appends the values of a call's outcome to a run's table.
func Add(tx storage.Tx, st *state.State, values []policy.Value) error {
	if len(values) == 0 {
		return nil
	}

	t, err := Read(tx, st)
	if err != nil || t == nil {
		return err
	}

	known := make(map[policy.Value]bool)
	for _, v := range t.Values() {
		known[v] = true
	}
	for _, v := range values {
		if !known[v] {
			t.Answered = append(t.Answered, v)
		}
	}

	if err := t.CheckSize(); err != nil {
		return err
	}
	return t.Save(tx, st.Keys)
}

// Inherit returns the table that a run's next offer starts from: its own, that of the run which it
// resumes or replaces, that of the latest earlier turn that has one, or an empty one with a new key.
func Inherit(r storage.Reader, st *state.State) (*Table, error) {
	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return nil, err
	}

	sources, err := st.Sources(r)
	if err != nil {
		return nil, err
	}

	related := []string{st.RunID, rec.Replaces}
	for _, source := range slices.Backward(sources) {
		related = append(related, source.RunID)
	}

	for _, runID := range related {
		if runID == "" {
			continue
		}

		t, err := find(r, state.KeysOf(st.TenantID, runID))
		if err != nil || t != nil {
			return t, err
		}
	}
	return inheritFromTurns(r, st)
}

func inheritFromTurns(r storage.Reader, st *state.State) (*Table, error) {
	for turns := 0; st.Previous != "" && turns < run.MaxMessages; turns++ {
		earlier, err := state.ReadState(r, state.KeysOf(st.TenantID, st.Previous))
		if state.Unreadable(err) { // the history ends here too
			break
		}
		if err != nil {
			return nil, err
		}

		t, err := find(r, earlier.Keys)
		if err != nil || t != nil {
			return t, err
		}
		st = earlier
	}
	return &Table{Key: []byte(rand.Text())}, nil
}
