package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/replica"
)

const (
	// stall is how long a place may accept or give nothing. Members that lag behind wait for the same copy of the store.
	stall = 2 * time.Minute
	// longest is how long a single backup may take.
	longest = 12 * time.Hour
	// maxReason limits the text of a failure, in bytes.
	maxReason = 500
)

// pass writes the lists of deleted tenants, and begins the backup that has been due longest. Backups
// are written one after another, because each needs a copy of the store.
func (t *Targets) pass(ctx context.Context) (wait time.Duration, err error) {
	idle := t.task.Running() == 0 // before the refresh, which then has the result of the last backup
	if err = t.cache.Refresh(ctx, storage.Read{Consistency: storage.Linearizable}); err == nil {
		err = t.gone.Refresh(ctx, storage.Read{})
	}
	if err != nil {
		return 0, err
	}
	var first *Target
	for _, v := range t.known() {
		if v.pausedIn(t.o.ClusterID) || !t.task.Ready(v.Name) {
			continue
		}
		if idle && !v.due().After(time.Now()) {
			delete(t.lists, v.Name) // somebody may have moved the file
		}
		t.task.Try(v.Name+"/deleted tenants", func() error { return t.listDeleted(ctx, v) })
		if first == nil || v.due().Before(first.due()) {
			first = v
		}
	}
	if first == nil || !idle {
		return leader.Idle, nil
	}
	if wait = time.Until(first.due()); wait > 0 {
		return min(wait, leader.Idle), nil
	}
	t.task.Go(first.Name, func() error {
		t.write(ctx, first) // its record says whether it failed, and when the next one is due
		return nil
	})
	return leader.Idle, nil
}

// write writes one backup, and records what became of it.
func (t *Targets) write(ctx context.Context, v *Target) {
	began := time.Now()
	args := reportArgs{Name: v.Name, Place: v.place(), Began: began, StackID: t.o.StackID}
	written, err := t.attempt(ctx, v, began)
	if ctx.Err() != nil {
		return // the next leader does it
	}
	log := t.o.Logger.With(zap.String("target", v.Name))
	if err != nil {
		args.Reason = t.reason(v, err)
		t.mu.Lock()
		t.failures[v.Name]++
		t.mu.Unlock()
		log.Error("a backup failed, and is tried again", zap.String("reason", args.Reason))
	} else {
		args.Written = written
		log.Info("a backup is complete", zap.String("name", written.Name), zap.Int64("bytes", written.Bytes), zap.Duration("took", time.Since(began)))
	}
	if _, _, err := t.o.Commands.report.Do(ctx, t.o.Store, "", args); err != nil {
		log.Warn("the result of a backup can't be stored", zap.Error(err))
		retry.Wait(ctx, nil, time.Minute) // as the target is still due
	}
}

// attempt writes one backup and removes those that need not be kept.
func (t *Targets) attempt(ctx context.Context, v *Target, began time.Time) (written *Written, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, longest, fmt.Errorf("it took longer than %v", longest))
	defer cancel()
	at, closePlace, err := t.open(ctx, v)
	if err != nil {
		return nil, err
	}
	defer closePlace()
	if err := at.check(ctx); err != nil {
		return nil, fmt.Errorf("%s can't write to %s: %w", t.o.StackID, v.place(), err)
	}
	copied, err := t.o.Backup(ctx)
	if err != nil {
		return nil, err
	}
	defer copied.Close()
	if v.S3 == nil && t.o.CheckRoom != nil {
		if err := t.o.CheckRoom(v.Directory, copied.Size); err != nil {
			return nil, err
		}
	}
	name := fileName(t.o.ClusterID, v.Name, began)
	moving, stop := watchdog(ctx, stall)
	defer stop()
	check := func(stored io.Reader) error { return replica.Check(&watched{moving, stored}) }
	if err := at.put(moving.ctx, name, &watched{moving, copied}, copied.Size, check); err != nil {
		if cause := context.Cause(moving.ctx); cause != nil && !errors.Is(err, errUnchecked) {
			err = cause
		}
		return nil, err
	}
	written = &Written{Name: name, Time: began.UTC(), Bytes: copied.Size, Index: copied.Index}
	if err := t.expire(moving.ctx, v, at, began); err != nil {
		written.ExpiryFailure = t.reason(v, err)
		t.o.Logger.Warn("old backups can't be deleted", zap.String("target", v.Name), zap.String("reason", written.ExpiryFailure))
	}
	if err := t.archive(ctx, at); err != nil {
		t.o.Logger.Warn("pages of ledgers can't be copied; the next backup tries again",
			zap.String("target", v.Name), zap.String("reason", t.reason(v, err)))
	}
	written.DurationMS = time.Since(began).Milliseconds()
	return written, nil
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

// expire deletes the backups of this target that need not be kept: never the one that was begun now, and no other file.
func (t *Targets) expire(ctx context.Context, v *Target, at place, now time.Time) error {
	names, err := at.list(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, ours := writtenAt(t.o.ClusterID, v.Name, name)
		return !ours || name == fileName(t.o.ClusterID, v.Name, now)
	})
	// The newest first, but those that a wrong clock has dated in the future last.
	slices.Sort(names)
	past, _ := slices.BinarySearch(names, fileName(t.o.ClusterID, v.Name, now))
	slices.Reverse(names[:past])
	var faults error
	last := 0
	if v.KeepLast != nil {
		last = *v.KeepLast
	}
	for i, name := range names {
		written, _ := writtenAt(t.o.ClusterID, v.Name, name)
		age := now.Sub(written)
		expired := v.KeepDays > 0 && age > time.Duration(v.KeepDays)*24*time.Hour
		if i == 0 && age > 2*v.every() { // after such a gap, it may be the clock that is wrong
			expired = false
		}
		if last > 0 && i+2 > last || expired {
			faults = cmp.Or(faults, at.delete(ctx, name))
		}
	}
	return faults
}

// progress ends its context if nothing moves for too long.
type progress struct {
	ctx   context.Context //nolint:containedctx // it is what the readers keep alive
	timer *time.Timer
	limit time.Duration
}

func watchdog(ctx context.Context, limit time.Duration) (*progress, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	p := &progress{ctx: ctx, limit: limit}
	p.timer = time.AfterFunc(limit, func() { cancel(fmt.Errorf("nothing was transferred for %v", limit)) })
	return p, func() { p.timer.Stop(); cancel(nil) }
}

// watched is a reader whose reads count as progress.
type watched struct {
	*progress
	io.Reader
}

func (w *watched) Read(b []byte) (int, error) {
	if err := context.Cause(w.ctx); err != nil {
		return 0, err
	}
	n, err := w.Reader.Read(b)
	w.timer.Reset(w.limit)
	return n, err
}

// Archiver adds files to a target that outlast its backups. names are the files that are there, and
// a new one's name must begin with "agentos-".
type Archiver func(ctx context.Context, names []string, put func(name string, content []byte) error) error

// archive lets the Archiver write to a place.
func (t *Targets) archive(ctx context.Context, at place) error {
	if t.o.Archive == nil {
		return nil
	}
	listing, cancel := context.WithTimeout(ctx, stall)
	defer cancel()
	names, err := at.list(listing)
	if err != nil {
		return err
	}
	return t.o.Archive(ctx, names, func(name string, content []byte) error {
		ctx, cancel := context.WithTimeout(ctx, stall)
		defer cancel()
		return putBytes(ctx, at, name, content)
	})
}

// putBytes stores a file, and compares what is read back.
func putBytes(ctx context.Context, at place, name string, content []byte) error {
	return at.put(ctx, name, bytes.NewReader(content), int64(len(content)), func(stored io.Reader) error {
		if got, err := io.ReadAll(stored); err != nil || !bytes.Equal(got, content) {
			return errors.Join(errors.New("what was written is read differently"), err)
		}
		return nil
	})
}
