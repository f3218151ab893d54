// Package note stores what a cluster knows about the runs that other organisations have sent to it,
// including those that it has refused or that were canceled before they arrived.
package note

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

// Note is what this cluster knows about another organisation's run, stored by the origin's cluster and the run's id: that the
// run is here, and under which tenant; or, as a note about a run that isn't here, that it was refused, and up to which attempt, or
// that it was canceled or had ended at its origin before it arrived.
type Note struct {
	TenantID string         `json:"tenant_id,omitempty"` // the local one
	Refused  *state.Refused `json:"refused,omitempty"`
	Canceled bool           `json:"canceled,omitempty"`
	// Concluded says that the run has ended at its origin, which therefore doesn't send it any more.
	Concluded bool `json:"concluded,omitempty"`
	// Expected is set while the run's files are on their way. They are discarded with it.
	Expected *ExpectedFiles `json:"expected,omitempty"`
	// Brief marks a note that is kept only for briefly, and not counted.
	Brief bool `json:"brief,omitempty"`
	// AtMS is when the run was accepted. A note is deleted Lifetime after this time.
	AtMS int64 `json:"at_ms"`
}

const (
	// Lifetime is how long notes are kept: far longer than any run may take.
	Lifetime = 7 * 24 * time.Hour
	// briefly is how long a note is kept if there are many. A copy of a request that was sent before the note arrives within this
	// time or not at all, because its forward token expires after a minute, give or take the difference between two clocks.
	briefly = 10 * time.Minute
	// maxNotes limits how many notes about one peer's runs are kept for Lifetime. Refusals take up no more than half of them. The
	// others are for cancels, which can't be kept briefly: the origin may send such a run again until the run's deadline.
	maxNotes = 10_000
)

// expiries returns the index of the notes by the time from which their lifetime counts.
func expiries() leader.Index { return leader.Index{Prefix: state.NoteExpiryKeys} }

// Key returns the key of the Note for a run of o.
func Key(o *run.Origin, runID string) string {
	return state.NoteKeys + o.TrustDomain + "/" + o.ClusterID + "/" + runID
}

// Prefix returns the prefix of the keys of all notes about the runs from a trust domain.
func Prefix(trustDomain string) string { return state.NoteKeys + trustDomain + "/" }

// Delete deletes a note with the uploads that it expects. Its origin must not exist any more.
func Delete(tx storage.Tx, key string) error {
	k, err := state.FindRecord[Note](tx, key)
	if err != nil && !state.Unreadable(err) {
		return err
	}

	tx.Delete(key)
	tx.Delete(notesKey(key))
	if !k.absent() {
		return nil
	}

	tx.Delete(k.due(key))
	return k.Expected.discardExcept(tx, nil)
}

// absent reports whether the run isn't here.
func (k *Note) absent() bool { return k != nil && k.TenantID == "" }

// counted reports whether k is one of the notes that maxNotes limits.
func (k *Note) counted() bool { return k.absent() && !k.Brief }

// Save writes k. Each new note also deletes a few expired ones.
func (k *Note) Save(tx storage.Tx, key string) error {
	if k.absent() {
		if _, err := DeleteExpired(tx, 4); err != nil {
			return err
		}
	}
	before, err := state.FindRecord[Note](tx, key)
	if err != nil {
		return err
	}
	if before.absent() {
		tx.Delete(before.due(key))
		if err := before.Expected.discardExcept(tx, k.Expected); err != nil {
			return err
		}
	}
	if err := k.count(tx, key, before); err != nil {
		return err
	}
	k.AtMS = tx.Now().UnixMilli()
	if k.Brief {
		k.AtMS -= (Lifetime - briefly).Milliseconds()
	}
	if k.absent() {
		tx.Set(k.due(key), nil)
	}
	return jsonkv.Set(tx, key, k)
}

// due returns the key under which k, which is stored under key, is listed for deletion.
func (k *Note) due(key string) string {
	return expiries().Key(k.AtMS, key[len(state.NoteKeys):])
}

// count updates the number of the peer's notes, as k is about to replace before. If there are too many, a note of a refusal or of an
// end is kept briefly. A cancel is refused then: its origin repeats it, and the run is canceled when it has arrived.
func (k *Note) count(tx storage.Tx, key string, before *Note) error {
	had, err := readCount(tx, notesKey(key))
	if err != nil {
		return err
	}
	n := had
	if before.counted() {
		n--
	}
	if k.Concluded || k.Refused != nil && !k.Canceled {
		k.Brief = n >= maxNotes/2
	} else if k.absent() && n >= maxNotes {
		return fault.New(fault.RateLimited,
			"Rate limit exceeded: too many cancellation requests for unknown runs; retry later.").
			With("limit", "federation.notes").With("max", maxNotes).After(time.Minute)
	}
	if k.counted() {
		n++
	}
	if n != had {
		setNotes(tx, key, n)
	}
	return nil
}

// notesKey returns the key of the counter for the peer that the note under key belongs to.
func notesKey(key string) string {
	return state.NoteCountKeys + key[len(state.NoteKeys):strings.LastIndexByte(key, '/')]
}

func setNotes(tx storage.Tx, key string, n int64) {
	tx.Set(notesKey(key), strconv.AppendInt(nil, max(n, 0), 10))
}

// DeleteExpired deletes up to limit expired notes, and returns how many it has found.
func DeleteExpired(tx storage.Tx, limit int) (int, error) {
	var old []string
	expired := tx.Now().Add(-Lifetime).UnixMilli()
	err := tx.Scan(storage.Range{From: state.NoteExpiryKeys, To: expiries().Key(expired)}, func(key string, _ []byte) bool {
		old = append(old, key)
		return len(old) < limit
	})
	for i := 0; i < len(old) && err == nil; i++ {
		_, name, _ := strings.Cut(old[i][len(state.NoteExpiryKeys):], "/")
		tx.Delete(old[i])
		k, broken := state.FindRecord[Note](tx, state.NoteKeys+name)
		if state.Unreadable(broken) {
			continue // it stays, and must not keep new runs from arriving
		}
		if err = broken; !k.absent() || k.AtMS >= expired {
			continue
		}
		tx.Delete(state.NoteKeys + name)
		if k.counted() {
			var n int64
			n, err = readCount(tx, notesKey(state.NoteKeys+name))
			setNotes(tx, state.NoteKeys+name, n-1)
		}
	}
	return len(old), err
}

// ExpectedFiles names the uploads of a run that hasn't been accepted yet.
type ExpectedFiles struct {
	TenantID string   `json:"tenant_id"`
	IDs      []string `json:"file_ids"`
	// Slot is the key by which the run counts among the uploads of its grant.
	Slot string `json:"slot,omitempty"`
}

// discardExcept removes the uploads that aren't among those in keep. Both may be nil.
func (e *ExpectedFiles) discardExcept(tx storage.Tx, keep *ExpectedFiles) error {
	if e == nil {
		return nil
	}
	if e.Slot != "" && (keep == nil || keep.Slot != e.Slot) {
		tx.Delete(e.Slot)
	}
	for _, fileID := range e.IDs {
		if keep != nil && keep.TenantID == e.TenantID && slices.Contains(keep.IDs, fileID) {
			continue
		}
		if err := file.Discard(tx, e.TenantID, fileID); err != nil {
			return err
		}
	}
	return nil
}

// readCount reads a counter, which is 0 if there is none.
func readCount(r storage.Reader, key string) (n int64, err error) {
	raw, err := r.Get(key)
	if err == nil && raw != nil {
		_, err = fmt.Sscan(string(raw), &n)
	}
	if err != nil {
		return 0, fmt.Errorf("run: failed to read counter %s: %w", key, err)
	}
	return n, nil
}
