package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// directory is the on-disk layout of a replica:
//
//	making         present while the directory is being created; until it is removed, the contents don't count
//	log/           the raft log and raft's stable values (pebble, synced)
//	log/TAIL       how far the log extends
//	st/CURRENT     names the state directory in use, and the index at which it was installed (0 if it was created here)
//	st/state-N/    the state (pebble, no WAL of its own)
type directory struct {
	fs   vfs.FS
	root string
}

// current is the content of CURRENT.
type current struct {
	name      string
	installed uint64
}

func (d directory) path(elem ...string) string {
	return d.fs.PathJoin(append([]string{d.root}, elem...)...)
}
func (d directory) log() string    { return d.path("log") }
func (d directory) states() string { return d.path("st") }
func (d directory) marker() string { return d.path("making") }

// Errors for directories that can't be used as they are.
var (
	// ErrExists means that a directory to be bootstrapped or restored into already holds a replica.
	ErrExists = errors.New("storage: refusing to overwrite the existing store in the data directory")
	// ErrDamaged means that a directory is inconsistent. It must be emptied, and the server must rejoin under a new server ID.
	ErrDamaged = errors.New("storage: stored data is damaged")
	// ErrLogLost means that the log ends before entries that the state contains or the log had acknowledged: acknowledged
	// entries, or votes, are lost. The directory must be emptied, and the server must rejoin under a new server ID.
	ErrLogLost = errors.New("storage: the Raft log has lost data")
)

// Exists reports whether dir holds a replica. A directory whose creation was interrupted does not.
func Exists(files vfs.FS, dir string) (bool, error) {
	if files == nil {
		files = vfs.Default
	}
	d := directory{fs: files, root: dir}
	making, err := d.has(d.marker())
	if err != nil || making {
		return false, err
	}
	log, err := d.has(d.log())
	if err != nil {
		return false, err
	}
	states, err := d.has(d.states())
	return log || states, err
}

func (d directory) has(path string) (bool, error) {
	_, err := d.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// begin creates the directories of a new replica, protected by the marker file.
func (d directory) begin() error {
	if err := d.makeRoot(); err != nil {
		return err
	}
	if err := d.write(d.marker(), "a replica is being made here\n"); err != nil {
		return err
	}
	for _, dir := range []string{d.log(), d.states()} {
		if err := d.fs.RemoveAll(dir); err != nil {
			return err
		}
		if err := d.fs.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	return d.sync(d.root)
}

// makeRoot durably creates the root directory and its missing parents.
func (d directory) makeRoot() error {
	var parents []string // parents of the created directories
	for path := d.root; ; {
		ok, err := d.has(path)
		if err != nil {
			return err
		}
		above := d.fs.PathDir(path)
		if ok || above == path {
			break
		}
		parents = append(parents, above)
		path = above
	}
	if err := d.fs.MkdirAll(d.root, 0o700); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := d.sync(parent); err != nil {
			return err
		}
	}
	return nil
}

// finish removes the marker; from then on the directory counts as a replica.
func (d directory) finish() error {
	if err := d.fs.Remove(d.marker()); err != nil {
		return err
	}
	return d.sync(d.root)
}

// write durably replaces the file at path.
func (d directory) write(path, text string) error {
	tmp := path + ".tmp"
	f, err := d.fs.Create(tmp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, text)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := d.fs.Rename(tmp, path); err != nil {
		return err
	}
	return d.sync(d.fs.PathDir(path))
}

func (d directory) sync(dir string) error {
	f, err := d.fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d directory) writeCurrent(c current) error {
	line := fmt.Sprintf("%s %d", c.name, c.installed)
	return d.write(d.path("st", "CURRENT"), fmt.Sprintf("%s %08x\n", line, crc32.Checksum([]byte(line), castagnoli)))
}

func (d directory) readCurrent() (current, error) {
	b, err := d.read(d.path("st", "CURRENT"))
	if err != nil {
		return current{}, fmt.Errorf("%w: failed to read the file st/CURRENT: %w", ErrDamaged, err)
	}
	words := strings.Fields(string(b))
	if len(words) != 3 {
		return current{}, fmt.Errorf("%w: the file st/CURRENT has invalid content %q", ErrDamaged, b)
	}
	installed, err := strconv.ParseUint(words[1], 10, 64)
	sum := fmt.Sprintf("%08x", crc32.Checksum([]byte(words[0]+" "+words[1]), castagnoli))
	if err != nil || sum != words[2] || d.fs.PathBase(words[0]) != words[0] {
		return current{}, fmt.Errorf("%w: the file st/CURRENT has invalid content %q", ErrDamaged, b)
	}
	return current{name: words[0], installed: installed}, nil
}

func (d directory) read(path string) ([]byte, error) {
	f, err := d.fs.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, 4096))
	return b, errors.Join(err, f.Close())
}

// sweep removes everything that CURRENT doesn't refer to: partially installed states, and checkpoints that were being sent.
func (d directory) sweep(keep string) error {
	names, err := d.fs.List(d.states())
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == keep || name == "CURRENT" {
			continue
		}
		if err := d.fs.RemoveAll(d.path("st", name)); err != nil {
			return err
		}
	}
	return nil
}
