package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
)

// A job is one visit of the leader to the place of a target.
type job struct {
	*Targets
	target *Target
	at     place
	close  func()
	// names are the files that were there at the start, sorted. A key may be allowed to write but not
	// to list, so listErr doesn't prevent a backup.
	names   []string
	listErr error
	// conflict says that claim has found or written the conflict marker.
	conflict bool
	// markerErr says why claim could not read or delete the marker.
	markerErr error

	began   time.Time
	name    string   // of the backup
	missing *Missing // what the backup lacks
}

// begin opens and lists the place of a target. The job must be closed.
func (t *Targets) begin(ctx context.Context, v *Target) (j *job, err error) {
	j = &job{Targets: t, target: v}
	if j.at, j.close, err = t.open(ctx, v); err != nil {
		return nil, err
	}
	if err := j.at.check(ctx); err != nil {
		j.close()
		return nil, fmt.Errorf("node %s failed to write to backup location %s: %w", t.o.StackID, v.place(), err)
	}
	if j.names, j.listErr = j.at.list(ctx); transient(j.listErr) {
		j.close()
		return nil, j.listErr
	}
	if err := j.checkDrill(); err != nil {
		j.close()
		return nil, err
	}
	slices.Sort(j.names)
	j.stamp()
	return j, nil
}

// checkDrill keeps a drill from writing among production's backups, of which a restore picks the newest.
func (j *job) checkDrill() error {
	foreign := func(name string) bool {
		rest, ok := strings.CutPrefix(name, namePrefix)
		return ok && strings.HasSuffix(rest, ".backup") && !strings.HasPrefix(rest, j.o.ClusterID+"-")
	}
	switch {
	case !j.o.Drill:
	case j.listErr != nil:
		return fmt.Errorf("a drill must be able to list backup location %s: %w", j.target.place(), j.listErr)
	case slices.ContainsFunc(j.names, foreign):
		return fmt.Errorf("%s contains backups of another cluster; a drill must use its own location", j.target.place())
	}
	return nil
}

func (j *job) stamp() {
	j.began = time.Now()
	j.name = fileName(j.o.ClusterID, j.target.Name, j.began)
}

// ownBackups returns the backups of this cluster and target that were there at the start, oldest first.
func (j *job) ownBackups() []string {
	return slices.DeleteFunc(slices.Clone(j.names), func(name string) bool {
		_, ours := writtenAt(j.o.ClusterID, j.target.Name, name)
		return !ours
	})
}

// backUp writes one backup, and deletes those that need not be kept.
func (j *job) backUp(ctx context.Context, p *tracker) (*Written, error) {
	// Never replace a backup, nor inherit the sidecars of an attempt in the same second.
	taken := func(name string) bool { return strings.HasPrefix(name, j.name) }
	for slices.ContainsFunc(j.names, taken) && retry.Wait(ctx, nil, 100*time.Millisecond) {
		j.stamp()
	}
	backupID := id.New("")
	if err := j.claim(ctx, backupID); err != nil {
		return nil, err
	}
	written, err := j.store(ctx, backupID, p)
	if err != nil {
		return nil, err
	}
	log := j.o.Logger.With(zap.String("target", j.target.Name))
	if err := j.expire(ctx); err != nil {
		written.ExpiryFailure = j.reason(j.target, err)
		written.ExpiryConflict = errors.Is(err, errConflict)
		log.Warn("failed to delete old backups", zap.String("reason", written.ExpiryFailure))
	}
	written.Versioned = j.isVersioned()
	if err := j.archive(ctx); err != nil {
		log.Warn("failed to copy the ledger to the backup target; will retry with the next backup",
			zap.String("reason", j.reason(j.target, err)))
	}
	written.DurationMS = time.Since(j.began).Milliseconds()
	return written, nil
}

// store writes the backup, after everything that it refers to, and reads it back.
func (j *job) store(ctx context.Context, backupID string, p *tracker) (_ *Written, err error) {
	request := Request{
		ID: backupID, Deadline: j.began.Add(filesTimeout),
		Progress: func(done, total int64) { p.set(PhaseFiles, done, total) },
		Incomplete: func(m *Missing) error {
			j.missing = m
			return putJSON(ctx, j.at, j.name+missingSuffix, m)
		},
	}
	if j.target.Incremental {
		if request.Files, err = j.openFileStore(ctx); err != nil {
			return nil, err
		}
	}
	copied, err := j.o.Backup(ctx, request)
	if err != nil {
		return nil, err
	}
	defer copied.Close()
	if err = j.checkRoom(copied.Size); err == nil && request.Files != nil {
		err = putJSON(ctx, j.at, j.name+manifestSuffix, &manifest{Blobs: request.Files.used})
	}
	if err != nil {
		return nil, err
	}
	check := func(stored io.Reader) error { return copied.Check(p.reader(ctx, PhaseVerifying, stored, copied.Size)) }
	if err := j.at.put(ctx, j.name, p.reader(ctx, PhaseWriting, copied, copied.Size), copied.Size, check); err != nil {
		return nil, err
	}
	return &Written{Name: j.name, Time: j.began.UTC(), Bytes: copied.Size, Index: copied.Index}, nil
}

func (j *job) checkRoom(size int64) error {
	if j.target.S3 != nil || j.o.CheckRoom == nil {
		return nil
	}
	return j.o.CheckRoom(j.target.Directory, size)
}

// Archiver adds files to a target that outlast its backups. names are the files that are there, and
// a new one's name must begin with "agentos-".
type Archiver func(ctx context.Context, names []string, put func(name string, content []byte) error) error

// archive lets the Archiver write to the place.
func (j *job) archive(ctx context.Context) error {
	if j.o.Archive == nil || j.listErr != nil {
		return j.listErr
	}
	return j.o.Archive(ctx, j.names, func(name string, content []byte) error { return putBytes(ctx, j.at, name, content) })
}
