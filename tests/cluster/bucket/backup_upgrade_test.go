package bucket_test

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/harness"
)

// An incremental target of the last release gets a backup before the upgrade, one before it is final, and one
// afterwards. The last release must restore the second, for a rollback. Only the third is encrypted, and it
// needs the copies of files that the others have written.
//
// Requirements: N5, N7.
func TestBackups_EncryptedOnceFinal(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.LatestRelease)
	server := httptest.NewServer(new(s3server.Bucket))
	defer server.Close()

	c := harness.NewCluster(t, released, &starter, 1, "--finalize-after=24h")
	n := c.Nodes[0]
	c.Admin(t, 0).Want(t, 201, "PUT", clustertest.FileBucketPath, s3server.Settings(server.URL))
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)

	dir := t.TempDir()
	sealFlag := "--seal-key-file=" + filepath.Join(n.DataDir, "trust", "seal.key")
	operate := func(binary string, args ...string) {
		t.Helper()
		clustertest.Run(t, binary, append(args, clustertest.AdminFlags(t, c, 0)...)...)
	}
	operate(released, "backup", "targets", "put", "nightly", "--dir", dir, "--incremental")

	files := clustertest.StoredFiles{}
	backUp := func(wantEncrypted bool) string {
		t.Helper()
		files.Upload(t, 1000, n.Client(tn.Key))
		operate(n.Binary, "backup", "targets", "run", "nightly")

		target := c.Admin(t, 0).Want(t, 200, "GET", "/v1/admin/backup-targets/nightly", nil)
		file := filepath.Join(dir, target.Str("backup_target.last_backup.name"))
		content, err := os.ReadFile(file)
		if err != nil || bytes.Contains(content, []byte("encrypted.age")) != wantEncrypted {
			t.Fatalf("%s: got the other form or the error %v, want encryption: %t", file, err, wantEncrypted)
		}
		return file
	}
	restore := func(binary, file, stackID string) {
		t.Helper()
		restored := c.Restored(t, stackID)
		restored.Binary = binary
		clustertest.Run(t, binary, "restore", "--from", file, "--data-dir", restored.DataDir, "--stack-id", stackID, sealFlag)
		restored.Launch(t)
		restored.AwaitReady(t)
		files.Verify(t, restored.Client(tn.Key))
		restored.Kill(t)
	}

	restore(suite.Binary(t), backUp(false), "stk_before")

	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	restore(released, backUp(false), "stk_rolled_back")

	operate(n.Binary, "cluster", "finalize")
	last := backUp(true)
	restore(n.Binary, last, "stk_after")

	// The last release's command line checks a download without a key.
	download := filepath.Join(t.TempDir(), "acme.backup")
	operate(released, "backup", "--out", download)
	restore(n.Binary, download, "stk_downloaded")

	refuseChangedCopy(t, last, sealFlag)
}

// refuseChangedCopy changes the copy of a file beside an incremental backup in each way.
func refuseChangedCopy(t *testing.T, backup, sealFlag string) {
	t.Helper()
	copies, _ := filepath.Glob(filepath.Join(filepath.Dir(backup), "*.files", "agentos-*"))
	if len(copies) != 3 {
		t.Fatalf("got the copies %q, want one for each of 3 files", copies)
	}

	whole, err := os.ReadFile(copies[0])
	last := len(whole) - 1
	for what, content := range map[string][]byte{
		"changed": slices.Concat(whole[:last], []byte{^whole[last]}),
		"missing": whole[:last],
		"added":   slices.Concat(whole, []byte{0}),
	} {
		if err := errors.Join(err, os.WriteFile(copies[0], content, 0o600)); err != nil {
			t.Fatal(err)
		}

		dir := t.TempDir()
		out := harness.Command(t, bound, dir, nil, suite.Binary(t), "restore", "--from", backup, "--data-dir=data", sealFlag)
		left, _ := os.ReadDir(filepath.Join(dir, "data"))
		if out.Code != 1 || !strings.Contains(out.Stderr, "is damaged") || len(left) > 0 {
			t.Errorf("a %s byte: got %+v and %v, want a damaged copy and no files", what, out, left)
		}
	}
}
