package state

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// InboundNote is what this cluster knows about another organisation's run, stored by the origin's cluster and the run's id: that the
// run is here, and under which tenant; or, as a note about a run that isn't here, that it was refused, and up to which attempt, or
// that it was canceled or had ended at its origin before it arrived.
type InboundNote struct {
	TenantID string   `json:"tenant_id,omitempty"` // the local one
	Refused  *Refused `json:"refused,omitempty"`
	Canceled bool     `json:"canceled,omitempty"`
	// Concluded says that the run has ended at its origin, which therefore doesn't send it any more.
	Concluded bool `json:"concluded,omitempty"`
	// Expected is set while the run's files are on their way. They are discarded with it.
	Expected *ExpectedFiles `json:"expected,omitempty"`
	// Brief marks a note that is kept only for briefly, and not counted.
	Brief bool `json:"brief,omitempty"`
	// AtMS is when the run was accepted. A note is deleted NoteLifetime after this time.
	AtMS int64 `json:"at_ms"`
}

const (
	// NoteLifetime is how long notes are kept: far longer than any run may take.
	NoteLifetime = 7 * 24 * time.Hour
	// briefly is how long a note is kept if there are many. A copy of a request that was sent before the note arrives within this
	// time or not at all, because its forward token expires after a minute, give or take the difference between two clocks.
	briefly = 10 * time.Minute
	// maxNotes limits how many notes about one peer's runs are kept for NoteLifetime. Refusals take up no more than half of them. The
	// others are for cancels, which can't be kept briefly: the origin may send such a run again until the run's deadline.
	maxNotes = 10_000
)

// NoteKey returns the key of the InboundNote for a run of o.
func NoteKey(o *run.Origin, runID string) string {
	return inboundKeys + o.TrustDomain + "/" + o.ClusterID + "/" + runID
}

// NotePrefix returns the prefix of the keys of all notes about the runs from a trust domain.
func NotePrefix(trustDomain string) string { return inboundKeys + trustDomain + "/" }

// DeleteNote deletes a note with the uploads that it expects. Its origin must not exist any more.
func DeleteNote(tx storage.Tx, key string) error {
	k, err := FindRecord[InboundNote](tx, key)
	if err != nil && !Unreadable(err) {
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
func (k *InboundNote) absent() bool { return k != nil && k.TenantID == "" }

// counted reports whether k is one of the notes that maxNotes limits.
func (k *InboundNote) counted() bool { return k.absent() && !k.Brief }

// Save writes k. Each new note also deletes a few expired ones.
func (k *InboundNote) Save(tx storage.Tx, key string) error {
	if k.absent() {
		if _, err := DeleteExpiredNotes(tx, 4); err != nil {
			return err
		}
	}
	before, err := FindRecord[InboundNote](tx, key)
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
		k.AtMS -= (NoteLifetime - briefly).Milliseconds()
	}
	if k.absent() {
		tx.Set(k.due(key), nil)
	}
	return jsonkv.Set(tx, key, k)
}

// due returns the key under which k, which is stored under key, is listed for deletion.
func (k *InboundNote) due(key string) string {
	return noteExpiries.Key(k.AtMS, key[len(inboundKeys):])
}

// count updates the number of the peer's notes, as k is about to replace before. If there are too many, a note of a refusal or of an
// end is kept briefly. A cancel is refused then: its origin repeats it, and the run is canceled when it has arrived.
func (k *InboundNote) count(tx storage.Tx, key string, before *InboundNote) error {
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
	return inboundCount + key[len(inboundKeys):strings.LastIndexByte(key, '/')]
}

func setNotes(tx storage.Tx, key string, n int64) {
	tx.Set(notesKey(key), strconv.AppendInt(nil, max(n, 0), 10))
}

// DeleteExpiredNotes deletes up to limit expired notes, and returns how many it has found.
func DeleteExpiredNotes(tx storage.Tx, limit int) (int, error) {
	var old []string
	expired := tx.Now().Add(-NoteLifetime).UnixMilli()
	err := tx.Scan(storage.Range{From: inboundOrder, To: noteExpiries.Key(expired)}, func(key string, _ []byte) bool {
		old = append(old, key)
		return len(old) < limit
	})
	for i := 0; i < len(old) && err == nil; i++ {
		_, name, _ := strings.Cut(old[i][len(inboundOrder):], "/")
		tx.Delete(old[i])
		k, broken := FindRecord[InboundNote](tx, inboundKeys+name)
		if errors.Is(broken, errBroken) {
			continue // it stays, and must not keep new runs from arriving
		}
		if err = broken; !k.absent() || k.AtMS >= expired {
			continue
		}
		tx.Delete(inboundKeys + name)
		if k.counted() {
			var n int64
			n, err = readCount(tx, notesKey(inboundKeys+name))
			setNotes(tx, inboundKeys+name, n-1)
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
