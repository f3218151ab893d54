package state

import (
	"bytes"
	"strconv"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// ValuesKey returns the key of the values whose placeholders the run's executor has got.
func (k Keys) ValuesKey() string { return k.join("/runs/", "/values") }

func (k Keys) receivedKey(sequence uint64) string {
	return k.join("/runs/", "/received/"+strconv.FormatUint(sequence, 10))
}

// SaveReceived keeps an envelope as the executor sent it, because the journal has it with values or
// with a replacement.
func (k Keys) SaveReceived(tx storage.Tx, sequence uint64, envelope []byte) {
	tx.Set(k.receivedKey(sequence), envelope)
}

// ReadReceived returns an envelope as the executor sent it, or nil if the journal has the same.
func (st *State) ReadReceived(r storage.Reader, sequence uint64) ([]byte, error) {
	mayNameReplacement := st.Status == run.Failed && sequence == st.Sequence && st.Remote.ToPeer()
	if !st.Remote.Restores() && !mayNameReplacement {
		return nil, nil
	}

	envelope, err := r.Get(st.receivedKey(sequence))
	return bytes.Clone(envelope), err
}

// AsReceived returns an event of the journal without the values that were restored in it.
func (st *State) AsReceived(r storage.Reader, v *event.View) (*event.View, error) {
	envelope, err := st.ReadReceived(r, v.Sequence)
	if err != nil || envelope == nil {
		return v, err
	}

	received, err := event.ScanOwn(envelope)
	if err != nil {
		return nil, ErrDamaged("received event", st.Keys, err)
	}
	return &received, nil
}
