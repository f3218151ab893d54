package placeholder

import (
	"bytes"
	"compress/zlib"
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Limits on the values of one run, in bytes of JSON. A table is written by one store command.
const (
	// maxPlainBytes is the size from which a table is compressed.
	maxPlainBytes = 256 << 10
	// MaxTableBytes limits a compressed table.
	MaxTableBytes = 896 << 10
)

// Table has the values whose placeholders a run's executor has got.
type Table struct {
	// Key is the secret with which the placeholders are hashed.
	Key []byte `json:"key"`
	// Offered are the values of the request. Answered are those that the outcomes of calls have added.
	Offered  []policy.Value `json:"offered,omitempty"`
	Answered []policy.Value `json:"answered,omitempty"`
	// Exact is the option of policy.NewConcealer. It is set from feature.ExactRedaction on, and also allows
	// Packed and restored files.
	Exact bool `json:"exact,omitempty"`
	// Packed is the only field of a large table's stored form. It has the others, as compressed JSON.
	Packed []byte `json:"packed,omitempty"`
}

// NewTable returns an empty table with a new key.
func NewTable() *Table { return &Table{Key: []byte(rand.Text())} }

// Values returns all values of the table.
func (t *Table) Values() []policy.Value { return slices.Concat(t.Offered, t.Answered) }

// Pack returns the form in which the table is stored, or fault.PayloadTooLarge if it has too many values.
func (t *Table) Pack() (*Table, error) {
	plain := rawjson.MustMarshal(t)
	if len(plain) <= maxPlainBytes {
		return t, nil
	}

	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	_, _ = w.Write(plain) // a buffer takes everything
	_ = w.Close()

	limit := MaxTableBytes
	if !t.Exact {
		limit = maxPlainBytes
	} else if packed := (&Table{Packed: compressed.Bytes()}); len(rawjson.MustMarshal(packed)) <= limit {
		return packed, nil
	}

	return nil, fault.New(fault.PayloadTooLarge,
		"Nothing was sent to the other organisation: the redacted values of a run must take at most %d bytes to store. "+
			"Send fewer of them, or use a route without restore_values.", limit)
}

// Save stores the result of Pack as the table of a run.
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
	t, err := state.FindRecord[Table](r, k.RunKey("values"))
	if err != nil || t == nil || t.Packed == nil {
		return t, err
	}

	unpacked := new(Table)
	plain, err := zlib.NewReader(bytes.NewReader(t.Packed))
	if err == nil {
		err = json.NewDecoder(plain).Decode(unpacked)
	}
	if err != nil {
		return nil, state.ErrDamaged("values", k, err)
	}
	return unpacked, nil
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

	packed, err := t.Pack()
	if err != nil {
		return err
	}
	return packed.Save(tx, st.Keys)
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
	return NewTable(), nil
}
