package replica

import (
	"os"
	"path/filepath"
	"sync"

	"go.uber.org/zap"
)

// reserve is disk space that the store gives up when other programs have filled the disk, so that
// deletions and backups still have room. It is an open file without a name: copies of the data
// directory don't include it, and it is freed when the process ends.
type reserve struct {
	bytes uint64

	mu   sync.Mutex
	file *os.File // nil while no space is held
	off  bool     // the file system can't allocate space, or the store is closed
}

// takeReserve allocates the reserve if the disk then stays well above its floor.
func (d *disk) takeReserve() {
	r := &d.reserve
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes == 0 || r.off || r.file != nil || d.free.Load() < d.floor+2*r.bytes {
		return
	}
	var err error
	if r.file, err = allocate(filepath.Join(d.dir, "reserve"), int64(r.bytes)); err != nil {
		r.off = true
		d.log.Warn("failed to reserve disk space for emergencies", zap.Error(err))
	}
}

func allocate(path string, size int64) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err = os.Remove(path); err == nil {
		err = fallocate(f.Fd(), 0, size)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// release frees the reserve, and reports whether it was held. After a final release it isn't taken again.
func (r *reserve) release(final bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.off = r.off || final
	if r.file == nil {
		return false
	}
	_ = r.file.Close()
	r.file = nil
	return true
}

// hasRoom reports whether n bytes are free. It gives up the reserve if they aren't.
func (d *disk) hasRoom(n uint64) bool {
	if d.hasFree(n) {
		return true
	}

	if d.reserve.release(false) {
		d.log.Warn("disk is nearly full; using the space reserved for emergencies")
	}
	return d.hasFree(n) // another goroutine may have released the reserve since the first check
}

// hasFree measures whether n bytes are free. d.free may hold another goroutine's older measurement.
func (d *disk) hasFree(n uint64) bool {
	free, known := d.check()
	return !known || free >= n // if it is unknown, a full disk will show in failing writes
}
