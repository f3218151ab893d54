package cluster_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const fileBucketPath = "/v1/admin/file-bucket"

// storedFiles are the hashes of acknowledged uploads, by file id.
type storedFiles map[string][sha256.Size]byte

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// upload sends a new file until it is acknowledged: to each client in turn.
func (f storedFiles) upload(t *testing.T, size int, clients ...*harness.Client) {
	t.Helper()
	content, key, try := randomBytes(size), rand.Text(), 0
	var a harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		c := clients[try%len(clients)]
		try++
		a, _ = c.Try(t.Context(), "POST", "/v1/files?name=scan", content, "Content-Type", "-", "Idempotency-Key", key)
		return a.Status/100 == 2
	}) {
		t.Fatalf("upload: %d %s", a.Status, a.Body)
	}
	f[a.Str("file.file_id")] = sha256.Sum256(content)
}

func (f storedFiles) verify(t *testing.T, c *harness.Client) {
	t.Helper()
	for fileID, sum := range f {
		if sha256.Sum256(c.Want(t, 200, "GET", "/v1/files/"+fileID+"/content", nil).Body) != sum {
			t.Errorf("%s has other bytes", fileID)
		}
	}
}

func (f storedFiles) verifyExport(t *testing.T, export []byte) {
	t.Helper()
	contents := map[string][]byte{}
	for line := range bytes.Lines(export) {
		var v struct {
			Piece struct {
				FileID string `json:"file_id"`
				Data   []byte
			} `json:"file_content"`
		}
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatal(err)
		}
		contents[v.Piece.FileID] = append(contents[v.Piece.FileID], v.Piece.Data...)
	}
	for fileID, sum := range f {
		if sha256.Sum256(contents[fileID]) != sum {
			t.Errorf("the export has %d other bytes for %s", len(contents[fileID]), fileID)
		}
	}
}

// useForFiles makes s a cluster's file bucket, and returns the folder of its objects.
func (s *s3Server) useForFiles(t *testing.T, endpoint string, admin []string) string {
	t.Helper()
	out := agentos(t, append([]string{
		"cluster", "file-bucket", "put", "--output", "json", "--s3-endpoint", endpoint, "--s3-bucket", s.Bucket,
		"--s3-access-key", s.Access, "--s3-secret-file", s.SecretFile,
	}, admin...)...)
	if strings.Contains(out, "not-to-be-seen") || strings.Contains(out, "seal") {
		t.Errorf("a secret is shown: %s", out)
	}
	return strings.TrimSuffix(harness.Answer{Body: []byte(out)}.Str("file_bucket.folder"), "/")
}

// pieces returns the names of the objects that hold files.
func (s *s3Server) pieces(t *testing.T, folder string) []string {
	t.Helper()
	return slices.DeleteFunc(s.Objects(t, folder), func(name string) bool { return !isPiece(name) })
}

func isPiece(name string) bool { return name != "heartbeat" && !strings.HasPrefix(name, "marker-") }

const pruneAll = `{"older_than_seconds":0}`

// wantEmptied deletes a tenant, and prunes until the folder is empty.
func (s *s3Server) wantEmptied(t *testing.T, root *harness.Client, tenantID, folder string) {
	t.Helper()
	root.Want(t, 200, "POST", "/v1/admin/tenants/"+tenantID+":disable", "{}")
	root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenantID, nil)
	if !harness.Poll(form.Pick(bound, 5*bound), 200*time.Millisecond, func() bool {
		root.Want(t, 200, "POST", fileBucketPath+":prune", pruneAll)
		return len(s.pieces(t, folder)) == 0
	}) {
		t.Errorf("the deleted tenant has left %q", s.pieces(t, folder))
	}
}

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
	s, c := newS3(t), harness.NewCluster(t, binary, &starter, 3)
	c.AwaitVoters(t, 3)
	tn, files := harness.NewTenant(t, c.Admin(t, 0), nil), storedFiles{}
	tn.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"quotas":{"storage":{"max_file_bytes":8000000000}}}}`)
	folder := s.useForFiles(t, s.Endpoint, adminFlags(t, c, 0))
	rounds, size := form.Pick(3, 32), form.Pick(2<<20, 16<<20)
	for round := range rounds {
		leader, follower := c.Leader(t), c.Follower(t)
		at, victim := []*harness.Node{leader, follower, follower}[round%3], []*harness.Node{leader, follower, leader}[round%3]
		pid := victim.Pid()
		s.AfterUpload(int64(size*(round+1)/rounds), func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
		for range 4 {
			files.upload(t, size, append([]*harness.Client{at.Client(tn.Key)}, c.Clients(tn.Key)...)...)
		}
		victim.Wait(t)
		victim.Launch(t)
		victim.AwaitReady(t)
		c.AwaitVoters(t, 3)
	}
	joined := c.AddNode(t, "stk_joined")
	files.verify(t, joined.Client(tn.Key))
	store := filepath.Join(joined.DataDir, "store")
	if n := bytesBelow(store+"/log") + bytesBelow(store+"/st"); n == 0 || n > int64(len(files)*size/10) {
		t.Errorf("the new member stores %d bytes", n)
	}

	// Uploads of killed nodes expire after bucket.WriteTime, which the long form shortens and waits for.
	root := c.Admin(t, 0)
	var status harness.Answer
	var blobs map[string]bool
	if !harness.Poll(form.Pick(bound, 8*time.Minute), time.Second, func() bool {
		status, blobs = root.Want(t, 200, "POST", fileBucketPath+":prune", pruneAll), map[string]bool{}
		for _, name := range s.pieces(t, folder) {
			blobs[name[:strings.IndexByte(name, '-')]] = true
		}
		return int(status.Int("file_bucket.files")) == len(files) && len(blobs) >= len(files) &&
			len(blobs) <= len(files)+form.Pick(int(status.Int("file_bucket.unfinished_uploads")), 0)
	}) {
		t.Errorf("%d files have objects of %d blobs: %s", len(files), len(blobs), status.Body)
	}
	s.wantEmptied(t, root, tn.ID, folder)
}

// A cluster begins to use a bucket, loses it for a while, and is restored beside itself.
//
// Requirements: N7.
func TestFileBucket_Operation(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	s, c, link := newS3(t), harness.NewCluster(t, suite.Binary(t), &starter, 1), harness.NewProxy(t)
	link.To(strings.TrimPrefix(s.Endpoint, "http://"))
	at, root, admin := c.Nodes[0], c.Admin(t, 0), adminFlags(t, c, 0)
	tn, files := harness.NewTenant(t, root, nil), storedFiles{}
	files.upload(t, 600_000, tn.Client)
	folder := s.useForFiles(t, "http://"+link.Addr(), admin)

	log := filepath.Join(at.DataDir, "store", "log")
	grown, objects := int64(math.MaxInt64), 3
	for try := 0; try < 5 && grown > 4000; try++ { // the node's other writes may fall into an upload
		before := bytesBelow(log)
		files.upload(t, 16<<20, tn.Client)
		grown, objects = bytesBelow(log)-before, objects+64
	}
	if t.Logf("16 MiB put %d bytes into the log", grown); grown <= 0 || grown > 4000 {
		t.Error("want at most 4 KB")
	}
	files.verifyExport(t, root.Want(t, 200, "GET", "/v1/admin/tenants/"+tn.ID+"/export", nil).Body)
	agentos(t, append([]string{"cluster", "file-bucket", "move"}, admin...)...)
	if n := len(s.pieces(t, folder)); n != objects {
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
		files.verify(t, restored.Client(tn.Key))
		if i > 0 { // all objects were gone by then
			break
		}
		flags := adminFlagsOf(t, restored, key)
		own := s.useForFiles(t, s.Endpoint, flags)
		agentos(t, append([]string{"cluster", "file-bucket", "move"}, flags...)...)
		files.verify(t, restored.Client(tn.Key))
		s.wantEmptied(t, harness.NewClient(restored.AdminURL(), key), tn.ID, own)
		files.verify(t, tn.Client)
		s.wantEmptied(t, root, tn.ID, folder)
	}
}
