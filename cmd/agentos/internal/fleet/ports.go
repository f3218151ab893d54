package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"
)

// listener is an address that a node listens on.
type listener struct {
	name, network, addr string
}

// listeners returns the addresses that n listens on, in a fixed order.
func (n planNode) listeners() []listener {
	at := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(n.Port+i)) }
	return []listener{
		{"api", "tcp", at(0)},
		{"federation", "tcp", at(1)},
		{"cluster", "tcp", at(2)},
		{"gossip", "tcp", at(3)},
		{"gossip", "udp", at(3)},
		{"admin", "tcp", at(4)},
	}
}

func (n planNode) addr(name string) string {
	for _, l := range n.listeners() {
		if l.name == name {
			return l.addr
		}
	}
	return ""
}

func (n planNode) apiURL() string   { return "http://" + n.addr("api") }
func (n planNode) adminURL() string { return "http://" + n.addr("admin") }

// free returns an error if the address can't be listened on.
func (l listener) free() error {
	var c io.Closer
	var err error
	if l.network == "udp" {
		c, err = net.ListenPacket(l.network, l.addr)
	} else {
		c, err = net.Listen(l.network, l.addr)
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if err != nil {
		return err
	}
	return c.Close()
}

// releasePatience is how long to wait for the ports of a process that has ended. A killed process counts as ended when its
// first thread has gone, but releases its sockets only with the last.
const releasePatience = 3 * time.Second

// awaitFree waits until the address is free, or ctx ends. It then returns why the address can't be listened on.
func (l listener) awaitFree(ctx context.Context) (err error) {
	_ = poll(ctx, 20*time.Millisecond, func() (bool, error) {
		err = l.free()
		return err == nil, nil
	})
	return err
}

// awaitPorts waits until the ports of n are free.
func awaitPorts(ctx context.Context, n planNode) error {
	ctx, cancel := context.WithTimeout(ctx, releasePatience)
	defer cancel()
	for _, l := range n.listeners() {
		if err := l.awaitFree(ctx); err != nil {
			return fmt.Errorf("%s address %s is already in use (node %s, listener %s): %w", l.network, l.addr, n.StackID, l.name, err)
		}
	}
	return nil
}

// checkPorts checks that each address of n is free, or in use by n itself.
func (f *Fleet) checkPorts(ctx context.Context, p *phase, n planNode) error {
	_, alive, err := f.running(n.StackID)
	if err != nil {
		return err
	}
	state := "ours"
	if !alive {
		state = "free"
		if err := awaitPorts(ctx, n); err != nil {
			return err
		}
	}
	p.step("ports %d-%d of %s are %s", n.Port, n.Port+4, n.StackID, state)
	return nil
}

// addPorts adds the state of the deployment's ports to the report. It briefly waits for ports of processes that have just ended.
func (f *Fleet) addPorts(ctx context.Context, r *Report) {
	ctx, cancel := context.WithTimeout(ctx, releasePatience)
	defer cancel()
	r.Ports = []Port{}
	for _, n := range f.plan.nodes() {
		_, alive, _ := f.running(n.StackID)
		for _, l := range n.listeners() {
			state := "free"
			if alive {
				state = "ours"
			} else if l.awaitFree(ctx) != nil {
				state = "taken by another"
			}
			r.Ports = append(r.Ports, Port{StackID: n.StackID, Listener: l.name, Protocol: l.network, Address: l.addr, State: state})
		}
	}
}
