package bucket_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// keylessVersion is the last released store version whose files have no key of their own.
const keylessVersion = 14

// Files without a key are served after an upgrade. A prune keeps their objects, and the deletion of
// their tenant removes them.
func TestFileBucket_UpgradeFromRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	s := clustertest.NewS3(t, suite.Binary(t), &starter)
	c := harness.NewCluster(t, harness.StampedRelease(t, keylessVersion), &starter, 3)
	c.AwaitVoters(t, 3)
	tn, files := harness.NewTenant(t, c.Admin(t, 0), nil), clustertest.StoredFiles{}
	folder := s.UseForFiles(t, s.Endpoint, clustertest.AdminFlags(t, c, 0))

	wantPieces := func(n int) {
		t.Helper()
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { return len(s.Pieces(t, folder)) == n }) {
			t.Fatalf("got %q, want %d objects", s.Pieces(t, folder), n)
		}
	}

	for _, at := range c.Clients(tn.Key) {
		files.Upload(t, 100, at)
	}

	for _, n := range c.Nodes {
		n.Stop(t)
	}
	for _, n := range c.Nodes {
		n.Binary = suite.Binary(t)
		n.Launch(t)
	}
	for _, n := range c.Nodes {
		n.AwaitReady(t)
	}
	c.AwaitVoters(t, 3)

	agentos(t, append([]string{"cluster", "file-bucket", "prune", "--older-than", "1h"}, clustertest.AdminFlags(t, c, 0)...)...)
	wantPieces(len(files))
	for _, at := range c.Clients(tn.Key) {
		files.Verify(t, at)
	}

	s.UseForFiles(t, s.Endpoint, clustertest.AdminFlagsOf(t, c.Leader(t), c.AdminKey(t))) // or it would first wait for an original
	deleteTenantFully(t, c.Admin(t, 0), tn.ID)
	wantPieces(0)
}
