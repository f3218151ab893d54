package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/node"
)

// proofTimeout limits the call that a machine makes to itself, including the lookup of its name.
const proofTimeout = 15 * time.Second

// checkOwnHost fails if the machine's settings give its node another address than the first host's.
func (s *session) checkOwnHost(first production.Host) error {
	own := s.own["cluster-advertise"]
	if own == "" || sameAddress(own, first.ClusterAddress()) {
		return nil
	}

	former := production.HostAt(own).Listeners()
	wanted := first.Listeners()

	var lines []string
	for _, name := range slices.Sorted(maps.Keys(former)) {
		if s.own[name] == former[name] && former[name] != wanted[name] {
			lines = append(lines, node.Key(name))
		}
	}

	hint := fmt.Sprintf("name this machine first; if its node has no cluster yet and %s is wrong, remove these lines: %s",
		own, strings.Join(lines, ", "))
	return conflict(hint, "%s sets cluster_advertise to %s, but the first host is %s", s.m.Config, own, first)
}

// proveFirstHost fails unless a call to the node's advertised address arrives at this machine.
func (s *session) proveFirstHost(ctx context.Context, who machine.Identity) error {
	// The node of a machine that is set up already may be about to open the port.
	prepared := s.own["cluster-advertise"] != "" && s.m.Has(s.m.NameOf(s.options.JoinSecretFile))
	founded := who.ClusterID != "" && s.own["mode"] != ""
	if prepared || founded {
		return nil
	}

	if s.m.HasUnit() {
		if err := s.m.StopUnit(ctx); err != nil {
			return err
		}
	}

	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", s.options.ClusterListen)
	if err != nil {
		return conflict("name this machine first, and stop any node or other program that uses the port",
			"failed to open the cluster port: %w", err)
	}
	defer ln.Close()

	if err := callSelf(ctx, ln, s.options.ClusterAdvertise); err != nil {
		hint := cmp.Or(s.otherClusterPort(s.options.ClusterAdvertise),
			"name this machine first, check the spelling, and open its cluster port")
		return cli.Fail(cli.ExitUnreachable,
			fmt.Errorf("the first host must be this machine, but %s doesn't lead here: %w", s.options.ClusterAdvertise, err),
			hint+"; nothing was written")
	}
	return nil
}

// callSelf checks that a connection to the address arrives at the listener. It sends nothing to the address.
func callSelf(ctx context.Context, ln net.Listener, address string) error {
	secret := rand.Text()
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}

			_, _ = io.WriteString(conn, secret)
			_ = conn.Close()
		}
	}()

	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()

	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	answer := make([]byte, len(secret))
	_, _ = io.ReadFull(conn, answer) // a failure leaves it incomplete
	if string(answer) != secret {
		return errors.New("another machine or program answers there")
	}
	return nil
}
