package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// disk is the file system layer beneath the engines. It learns of every failed write and sync before the engine can retry, and
// counts written bytes so that free space is checked in time.
type disk struct {
	vfs.FS
	dir          string
	floor, lower uint64
	halt         func(error) // does not return
	log          *zap.Logger

	reserve reserve
	noReuse atomic.Bool // ReuseForWrite drops the old contents

	low       atomic.Bool   // free space is below floor
	free      atomic.Uint64 // bytes at the last check
	unchecked atomic.Int64
	recheck   chan struct{} // requests an immediate check
}

// checkEvery is the number of written bytes that triggers a check of the free space, in addition to the check every second.
const checkEvery = 4 << 20

func newDisk(o Options, halt func(error)) *disk {
	return &disk{
		FS: o.FS, dir: o.Dir, floor: uint64(o.DiskFloorBytes), lower: uint64(o.LogFloorBytes),
		halt: halt, log: o.Logger, recheck: make(chan struct{}, 1), reserve: reserve{bytes: uint64(o.ReserveBytes)},
	}
}

// watch checks the free space regularly until stop is closed.
func (d *disk) watch(stop <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	defer d.reserve.release(true)
	for {
		d.takeReserve()
		select {
		case <-tick.C:
		case <-d.recheck:
		case <-stop:
			return
		}
		d.check()
	}
}

// check compares the free space with the floor, and returns it if it is known. The periodic checks detect freed space; before
// each write the space is checked anyway.
func (d *disk) check() (free uint64, known bool) {
	d.unchecked.Store(0)
	use, err := d.FS.GetDiskUsage(d.dir)
	if err != nil {
		return 0, false
	}
	d.free.Store(use.AvailBytes)
	low := use.AvailBytes < d.floor
	if d.low.Swap(low) != low {
		if low {
			d.log.Error("free disk space below minimum; refusing new work",
				zap.Uint64("free_bytes", use.AvailBytes), zap.Uint64("floor_bytes", d.floor))
		} else {
			d.log.Info("free disk space is back above the minimum", zap.Uint64("free_bytes", use.AvailBytes))
		}
	}
	return use.AvailBytes, true
}

func (d *disk) wrote(n int) {
	if d.unchecked.Add(int64(n)) > checkEvery {
		retry.Signal(d.recheck)
	}
}

// errDisk rejects new commands below the floor.
func errDisk() error { return errFull("The node's disk is") }

func errFull(subject string) error {
	return fault.New(fault.Unavailable,
		"%s nearly full; new work is refused until space is freed. You can still delete data and create backups.", subject).
		With("service", "disk").After(5 * time.Second)
}

// errNoRoom rejects even essential commands and backups, below the lower floor and without a reserve.
func errNoRoom() error {
	return fault.New(fault.Unavailable,
		"The node's disk is full, so even deletions and backups are refused; enlarge the disk, or remove files that don't "+
			"belong to AgentOS.").
		With("service", "disk").After(5 * time.Second)
}

// errLogFloor is the log's error to raft below the lower floor. A follower then just stops acknowledging entries.
var errLogFloor = errors.New("storage: not enough free disk space to write the Raft log")

// guard wraps a writable file.
func (d *disk) guard(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		d.failed(err)
		return nil, err
	}
	return &guarded{File: f, disk: d, name: name}, nil
}

func (d *disk) failed(err error) {
	if err != nil {
		d.halt(err)
	}
}

// Create implements vfs.FS.
func (d *disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return d.guard(name, f, err)
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return d.guard(name, f, err)
}

// ReuseForWrite implements vfs.FS.
func (d *disk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if d.noReuse.Load() {
		d.failed(d.FS.Remove(from))
		return d.Create(to, c)
	}

	f, err := d.FS.ReuseForWrite(from, to, c)
	return d.guard(to, f, err)
}

// OpenDir implements vfs.FS.
func (d *disk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &guarded{File: f, disk: d, name: name}, nil
}

// Rename implements vfs.FS.
func (d *disk) Rename(from, to string) error {
	err := d.FS.Rename(from, to)
	d.failed(err)
	return err
}

// GetDiskUsage implements vfs.FS. The engines treat any error other than ErrUnsupported as a disk failure.
func (d *disk) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	use, err := d.FS.GetDiskUsage(path)
	if err != nil {
		return use, vfs.ErrUnsupported
	}
	return use, nil
}

// Unwrap implements vfs.FS.
func (d *disk) Unwrap() vfs.FS { return d.FS }

type guarded struct {
	vfs.File
	disk *disk
	name string
}

// failed reports a failed call together with the file name, which the error of a bare system call lacks.
func (g *guarded) failed(call string, err error) {
	if err != nil {
		g.disk.failed(fmt.Errorf("%s %s: %w", call, g.name, err))
	}
}

// Write implements vfs.File. If another program has just taken the last byte, the rest is written into
// the reserve. Unlike a failed sync, a short write has lost nothing.
func (g *guarded) Write(p []byte) (int, error) {
	n, err := g.File.Write(p)
	if errors.Is(err, syscall.ENOSPC) && g.disk.reserve.bytes > 0 {
		g.disk.reserve.release(false) // another writer may have done so already
		var rest int
		rest, err = g.File.Write(p[n:])
		n += rest
	}
	g.disk.wrote(n)
	g.failed("write", err)
	return n, err
}

// WriteAt implements vfs.File.
func (g *guarded) WriteAt(p []byte, off int64) (int, error) {
	n, err := g.File.WriteAt(p, off)
	g.disk.wrote(n)
	g.failed("write", err)
	return n, err
}

// Sync implements vfs.File.
func (g *guarded) Sync() error {
	err := g.File.Sync()
	g.failed("sync", err)
	return err
}

// SyncData implements vfs.File.
func (g *guarded) SyncData() error {
	err := g.File.SyncData()
	g.failed("sync", err)
	return err
}

// SyncTo implements vfs.File.
func (g *guarded) SyncTo(n int64) (bool, error) {
	full, err := g.File.SyncTo(n)
	g.failed("sync", err)
	return full, err
}

// Close implements vfs.File. Some file systems report a failed write only here.
func (g *guarded) Close() error {
	err := g.File.Close()
	if !errors.Is(err, fs.ErrClosed) {
		g.failed("close", err)
	}
	return err
}

// Preallocate implements vfs.File. The engines use it only for their write-ahead logs, and would reserve the blocks without
// changing the file size. Setting the full size at once avoids a file system journal write for the new size at each later sync,
// which is a third of the time of a small command. A log that ends in zeros reads as one that ends there.
func (g *guarded) Preallocate(off, n int64) error {
	fd := g.File.Fd()
	if fd == vfs.InvalidFd || !strings.HasSuffix(g.name, ".log") {
		return g.File.Preallocate(off, n)
	}
	return fallocate(fd, off, n)
}

// Size estimates how many bytes of disk the keys in r take in this node's copy of the state. What was written in the last seconds may be missing.
// An open end of r is not supported.
func (s *Store) Size(r storage.Range) (int64, error) {
	st := s.acquire()
	if st == nil {
		return 0, storage.Closed()
	}
	defer st.release()
	n, err := st.db.EstimateDiskUsage([]byte(dataPrefix+r.From), []byte(dataPrefix+r.To))
	return int64(n), err
}

// DiskUsage returns how many bytes this replica takes on disk: the state, with what is waiting to be cleaned up, and the log.
func (s *Store) DiskUsage() int64 {
	st := s.acquire() // the log stays open for as long
	if st == nil {
		return 0
	}
	defer st.release()
	return int64(s.logDB.Metrics().DiskSpaceUsage() + st.db.Metrics().DiskSpaceUsage())
}

// DiskFloor returns the free disk space below which new commands are rejected, in bytes.
func (s *Store) DiskFloor() int64 { return s.o.DiskFloorBytes }
