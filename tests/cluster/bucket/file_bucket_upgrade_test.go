package bucket_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// Members of two releases serve each other's files under either leader. Only the earlier one removes
// objects before the upgrade is final, and afterwards a tenant's deletion removes those without a key.
func TestFileBucket_UpgradeFromRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	s := clustertest.NewS3(t, suite.Binary(t), &starter)
	c := harness.NewCluster(t, harness.ReleasedBinary(t, harness.FourthRelease), &starter, 3)
	c.AwaitVoters(t, 3)
	tn, files := harness.NewTenant(t, c.Admin(t, 0), nil), clustertest.StoredFiles{}
	folder := s.UseForFiles(t, s.Endpoint, clustertest.AdminFlags(t, c, 0))
	upgrade := func(n *harness.Node) { n.Stop(t); clustertest.StartWith(t, c, n, suite.Binary(t)) }
	wantPieces := func(n int) {
		t.Helper()
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { return len(s.Pieces(t, folder)) == n }) {
			t.Fatalf("got %q, want %d objects", s.Pieces(t, folder), n)
		}
	}
	use := func() {
		for _, at := range c.Clients(tn.Key) {
			files.Upload(t, 100, at)
			at.Want(t, 204, "DELETE", "/v1/files/"+at.Want(t, 201, "POST", "/v1/files?name=a.txt", "a").Str("file.file_id"), nil)
		}
		for _, at := range c.Clients(tn.Key) {
			files.Verify(t, at)
		}
	}
	upgrade(c.Nodes[1])
	for i, garbage := range []int{0, 3} { // the old leader first, with a put at a member of the other release
		clustertest.MakeLeader(t, c, c.Nodes[i])
		s.UseForFiles(t, s.Endpoint, clustertest.AdminFlags(t, c, 1-i))
		use()
		wantPieces(len(files) + garbage)
	}
	upgrade(c.Nodes[0])
	upgrade(c.Nodes[2])
	agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, c, 1)...)...)
	use()
	agentos(t, append([]string{"cluster", "file-bucket", "prune", "--older-than", "1h"}, clustertest.AdminFlags(t, c, 0)...)...)
	wantPieces(len(files) + 6)
	s.UseForFiles(t, s.Endpoint, clustertest.AdminFlagsOf(t, c.Leader(t), c.AdminKey(t))) // or it would first wait for an original
	deleteTenantFully(t, c.Admin(t, 0), tn.ID)
	wantPieces(6)
}
