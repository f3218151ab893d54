package harness

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Network is a virtual switch with machines attached to it. Each machine is a network namespace with its own address and
// loopback. It works only inside InNamespace, so no packet leaves the test.
type Network struct {
	tb    testing.TB
	Hosts []*Host
}

// Host is one machine of a Network.
type Host struct {
	Netns string // name of its network namespace
	Addr  string // address on the switch
	n     *Network
}

// NewNetwork creates a network of count machines. It must be called inside InNamespace.
func NewNetwork(tb testing.TB, count int) *Network {
	tb.Helper()
	Needs(tb, "ip", "mount")
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		tb.Fatal(err)
	}
	if err := syscall.Mount("none", "/run/netns", "tmpfs", 0, ""); err != nil { // private to this process
		tb.Fatalf("mount /run/netns: %v", err)
	}
	n := &Network{tb: tb}
	n.ip("link", "add", "agentos0", "type", "bridge")
	n.ip("link", "add", "agentos1", "type", "bridge")
	n.ip("link", "set", "agentos1", "up")
	n.ip("addr", "add", "10.99.0.254/24", "dev", "agentos0")
	n.ip("link", "set", "agentos0", "up")
	for range count {
		n.AddHost(tb)
	}
	return n
}

// AddHost adds a machine to the switch.
func (n *Network) AddHost(tb testing.TB) *Host {
	tb.Helper()
	i := len(n.Hosts) + 1
	h := &Host{Netns: fmt.Sprintf("h%d", i), Addr: fmt.Sprintf("10.99.0.%d", i), n: n}
	port := fmt.Sprintf("port%d", i)
	n.ip("netns", "add", h.Netns)
	n.ip("link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", h.Netns)
	n.ip("link", "set", port, "master", "agentos0", "up")
	h.ip("link", "set", "lo", "up")
	h.ip("addr", "add", h.Addr+"/24", "dev", "eth0")
	h.ip("link", "set", "eth0", "up")
	n.Hosts = append(n.Hosts, h)
	return h
}

// Partition moves hosts to a separate switch: they reach each other, but no other machine. Heal reverts it.
func (n *Network) Partition(hosts ...*Host) { n.plug("agentos1", hosts) }

// Heal reconnects all machines to one switch.
func (n *Network) Heal() { n.plug("agentos0", n.Hosts) }

func (n *Network) plug(bridge string, hosts []*Host) {
	n.tb.Helper()
	for _, h := range hosts {
		n.ip("link", "set", "port"+h.Netns[1:], "master", bridge)
	}
}

func (n *Network) ip(args ...string) {
	n.tb.Helper()
	if out := Command(n.tb, time.Minute, "", nil, append([]string{"ip"}, args...)...); out.Code != 0 {
		n.tb.Fatalf("ip %v: %s", args, out.Stderr)
	}
}

func (h *Host) ip(args ...string) {
	h.n.tb.Helper()
	h.n.ip(append([]string{"-n", h.Netns}, args...)...)
}

// Block drops all packets from h to other. Packets from other still arrive at h, but responses don't reach it.
func (h *Host) Block(other *Host) { h.ip("route", "replace", "blackhole", other.Addr+"/32") }

// Unblock reverts Block.
func (h *Host) Unblock(other *Host) { h.ip("route", "del", "blackhole", other.Addr+"/32") }

// Isolate disconnects h from all other machines in both directions. Rejoin reverts it.
func (h *Host) Isolate() { h.n.ip("link", "set", "port"+h.Netns[1:], "down") }

// Rejoin reverts Isolate.
func (h *Host) Rejoin() { h.n.ip("link", "set", "port"+h.Netns[1:], "up") }

// Enter calls do in h's network namespace. The sockets that do opens on its own goroutine belong to h.
func (h *Host) Enter(do func() error) error {
	done := make(chan error, 1)
	go func() {
		// The thread stays in the namespace, so it is never unlocked and ends with the goroutine.
		runtime.LockOSThread()
		ns, err := os.Open("/run/netns/" + h.Netns)
		if err == nil {
			err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
			_ = ns.Close()
		}
		if err != nil {
			done <- fmt.Errorf("enter %s: %w", h.Netns, err)
			return
		}
		done <- do()
	}()
	return <-done
}

// Dial opens a connection from h.
func (h *Host) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = h.Enter(func() (err error) {
		conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

// TLSClient returns an API client that connects from h to the HOST:PORT that address returns. It
// verifies the certificate for the host of base.
func (h *Host) TLSClient(base, key string, roots *x509.CertPool, address func() string) *Client {
	c := newClient(base, key, func(ctx context.Context, network, _ string) (net.Conn, error) {
		return h.Dial(ctx, network, address())
	})
	c.http.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
	return c
}

// Client returns an API client that connects from h to a listener on h's own loopback.
func (h *Host) Client(base, key string) *Client { return newClient(base, key, h.Dial) }

// Run runs a command on h and waits for its end, at most for bound.
func (h *Host) Run(tb testing.TB, bound time.Duration, dir string, env []string, argv ...string) Outcome {
	tb.Helper()
	return Command(tb, bound, dir, env, append([]string{"ip", "netns", "exec", h.Netns}, argv...)...)
}
