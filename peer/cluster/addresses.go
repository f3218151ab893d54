package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
)

// maxAddress limits the length of an address that another member reports, in bytes. The member list has the same limit.
const maxAddress = 512

// headStart is how long the address in the member list is tried before the one where the member was last seen.
const headStart = 100 * time.Millisecond

// addresses remembers where members were last reached, for those that are no longer at the address in the member list. An address
// is entered when a member has proven there by mutual TLS who it is, or when the member itself has reported it. It's only tried in
// addition to the listed one, and whoever answers must prove again that it's the wanted member.
type addresses struct {
	mu sync.Mutex
	at map[string]string // by stack id
}

func (a *addresses) of(stackID string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.at[stackID]
}

func (a *addresses) set(stackID, addr string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at[stackID] = addr
}

// all returns the addresses in no particular order.
func (a *addresses) all() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.at))
}

// Dial opens a connection to another node's cluster listener. want is the stack id of the node that must answer, and addr its
// address in the member list; if it was last seen elsewhere, that place is tried too. If want is "", any member at addr may answer.
func (t *Transport) Dial(ctx context.Context, addr, want string, p Protocol) (net.Conn, error) {
	if err := t.claim(ctx, addr, want, p); err != nil {
		return nil, err
	}

	seen := t.lastSeen.of(want)
	if want == "" || seen == "" || seen == addr {
		return t.dialAt(ctx, addr, want, p)
	}

	return t.dialEither(ctx, addr, seen, want, p)
}

// dialEither returns the first connection to a node at either of two addresses. It tries seen once
// addr has failed, or has had its head start.
func (t *Transport) dialEither(ctx context.Context, addr, seen, want string, p Protocol) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type answer struct {
		addr string
		conn net.Conn
		err  error
	}
	answers := make(chan answer, 2)
	try := func(at string) {
		conn, err := t.dialAt(ctx, at, want, p)
		answers <- answer{at, conn, err}
	}

	go try(addr)
	late := time.NewTimer(headStart)
	defer late.Stop()

	var conn net.Conn
	var faults []error
	for tried, ended := 1, 0; ended < tried; {
		select {
		case a := <-answers:
			ended++
			switch {
			case a.err != nil:
				faults = append(faults, a.err)
			case conn != nil:
				_ = a.conn.Close()
			default:
				conn = a.conn
				t.lastSeen.set(want, a.addr)
				cancel() // makes the other attempt return
			}
		case <-late.C:
		}

		if tried == 1 && conn == nil {
			tried++
			go try(seen)
		}
	}

	if conn == nil {
		return nil, errors.Join(faults...)
	}
	return conn, nil
}

// dialAt opens a connection to the node at addr, which must be want unless want is "".
func (t *Transport) dialAt(ctx context.Context, addr, want string, p Protocol) (net.Conn, error) {
	var name string
	admit := func(who trust.ID, leaf *x509.Certificate) error {
		if want != "" && who.Name != want {
			return fault.New(fault.Unauthorized, "Wrong node at %s: got %s, expected %s.", addr, who.Name, want)
		}
		name = who.Name
		return t.o.Admit(who, leaf)
	}
	if t.o.CheckAddress != nil {
		if err := t.o.CheckAddress(addr); err != nil {
			return nil, err
		}
	}
	conf := t.acceptListedKeys(t.o.Credentials.ClusterClient(admit), admit)
	conf.NextProtos = []string{string(p)}
	conn, err := t.o.Dial.dial(ctx, addr, conf)
	if err == nil && want == "" {
		t.lastSeen.set(name, addr)
	}
	return conn, err
}
