package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/tests/ports"
)

// vacant returns an address at which nobody listens.
func vacant(t *testing.T) string {
	t.Helper()
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", port)
}

// TestTransport_FindsWhoMoved checks that a member which has proven itself at another address than the listed one is reached there,
// and nobody else in its place.
func TestTransport_FindsWhoMoved(t *testing.T) {
	acme := trusttest.New(t, "acme.test")
	a, b, c := open(t, acme.Node("stk_a"), nil), open(t, acme.Node("stk_b"), nil), open(t, acme.Node("stk_c"), nil)
	echo(t, a, cluster.Commands)
	echo(t, c, cluster.Commands)
	former := vacant(t)
	if conn, err := b.Dial(t.Context(), former, "stk_a", cluster.Commands); err == nil {
		conn.Close()
		t.Fatal("somebody answers at an address that nobody has")
	}
	conn, err := b.Dial(t.Context(), a.Addr(), "", cluster.Commands)
	hello(t, conn, err, cluster.Commands)
	for _, listed := range []string{former, c.Addr(), a.Addr()} { // the second one belongs to another member now
		conn, err := b.Dial(t.Context(), listed, "stk_a", cluster.Commands)
		hello(t, conn, err, cluster.Commands)
	}
}

// TestStream_OneServerOneVote checks that a log connection leads to the wanted server only: neither to another member that has taken
// over its address, nor to the same machine after it has lost its data, and with them the record of its votes.
func TestStream_OneServerOneVote(t *testing.T) {
	acme := trusttest.New(t, "acme.test")
	a := open(t, acme.Node("stk_a"), nil)
	echo(t, a, cluster.Raft)
	b := openWith(t, cluster.TransportOptions{Credentials: acme.Node("stk_b"), Server: func(stackID string) string {
		return map[string]string{"stk_a": "stk_a.2"}[stackID]
	}})
	log := b.Stream()
	conn, err := log.DialServer("stk_a.2", a.Addr(), time.Minute)
	hello(t, conn, err, cluster.Raft)
	if conn, err := log.DialServer("stk_c.1", a.Addr(), time.Minute); err == nil {
		conn.Close()
		t.Error("stk_a answers for stk_c")
	}
	if conn, err := log.DialServer("stk_a.1", a.Addr(), time.Minute); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "stk_a.2") {
		if err == nil {
			conn.Close()
		}
		t.Errorf("the emptied node answers for the server that it was: %v", err)
	}
}
