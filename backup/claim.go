package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// A booted disk image can't tell that it is a copy. So a leader records each backup's name in its
// store before it writes it. A backup of this cluster that the store doesn't know comes from another
// copy, and pauses the target until an operator removes it, or creates the target anew.
const (
	claimKeys = "backup/claims/" // backup/claims/{target}: a claim
	// maxClaimed is how many names a claim keeps, and how many of the newest backups are compared with it.
	maxClaimed = 100
)

// A claim lists the backups that a store has begun at a target.
type claim struct {
	// Place and Epoch say where and for which store it holds. If either changes, as after a recovery,
	// the backups that exist are adopted.
	Place string `json:"place"`
	Epoch string `json:"epoch"`
	// Adopted is the name below which all backups count as this store's.
	Adopted string    `json:"adopted"`
	Backups []claimed `json:"backups,omitempty"`
}

// claimed is one backup. Its ID, if known, tells apart copies that wrote in the same second.
type claimed struct {
	Name string `json:"name"`
	ID   string `json:"id,omitempty"`
}

func (c *claim) has(b claimed) bool {
	return b.Name < c.Adopted || slices.ContainsFunc(c.Backups, func(own claimed) bool {
		return own.Name == b.Name && (own.ID == b.ID || own.ID == "" || b.ID == "")
	})
}

// lost reports whether the newest backups at a place show that last has been deleted or replaced.
func (c *claim) lost(last *Written, found []claimed) bool {
	if last == nil || len(found) == 0 { // the place may not have been listed
		return false
	}

	beyondList := len(found) == maxClaimed && last.Name < found[0].Name
	isLast := func(b claimed) bool { return b.Name == last.Name && c.has(b) }
	return !beyondList && !slices.ContainsFunc(found, isLast)
}

// pause records that a copy has written a backup, and whether the target's last one is lost.
func (t *Target) pause(foreign string, lastLost bool, now time.Time) {
	reason := "another copy of this cluster has written " + foreign
	if lastLost {
		t.LastBackup = nil
		reason += ", and this cluster's last backup is no longer there"
	}
	reason += fmt.Sprintf("; stop the copy, move its backups elsewhere, and then run 'agentos backup targets run %s'", t.Name)

	t.ForeignBackup = foreign
	t.Progress = nil
	t.LastFailure = &Failure{Time: now, Attempts: 1, Reason: reason}
}

type claimArgs struct {
	Target string `json:"target"`
	Place  string `json:"place"`
	Epoch  string `json:"epoch"`
	// Found are the newest backups at the place. Next has the name of one that begins now, and an ID
	// if it will be written.
	Found   []claimed `json:"found,omitempty"`
	Next    claimed   `json:"next"`
	StackID string    `json:"stack_id"`
}

// evalClaim records the next backup, or pauses the target. It reports whether the leader may write.
func (c *Commands) evalClaim(tx storage.Tx, a claimArgs) (bool, error) {
	t, err := c.getAt(tx, a.Target, a.Place)
	if t == nil {
		return false, err
	}
	old, err := jsonkv.Find[claim](tx, claimKeys+a.Target)
	if err != nil {
		return false, err
	}
	if t.ForeignBackup != "" {
		if old == nil || !old.lost(t.LastBackup, a.Found) {
			return false, nil
		}
		t.pause(t.ForeignBackup, true, tx.Now()) // a copy has written in spite of the marker
		return false, c.write(tx, t, tenancy.By{}, "", nil)
	}

	own := claim{Place: a.Place, Epoch: a.Epoch, Adopted: a.Next.Name, Backups: a.Found}
	if a.Next.ID == "" { // a backup whose name wasn't recorded may have begun in this second
		own.Backups = append(slices.Clip(own.Backups), a.Next)
	}
	if old != nil && old.Place == a.Place && old.Epoch == a.Epoch {
		own = *old
	}
	if i := slices.IndexFunc(a.Found, func(b claimed) bool { return !own.has(b) }); i >= 0 {
		t.pause(a.Found[i].Name, own.lost(t.LastBackup, a.Found), tx.Now())
		return false, c.write(tx, t, tenancy.By{Principal: "node/" + a.StackID}, "paused", nil)
	}
	if a.Next.ID != "" {
		own.Backups = append(slices.Clip(own.Backups), a.Next)
	}
	if len(own.Backups) > maxClaimed {
		own.Adopted, own.Backups = max(own.Adopted, own.Backups[0].Name+"\x00"), own.Backups[1:]
	}
	return true, jsonkv.Set(tx, claimKeys+a.Target, own)
}

// errNotClaimed means that the target is paused or has changed. Its record says why.
var errNotClaimed = errors.New("backup skipped: the backup target has been paused or reconfigured")

// readClaim returns the store's epoch, and whether a target has a claim for it.
func (t *Targets) readClaim(ctx context.Context, v *Target) (epoch string, current bool, err error) {
	err = t.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if t.o.Epoch != nil {
			if epoch, err = t.o.Epoch(r); err != nil {
				return err
			}
		}
		c, err := jsonkv.Find[claim](r, claimKeys+v.Name)
		current = c != nil && c.Place == v.place() && c.Epoch == epoch
		return err
	})
	return epoch, current, err
}

// claim must succeed before a job writes anything. backupID is "" if it writes no backup.
func (j *job) claim(ctx context.Context, backupID string) error {
	epoch, _, err := j.readClaim(ctx, j.target)
	if err != nil {
		return err
	}
	a := claimArgs{
		Target: j.target.Name, Place: j.target.place(), Epoch: epoch, Next: claimed{j.name, backupID},
		StackID: j.o.StackID,
	}
	names := j.ownBackups()
	for _, name := range names[max(0, len(names)-maxClaimed):] {
		a.Found = append(a.Found, claimed{Name: name})
	}
	if len(a.Found) > 0 {
		newest := &a.Found[len(a.Found)-1]
		n, _ := readNote(ctx, j.at, newest.Name) // a damaged backup must not prevent the next
		newest.ID = n.ID
	}
	mayWrite, _, err := j.o.Commands.claim.Do(ctx, j.o.Store, "", a)
	if err != nil {
		return err
	}

	log := j.o.Logger.With(zap.String("target", j.target.Name))
	if mayWrite {
		if err := j.clearConflict(ctx); err != nil { // the marker stays, which prevents no backup
			j.markerErr = err
			log.Warn("failed to check or delete the conflict marker", zap.String("reason", j.reason(j.target, err)))
		}
		return nil
	}

	if j.target.ForeignBackup == "" {
		log.Error("backup skipped: the backup target is paused or was just reconfigured; check the target's status")
	}
	if err := j.markConflict(ctx); err != nil {
		return fmt.Errorf("failed to write the conflict marker: %w", err)
	}
	return errNotClaimed
}
