package cluster_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestBackups_S3 kills a node while it uploads a scheduled backup, lets it write the next one, and then restores that on an empty machine,
// with nothing but what is stored elsewhere: the bucket and the seal key.
//
// Requirements: N7.
func TestBackups_S3(t *testing.T) {
	t.Parallel()
	s := clustertest.NewS3(t, suite.Binary(t), &starter)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	at := c.Nodes[0]
	tn, gone := harness.NewTenant(t, c.Admin(t, 0), nil), harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	for range 3 {
		picture := make([]byte, 6<<20) // random, so that nothing compresses it
		_, _ = rand.Read(picture)
		tn.Want(t, 201, "POST", "/v1/files?name=scan.png", "\x89PNG\r\n\x1a\n"+string(picture), "Content-Type", "-")
	}
	elsewhere := t.TempDir()
	seal := filepath.Join(elsewhere, "seal.key")
	raw, err := os.ReadFile(filepath.Join(at.DataDir, "trust", "seal.key"))
	if err == nil {
		err = os.WriteFile(seal, raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}

	s.AfterUpload(8<<20, func() { _ = syscall.Kill(at.Pid(), syscall.SIGKILL) })
	secret, err := os.ReadFile(s.SecretFile)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = c.Admin(t, 0).Try(context.Background(), "PUT", "/v1/admin/backup-targets/offsite", map[string]any{"backup_target": map[string]any{"s3": map[string]string{ // the node may die before it answers
		"endpoint": s.Endpoint, "bucket": s.Bucket, "prefix": "acme/", "access_key_id": s.Access, "secret_access_key": strings.TrimSpace(string(secret)),
	}}})
	at.Wait(t)
	if left := s.Objects(t, "acme"); len(left) > 0 {
		t.Errorf("a backup that was broken off has left %q", left)
	}
	at.Launch(t)
	at.AwaitReady(t)
	root := c.Admin(t, 0)
	var last harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		last, err = root.Try(context.Background(), "GET", "/v1/admin/backup-targets/offsite", nil)
		return err == nil && last.Str("backup_target.last_backup.name") != ""
	}) {
		t.Fatalf("no backup after the restart: %s\n%s", last.Body, at.Output())
	}
	if got := s.Objects(t, "acme"); len(got) != 1 || got[0] != last.Str("backup_target.last_backup.name") {
		t.Errorf("the bucket has %q, the target says %s", got, last.Body)
	}
	shown := agentos(t, append([]string{"backup", "targets", "get", "offsite", "--output", "json"}, clustertest.AdminFlags(t, c, 0)...)...)
	for _, text := range []string{shown, string(last.Body), at.Output()} {
		if strings.Contains(text, "not-to-be-seen") {
			t.Errorf("the secret is in an output:\n%s", text)
		}
	}
	root.Want(t, 200, "POST", "/v1/admin/tenants/"+gone.ID+":disable", map[string]any{})
	root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+gone.ID, nil) // after the backup
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return len(s.Objects(t, "acme")) == 2 }) {
		t.Errorf("no list of deleted tenants lies beside the backup: %q", s.Objects(t, "acme"))
	}
	key := c.AdminKey(t)
	at.Kill(t)
	at.Wipe(t)

	began := time.Now()
	from := []string{"--s3-endpoint", s.Endpoint, "--s3-access-key", s.Access, "--s3-secret-file", s.SecretFile, "--seal-key-file", seal}
	restored := c.Restored(t, "stk_new")
	agentos(t, append([]string{"restore", "--from", "s3://" + s.Bucket + "/acme/", "--data-dir", restored.DataDir, "--stack-id", "stk_new"}, from...)...)
	restored.Launch(t)
	restored.AwaitReady(t)
	restored.Client(tn.Key).Journal(t, kept)
	list := agentos(t, append([]string{"backup", "targets", "list"}, clustertest.AdminFlagsOf(t, restored, key)...)...)
	if !strings.Contains(list, "agentos backup targets run offsite") {
		t.Errorf("the list doesn't say that the target is paused, and how to resume it:\n%s", list)
	}
	if a := restored.Client(gone.Key).Do(t, "GET", "/v1/runs", nil); a.Status != 401 && a.Status != 403 {
		t.Errorf("the restore brings a deleted tenant back: its key gets %d", a.Status)
	}
	if got := s.Objects(t, "acme"); len(got) != 2 {
		t.Errorf("the restored cluster writes among the backups of the former one: %q", got)
	}
	agentos(t, append([]string{"backup", "targets", "run", "offsite"}, clustertest.AdminFlagsOf(t, restored, key)...)...)
	if got := s.Objects(t, "acme"); len(got) != 4 { // a backup and a list of each cluster
		t.Errorf("after it was resumed, the bucket has %q", got)
	}
	t.Logf("the restored cluster worked %v after the start of the restore", time.Since(began).Round(time.Millisecond))
	agentos(t, append([]string{"backup", "verify", "s3://" + s.Bucket + "/acme/"}, from...)...)
}

// TestBackups_Directory compares the state in a backup with that of the cluster, and tries a wrong seal key and a damaged file.
//
// Requirements: N7, T6.
func TestBackups_Directory(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 2)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Journal(t, tn.Create(t, "/say kept", nil))
	dir := t.TempDir()
	admin := clustertest.AdminFlags(t, c, 1)
	agentos(t, append([]string{"backup", "targets", "put", "nightly", "--dir", dir, "--keep-last", "1"}, admin...)...)
	agentos(t, append([]string{"backup", "targets", "run", "nightly"}, admin...)...)
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("one backup is kept: %v, %v", files, err)
	}
	file := filepath.Join(t.TempDir(), "acme.backup")
	seal := filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")
	agentos(t, "backup", "verify", dir, "--seal-key-file", seal)
	if !harness.Poll(bound, time.Millisecond, func() bool { // until nothing else has happened between the backup and the question
		agentos(t, append([]string{"backup", "--out", file}, admin...)...)
		now := c.Describe(t, 0)
		var got struct {
			Report struct {
				Index int64
				Hash  string
				Runs  int
			}
		}
		if err := json.Unmarshal([]byte(agentos(t, "backup", "verify", file, "--seal-key-file", seal, "--output", "json")), &got); err != nil {
			t.Fatal(err)
		}
		if got.Report.Index != now.Int("cluster.applied_index") {
			return false
		}
		if got.Report.Hash != now.Str("cluster.members.0.hash") || got.Report.Runs != 1 {
			t.Errorf("the backup has %+v, the cluster %s", got.Report, now.Body)
		}
		return true
	}) {
		t.Error("the cluster is never idle")
	}

	wrong := filepath.Join(t.TempDir(), "wrong.key")
	if err := os.WriteFile(wrong, []byte(strings.Repeat("A", 43)+"=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	open := openCopy(t, seal)
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	raw[len(raw)/2] ^= 1
	damaged := filepath.Join(t.TempDir(), "damaged.backup")
	if err := os.WriteFile(damaged, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, try := range []struct {
		file, key string
		code      int
		says      string
	}{{file, wrong, 4, "fingerprint"}, {damaged, seal, 1, "damaged"}, {filepath.Dir(wrong), seal, 3, "no backup"}, {file, open, 0, "is world-readable"}} {
		out := harness.Command(t, bound, t.TempDir(), nil, suite.Binary(t), "backup", "verify", try.file, "--seal-key-file", try.key)
		if out.Code != try.code || !strings.Contains(out.Stderr, try.says) {
			t.Errorf("verify %s with %s: exit code %d\n%s", try.file, try.key, out.Code, out.Stderr)
		}
	}
	out := harness.Command(t, bound, t.TempDir(), nil, suite.Binary(t), "restore", "--from", file, "--data-dir", "data", "--seal-key-file", open)
	if out.Code != 0 || !strings.Contains(out.Stderr, "is world-readable") {
		t.Errorf("restore with a key that everybody can read: exit code %d\n%s", out.Code, out.Stderr)
	}
}

// openCopy returns a copy of a file that everybody can read, which a test's own directory would prevent.
func openCopy(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "agentos-open-") // outside the suite's, which is closed to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	raw, err := os.ReadFile(name)
	copied := filepath.Join(dir, filepath.Base(name))
	if err := errors.Join(err, os.Chmod(dir, 0o755), os.WriteFile(copied, raw, 0o644), os.Chmod(copied, 0o644)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// TestBackups_WrongSealKey restarts a node with another seal key. Backups that no key opens are noticed only when they are needed. When the right key
// is back, the node says what is left to do.
//
// Requirements: N7, T6.
func TestBackups_WrongSealKey(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "seal.key")
	give := func(letter string) {
		if err := os.WriteFile(key, []byte(strings.Repeat(letter, 43)+"=\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	give("A")
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--seal-key-file="+key)
	at, dir := c.Nodes[0], t.TempDir()
	admin := clustertest.AdminFlags(t, c, 0)
	at.Kill(t)
	give("I")
	at.Launch(t)
	at.AwaitReady(t)
	agentos(t, append([]string{"backup", "targets", "put", "nightly", "--dir", dir}, admin...)...)
	for _, args := range [][]string{{"backup", "targets", "run", "nightly"}, {"backup", "--out", filepath.Join(dir, "acme.backup")}} {
		out := harness.Command(t, bound, t.TempDir(), nil, append(append([]string{suite.Binary(t)}, args...), admin...)...)
		if out.Code == 0 || !strings.Contains(out.Stderr, "this node has the wrong seal key") {
			t.Errorf("%q: exit code %d\n%s", args, out.Code, out.Stderr)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("what was written: %v, %v", files, err)
	}
	give("A")
	at.Signal(t, syscall.SIGHUP)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(at.Output(), "now holds the cluster's key") }) {
		t.Errorf("the log doesn't say that the key is right now:\n%s", at.Output())
	}
}
