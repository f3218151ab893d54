package backup

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// tryout is how long whoever stores a target waits at most to hear whether its place is right.
const tryout = 3 * time.Second

// Sealer encrypts secrets for the store. A trust.Keyring is one.
type Sealer interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// Options configures Targets. All but Seal and Logger are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Backup returns a copy of the whole store.
	Backup func(context.Context, Request) (*replica.Backup, error)
	// Epoch, unless nil, returns a value that changes when the cluster is recovered from one member's data.
	Epoch func(storage.Reader) (string, error)
	// CheckRoom, unless nil, returns an error if a file of that size must not be written to a directory.
	CheckRoom func(directory string, size int64) error
	// DataDir, unless empty, is the node's data directory, in which no target may be.
	DataDir string
	// ClusterID is part of the names of backups, and StackID names the node that writes them.
	ClusterID, StackID string
	// Drill refuses places that hold backups of other clusters.
	Drill bool
	// Seal encrypts the keys of S3; without it, this node can neither store nor use one.
	Seal Sealer
	// FirstSealKey, unless nil, returns the fingerprint of the cluster's first seal key.
	FirstSealKey func() string
	// SealKeySince, unless nil, returns when the seal key was last replaced, or the zero time. Wake must be
	// called after a replacement.
	SealKeySince func() time.Time
	// Archive, unless nil, is called after each backup.
	Archive Archiver
	// Outbound names the proxy and the trusted authorities.
	Outbound safehttp.Policy
	Logger   *zap.Logger
}

// Targets are the backup targets of a cluster. While its node leads, it writes the backups. It is safe for concurrent use.
type Targets struct {
	o        Options
	records  tenancy.Records[Target]
	cache    *cache.Cache[cache.Records]
	gone     *cache.Cache[cache.Records] // the deleted tenants
	goneRuns *cache.Cache[cache.Records]
	task     *leader.Task
	lists    map[string]writtenList // the list of deleted tenants that this leader has written, by target

	mu       sync.Mutex
	failures map[string]int64
}

// New returns the targets in o.Store, which must not have been started. They must be closed.
func New(o Options) *Targets {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.FirstSealKey == nil {
		o.FirstSealKey = func() string { return "" }
	}
	if o.SealKeySince == nil {
		o.SealKeySince = func() time.Time { return time.Time{} }
	}
	t := &Targets{o: o, failures: make(map[string]int64)}
	t.records = tenancy.Records[Target]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}
	t.task = leader.Start(leader.Options{
		Store: o.Store, Name: "backups", Pass: t.pass, MaxBackoff: time.Minute, Logger: o.Logger,
		Begin: func() { t.lists = map[string]writtenList{} },
	})
	wake := func(cache.Records) { t.task.Wake() }
	t.cache = cache.New(cache.RecordOptions(o.Store, keys, "backup targets", wake))
	t.gone = cache.New(cache.RecordOptions(o.Store, tenancy.DeletionKeys, "deleted tenants", wake))
	t.goneRuns = cache.New(cache.RecordOptions(o.Store, tenancy.RunDeletionKeys, "deleted runs", wake))
	return t
}

// Wake makes the leader check now which targets are due.
func (t *Targets) Wake() { t.task.Wake() }

// Close stops following the store. The writing of backups ends with the node's leadership, or with the store.
func (t *Targets) Close() {
	t.cache.Close()
	t.gone.Close()
	t.goneRuns.Close()
}

// Get returns a target, without its secret.
func (t *Targets) Get(ctx context.Context, r storage.Read, name string) (v *Target, index uint64, err error) {
	v, index, err = t.records.Get(ctx, r, "", name)
	if err != nil {
		return nil, index, err
	}
	return v.shown(t.o.ClusterID), index, nil
}

// List returns all targets by name, without their secrets.
func (t *Targets) List(ctx context.Context, r storage.Read) (all []Target, index uint64, err error) {
	all, index, err = t.records.All(ctx, r)
	for i := range all {
		all[i] = *all[i].shown(t.o.ClusterID)
	}
	return all, index, err
}

// Put creates a target, or replaces its settings. A new place gets its first backup at once.
func (t *Targets) Put(ctx context.Context, by tenancy.Actor, v Target) (stored *Target, isNew bool, index uint64, err error) {
	v.LastBackup, v.LastFailure, v.RequestedAt, v.ClusterID, v.Paused = nil, nil, nil, t.o.ClusterID, false
	v.Progress, v.ForeignBackup = nil, ""
	if err := v.complete(); err != nil {
		return nil, false, 0, err
	}
	if v.Directory != "" && t.o.DataDir != "" && isInside(v.Directory, t.o.DataDir) {
		return nil, false, 0, fault.Invalid("backup_target.directory",
			"directory must be outside the node's data directory, or the backups would be lost together with the data.")
	}
	if v.S3 != nil {
		v.S3 = new(*v.S3)
		var former *S3
		if old, _, err := t.records.Get(ctx, storage.Read{}, "", v.Name); err == nil { // otherwise the target is new
			former = old.S3
		}

		if err := v.S3.Seal(t.o.Seal, purpose(v.Name), former); err != nil {
			return nil, false, 0, err
		}
	}
	done, index, err := t.o.Commands.put.Do(ctx, t.o.Store, id.New(id.Command), putArgs{By: by.ForPlatform(), Target: v})
	if err != nil {
		return nil, false, index, err
	}
	return done.Target.shown(t.o.ClusterID), done.New, index, nil
}

// Seal replaces the secrets of s by their stored form. former are the settings that s replaces, or nil.
func (s *S3) Seal(key Sealer, purpose string, former *S3) (err error) {
	if s.Sealed, s.SealedToken = nil, nil; s.SecretKey == nil {
		return nil
	}
	if key == nil {
		return noSeal()
	}
	if former != nil {
		key = credential.Replacing(key, purpose, former.Sealed, []byte(*s.SecretKey))
	}

	s.Sealed, err = key.Seal(purpose, []byte(*s.SecretKey))
	if err == nil && s.SessionToken != nil {
		s.SealedToken, err = key.Seal(purpose, []byte(*s.SessionToken))
	}
	s.SecretKey, s.SessionToken = nil, nil
	return err
}

// Unseal returns a copy of s with its secrets in plain form.
func (s S3) Unseal(key Sealer, purpose string) (*S3, error) {
	for plain, sealed := range map[**string][]byte{&s.SecretKey: s.Sealed, &s.SessionToken: s.SealedToken} {
		if sealed == nil {
			continue
		}
		if key == nil {
			return nil, noSeal()
		}
		text, err := key.Open(purpose, sealed)
		if err != nil {
			return nil, err
		}
		*plain = new(string(text))
	}
	return &s, nil
}

// Tried waits a few seconds for a backup that is due since the target v was stored at index, and returns what became of the target. Only the
// leader can say whether a place is right: the directory may be missing on its machine alone.
func (t *Targets) Tried(ctx context.Context, v *Target, index uint64) *Target {
	ctx, cancel := context.WithTimeout(ctx, tryout)
	defer cancel()
	for !v.due().After(time.Now()) && retry.Wait(ctx, nil, 50*time.Millisecond) {
		if now, _, err := t.Get(ctx, storage.Read{MinIndex: index}, v.Name); err == nil {
			v = now
		}
	}
	return v
}

func noSeal() error {
	return fault.New(fault.Unavailable,
		"Cannot use backup target credentials without a seal key; start this node with --seal-key-file.")
}

// Delete deletes a target. Its backups stay where they are.
func (t *Targets) Delete(ctx context.Context, by tenancy.Actor, name string) (uint64, error) {
	_, index, err := t.o.Commands.remove.Do(ctx, t.o.Store, id.New(id.Command), nameArgs{By: by.ForPlatform(), Name: name})
	return index, err
}

// Run asks the leader for a backup now, and ends the pause after a restore. It doesn't wait for it: LastBackup and LastFailure say what became of it.
func (t *Targets) Run(ctx context.Context, by tenancy.Actor, name string) (*Target, uint64, error) {
	args := nameArgs{By: by.ForPlatform(), Name: name, ClusterID: t.o.ClusterID}
	v, index, err := t.o.Commands.ask.Do(ctx, t.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, index, err
	}
	return v.shown(t.o.ClusterID), index, nil
}

// State is what metrics show of a target.
type State struct {
	Name     string
	Last     time.Time // the last good backup, or the target's creation
	Interval time.Duration
	Failures int64 // of this node since its start
	Conflict bool  // a copy of the cluster has paused it
}

// States returns the state of all targets, from memory.
func (t *Targets) States() []State {
	all := t.known()
	t.mu.Lock()
	defer t.mu.Unlock()
	states := make([]State, len(all))
	for i, v := range all {
		states[i] = State{Name: v.Name, Last: v.CreatedAt, Interval: v.every(), Failures: t.failures[v.Name]}
		if states[i].Conflict = v.ForeignBackup != ""; v.LastBackup != nil {
			states[i].Last = v.LastBackup.Time
		}
	}
	return states
}

// known returns all targets with their sealed secrets, from memory.
func (t *Targets) known() (all []*Target) {
	stored, _ := t.cache.Get()
	for key, raw := range stored {
		if v, ok := t.records.Readable(key, raw); ok {
			all = append(all, &v)
		}
	}
	slices.SortFunc(all, func(a, b *Target) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// isInside reports whether a directory, which need not exist yet, is parent or lies below it.
func isInside(directory, parent string) bool {
	outer, err := os.Stat(parent)
	if err != nil {
		return false
	}

	for directory = filepath.Clean(directory); ; directory = filepath.Dir(directory) {
		if resolved, err := filepath.EvalSymlinks(directory); err == nil {
			directory = resolved
		}
		if info, err := os.Stat(directory); err == nil && os.SameFile(info, outer) {
			return true
		}
		if directory == filepath.Dir(directory) {
			return false
		}
	}
}
