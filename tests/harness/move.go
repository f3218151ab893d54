package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Readdress gives the node another address and other arguments for its next start. The node must not be running.
func (n *Node) Readdress(host string, args ...string) { n.Host, n.args = host, args }

// Hosts is a hosts file of this process's own, in which a test changes the addresses of its machines.
type Hosts struct {
	path string
	At   map[string]string // address by name
}

// NewHosts replaces /etc/hosts until the end of the test. It must be called inside InNamespace.
func NewHosts(tb testing.TB) *Hosts {
	tb.Helper()
	h := &Hosts{path: filepath.Join(tb.TempDir(), "hosts"), At: make(map[string]string)}
	h.Save(tb)
	if err := syscall.Mount(h.path, "/etc/hosts", "", syscall.MS_BIND, ""); err != nil {
		tb.Fatalf("mount %s on /etc/hosts: %v", h.path, err)
	}
	tb.Cleanup(func() { _ = syscall.Unmount("/etc/hosts", syscall.MNT_DETACH) })
	return h
}

// Save writes the file. It changes the file in place, because the mount refers to it.
func (h *Hosts) Save(tb testing.TB) {
	tb.Helper()
	text := strings.Builder{}
	text.WriteString("127.0.0.1 localhost\n")
	for name, addr := range h.At {
		fmt.Fprintf(&text, "%s %s\n", addr, name)
	}
	if err := os.WriteFile(h.path, []byte(text.String()), 0o644); err != nil {
		tb.Fatal(err)
	}
}

// CloneOn copies the node's data directory, as a snapshot of its disk would, and returns a node on the
// copy for machine h. The clone isn't started, and isn't among the cluster's Nodes.
func (n *Node) CloneOn(tb testing.TB, h *Host) *Node {
	tb.Helper()
	if n.Running() {
		n.Signal(tb, syscall.SIGSTOP)
		defer n.Signal(tb, syscall.SIGCONT)
	}
	return n.CopyOn(tb, h)
}

// CopyOn is like CloneOn for a node that the caller has stopped or frozen.
func (n *Node) CopyOn(tb testing.TB, h *Host) *Node {
	tb.Helper()
	clone := *n
	clone.process, clone.DataDir = nil, filepath.Join(tb.TempDir(), n.Name)
	clone.MoveTo(h)
	if out := Command(tb, time.Minute, "", nil, "cp", "-a", "--sparse=always", n.DataDir, clone.DataDir); out.Code != 0 {
		tb.Fatalf("copy %s: %s", n.DataDir, out.Stderr)
	}
	return &clone
}

// Shows reports whether the node's cluster status contains text, and its metrics contain the line metric.
func (n *Node) Shows(tb testing.TB, text, metric string) bool {
	tb.Helper()
	api, admin := n.Client(n.c.AdminKey(tb)), NewClient(n.AdminURL(), "")
	if n.Machine != nil {
		admin = n.Machine.Client(n.AdminURL(), "")
	}
	defer api.Close()
	defer admin.Close()
	return strings.Contains(string(api.Want(tb, 200, "GET", "/v1/admin/cluster", nil).Body), text) &&
		strings.Contains(string(admin.Want(tb, 200, "GET", "/metrics", nil).Body), "\n"+metric+"\n")
}
