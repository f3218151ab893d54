package cluster_test

import (
	"crypto/ecdsa"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// An expired certificate authenticates a node only if the member list has its key under its name.
func TestTransport_ListedKeys(t *testing.T) {
	acme := trusttest.New(t, "acme.test")
	expired := func() (*trust.Credentials, string) {
		cert, key := acme.Issue(acme.ID(trust.Node, "stk_b"), time.Now().AddDate(-1, 0, 0), 0)
		c, err := trust.NewCredentials(cert, key, acme.CA.CertificatePEM(), nil)
		if err != nil {
			t.Fatal(err)
		}
		hash, err := cluster.KeyHash(c.Leaf().PublicKey.(*ecdsa.PublicKey))
		if err != nil {
			t.Fatal(err)
		}
		return c, hash
	}
	credentials, key := expired()
	_, otherKey := expired()
	b := open(t, credentials, nil)
	echo(t, b, cluster.Raft)
	for name, c := range map[string]struct {
		keys     map[string]string
		accepted bool
	}{
		"listed":                    {map[string]string{"stk_b": key}, true},
		"replaced":                  {map[string]string{"stk_b": otherKey}, false},
		"listed under another name": {map[string]string{"stk_c": key}, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := openWith(t, cluster.TransportOptions{
				Credentials: acme.Node("stk_a"), HasKey: func(stackID, hash string) bool { return c.keys[stackID] == hash },
			})
			echo(t, a, cluster.Raft)
			for _, way := range [][2]*cluster.Transport{{a, b}, {b, a}} {
				conn, err := way[0].Dial(t.Context(), way[1].Addr(), "", cluster.Raft)
				if err == nil {
					_, err = conn.Read(make([]byte, 1))
					_ = conn.Close()
				}
				if (err == nil) != c.accepted {
					t.Errorf("dialled by the expired node: %t, error: %v", way[0] == b, err)
				}
			}
		})
	}
}
