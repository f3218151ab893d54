package placeholder

import (
	"bytes"
	"strconv"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

func receivedKey(k state.Keys, sequence uint64) string {
	return k.RunKey("received/" + strconv.FormatUint(sequence, 10))
}

// SaveReceived keeps an envelope as the executor sent it, because the journal has it with values or
// with a replacement.
func SaveReceived(tx storage.Tx, k state.Keys, sequence uint64, envelope []byte) {
	tx.Set(receivedKey(k, sequence), envelope)
}

// ReadReceived returns an envelope as the executor sent it, or nil if the journal has the same.
func ReadReceived(r storage.Reader, st *state.State, sequence uint64) ([]byte, error) {
	mayNameReplacement := st.Status == run.Failed && sequence == st.Sequence && st.Remote.ToPeer()
	if !st.Remote.Restores() && !mayNameReplacement {
		return nil, nil
	}

	envelope, err := r.Get(receivedKey(st.Keys, sequence))
	return bytes.Clone(envelope), err
}

// AsReceived returns an event of the journal without the values that were restored in it.
func AsReceived(r storage.Reader, st *state.State, v *event.View) (*event.View, error) {
	envelope, err := ReadReceived(r, st, v.Sequence)
	if err != nil || envelope == nil {
		return v, err
	}

	received, err := event.ScanOwn(envelope)
	if err != nil {
		return nil, state.ErrDamaged("received event", st.Keys, err)
	}
	return &received, nil
}
