// Package machine reads and writes what a node has on its own machine: its settings, its keys, its
// data directory and its systemd unit.
//
// Its callers often run as root, while the node's user is less trusted. So it runs no setting's
// command, follows no link below the configuration directory, and looks at everything else with the
// rights of that user.
package machine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/node"
)

// Where the package keeps a node's files.
const (
	PackageConfig = "/etc/agentos/node.yaml"
	packageData   = "/var/lib/agentos"
	serviceName   = "agentos" // of the unit, its user and its group
)

// ErrNeedsRoot is returned by Open for the package's files, unless the process runs as root.
var ErrNeedsRoot = errors.New("only root can use " + PackageConfig)

// Machine is the place of one node.
type Machine struct {
	// Config is the absolute path of the node's settings, and Dir its directory.
	Config, Dir string
	// Changed says that a file was written.
	Changed bool

	service *Account // nil unless the node runs as the package's user
	lock    *os.File
}

// Open returns the machine whose settings are in the file config, which need not exist. "" means the
// package's file.
func Open(config string) (*Machine, error) {
	if config == "" {
		config = PackageConfig
	}
	config, err := filepath.Abs(config)
	if err != nil {
		return nil, err
	}

	m := &Machine{Config: config, Dir: filepath.Dir(config)}
	if m.Packaged() {
		if os.Geteuid() != 0 {
			return nil, ErrNeedsRoot
		}
		m.service = serviceAccount()
	}
	return m, nil
}

// Lock waits until no other command changes the directory. Close ends the lock.
func (m *Machine) Lock() error {
	dir, err := os.Open(m.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	m.lock = dir
	return syscall.Flock(int(dir.Fd()), syscall.LOCK_EX)
}

// Close lets other commands change the directory.
func (m *Machine) Close() {
	if m.lock != nil {
		_ = m.lock.Close()
	}
}

// Packaged reports whether the files are where the package has them.
func (m *Machine) Packaged() bool { return m.Config == PackageConfig }

// DefaultDataDir returns where the node keeps its data, unless its settings say otherwise.
func (m *Machine) DefaultDataDir() string {
	if m.Packaged() {
		return packageData
	}
	return m.Path("data")
}

// ReadAsNode reads a text file anywhere on the machine, with the rights of the node's user.
func (m *Machine) ReadAsNode(path string) (text []byte, err error) {
	err = m.service.Do(func() error {
		text, err = textfile.Read(path)
		return err
	})
	return text, err
}

// Identity is what a data directory says of its node.
type Identity struct {
	// StackID is "" if the directory is unused, and ClusterID until the node belongs to a cluster.
	StackID      string `json:"stack_id"`
	ClusterID    string `json:"cluster_id"`
	Organization string `json:"organization"`
	Production   bool   `json:"production"`
}

// Identity returns whose data is in a directory.
func (m *Machine) Identity(dataDir string) (Identity, error) {
	var who Identity

	text, err := m.ReadAsNode(filepath.Join(dataDir, "node.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return who, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &who)
	}
	if err != nil {
		return who, fmt.Errorf("failed to read the data directory %s: %w", dataDir, err)
	}
	return who, nil
}

// DialSocket connects to the node that runs on a data directory.
func (m *Machine) DialSocket(ctx context.Context, dataDir string) (conn net.Conn, err error) {
	err = m.service.Do(func() error {
		conn, err = unixsocket.Dial(ctx, filepath.Join(dataDir, node.SocketName))
		return err
	})
	return conn, err
}
