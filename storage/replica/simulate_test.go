package replica_test

import (
	"net"
	"os"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tests/form"
)

// simulate runs a test of a cluster. The short form runs in virtual time, so that no timeout expires
// because the machine is busy, and no election costs real time. The long form runs on the real
// clock, with sockets and files.
//
// Virtual time stands still while any goroutine runs or waits for a mutex, so the test must not spin.
func simulate(t *testing.T, test func(t *testing.T)) {
	if form.Long() {
		test(t)
		return
	}
	inVirtualTime(t, test)
}

// parallelIfLong lets a simulated test run beside others in the long form, in which it mostly waits.
func parallelIfLong(t *testing.T) {
	if form.Long() {
		t.Parallel()
	}
}

// inVirtualTime runs test in a synctest bubble. t must not be parallel.
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	if form.RaceDetector() {
		// The race detector of Go 1.26 has one context for all timers of a bubble, and crashes if two
		// threads run timers at once.
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	// Pebble pools objects with channels and wait groups, which must not be used outside their
	// bubble. Two collections empty a sync.Pool.
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // time stops with the test, and raft's backoffs have yet to end
		test(t)
	})
}

// pipeListener is a listener in memory. Its connections have no buffer.
type pipeListener struct {
	address string
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func newPipeListener(address string) *pipeListener {
	return &pipeListener{address: address, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) dial(timeout time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-time.After(timeout):
		return nil, os.ErrDeadlineExceeded
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: l.address} }
