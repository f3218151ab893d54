package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The floor of the disks in these tests, and the flag that sets it.
const (
	SmallFloor     = 64 << 20
	SmallFloorFlag = "--disk-floor=64MiB"
)

// ClusterOnDisks starts a cluster whose nodes each have a small disk.
func ClusterOnDisks(t *testing.T, binary string, starter *harness.Starter, count int,
	args ...string,
) (*harness.Cluster, []harness.Disk) {
	t.Helper()
	c := harness.NewOrganization(t, binary, starter, "acme")
	var disks []harness.Disk
	for i := range count {
		name := fmt.Sprintf("stk_n%d", i+1)
		disks = append(disks, c.MountDisk(t, name, "400m"))
		c.AddNode(t, name, append(args, SmallFloorFlag)...)
	}
	c.AwaitVoters(t, count)
	return c, disks
}

// AwaitCreate repeats the creation of a run until it is answered with status.
func AwaitCreate(t *testing.T, tn *harness.Tenant, status int, why string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		last = tn.Do(t, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say hello", nil))
		return last.Status == status && (status != 503 || last.Str("error.details.service") == "disk")
	}) {
		t.Fatalf("%s: creating a run gives %d, want %d: %s", why, last.Status, status, last.Body)
	}
}
