package cluster_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRestore_NewCluster restores a backup taken during operation. The new cluster must have the keys, agents and runs of
// the old one, and other nodes must be able to join it.
//
// Requirements: N7.
func TestRestore_NewCluster(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 2)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	awaitTrend(t, c.Nodes[1].Client(tn.Key), 1)
	before := c.Describe(t, 0)
	file := filepath.Join(t.TempDir(), "acme.backup")
	agentos(t, append([]string{"backup", "--out", file}, clustertest.AdminFlags(t, c, 1)...)...)
	late := tn.Create(t, "/say too late", nil)
	tn.Journal(t, late)
	admin := c.AdminKey(t)
	seal := filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")
	c.Nodes[0].Kill(t)
	c.Nodes[1].Kill(t)

	restored := c.Restored(t, "stk_new")
	agentos(t, "restore", "--from", file, "--data-dir", restored.DataDir, "--seal-key-file", seal, "--stack-id", "stk_new")
	restored.Launch(t)
	restored.AwaitReady(t)
	at := restored.Client(tn.Key)
	at.Journal(t, kept)
	if a := at.Do(t, "GET", "/v1/runs/"+late, nil); a.Status != 404 {
		t.Errorf("a run that came after the backup: %d %s", a.Status, a.Body)
	}
	again := at.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say again", nil)).Str("run.run_id")
	at.Journal(t, again)
	awaitTrend(t, at, 2)
	if a := at.Want(t, 200, "GET", "/v1/runs?search=say+kept", nil); a.Str("runs.0.run_id") != kept || a.At("runs.1") != nil {
		t.Errorf("search: got %s, want only %s", a.Body, kept)
	}
	after := restored.Client(admin).Want(t, 200, "GET", "/v1/admin/cluster", nil)
	for _, what := range []string{"cluster.cluster_id", "cluster.store_epoch"} {
		if after.Str(what) == before.Str(what) || after.Str(what) == "" {
			t.Errorf("%s is still %q", what, after.Str(what))
		}
	}
	if members, _ := after.At("cluster.members").([]any); len(members) != 1 {
		t.Errorf("members of the restored cluster: %s", after.Body)
	}
	joined := c.AddNode(t, "stk_second")
	joined.Client(tn.Key).Journal(t, kept)
	c.AwaitVoters(t, 2)
}

// awaitTrend waits until a tenant's trends have this number of completed runs.
func awaitTrend(t *testing.T, c *harness.Client, want int64) {
	t.Helper()
	var got int64
	harness.Poll(bound, 20*time.Millisecond, func() bool {
		got = c.Want(t, 200, "GET", "/v1/run-trends", nil).Int("trends.total.completed")
		return got >= want
	})
	if got != want {
		t.Fatalf("completed runs in the trends: got %d, want %d", got, want)
	}
}

// refusedRestore runs a restore that must fail with the given exit code and message, and leave nothing behind.
func refusedRestore(t *testing.T, binary, dir string, code int, words string, args ...string) {
	t.Helper()
	out := harness.Command(t, bound, t.TempDir(), nil, append([]string{binary, "restore", "--data-dir", dir}, args...)...)
	if out.Code != code || !strings.Contains(out.Stderr, words) || !strings.Contains(out.Stderr, "hint: ") || strings.Contains(out.Stderr, "--as") {
		t.Errorf("restore %v: exit code %d, not %d with %q:\n%s", args, out.Code, code, words, out.Stderr)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("restore %v was refused, and %s is there (%v)", args, dir, err)
	}
}

// notStarted checks that a node can't be started on the directory, with or without --init.
func notStarted(t *testing.T, binary, dir string) {
	t.Helper()
	for _, extra := range [][]string{nil, {"--init"}} {
		out := harness.Command(t, bound, t.TempDir(), nil, append([]string{binary, "node", "run", "--data-dir", dir}, extra...)...)
		if out.Code != 2 || !strings.Contains(out.Stderr, "an incomplete restore") {
			t.Errorf("node run %v on a restore that was cut short: exit code %d\n%s", extra, out.Code, out.Stderr)
		}
	}
}

// TestRestore_Refused checks that a refused restore leaves nothing behind, that no node starts on what a killed one
// leaves, and that a repeated restore succeeds after either.
//
// Requirements: N7.
func TestRestore_Refused(t *testing.T) {
	t.Parallel()
	later, old := clustertest.Stamped(t, "3.00.0", clustertest.NewestStoreVersion+1), suite.Binary(t)
	c := harness.NewCluster(t, later, &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	clustertest.AwaitStoreVersions(t, c, 0, clustertest.NewestStoreVersion+1, clustertest.NewestStoreVersion+1)
	dir := t.TempDir()
	file, cut, wrong := filepath.Join(dir, "acme.backup"), filepath.Join(dir, "cut.backup"), filepath.Join(dir, "wrong.key")
	agentos(t, append([]string{"backup", "--out", file}, clustertest.AdminFlags(t, c, 0)...)...)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{cut: whole[:len(whole)/2], wrong: []byte(base64.StdEncoding.EncodeToString(make([]byte, 32)))} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	seal := filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")
	c.Nodes[0].Kill(t)

	restored := c.Restored(t, "stk_new")
	at := restored.DataDir
	refusedRestore(t, old, at, 5, fmt.Sprintf("requires store version %d", clustertest.NewestStoreVersion+1),
		"--from", file, "--seal-key-file", seal)
	refusedRestore(t, later, at, 4, "does not match the backup", "--from", file, "--seal-key-file", wrong)
	refusedRestore(t, later, at, 1, "the file is damaged, truncated", "--from", cut, "--seal-key-file", seal)

	pipe := filepath.Join(dir, "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	p := starter.Launch(t, dir, nil, []string{later, "restore", "--data-dir", at, "--from", pipe, "--seal-key-file", seal})
	w, err := os.OpenFile(pipe, os.O_RDWR, 0) // read-write, so that opening doesn't wait for a reader
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	go func() { _, _ = w.Write(whole[:len(whole)-1]) }() // half of a small backup has no whole chunk to decrypt
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		made, _ := filepath.Glob(filepath.Join(at, "restoring", "store", "st", "*", "*"))
		return len(made) > 0
	}) {
		t.Fatalf("the restore has not begun:\n%s", p.Output())
	}
	p.Signal(t, syscall.SIGKILL)
	p.Wait(t, bound)
	notStarted(t, old, at)
	notStarted(t, later, at)

	restored.Binary = later
	clustertest.Run(t, later, "restore", "--from", file, "--data-dir", at, "--seal-key-file", seal, "--stack-id", "stk_new")
	restored.Launch(t)
	restored.AwaitReady(t)
	restored.Client(tn.Key).Journal(t, kept)
}

// TestRecover_OneOfThree recovers a cluster that has permanently lost most of its voters, with the remaining node.
//
// Requirements: N7.
func TestRecover_OneOfThree(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := tn.Create(t, "/say kept", nil)
	tn.Journal(t, kept)
	c.Equal(t)
	c.AdminKey(t)
	left := c.Nodes[1]
	c.Nodes[0].Kill(t)
	c.Nodes[2].Kill(t)
	left.Kill(t)
	agentos(t, "cluster", "recover", "--data-dir", left.DataDir, "--yes-really")
	left.Launch(t)
	left.AwaitReady(t)
	at := left.Client(tn.Key)
	at.Journal(t, kept)
	again := at.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say again", nil)).Str("run.run_id")
	at.Journal(t, again)
	// The lost nodes can return only as new ones.
	c.Nodes[0].Launch(t)
	if code := c.Nodes[0].Wait(t); code == 0 {
		t.Error("a node that was left behind ended well")
	}
	c.Nodes[0].Wipe(t)
	c.Nodes[0].Launch(t)
	c.Nodes[0].AwaitReady(t)
	c.AwaitVoters(t, 2)
	c.Equal(t)
}
