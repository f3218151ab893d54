package harness

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Disk is a file system of its own under a node's data directory, which a test can fill.
type Disk struct{ dir string }

// MountDisk gives the node that will have this name a disk of the given size, such as "256m". It must
// be called inside InNamespace.
func (c *Cluster) MountDisk(tb testing.TB, name, size string) Disk {
	tb.Helper()
	d := Disk{filepath.Join(c.dir, name)}
	MountMemory(tb, d.dir, size)
	return d
}

// Free returns the free bytes.
func (d Disk) Free(tb testing.TB) int64 {
	tb.Helper()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &fs); err != nil {
		tb.Fatal(err)
	}
	return int64(fs.Bavail) * int64(fs.Bsize)
}

// FillTo adds to a file of another program what is now free beyond free bytes. It doesn't take what
// the node gives up meanwhile.
func (d Disk) FillTo(tb testing.TB, free int64) {
	tb.Helper()
	f, err := os.OpenFile(filepath.Join(d.dir, "ballast"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	block := make([]byte, 1<<20)
	for left := d.Free(tb) - free; left > 0; left -= int64(len(block)) {
		if _, err := f.Write(block[:min(left, int64(len(block)))]); errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			tb.Fatal(err)
		}
	}
}

// Clear removes what FillTo has written.
func (d Disk) Clear(tb testing.TB) {
	tb.Helper()
	if err := os.Remove(filepath.Join(d.dir, "ballast")); err != nil && !errors.Is(err, os.ErrNotExist) {
		tb.Fatal(err)
	}
}
