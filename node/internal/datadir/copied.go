package datadir

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const locationName = "location.json"

// location records where the directory was last used.
type location struct {
	// Inode is that of the store's directory; the root of every volume has the same one.
	Inode uint64 `json:"inode"`
	// Machine is a hash of the machine id. It tells apart snapshots of a volume, which keep their inodes.
	Machine  string    `json:"machine"`
	CopiedAt time.Time `json:"copied_at,omitzero"`
}

// CopiedAt records the directory's location, and returns when a change of it was last noticed, or
// the zero time. A move to another file system or machine counts as a copy, as does a damaged record.
func (d *Dir) CopiedAt() (time.Time, error) {
	info, err := os.Stat(d.Store())
	if errors.Is(err, os.ErrNotExist) { // the store is in memory
		return time.Time{}, nil
	} else if err != nil {
		return time.Time{}, err
	}
	machineID, _ := os.ReadFile("/etc/machine-id") // absent on macOS and in most containers
	here := location{Inode: info.Sys().(*syscall.Stat_t).Ino, Machine: fmt.Sprintf("%x", sha256.Sum256(machineID))}
	name := filepath.Join(d.Path, locationName)
	var last location
	raw, err := os.ReadFile(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return time.Time{}, err
	case json.Unmarshal(raw, &last) == nil && last.Inode == here.Inode && last.Machine == here.Machine &&
		!last.CopiedAt.After(time.Now()): // a time from a clock that was ahead would outlast every put
		return last.CopiedAt, nil
	default:
		here.CopiedAt = time.Now().UTC()
	}
	if raw, err = json.Marshal(here); err != nil {
		return time.Time{}, err
	}
	return here.CopiedAt, WriteFile(name, raw, 0o600)
}
