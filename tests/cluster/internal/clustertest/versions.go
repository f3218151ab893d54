package clustertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// MakeLeader transfers the leadership to n.
func MakeLeader(t *testing.T, c *harness.Cluster, n *harness.Node) {
	t.Helper()
	admin := n.Client(c.AdminKey(t))
	defer admin.Close()
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		if admin.Do(t, "GET", "/v1/admin/cluster", nil).Str("cluster.leader") == n.Name {
			return true
		}
		admin.Do(t, "POST", "/v1/admin/cluster:transfer-leader", map[string]any{"stack_id": n.Name})
		return false
	}) {
		t.Fatalf("%s doesn't become the leader", n.Name)
	}
}

// NewestStoreVersion is the store version that the current release supports.
const NewestStoreVersion = 23

// Stamped builds the binary as another release: with the given version, and support for store versions up to storeVersion.
func Stamped(t *testing.T, version string, storeVersion int) string {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}

	linkerFlags := fmt.Sprintf("-X main.version=%s -X main.storeVersion=%d", version, storeVersion)
	return harness.Compile(t, root, "./cmd/agentos", "agentos-"+version, linkerFlags)
}

// StartWith starts a stopped node with another binary.
func StartWith(t *testing.T, c *harness.Cluster, n *harness.Node, binary string) {
	t.Helper()
	n.Binary = binary
	n.Launch(t)
	n.AwaitReady(t)
	c.AwaitVoters(t, len(c.Nodes))
}

// AwaitStoreVersions waits until node i knows the highest store version of each member and the current one of the cluster. want
// lists those of the members in order, followed by the cluster's.
func AwaitStoreVersions(t *testing.T, c *harness.Cluster, i int, want ...int64) {
	t.Helper()
	var got []int64
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		a := c.Describe(t, i)
		got = got[:0]
		for m := range len(want) - 1 {
			got = append(got, a.Int(fmt.Sprintf("cluster.members.%d.store_version", m)))
		}
		got = append(got, a.Int("cluster.store_version"))
		return slices.Equal(got, want)
	}) {
		t.Fatalf("the members' store versions, and the cluster's, are %v, not %v", got, want)
	}
}
