package feed

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Store keys that say which runs the archive lacks. See DESIGN.md.
//
//	feed-backfill               the Backfill, while it is on
//	feed-pending/{tenant}/{run} the key of the entry that an ended run waits for
//	feed-refused/{tenant}/{run} why the run could not be copied
//	feed-gap                    a time in old stores, which nothing reads
const (
	backfillKey = "feed-backfill"
	pendingKeys = "feed-pending/"
	refusedKeys = "feed-refused/"
	gapKey      = "feed-gap"
)

func pendingKey(tenantID, runID string) string { return pendingKeys + tenantID + "/" + runID }

func refusedKey(tenantID, runID string) string { return refusedKeys + tenantID + "/" + runID }

// Cursor is a position in the scan of all stored runs, which follows the keys of the tenants' run lists.
type Cursor struct {
	// After is the key up to which the scan has come.
	After string `json:"after,omitempty"`
	// Last is the key at which the scan leaves the current tenant, so that it doesn't chase new runs.
	Last string `json:"last,omitempty"`
	Done bool   `json:"done,omitempty"`
}

// Backfill is the state of the one receiver that has to get every run: the archive.
type Backfill struct {
	Receiver string `json:"receiver"`
	Cursor   Cursor `json:"cursor"`
	// Scanned counts the runs before the cursor.
	Scanned int64 `json:"scanned"`
	// Checkpoint rises with every batch. An archive with a lower checkpoint has lost data.
	Checkpoint int64 `json:"checkpoint"`
	// ReleasedMS is when an operator last released the runs that were not yet copied.
	ReleasedMS int64 `json:"released_ms,omitempty"`
}

// ReadBackfill returns the state of the backfill, or nil if it is off.
func ReadBackfill(r storage.Reader) (*Backfill, error) {
	b := new(Backfill)
	found, err := jsonkv.Get(r, backfillKey, b)
	if err != nil || !found {
		return nil, err
	}
	return b, nil
}

// EndedRun identifies a run that retention wants to delete.
type EndedRun struct {
	TenantID, RunID string
	// ListKey is the run's key in the list of its tenant's runs.
	ListKey string
	EndedMS int64
}

// Keeps reports whether a run has to stay because the archive may lack it. unverified is the result
// of Service.Unverified. b may be nil.
func (b *Backfill) Keeps(r storage.Reader, run EndedRun, unverified bool) (bool, error) {
	if b == nil {
		return unverified, nil
	}

	refusal, err := r.Get(refusedKey(run.TenantID, run.RunID))
	if err != nil || refusal != nil {
		return true, err
	}

	pending, err := r.Get(pendingKey(run.TenantID, run.RunID))
	if err != nil {
		return true, err
	}
	if pending != nil {
		entry, ok := index(b.Receiver).Parse(string(pending))
		return !ok || entry.MS >= b.ReleasedMS, nil
	}

	scanned := b.Cursor.Done || run.ListKey <= b.Cursor.After
	copied := scanned && !unverified
	return !copied && run.EndedMS >= b.ReleasedMS, nil
}

// restart begins the scan anew. The scan will find the refused runs again.
func (b *Backfill) restart(tx storage.Tx) error {
	tx.DeleteRange(storage.Prefix(refusedKeys))
	checkpoint := max(b.Checkpoint+1, tx.Now().UnixMicro()) // also above the checkpoints of earlier backfills
	return jsonkv.Set(tx, backfillKey, &Backfill{Receiver: b.Receiver, Checkpoint: checkpoint})
}

// Settings say how much an archive gets.
type Settings struct {
	// Backfill says that it gets all stored runs, and that retention waits for it without a limit.
	Backfill bool `json:"backfill,omitempty"`
	// Content says that it also gets the inputs, outputs and charges of runs.
	Content bool `json:"content,omitempty"`
}

// BackfillsContent reports whether a receiver has a backfill with content, which every leader has to honour.
func BackfillsContent(r storage.Reader, receiver string) (bool, error) {
	stored, err := readReceiver(r, receiver)
	return stored.Backfill && stored.Content, err
}

type configureArgs struct {
	Name     string   `json:"name"`
	Settings Settings `json:"settings"`
}

// evalConfigure changes a receiver's settings, and starts, restarts or ends the backfill accordingly.
func evalConfigure(tx storage.Tx, a configureArgs) (none struct{}, err error) {
	list, err := readReceivers(tx)
	i := slices.IndexFunc(list, named(a.Name))
	if err != nil || i < 0 {
		return none, err
	}
	b, err := ReadBackfill(tx)
	if err != nil {
		return none, err
	}

	switch {
	case a.Settings.Backfill && b == nil:
		err = (&Backfill{Receiver: a.Name}).restart(tx)
	case a.Settings.Backfill && a.Settings.Content && !list[i].Content:
		err = b.restart(tx)
	case !a.Settings.Backfill && list[i].Backfill:
		tx.Delete(backfillKey)
		tx.DeleteRange(storage.Prefix(pendingKeys))
		tx.DeleteRange(storage.Prefix(refusedKeys))
		tx.DeleteRange(storage.Prefix(deletedKeys))
		tx.DeleteRange(storage.Prefix(missingKeys))
	}
	if err != nil {
		return none, err
	}

	list[i].Settings = a.Settings
	return none, saveReceivers(tx, list)
}

// backfillAt returns the backfill if it is still at a checkpoint. This fences a former leader.
func backfillAt(r storage.Reader, checkpoint int64) (*Backfill, error) {
	b, err := ReadBackfill(r)
	if err != nil {
		return nil, err
	}
	if b == nil || b.Checkpoint != checkpoint {
		return nil, fault.New(fault.Conflict, "The backfill has changed in the meantime.")
	}
	return b, nil
}

func evalRestart(tx storage.Tx, checkpoint int64) (none struct{}, err error) {
	b, err := backfillAt(tx, checkpoint)
	if err != nil {
		return none, err
	}
	return none, b.restart(tx)
}

// copiedArgs describe a batch that the archive has been given.
type copiedArgs struct {
	// Checkpoint is the backfill's checkpoint before the batch.
	Checkpoint int64 `json:"checkpoint"`
	// Reached is the archive's checkpoint after the batch.
	Reached int64 `json:"reached"`
	// Keys are the keys of the batch's entries, in order. A batch of the scan has a Cursor instead.
	Keys    []string  `json:"keys,omitempty"`
	Cursor  *Cursor   `json:"cursor,omitempty"`
	Scanned int       `json:"scanned,omitempty"`
	Refused []Refusal `json:"refused,omitempty"`
}

// evalCopied records a batch together with its refusals, so that no run is ever unprotected.
func evalCopied(tx storage.Tx, a copiedArgs) (none struct{}, err error) {
	b, err := backfillAt(tx, a.Checkpoint)
	if err != nil {
		return none, err
	}

	for _, key := range a.Keys {
		if err := b.unmark(tx, key); err != nil {
			return none, err
		}
	}
	if err := deleteEntries(tx, b.Receiver, a.Keys); err != nil {
		return none, err
	}

	for _, refusal := range a.Refused {
		deleted, err := tenancy.Deleting(tx, refusal.TenantID)
		if err != nil {
			return none, err
		}
		if !deleted {
			tx.Set(refusedKey(refusal.TenantID, refusal.RunID), []byte(refusal.Reason))
		}
	}

	if a.Cursor != nil {
		b.Cursor = *a.Cursor
		b.Scanned += int64(a.Scanned)
	}
	b.Checkpoint = max(b.Checkpoint+1, a.Reached)
	return none, jsonkv.Set(tx, backfillKey, b)
}

// unmark deletes the markers of a delivered entry's run, unless the run waits for another entry.
func (b *Backfill) unmark(tx storage.Tx, entryKey string) error {
	e, err := parseEntry(b.Receiver, entryKey)
	if err != nil {
		return err
	}
	pending, err := tx.Get(pendingKey(e.TenantID, e.RunID))
	if err != nil || string(pending) != entryKey {
		return err
	}
	tx.Delete(pendingKey(e.TenantID, e.RunID))
	return ForgetRefusal(tx, e.TenantID, e.RunID)
}
