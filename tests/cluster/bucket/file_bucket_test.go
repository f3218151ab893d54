package bucket_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// bytesBelow returns the size of the files below dir, without the zeros that are preallocated at their ends.
func bytesBelow(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if content, err := os.ReadFile(path); err == nil {
				n += int64(len(bytes.TrimRight(content, "\x00")))
			}
		}
		return nil
	})
	return n
}

// Members are killed in the middle of uploads. Every acknowledged file stays, the store knows of every
// object, and a new member serves the files without copying them.
func TestFileBucket_Kills(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	binary := suite.Binary(t)
	if form.Long() {
		source, err := harness.Root()
		if err != nil {
			t.Fatal(err)
		}
		binary = harness.Compile(t, source, "./cmd/agentos", "agentos", "-X github.com/nexixai/agentos/agent/bucket.testWriteTime=45s")
	}
	s, c := clustertest.NewS3(t, suite.Binary(t), &starter), harness.NewCluster(t, binary, &starter, 3)
	c.AwaitVoters(t, 3)
	tn, files := harness.NewTenant(t, c.Admin(t, 0), nil), clustertest.StoredFiles{}
	tn.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"quotas":{"storage":{"max_file_bytes":8000000000}}}}`)
	folder := s.UseForFiles(t, s.Endpoint, clustertest.AdminFlags(t, c, 0))
	rounds, size := form.Pick(3, 32), form.Pick(2<<20, 16<<20)
	for round := range rounds {
		leader, follower := c.Leader(t), c.Follower(t)
		at, victim := []*harness.Node{leader, follower, follower}[round%3], []*harness.Node{leader, follower, leader}[round%3]
		pid := victim.Pid()
		s.AfterUpload(int64(size*(round+1)/rounds), func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
		for range 4 {
			files.Upload(t, size, append([]*harness.Client{at.Client(tn.Key)}, c.Clients(tn.Key)...)...)
		}
		victim.Wait(t)
		victim.Launch(t)
		victim.AwaitReady(t)
		c.AwaitVoters(t, 3)
	}
	joined := c.AddNode(t, "stk_joined")
	files.Verify(t, joined.Client(tn.Key))
	store := filepath.Join(joined.DataDir, "store")
	if n := bytesBelow(store+"/log") + bytesBelow(store+"/st"); n == 0 || n > int64(len(files)*size/10) {
		t.Errorf("the new member stores %d bytes", n)
	}

	// Uploads of killed nodes expire after bucket.WriteTime, which the long form shortens and waits for.
	root := c.Admin(t, 0)
	var status harness.Answer
	var blobs map[string]bool
	if !harness.Poll(form.Pick(bound, 8*time.Minute), time.Second, func() bool {
		status, blobs = root.Want(t, 200, "POST", clustertest.FileBucketPath+":prune", clustertest.PruneAll), map[string]bool{}
		for _, name := range s.Pieces(t, folder) {
			blobs[name[:strings.IndexByte(name, '-')]] = true
		}
		return int(status.Int("file_bucket.files")) == len(files) && len(blobs) >= len(files) &&
			len(blobs) <= len(files)+form.Pick(int(status.Int("file_bucket.unfinished_uploads")), 0)
	}) {
		t.Errorf("%d files have objects of %d blobs: %s", len(files), len(blobs), status.Body)
	}
	s.WantEmptied(t, root, tn.ID, folder)
}

// A cluster begins to use a bucket, loses it for a while, and is restored beside itself.
//
// Requirements: N7.
func TestFileBucket_Operation(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	s := clustertest.NewS3(t, suite.Binary(t), &starter)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	link := harness.NewProxy(t)
	link.To(strings.TrimPrefix(s.Endpoint, "http://"))
	at, root, admin := c.Nodes[0], c.Admin(t, 0), clustertest.AdminFlags(t, c, 0)
	tn, files := harness.NewTenant(t, root, nil), clustertest.StoredFiles{}
	files.Upload(t, 600_000, tn.Client)
	folder := s.UseForFiles(t, "http://"+link.Addr(), admin)

	log := filepath.Join(at.DataDir, "store", "log")
	grown, objects := int64(math.MaxInt64), 3
	for try := 0; try < 5 && grown > 4000; try++ { // the node's other writes may fall into an upload
		before := bytesBelow(log)
		files.Upload(t, 16<<20, tn.Client)
		grown, objects = bytesBelow(log)-before, objects+64
	}
	if t.Logf("16 MiB put %d bytes into the log", grown); grown <= 0 || grown > 4000 {
		t.Error("want at most 4 KB")
	}
	files.VerifyExport(t, root.Want(t, 200, "GET", "/v1/admin/tenants/"+tn.ID+"/export", nil).Body)
	agentos(t, append([]string{"cluster", "file-bucket", "move"}, admin...)...)
	if n := len(s.Pieces(t, folder)); n != objects {
		t.Errorf("the bucket has %d objects", n)
	}

	link.Cut()
	for fileID := range files {
		tn.Want(t, 200, "GET", "/v1/files/"+fileID, nil)
		tn.Want(t, 503, "GET", "/v1/files/"+fileID+"/content", nil)
	}
	tn.Want(t, 503, "POST", "/v1/files?name=a.txt", "text")
	root.Want(t, 503, "POST", "/v1/admin/backup", nil)
	tn.Complete(t, "/say no file", nil)
	at.AwaitReady(t)
	link.Heal()

	backups, seal, key := t.TempDir(), filepath.Join(at.DataDir, "trust", "seal.key"), c.AdminKey(t)
	agentos(t, append([]string{"backup", "targets", "put", "disk", "--dir", backups}, admin...)...)
	agentos(t, append([]string{"backup", "targets", "run", "disk"}, admin...)...)
	root.Want(t, 204, "DELETE", "/v1/admin/backup-targets/disk", nil) // so that it doesn't learn of deleted tenants
	for i := range 2 {
		name := fmt.Sprint("stk_copy", i)
		restored := c.Restored(t, name)
		agentos(t, "restore", "--from", backups, "--data-dir", restored.DataDir, "--stack-id", name, "--seal-key-file", seal)
		restored.Launch(t)
		restored.AwaitReady(t)
		files.Verify(t, restored.Client(tn.Key))
		if i > 0 { // all objects were gone by then
			break
		}
		flags := clustertest.AdminFlagsOf(t, restored, key)
		own := s.UseForFiles(t, s.Endpoint, flags)
		agentos(t, append([]string{"cluster", "file-bucket", "move"}, flags...)...)
		files.Verify(t, restored.Client(tn.Key))
		s.WantEmptied(t, harness.NewClient(restored.AdminURL(), key), tn.ID, own)
		files.Verify(t, tn.Client)
		s.WantEmptied(t, root, tn.ID, folder)
	}
}
