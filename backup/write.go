package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// filesTimeout is how long a backup reads files. It then goes on without the rest, until backupTimeout.
	filesTimeout  = 12 * time.Hour
	backupTimeout = 2 * filesTimeout
	// maxReason limits the text of a failure, in bytes.
	maxReason = 500
)

// pass writes the lists of deleted tenants, and begins the backup that has been due longest. Backups
// are written one after another, because each needs a copy of the store.
func (t *Targets) pass(ctx context.Context) (wait time.Duration, err error) {
	idle := t.task.Running() == 0 // before the refresh, which then has the result of the last backup
	if err = t.cache.Refresh(ctx, storage.Read{Consistency: storage.Linearizable}); err == nil {
		err = cmp.Or(t.gone.Refresh(ctx, storage.Read{}), t.goneRuns.Refresh(ctx, storage.Read{}))
	}
	if err != nil {
		return 0, err
	}
	var first *Target
	interval, otherwise := listInterval, leader.Idle // the longest waits with and without a backup to begin
	for _, v := range t.known() {
		if v.inheritedBy(t.o.ClusterID) || !t.task.Ready(v.Name) {
			continue
		}
		if v.ForeignBackup != "" {
			t.task.Try(v.Name+"/deleted tenants", func() error { return t.maintain(ctx, v) })
			interval, otherwise = markInterval, markInterval
			continue
		}
		if idle && !t.due(v).After(time.Now()) {
			delete(t.lists, v.Name) // somebody may have moved the file
		}
		t.task.Try(v.Name+"/deleted tenants", func() error { return t.maintain(ctx, v) })
		if first == nil || t.due(v).Before(t.due(first)) {
			first = v
		}
	}
	if first == nil || !idle {
		return otherwise, nil
	}
	if wait = time.Until(t.due(first)); wait > 0 {
		return min(wait, interval), nil
	}
	t.task.Go(first.Name, func() error {
		t.write(ctx, first) // its record says whether it failed, and when the next one is due
		return nil
	})
	return otherwise, nil
}

// due is like Target.due, except that a replacement of the seal key also calls for a backup. Otherwise the
// target's newest backup would need the former key, and would bring back the former secrets.
func (t *Targets) due(v *Target) time.Time {
	var attempted time.Time
	if v.LastBackup != nil {
		attempted = v.LastBackup.Time
	}
	if f := v.LastFailure; f != nil {
		attempted = f.Time
		if began, isWritten := writtenAt(t.o.ClusterID, v.Name, f.IncompleteBackup); isWritten {
			attempted = began
		}
	}

	scheduled := v.due()
	replaced := t.o.SealKeySince()
	if replaced.After(attempted) && replaced.Before(scheduled) {
		return replaced
	}
	return scheduled
}

// maintain keeps a target's list of deleted tenants current. Its claim also notices a copy's backups,
// and adopts the existing ones if it has no claim yet, as after a recovery. For a paused target, it
// renews the conflict marker.
func (t *Targets) maintain(ctx context.Context, v *Target) error {
	list, err := t.deleted()
	_, current, claimErr := t.readClaim(ctx, v)
	known, content := t.lists[v.Name], v.place()+"\n"+string(list)
	changed := list != nil && known.content != content
	reachable := v.LastBackup != nil && (v.LastFailure == nil || v.LastFailure.IncompleteBackup != "")
	due := reachable && (!current || time.Since(known.at) >= listInterval)
	if v.ForeignBackup != "" {
		due = time.Since(known.at) >= markInterval
	}
	if err = cmp.Or(err, claimErr); err != nil || !changed && !due {
		return err
	}
	j, err := t.begin(ctx, v)
	if err == nil {
		defer j.close()
		err = j.recordDeleted(ctx, list)
	}
	if err == nil {
		t.lists[v.Name] = writtenList{content, time.Now()}
	} else if !errors.Is(err, errNotClaimed) {
		return errors.New(t.reason(v, err))
	}
	return nil
}

// write writes one backup, and records what became of it.
func (t *Targets) write(ctx context.Context, v *Target) {
	args := reportArgs{Name: v.Name, Place: v.place(), Began: time.Now(), StackID: t.o.StackID}
	written, missing, err := t.attempt(ctx, v)
	if ctx.Err() != nil {
		return // the next leader does it
	}
	log := t.o.Logger.With(zap.String("target", v.Name))
	if err == nil && missing != nil {
		args.Incomplete, args.FilesLost, err = written.Name, missing.Lost, &IncompleteError{missing}
	}
	if err != nil {
		args.Reason = t.reason(v, err)
		t.mu.Lock()
		t.failures[v.Name]++
		t.mu.Unlock()
		log.Error("backup failed", zap.String("reason", args.Reason))
	} else {
		args.Written = written
		log.Info("backup completed", zap.String("name", written.Name), zap.Int64("bytes", written.Bytes),
			zap.Duration("took", time.Since(args.Began)))
	}
	if _, _, err := t.o.Commands.report.Do(ctx, t.o.Store, "", args); err != nil {
		log.Warn("failed to record backup status", zap.Error(err))
		retry.Wait(ctx, nil, time.Minute) // as the target is still due
	}
}

// attempt writes one backup, and also returns the files that it lacks, or nil.
func (t *Targets) attempt(ctx context.Context, v *Target) (*Written, *Missing, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, backupTimeout, fmt.Errorf("the backup timed out after %v", backupTimeout))
	defer cancel()
	p, stop := t.track(ctx, v)
	defer stop()
	j, err := t.begin(Background(ctx), v)
	if err != nil {
		return nil, nil, err
	}
	defer j.close()
	written, err := j.backUp(Background(ctx), p)
	return written, j.missing, err
}

// open opens the place of a target.
func (t *Targets) open(ctx context.Context, v *Target) (at place, closePlace func(), err error) {
	if v.S3 == nil {
		return directory(v.Directory), func() {}, nil
	}
	s, err := v.S3.Unseal(t.o.Seal, purpose(v.Name))
	if err != nil {
		return nil, nil, err
	}
	b, err := openBucket(ctx, s, t.o.Outbound)
	if err != nil {
		return nil, nil, err
	}
	return b, b.close, nil
}

// reason returns the text of an error at a target, bounded and without secrets that a server may
// have repeated.
func (t *Targets) reason(v *Target, err error) string {
	var s *S3
	if v.S3 != nil {
		s, _ = v.S3.Unseal(t.o.Seal, purpose(v.Name))
	}
	return s.redact(err)
}

// redact is like reason. s holds its secrets in plain form, or is nil.
func (s *S3) redact(err error) string {
	text := strings.ToValidUTF8(err.Error(), "?")
	secrets := []string{os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")}
	if s != nil {
		secrets = append(secrets, *cmp.Or(s.SecretKey, new(string)), *cmp.Or(s.SessionToken, new(string)))
	}
	for _, secret := range secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "…")
		}
	}
	return truncate.Text(text, maxReason)
}

// putBytes stores a file, and compares what is read back.
func putBytes(ctx context.Context, at place, name string, content []byte) error {
	return at.put(ctx, name, bytes.NewReader(content), int64(len(content)), func(stored io.Reader) error {
		got := sha256.New()
		if _, err := io.Copy(got, stored); err != nil || [sha256.Size]byte(got.Sum(nil)) != sha256.Sum256(content) {
			return errors.Join(errors.New("failed to verify the stored backup file: its content differs from what was written"), err)
		}
		return nil
	})
}
