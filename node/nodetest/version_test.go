package nodetest_test

import (
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/storage/feature"
)

// The store versions between which a cluster is upgraded node by node.
const (
	previousVersion = feature.Floor
	nextVersion     = feature.Floor + 1
)

// awaitVersion waits until n reports that the store is at version want.
func awaitVersion(t *testing.T, n *nodetest.Node, want int) {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		seen, err := n.Client().Cluster(t.Context())
		if err == nil && seen.StoreVersion == want {
			return
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-deadline:
			t.Fatalf("%s never sees the store at version %d: %+v, %v", n.Name, want, seen, err)
		}
	}
}

// TestNode_UpgradedInPlace checks that a new single node begins at the highest store version that it supports, and that one that is
// upgraded stays at the earlier version until the upgrade is final: it can return until then.
//
// Requirements: N5.
func TestNode_UpgradedInPlace(t *testing.T) {
	t.Parallel()
	version := previousVersion
	c := nodetest.New(t, 1, func(o *node.Options) { o.StoreVersion = version })
	n := c.Node(0)
	awaitVersion(t, n, previousVersion)
	restart := func(to int) {
		version = to
		n.Restart()
		c.WaitReady()
	}
	restart(nextVersion)
	restart(previousVersion)
	restart(nextVersion)
	seen, err := n.Client().Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	u := seen.Upgrade
	if seen.StoreVersion != previousVersion || u == nil || u.Final || u.StoreVersion != nextVersion ||
		len(u.Behind) > 0 || u.ReversibleUntil == nil || time.Until(*u.ReversibleUntil) < 23*time.Hour {
		t.Errorf("after an upgrade to the next version: %+v, %+v", seen, u)
	}
	if seen, err = n.Client().FinalizeUpgrade(t.Context()); err != nil || seen.StoreVersion != nextVersion || !seen.Upgrade.Final {
		t.Fatalf("finalised: %+v, %v", seen, err)
	}
}

// TestCluster_RisesWhileApart: a node is downgraded while its cluster moves to a higher store version. If it starts
// without reaching any other node, it serves the data it has; once it learns of the new version, it fails.
//
// Requirements: N5.
func TestCluster_RisesWhileApart(t *testing.T) {
	t.Parallel()
	var highest sync.Map // stack id → highest store version of its binary
	c := nodetest.New(t, 3, func(o *node.Options) {
		o.StoreVersion, o.FinalizeAfter = previousVersion, time.Second
		if v, ok := highest.Load(o.StackID); ok {
			o.StoreVersion = v.(int)
		}
	})
	apart := c.Node(2)
	for _, n := range []*nodetest.Node{apart, c.Node(0)} {
		highest.Store(n.Name, nextVersion)
		n.Restart()
		c.WaitReady()
	}
	awaitVersion(t, apart, previousVersion)
	apart.Stop()
	highest.Store(c.Node(1).Name, nextVersion)
	c.Node(1).Restart()
	awaitVersion(t, c.Node(0), nextVersion)

	highest.Store(apart.Name, previousVersion)
	apart.Isolate()
	apart.Restart()
	awaitVersion(t, apart, previousVersion)
	c.Heal()
	select {
	case err := <-apart.Node().Failed():
		if !fault.Is(err, fault.UnsupportedCapability) {
			t.Errorf("%s fails by %v", apart.Name, err)
		}
	case <-time.After(time.Minute):
		t.Errorf("%s goes on with a store that it can't read", apart.Name)
	}
}
