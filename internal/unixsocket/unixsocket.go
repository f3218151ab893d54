// Package unixsocket listens at Unix sockets that only their owner may use, and connects to them, however long their paths are.
package unixsocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// maxPath is the length of the longest path that an address can hold, in bytes (unix(7), sun_path without its final NUL).
const maxPath = 107

// Listen creates a socket at path with mode 0600, in place of one that a killed process has left there. Closing the listener leaves the
// file, which the next one replaces.
func Listen(ctx context.Context, path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	name, done, err := short(path)
	if err != nil {
		return nil, err
	}
	defer done()
	// The system gives the file the mode of the socket that is bound to it, so there is no moment at which others could connect.
	private := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var modeErr error
		err := c.Control(func(fd uintptr) { modeErr = syscall.Fchmod(int(fd), 0o600) })
		return errors.Join(err, modeErr)
	}}
	ln, err := private.Listen(ctx, "unix", name)
	if err != nil {
		return nil, err
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false) // name may mean another file by then
	if err := os.Chmod(path, 0o600); err != nil {  // for systems that ignore the socket's mode
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}

// Dial connects to the socket at path.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	name, done, err := short(path)
	if err != nil {
		return nil, err
	}
	defer done()
	return new(net.Dialer).DialContext(ctx, "unix", name)
}

// short returns a name for path that fits into an address, and is valid until done is called. A long path is reached through its opened
// directory.
func short(path string) (name string, done func(), err error) {
	if len(path) <= maxPath {
		return path, func() {}, nil
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	name = fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path))
	if _, err := os.Stat(filepath.Dir(name)); err != nil || len(name) > maxPath {
		dir.Close()
		return "", nil, fmt.Errorf("the socket path %s exceeds the limit of %d bytes", path, maxPath)
	}
	return name, func() { dir.Close() }, nil
}
