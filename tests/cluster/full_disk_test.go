package cluster_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestFullDisk_Deletion frees a full disk in each way that the runbook names, and requires that work goes on.
//
// Requirements: Q3.
func TestFullDisk_Deletion(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 1)
	disk, root := disks[0], c.Admin(t, 0)
	tn, doomed := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	files := clustertest.StoreFiles(t, tn, 3)
	clustertest.StoreFiles(t, doomed, 3)
	fill(t, doomed)
	for range 100 {
		tn.Journal(t, tn.Create(t, "/say done\n"+clustertest.RandomText(200<<10), nil))
	}
	for _, way := range []struct {
		name string
		free func()
	}{
		{"a tenant with unfinished runs is deleted", func() {
			admin := clustertest.AdminFlags(t, c, 0)
			agentos(t, append([]string{"tenants", "disable", doomed.ID}, admin...)...)
			agentos(t, append([]string{"tenants", "delete", doomed.ID, "--yes-really"}, admin...)...)
			if !harness.Poll(bound, 100*time.Millisecond, func() bool {
				return root.Do(t, "GET", "/v1/admin/tenants/"+doomed.ID, nil).Status == 404
			}) {
				t.Fatalf("the tenant isn't deleted:\n%s", c.Nodes[0].Output())
			}
		}},
		{"the node is restarted, and files are deleted", func() {
			c.Nodes[0].Kill(t)
			disk.FillTo(t, clustertest.SmallFloor-2<<20) // the end of the process has freed its reserve
			c.Nodes[0].Launch(t)
			if !harness.Poll(bound, 50*time.Millisecond, func() bool {
				_, err := tn.Try(t.Context(), "GET", "/healthz", nil)
				return err == nil
			}) {
				t.Fatalf("the node doesn't start:\n%s", c.Nodes[0].Output())
			}
			for _, path := range files {
				tn.Want(t, 204, "DELETE", path, nil)
			}
		}},
		{"runs get a retention period", func() {
			root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"run_retention_ms":1000}}`)
		}},
	} {
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			disk.FillTo(t, clustertest.SmallFloor-2<<20) // again, if the previous deletion is still freeing space
			return tn.Do(t, "PUT", "/v1/memory/notes/one", `{"value":1}`).Str("error.details.service") == "disk"
		}) {
			t.Fatalf("before %s: the full disk refuses nothing", way.name)
		}
		way.free()
		clustertest.AwaitCreate(t, tn, 201, way.name)
	}
}

// TestFullDisk_MoveToBucket frees a full disk by connecting a file bucket and moving the files there.
//
// Requirements: Q3.
func TestFullDisk_MoveToBucket(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	server := clustertest.NewS3(t, suite.Binary(t), &starter)
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	files := clustertest.StoredFiles{}
	for range 3 {
		files.Upload(t, 8<<20, tn.Client)
	}

	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		disks[0].FillTo(t, clustertest.SmallFloor-2<<20) // again, if a compaction has freed space
		return tn.Do(t, "PUT", "/v1/memory/notes/one", `{"value":1}`).Str("error.details.service") == "disk"
	}) {
		t.Fatal("got no refusal from the full disk, want one")
	}

	admin := clustertest.AdminFlags(t, c, 0)
	server.UseForFiles(t, server.Endpoint, admin)
	agentos(t, append([]string{"cluster", "file-bucket", "move"}, admin...)...)
	clustertest.AwaitCreate(t, tn, 201, "after the move")
	files.Verify(t, tn.Client)
}

// fillLeaderLast fills all disks without causing a change of leader. A full leader would hand over
// to a follower of which it hasn't heard yet that it is full too.
func fillLeaderLast(t *testing.T, c *harness.Cluster, disks []harness.Disk) {
	t.Helper()
	leader := slices.Index(c.Nodes, c.Leader(t))

	for i, disk := range disks {
		if i == leader {
			continue
		}
		disk.FillTo(t, 0)

		var got string
		want := "Free disk space on " + c.Nodes[i].Name + " is below the minimum"
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			got = string(c.Describe(t, leader).Body)
			return strings.Contains(got, want)
		}) {
			t.Fatalf("got the status %s, want the warning %q", got, want)
		}
	}

	disks[leader].FillTo(t, 0)
}

// TestFullDisk_NoByteLeft lets another program take all space of all three members. Backups and deletions
// must still work.
//
// Requirements: Q3.
func TestFullDisk_NoByteLeft(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 3)
	root := c.Admin(t, 0)
	tn := harness.NewTenant(t, root, nil)
	file := clustertest.StoreFiles(t, tn, 1)[0]
	c.Equal(t)
	fillLeaderLast(t, c, disks)
	clustertest.AwaitCreate(t, tn, 503, "on full disks")
	saved := filepath.Join(t.TempDir(), "full.backup")
	agentos(t, append([]string{"backup", "--out", saved}, clustertest.AdminFlags(t, c, 0)...)...)
	if info, err := os.Stat(saved); err != nil || info.Size() < 4<<20 {
		t.Errorf("the backup lacks the file: %v, %v", info, err)
	}

	// A target works unless it is on the store's own disk.
	for name, target := range map[string]struct{ directory, outcome string }{
		"other": {t.TempDir(), "last_backup.name"},
		"own":   {onSameDisk(t, c.Leader(t).DataDir), "last_failure.reason"},
	} {
		path := "/v1/admin/backup-targets/" + name
		root.Want(t, 201, "PUT", path, harness.JSON(`{"backup_target":{"directory":%q}}`, target.directory))
		var last harness.Answer
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			last = root.Do(t, "GET", path, nil)
			return last.Str("backup_target."+target.outcome) != ""
		}) {
			t.Errorf("the target has no %s: %s", target.outcome, last.Body)
		}
	}
	tn.Want(t, 204, "DELETE", file, nil)
	if status := c.Describe(t, 0); !strings.Contains(string(status.Body), "Free disk space on stk_n2 is below the minimum") {
		t.Errorf("no warning names the full disks: %s", status.Body)
	}
	for _, disk := range disks {
		disk.Clear(t)
	}
	clustertest.AwaitCreate(t, tn, 201, "with space again")
	c.AwaitVoters(t, 3)
	c.Equal(t)
}

// TestFullDisk_Followers fills the disks of both followers. If the leader went on taking uploads, they
// would be left without the space to acknowledge a deletion.
//
// Requirements: Q3.
func TestFullDisk_Followers(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	files := clustertest.StoreFiles(t, tn, 1)
	c.Equal(t)
	leader := c.Leader(t)
	for i, disk := range disks {
		if c.Nodes[i] != leader {
			disk.FillTo(t, clustertest.SmallFloor-32<<20)
		}
	}
	clustertest.AwaitCreate(t, tn, 503, "with two full followers")
	tn.Want(t, 204, "DELETE", files[0], nil)
	for i, disk := range disks {
		if c.Nodes[i] != leader {
			disk.Clear(t)
			break
		}
	}
	clustertest.AwaitCreate(t, tn, 201, "with one full follower")
}

// TestFullDisk_Webhook fills the disk during a delivery. If its success weren't recorded, it would be sent
// again for as long as the disk is full.
//
// Requirements: Q3.
func TestFullDisk_Webhook(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	var received atomic.Int64
	holding, release := context.WithCancel(t.Context())
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		received.Add(1)
		<-holding.Done()
	}))
	defer receiver.Close()
	defer release()
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 1, "--tool-networks=127.0.0.1")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_ends",
		harness.JSON(`{"webhook":{"url":%q,"events":["agentos.run.completed"]}}`, receiver.URL))
	tn.Create(t, "/say done", nil)
	if !harness.Poll(bound, 10*time.Millisecond, func() bool { return received.Load() > 0 }) {
		t.Fatal("no delivery")
	}
	disks[0].FillTo(t, clustertest.SmallFloor/2)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		return tn.Do(t, "PUT", "/v1/memory/notes/one", `{"value":1}`).Str("error.details.service") == "disk"
	}) {
		t.Fatal("the full disk refuses nothing")
	}
	release()
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = tn.Do(t, "GET", "/v1/webhooks/whk_ends/deliveries", nil)
		return strings.Contains(string(last.Body), `"delivered"`)
	}) {
		t.Errorf("after %d requests the delivery isn't recorded: %s", received.Load(), last.Body)
	}
}

// onSameDisk returns a directory that is outside dataDir by its path, but on the same disk.
func onSameDisk(t *testing.T, dataDir string) string {
	t.Helper()
	inside := filepath.Join(dataDir, "elsewhere")
	outside := t.TempDir()

	if err := os.Mkdir(inside, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(inside, outside, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(outside, syscall.MNT_DETACH) })
	return outside
}
