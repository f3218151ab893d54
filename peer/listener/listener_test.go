package listener_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// port is a Listener that accepts every TLS caller, unless refusal contains an error.
type port struct {
	*listener.Listener
	refusal atomic.Pointer[error]
	refused chan string
	log     *observer.ObservedLogs
}

// failing is a listener whose first calls of Accept fail.
type failing struct {
	net.Listener
	calls atomic.Int64
}

func (f *failing) Accept() (net.Conn, error) {
	if f.calls.Add(1) <= 3 {
		return nil, errors.New("too many open files")
	}
	return f.Listener.Accept()
}

func open(t *testing.T, protocols ...string) *port {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	core, log := observer.New(zap.InfoLevel)
	p := &port{refused: make(chan string, 1000), log: log}
	conf := trusttest.New(t, "acme.test").Node("stk_a").JoinServer()
	conf.NextProtos = protocols
	p.Listener = listener.New(listener.Options{
		Listener: &failing{Listener: ln}, Name: "test listener", TLS: conf, Protocols: protocols, Logger: zap.New(core),
		Check: func(*listener.Caller) error {
			if why := p.refusal.Load(); why != nil {
				return *why
			}
			return nil
		},
		Refused: func(host string, _ error) { p.refused <- host },
	})
	t.Cleanup(func() {
		_ = p.Close()
		p.CloseConnections()
	})
	return p
}

// dial opens a connection that says nothing.
func (p *port) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", p.Addr().String()) //nolint:noctx // a test
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

func (p *port) call(t *testing.T, protocols ...string) (*tls.Conn, error) {
	t.Helper()
	c := tls.Client(p.dial(t), &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, NextProtos: protocols}) //nolint:gosec // nobody's name matters here
	return c, c.Handshake()
}

func (p *port) mustCall(t *testing.T, protocols ...string) *tls.Conn {
	t.Helper()
	c, err := p.call(t, protocols...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// closed reports whether the other side has closed c.
func closed(t *testing.T, c net.Conn) bool {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := c.Read(make([]byte, 1))
	var timeout net.Error
	return err != nil && !(errors.As(err, &timeout) && timeout.Timeout())
}

// TestListener_Accept checks that every connection with a complete handshake is yielded, by its protocol, even after temporary
// errors of the port.
func TestListener_Accept(t *testing.T) {
	p := open(t, "one", "two")
	for name, in := range map[string]net.Listener{"one": p.Protocol("one"), "two": p.Protocol("two"), "": p} {
		var protocols []string
		if name != "" {
			protocols = []string{name}
		}
		c := p.mustCall(t, protocols...)
		conn, err := in.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, "x"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	if n := p.log.FilterMessage("test listener failed to accept a connection").Len(); n != 1 || p.Refused() != 0 {
		t.Errorf("%d lines about the port's failure, and %d refused", n, p.Refused())
	}
}

// TestListener_refuses checks that each refused caller is counted and reported to Refused, and that many similar refusals are
// logged once.
func TestListener_refuses(t *testing.T) {
	p := open(t)
	why := errors.New("not today")
	p.refusal.Store(&why)
	const callers = 5
	for range callers {
		if c, err := p.call(t); err == nil && !closed(t, c) { // the client's handshake is complete before the server decides
			t.Error("was let in")
		}
	}
	for range callers {
		if host := <-p.refused; host != "127.0.0.1" {
			t.Errorf("told of %q", host)
		}
	}
	if n := p.Refused(); n != callers {
		t.Errorf("%d of %d counted", n, callers)
	}
	if n := p.log.FilterMessage("test listener refused a connection").Len(); n != 1 {
		t.Errorf("%d lines in the log", n)
	}
}

// TestListener_refusedByCaller: a caller that doesn't accept the listener's certificate is logged as such, and not as if it had been at fault.
func TestListener_refusedByCaller(t *testing.T) {
	p := open(t)
	c := tls.Client(p.dial(t), &tls.Config{ServerName: "elsewhere", MinVersion: tls.VersionTLS13})
	if err := c.Handshake(); err == nil {
		t.Fatal("the certificate of a stranger was accepted")
	}
	<-p.refused
	all := p.log.FilterMessage("test listener refused a connection").All()
	if len(all) != 1 || !strings.Contains(fmt.Sprint(all[0].ContextMap()["error"]), "the remote node rejected this node's TLS certificate") {
		t.Errorf("the log: %v", all)
	}
}

// TestListener_Recheck checks that connections are closed as soon as their callers are no longer admitted, and not before.
func TestListener_Recheck(t *testing.T) {
	p := open(t)
	c := p.mustCall(t)
	conn, err := p.Accept()
	if err != nil {
		t.Fatal(err)
	}
	p.Recheck()
	if _, err := io.WriteString(conn, "x"); err != nil {
		t.Fatal(err)
	}
	if closed(t, c) {
		t.Fatal("an admitted caller was cut off")
	}
	why := errors.New("removed")
	p.refusal.Store(&why)
	p.Recheck()
	if !closed(t, c) {
		t.Error("the connection stays open")
	}
}

// TestListener_pending checks that silent callers are closed to admit a genuine one: no more than necessary, those that have waited
// longest first, and each counted once. Callers with a complete handshake don't take the place of others.
func TestListener_pending(t *testing.T) {
	p := open(t)
	for range 3 {
		p.mustCall(t)
	}
	const most, extra = 256, 44
	silent := make([]net.Conn, most+extra)
	for i := range silent {
		silent[i] = p.dial(t)
	}
	if _, err := p.call(t); err != nil {
		t.Fatalf("kept out by callers who say nothing: %v", err)
	}
	for range extra + 1 { // the last caller needed a place too
		<-p.refused
	}
	if n := p.Refused(); n < extra+1 || n > most+extra {
		t.Errorf("%d counted", n)
	}
	if !closed(t, silent[0]) || !closed(t, silent[extra]) {
		t.Error("who has waited longest keeps its place against a newcomer")
	}
}

// unused is a port that nobody calls. Unlike a real one, it lets virtual time pass.
type unused chan struct{}

func (u unused) Accept() (net.Conn, error) { <-u; return nil, net.ErrClosed }
func (u unused) Close() error              { close(u); return nil }
func (unused) Addr() net.Addr              { return &net.TCPAddr{} }

// TestListener_silentCallers checks that neither a new caller nor Close waits for pending
// handshakes, and that those which Close aborts don't count as refused.
func TestListener_silentCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conf := trusttest.New(t, "acme.test").Node("stk_a").JoinServer()
		l := listener.New(listener.Options{Listener: make(unused), Name: "test listener", TLS: conf})
		began := time.Now()
		const most, extra = 256, 44
		for range most + extra {
			caller, raw := net.Pipe()
			defer caller.Close()
			l.Admit(raw)
		}
		synctest.Wait()
		if n, took := l.Refused(), time.Since(began); n != extra || took != 0 {
			t.Errorf("%d callers made room after %v", n, took)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 4*time.Second { // the silent callers would have timed out after 5 s
			t.Errorf("closing took %v", took)
		}
		if n := l.Refused() - extra; n != 0 {
			t.Errorf("%d refused by Close", n)
		}
	})
}

// TestListener_Close checks that Close ends pending handshakes, and that accepted connections stay open.
func TestListener_Close(t *testing.T) {
	p := open(t)
	silent := p.dial(t)
	c := p.mustCall(t) // by then the silent caller has been accepted
	conn, err := p.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	if !closed(t, silent) {
		t.Error("a pending handshake goes on")
	}
	if _, err := io.WriteString(conn, "x"); err != nil || closed(t, c) {
		t.Error("an accepted connection was closed")
	}
	if p.CloseConnections(); !closed(t, c) {
		t.Error("an accepted connection stays open")
	}
}

// TestListener_backlog checks that connections that nobody accepts are closed: those that are too many, and those that wait when the
// listener closes.
func TestListener_backlog(t *testing.T) {
	p := open(t)
	const backlog = 64
	closed := make(chan struct{})
	for range backlog + 1 {
		c := p.mustCall(t)
		go func() {
			_, _ = c.Read(make([]byte, 1))
			closed <- struct{}{}
		}()
	}
	<-closed // one is too many, which shows that the others wait
	if _, err := p.Accept(); err != nil {
		t.Error(err)
	}
	_ = p.Close()
	for range backlog - 1 {
		<-closed
	}
	if _, err := p.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accepting after Close: %v", err)
	}
	select {
	case <-closed:
		t.Error("the accepted connection was closed too")
	default:
	}
	p.CloseConnections()
	<-closed
}
