package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/process"
)

// Names within a data directory.
const (
	lockName     = "lock"
	IdentityName = "node.json"
	StoreName    = "store"
	TrustName    = "trust"
	searchName   = "search"
)

// Error says why a directory can't be used, and what to do about it.
type Error struct{ Reason, Hint string }

// Error implements error.
func (e *Error) Error() string { return e.Reason + "; " + e.Hint }

// Dir is a locked data directory.
type Dir struct {
	Path string
	lock *os.File
}

// Lock creates the directory if necessary, restricts its permissions to the owner, and locks it.
func Lock(path string) (*Dir, error) {
	if err := durable.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("failed to access the data directory: %w", err)
	}
	if err := restrict(path); err != nil {
		return nil, err
	}
	d := &Dir{Path: path}
	return d, d.takeLock()
}

// takeLock locks the directory for this process and records the process in the lock file. The system releases the lock
// when the process ends, however it ends.
func (d *Dir) takeLock() error {
	name := filepath.Join(d.Path, lockName)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("failed to lock the data directory: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if owner, _, ownerErr := LockOwner(d.Path); ownerErr == nil && owner.PID != 0 {
			return &Error{fmt.Sprintf("%s is in use by process %d", d.Path, owner.PID), "stop that process, or use a " +
				"different data directory"}
		}
		return &Error{fmt.Sprintf("%s is in use by another process", d.Path), "stop that process, or use a different data directory"}
	}
	d.lock = f
	self, err := process.Self()
	if err != nil {
		return fmt.Errorf("failed to lock the data directory: %w", err)
	}
	raw, err := json.Marshal(self)
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return fmt.Errorf("failed to lock the data directory: %w", err)
	}
	if _, err := f.WriteAt(append(raw, '\n'), 0); err != nil {
		return fmt.Errorf("failed to lock the data directory: %w", err)
	}
	return nil
}

// LockOwner returns the process that last locked the data directory, and whether that process is still alive.
func LockOwner(dir string) (owner process.Identity, held bool, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, lockName))
	if errors.Is(err, os.ErrNotExist) {
		return owner, false, nil
	}
	if err != nil {
		return owner, false, err
	}
	if len(raw) == 0 { // the owner has not written its identity yet
		return owner, false, nil
	}
	if err := json.Unmarshal(raw, &owner); err != nil {
		return process.Identity{}, false, fmt.Errorf("%s: %w", filepath.Join(dir, lockName), err)
	}
	return owner, owner.Alive(), nil
}

// Close unlocks the directory.
func (d *Dir) Close() {
	if d.lock != nil {
		d.lock.Close() // closing releases the lock
		d.lock = nil
	}
}

// Store returns the path of the store.
func (d *Dir) Store() string { return filepath.Join(d.Path, StoreName) }

// SearchIndex returns the path of the search index, or "" if the directory has no path, as in a simulation.
func (d *Dir) SearchIndex() string {
	if d.Path == "" {
		return ""
	}

	return filepath.Join(d.Path, searchName)
}

// Trust returns the path of a file in the trust folder, or of the folder if name is empty.
func (d *Dir) Trust(name string) string { return filepath.Join(d.Path, TrustName, name) }

// restrict makes the data directory accessible to its owner only. The root of a volume often belongs to another user, who lends it to
// the node through a group, as Kubernetes does with fsGroup; then its mode can't be changed. The node can use it all the same,
// because it creates all files and folders with secrets or data for itself only. But it refuses a directory in which anybody can
// replace them.
func restrict(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("failed to access the data directory: %w", err)
	}
	mode := info.Mode()
	if mode.Perm()&0o077 == 0 {
		return nil
	}
	switch err := os.Chmod(path, 0o700); {
	case err == nil:
		return nil
	case !errors.Is(err, os.ErrPermission):
		return fmt.Errorf("failed to set the data directory's permissions to 0700: %w", err)
	case mode.Perm()&0o002 != 0 && mode&os.ModeSticky == 0:
		return &Error{fmt.Sprintf("%s is owned by another user and is world-writable (%v)",
			path, mode), "remove write permission for others, or specify a new subdirectory for the node to create"}
	}
	return nil
}
