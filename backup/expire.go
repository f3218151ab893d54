package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// expire deletes the target's earlier backups that need not be kept, and what only they needed.
func (j *job) expire(ctx context.Context) (faults error) {
	if j.listErr != nil {
		return j.listErr
	}
	if err := j.checkNoConflict(ctx); err != nil {
		return err
	}

	kept := []string{j.name}
	complete, incomplete := 1, 0 // how many are newer
	if j.missing != nil {
		complete, incomplete = 0, 1
	}
	for _, name := range j.earlier() {
		var expired bool
		if _, lacks := slices.BinarySearch(j.names, name+missingSuffix); !lacks {
			expired = j.missing == nil && j.beyondLimits(name, complete)
			complete++
		} else if expired = j.supersedes(ctx, name, complete+incomplete); !expired {
			incomplete++
		}
		if expired {
			err := j.at.delete(ctx, name)
			expired, faults = err == nil, cmp.Or(faults, err)
		}
		if !expired {
			kept = append(kept, name)
		}
	}
	return cmp.Or(faults, j.deleteUnused(ctx, kept))
}

// isVersioned reports whether the target keeps deleted backups. Only a deletion shows that.
func (j *job) isVersioned() bool {
	b, isBucket := j.at.(*bucket)
	if !isBucket {
		return false
	}
	if kept := b.keepsDeleted.Load(); kept != nil {
		return *kept
	}
	return j.target.LastBackup != nil && j.target.LastBackup.Versioned
}

// earlier returns the target's other backups: the newest first, but those that a wrong clock has
// dated in the future last.
func (j *job) earlier() []string {
	names := j.ownBackups()
	past, _ := slices.BinarySearch(names, j.name)
	slices.Reverse(names[:past])
	return names
}

// beyondLimits applies keep_last and keep_days to a backup that has this many newer ones.
func (j *job) beyondLimits(name string, newer int) bool {
	v := j.target
	if v.KeepLast != nil && *v.KeepLast > 0 && newer >= *v.KeepLast {
		return true
	}
	if j.task.DeletionsPostponed() {
		return false
	}

	written, _ := writtenAt(j.o.ClusterID, v.Name, name)
	age := j.began.Sub(written)
	if newer == 1 && age > 2*v.every() { // after such a gap, it may be the clock that is wrong
		return false
	}
	return v.KeepDays > 0 && age > time.Duration(v.KeepDays)*24*time.Hour
}

// supersedes reports whether an incomplete backup can go. It must be beyond the limits or an earlier
// attempt in this interval, and must have no file that the new backup lacks.
func (j *job) supersedes(ctx context.Context, name string, newer int) bool {
	written, _ := writtenAt(j.o.ClusterID, j.target.Name, name)
	if !j.beyondLimits(name, newer) && !j.target.next(written).Equal(j.target.next(j.began)) {
		return false
	}
	if j.missing == nil {
		return true
	}
	var old Missing
	if readJSON(ctx, j.at, name+missingSuffix, &old) != nil {
		return false
	}
	slices.Sort(old.Files)
	for i, file := range j.missing.Files {
		// A backup's copy of the store is a little younger than its name.
		existed := j.missing.Stored[i].Before(written.Add(10 * time.Minute))
		if _, lacked := slices.BinarySearch(old.Files, file); existed && !lacked {
			return false
		}
	}
	return true
}

// deleteUnused deletes the sidecars of backups that are gone, after the files to which only those referred.
func (j *job) deleteUnused(ctx context.Context, kept []string) error {
	var unused []string
	slices.Sort(kept)
	for _, sidecar := range j.names {
		name := strings.TrimSuffix(strings.TrimSuffix(sidecar, missingSuffix), manifestSuffix)
		at, isKept := slices.BinarySearch(kept, name)
		if _, ours := writtenAt(j.o.ClusterID, j.target.Name, name); !ours || isKept || name == sidecar {
			continue
		}
		if _, err := readNote(ctx, j.at, name); errors.Is(err, fs.ErrNotExist) {
			unused = append(unused, sidecar)
		} else { // some servers list incompletely
			kept = slices.Insert(kept, at, name)
		}
	}
	var err error
	if slices.ContainsFunc(unused, func(name string) bool { return strings.HasSuffix(name, manifestSuffix) }) {
		err = j.pruneFiles(ctx, kept)
	}
	for i := 0; i < len(unused) && err == nil; i++ {
		err = j.at.delete(ctx, unused[i])
	}
	return err
}
