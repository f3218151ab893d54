package dial_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/retry"
)

// Nothing is sent to these addresses. deadIP never responds.
const (
	oldIP  = "192.0.2.1"
	newIP  = "192.0.2.2"
	deadIP = "192.0.2.3"
)

// answer is how the name servers respond. Without addresses, they don't know the name.
type answer struct {
	after time.Duration
	ips   []string
}

type fakeNetwork struct {
	*dial.Resolver
	answer atomic.Pointer[answer]
}

type fakeConn struct {
	net.Conn
	address string
}

func newNetwork(t *testing.T, first answer) *fakeNetwork {
	n := new(fakeNetwork)
	n.answer.Store(&first)
	n.Resolver = dial.NewResolver(dial.ResolverOptions{Lookup: n.lookup, Dial: n.connect})
	t.Cleanup(n.Close)
	return n
}

func (n *fakeNetwork) lookup(ctx context.Context, host string) ([]string, error) {
	a := n.answer.Load()
	if !retry.Wait(ctx, nil, a.after) {
		return nil, ctx.Err()
	}

	if a.ips == nil {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return a.ips, nil
}

func (*fakeNetwork) connect(ctx context.Context, _, address string) (net.Conn, error) {
	if address == deadIP+":8422" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return fakeConn{address: address}, nil
}

// dial connects within a second, like a probe of `cluster status`.
func (n *fakeNetwork) dial(t *testing.T) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()

	return n.DialContext(ctx, "tcp", "member.test:8422")
}

func (n *fakeNetwork) reaches(t *testing.T, ip string) {
	t.Helper()
	if conn, err := n.dial(t); err != nil || conn.(fakeConn).address != ip+":8422" {
		t.Errorf("got %v and %v, want a connection to %s", conn, err, ip)
	}
}

// A node that starts while the first name server is down must reach its members after one slow lookup.
func TestResolver_firstServerDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, answer{5 * time.Second, []string{oldIP}})

		_, err := n.dial(t)
		if lookup, ok := errors.AsType[*net.DNSError](err); !ok || !lookup.IsTimeout {
			t.Errorf("got %v, want a lookup that has timed out", err)
		}

		time.Sleep(5 * time.Second)
		n.answer.Store(&answer{5 * time.Second, []string{newIP}})
		n.reaches(t, oldIP)

		time.Sleep(6 * time.Second)
		n.reaches(t, newIP)
	})
}

func TestResolver_afterPrefetch(t *testing.T) {
	for name, c := range map[string]struct {
		then  answer
		want  string
		stale []string
	}{
		"the address changes":       {answer{time.Millisecond, []string{newIP}}, newIP, nil},
		"the first address is dead": {answer{0, []string{deadIP, newIP}}, newIP, nil},
		"the lookup hangs":          {answer{time.Hour, nil}, oldIP, nil},
		"the lookup fails":          {answer{}, oldIP, []string{"member.test"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t, answer{0, []string{oldIP}})
				n.Prefetch("member.test:8422")
				time.Sleep(time.Hour)

				n.answer.Store(&c.then)
				n.reaches(t, c.want)
				if got := n.Stale(); !slices.Equal(got, c.stale) {
					t.Errorf("got the stale names %q, want %q", got, c.stale)
				}

				_, err := n.LookupHost(dial.WithoutStale(t.Context()), "member.test")
				if want := c.stale != nil; (err != nil) != want {
					t.Errorf("without stale answers: got the error %v, want one: %v", err, want)
				}
			})
		})
	}
}
