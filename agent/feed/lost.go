package feed

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Store keys that show whether the archive has lost runs of which it had the only copy. Each holds a
// DeletedRun. See DESIGN.md.
//
//	feed-deleted/{tenant}/last  the run that ended last among those that retention has deleted
//	feed-missing/{tenant}/{run} such a run that the archive was found to lack
const (
	deletedKeys = "feed-deleted/"
	missingKeys = "feed-missing/"
)

func deletedKey(tenantID string) string { return deletedKeys + tenantID + "/last" }

func missingKey(run DeletedRun) string { return missingKeys + run.TenantID + "/" + run.RunID }

// DeletedRun is a run that only the archive should still have.
type DeletedRun struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	EndedMS  int64  `json:"ended_ms"`
	// Events and Content say that the archive must also have these parts of the run.
	Events  bool `json:"events,omitempty"`
	Content bool `json:"content,omitempty"`
	// EarlierRunID is set for a missing run. It is the tenant's run before it that the archive has, or "".
	EarlierRunID string `json:"earlier_run_id,omitempty"`
}

// NoteDeleted remembers a run that retention deletes, unless a run of its tenant that ended later is known.
func (b *Backfill) NoteDeleted(tx storage.Tx, run EndedRun) error {
	var last DeletedRun
	if _, err := jsonkv.Get(tx, deletedKey(run.TenantID), &last); err != nil || last.EndedMS > run.EndedMS {
		return err
	}

	receiver, err := readReceiver(tx, b.Receiver)
	if err != nil {
		return err
	}

	last = DeletedRun{TenantID: run.TenantID, RunID: run.RunID, EndedMS: run.EndedMS, Events: true, Content: receiver.Content}
	return jsonkv.Set(tx, deletedKey(run.TenantID), &last)
}

// ForgetDeleted undoes NoteDeleted, because the archive may have been told to delete that run.
func ForgetDeleted(tx storage.Tx, tenantID string) { tx.Delete(deletedKey(tenantID)) }

// listDeleted returns the runs below a prefix, and at most limit of them unless that is 0.
func listDeleted(r storage.Reader, prefix string, limit int) (runs []DeletedRun, err error) {
	var damaged error
	err = r.Scan(storage.Prefix(prefix), func(_ string, value []byte) bool {
		var run DeletedRun
		damaged = json.Unmarshal(value, &run)
		runs = append(runs, run)
		return damaged == nil && len(runs) != limit
	})
	return runs, cmp.Or(err, damaged)
}

func (d *delivery) listDeleted(ctx context.Context, prefix string, limit int) (runs []DeletedRun, err error) {
	err = d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		runs, err = listDeleted(r, prefix, limit)
		return err
	})
	return runs, err
}

// findMissing records the deleted runs that an archive lacks after it has lost its checkpoint.
func (d *delivery) findMissing(ctx context.Context) error {
	runs, err := d.listDeleted(ctx, deletedKeys, 0)
	if err != nil || len(runs) == 0 {
		return err
	}

	// A lost table shows in any run. Only the latest is asked, because operators drop old events on purpose.
	slices.SortFunc(runs, func(a, b DeletedRun) int { return cmp.Compare(a.EndedMS, b.EndedMS) })
	for i := range len(runs) - 1 {
		runs[i].Events = false
		runs[i].Content = false
	}

	for batch := range slices.Chunk(runs, maxBatch) {
		missing, err := d.target.Archive.Missing(ctx, batch)
		if err != nil {
			return err
		}
		if len(missing) == 0 {
			continue
		}

		if _, _, err := d.o.Commands.missing.Do(ctx, d.o.Store, "", missingArgs{Missing: missing}); err != nil {
			return err
		}
		d.log.Warn("the database lacks runs that retention has deleted; restore it from its latest backup",
			zap.Int("tenants", len(missing)), zap.String("run_id", missing[0].RunID))
	}
	return nil
}

// recheckMissing forgets the missing runs that the archive has again.
func (d *delivery) recheckMissing(ctx context.Context) error {
	if time.Now().Before(d.nextRecheck) {
		return nil
	}
	d.nextRecheck = time.Now().Add(verifyEvery)

	runs, err := d.listDeleted(ctx, missingKeys, maxBatch)
	if err != nil || len(runs) == 0 {
		return err
	}

	missing, err := d.target.Archive.Missing(ctx, runs)
	if err != nil || len(missing) == len(runs) {
		return err
	}

	stillMissing := make(map[string]bool, len(missing))
	for _, run := range missing {
		stillMissing[missingKey(run)] = true
	}

	found := slices.DeleteFunc(runs, func(run DeletedRun) bool { return stillMissing[missingKey(run)] })
	_, _, err = d.o.Commands.missing.Do(ctx, d.o.Store, "", missingArgs{Found: found})
	return err
}

type missingArgs struct {
	Missing []DeletedRun `json:"missing,omitempty"`
	Found   []DeletedRun `json:"found,omitempty"`
}

func evalMissing(tx storage.Tx, a missingArgs) (none struct{}, err error) {
	if b, err := ReadBackfill(tx); err != nil || b == nil {
		return none, err
	}

	for _, run := range a.Found {
		tx.Delete(missingKey(run))
	}

	for _, run := range a.Missing {
		deleting, err := tenancy.Deleting(tx, run.TenantID)
		if err != nil {
			return none, err
		}
		if deleting {
			continue
		}

		if err := jsonkv.Set(tx, missingKey(run), &run); err != nil {
			return none, err
		}
	}
	return none, nil
}

// DismissMissing ends the warning that the archive lacks deleted runs. It releases no stored run.
func (s *Service) DismissMissing(ctx context.Context, by tenancy.Actor) (index uint64, err error) {
	for more := true; more && err == nil; {
		more, index, err = s.o.Commands.dismiss.Do(ctx, s.o.Store, id.New(id.Command), by.ForPlatform())
	}
	return index, err
}

// evalDismiss forgets one page of missing runs.
func evalDismiss(tx storage.Tx, by tenancy.By) (more bool, err error) {
	b, err := ReadBackfill(tx)
	if err != nil || b == nil {
		return false, err
	}

	runs, err := listDeleted(tx, missingKeys, maxBatch)
	if err != nil || len(runs) == 0 {
		return false, err
	}

	for _, run := range runs {
		if err := replaceDeleted(tx, run); err != nil {
			return false, err
		}
		tx.Delete(missingKey(run))
	}
	return len(runs) == maxBatch, by.Audit(tx, "postgres_copy.dismiss", "postgres_copy/"+b.Receiver, nil)
}

// replaceDeleted lets an earlier run stand for a tenant's deleted runs instead of a missing one. The
// next loss of a checkpoint then doesn't report the same run, but does report that the others are lost.
func replaceDeleted(tx storage.Tx, missing DeletedRun) error {
	key := deletedKey(missing.TenantID)

	var last DeletedRun
	if _, err := jsonkv.Get(tx, key, &last); err != nil || last.RunID != missing.RunID {
		return err
	}

	if missing.EarlierRunID == "" {
		tx.Delete(key)
		return nil
	}
	return jsonkv.Set(tx, key, &DeletedRun{TenantID: missing.TenantID, RunID: missing.EarlierRunID})
}
