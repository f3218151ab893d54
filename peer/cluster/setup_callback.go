package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// callbackGreeting is what a member sends when it calls a new machine back.
	callbackGreeting = "agentos-setup/1\n"
	// proofLength is that of a trust.JoinKey's proof.
	proofLength = 64
)

// callHost returns an error unless the caller of the request in ctx listens at the token's host. The
// expected proof depends on the request's TLS connection, so the host can't vouch for another caller.
func (m *Membership) callHost(ctx context.Context, p *pendingSetup) error {
	if check := m.o.Transport.o.CheckAddress; check != nil {
		if err := check(p.host); err != nil {
			return err
		}
	}

	conn, err := m.o.Transport.o.Dial.connect(ctx, p.host)
	if lookup, failed := errors.AsType[*net.DNSError](err); failed {
		return fault.New(fault.Unavailable,
			"The member can't resolve %s: %s. If the name is misspelt, run 'agentos cluster add' on the member with the right one. "+
				"Otherwise correct the member's DNS, and repeat this command.", lookup.Name, lookup.Err).With("service", "cluster")
	}
	if err != nil {
		return fault.New(fault.Unavailable,
			"The member can't connect to %s: %v. Run this command on that host, and open its cluster port to the members. "+
				"The token is still valid.", p.host, err).With("service", "cluster")
	}
	defer conn.Close()

	// A failure leaves the proof incomplete.
	proof := make([]byte, proofLength)
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	_, _ = io.WriteString(conn, callbackGreeting)
	_, _ = io.ReadFull(conn, proof)

	if !p.key.Proven(string(proof), trust.Host, bindingOf(ctx)) {
		return fault.New(fault.Forbidden,
			"The token is for %s, where another machine or program answers. Run this command on that host. "+
				"The token is still valid.", p.host)
	}
	return nil
}

// answerCallbacks sends the proof to each member that calls back, until ctx ends. It then closes the
// listener. Members also call this port for their log, and get no answer.
func answerCallbacks(ctx context.Context, ln net.Listener, proof string) {
	context.AfterFunc(ctx, func() { _ = ln.Close() })

	var callers sync.WaitGroup
	defer callers.Wait()

	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}

		callers.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

			greeting := make([]byte, len(callbackGreeting))
			_ = conn.SetDeadline(time.Now().Add(dialTimeout))
			_, _ = io.ReadFull(conn, greeting)
			if string(greeting) == callbackGreeting {
				_, _ = io.WriteString(conn, proof)
			}
		})
	}
}
