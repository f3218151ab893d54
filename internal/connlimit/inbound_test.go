package connlimit_test

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/connlimit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// endless is a listener at which a caller is always waiting.
type endless struct{ net.Listener }

func (endless) Accept() (net.Conn, error) {
	conn, _ := net.Pipe()
	return conn, nil
}

func (endless) Close() error { return nil }

func accept(t *testing.T, ln net.Listener) *connlimit.Conn {
	t.Helper()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return connlimit.Of(tls.Server(conn, nil))
}

func isOpen(c net.Conn) bool { return c.SetDeadline(time.Time{}) == nil }

// A flood of idle connections must neither exceed the limit, nor displace pinned connections or those of
// another listener, nor delay that listener.
func TestInbound_Flood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 200
		in := connlimit.NewInbound(limit)
		api, admin := in.Listener(endless{}), in.Listener(endless{})
		stream, operator := accept(t, api), accept(t, admin)
		stream.Pin("tenant")
		all, began := []*connlimit.Conn{stream, operator}, time.Now()
		for range 2000 {
			all = append(all, accept(t, api))
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("a client behind the flood waited for %v", took)
		}
		began = time.Now()
		all = append(all, accept(t, admin))
		open := 0
		for _, c := range all {
			if isOpen(c) {
				open++
			}
		}
		if open > limit || int(in.Evicted()) != len(all)-open {
			t.Errorf("%d of %d connections are open, and %d were evicted", open, len(all), in.Evicted())
		}
		if !isOpen(stream) || !isOpen(operator) || time.Since(began) > 0 {
			t.Errorf("stream open: %t; operator open: %t, and waited %v", isOpen(stream), isOpen(operator), time.Since(began))
		}
		if all[2].Pin("tenant") {
			t.Error("an evicted connection was pinned, so its request would be executed")
		}
	})
}

// In a burst, clients that are about to be answered must not displace each other, even if a slow
// machine makes some of them wait for seconds.
func TestInbound_Burst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := connlimit.NewInbound(50)
		ln := in.Listener(endless{})
		for i := range 500 {
			c := accept(t, ln)
			time.AfterFunc(time.Duration(1+i%10)*500*time.Millisecond, func() { c.Pin("tenant"); c.Close() })
		}
		if in.Evicted() != 0 {
			t.Errorf("%d were evicted", in.Evicted())
		}
	})
}

// Owners that take all they can must leave slots for others, and get them back at Unpin and Close.
func TestInbound_Shares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := connlimit.NewInbound(400)
		ln := in.Listener(endless{})
		fill := func(owner string) (pinned []*connlimit.Conn) {
			for c := accept(t, ln); c.Pin(owner); c = accept(t, ln) {
				pinned = append(pinned, c)
			}
			return pinned
		}
		a, b, c := fill("a"), fill("b"), fill("c")
		if len(a) != in.Pinnable()*3/4 || len(b) == 0 || len(c) == 0 || !accept(t, ln).Pin(connlimit.Unlimited) {
			t.Fatalf("the owners have %d, %d and %d of %d", len(a), len(b), len(c), in.Pinnable())
		}
		if !a[0].Pin("a") {
			t.Error("a nested pin was charged")
		}
		for _, conn := range a {
			conn.Unpin()
		}
		for _, conn := range append(b, append(c, a[0])...) {
			conn.Close()
			conn.Unpin()
		}
		if again := fill("a"); len(again) < len(a)-1 {
			t.Errorf("a has %d, and had %d", len(again), len(a))
		}
	})
}

// A server must be able to stop while it waits for a slot.
func TestInbound_Close(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := connlimit.NewInbound(40).Listener(endless{})
		for range 40 {
			accept(t, ln).Pin(connlimit.Unlimited)
		}
		time.AfterFunc(time.Minute, func() { ln.Close() })
		if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept returned %v", err)
		}
	})
}
