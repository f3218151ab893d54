package cluster_test

import (
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/s3server"
)

// A recovered cluster may be a copy of one that still runs, so it deletes nothing until it is told to.
func TestFileBucket_Recovered(t *testing.T) {
	keepsObjectsAfter(t, func(dir string) { agentos(t, "cluster", "recover", "--data-dir", dir, "--yes-really") })
}

func TestFileBucket_Copied(t *testing.T) {
	keepsObjectsAfter(t, func(dir string) {
		script := `cp -a "$0" "$0.copy" && rm -r "$0" && mv "$0.copy" "$0"`
		if out, err := exec.Command("sh", "-c", script, dir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	})
}

// keepsObjectsAfter checks that a change of the data directory suspends deletions until the next put,
// and that a restart neither resumes nor suspends them.
func keepsObjectsAfter(t *testing.T, change func(dir string)) {
	t.Parallel()
	var objects s3server.Bucket
	server := httptest.NewServer(&objects)
	defer server.Close()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	at, tn := c.Nodes[0], harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Root.Want(t, 201, "PUT", fileBucketPath, s3server.Settings(server.URL))
	path := "/v1/files/" + tn.Want(t, 201, "POST", "/v1/files?name=a.txt", "text").Str("file.file_id")
	at.Kill(t)
	change(at.DataDir)
	at.Launch(t)
	at.AwaitReady(t)
	at.Kill(t)
	const reason = "since the cluster was recovered, or this data directory was copied"
	at.Launch(t)
	at.AwaitReady(t)
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(at.Output(), reason) }) {
		t.Fatal("deletions aren't suspended")
	}
	at.Client(tn.Key).Want(t, 200, "GET", path+"/content", nil)
	at.Client(tn.Key).Want(t, 204, "DELETE", path, nil)
	deleted := func() bool { return len(objects.Objects()) == 0 }
	if harness.Poll(time.Second, 20*time.Millisecond, deleted) {
		t.Fatal("the object was deleted")
	}
	c.Admin(t, 0).Want(t, 200, "PUT", fileBucketPath, s3server.Settings(server.URL))
	if !harness.Poll(bound, 20*time.Millisecond, deleted) {
		t.Error("the object stays")
	}
	if !form.Long() { // the probation after a restart takes 30 s
		return
	}
	at.Kill(t)
	at.Launch(t)
	at.AwaitReady(t)
	path = "/v1/files/" + at.Client(tn.Key).Want(t, 201, "POST", "/v1/files?name=b.txt", "more").Str("file.file_id")
	at.Client(tn.Key).Want(t, 204, "DELETE", path, nil)
	if !harness.Poll(bound, 20*time.Millisecond, deleted) {
		t.Error("the object stays after a restart")
	}
}

// A disk image has its original's inodes and machine id. Only the bucket shows that the original has run on.
func TestFileBucket_DiskImage(t *testing.T) {
	t.Parallel()
	var objects s3server.Bucket
	server := httptest.NewServer(&objects)
	defer server.Close()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	at, tn := c.Nodes[0], harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Root.Want(t, 201, "PUT", fileBucketPath, s3server.Settings(server.URL))
	path := "/v1/files/" + tn.Want(t, 201, "POST", "/v1/files?name=a.txt", "text").Str("file.file_id")
	restartAfter := func(script string) {
		at.Kill(t)
		if out, err := exec.Command("sh", "-ec", script, at.DataDir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		at.Launch(t)
		at.AwaitReady(t)
	}
	restartAfter(`cp -a "$0" "$0.image"; rm "$0.image/location.json"`)
	c.Admin(t, 0).Want(t, 200, "PUT", fileBucketPath, s3server.Settings(server.URL)) // which writes a heartbeat

	restartAfter(`mv "$0" "$0.original"; mv "$0.image" "$0"`)
	at.Client(tn.Key).Want(t, 204, "DELETE", path, nil)
	noticed := func() bool { return strings.Contains(at.Output(), "a copy of this cluster has used the bucket") }
	if !harness.Poll(bound, 20*time.Millisecond, noticed) {
		t.Error("the image isn't recognised")
	}

	restartAfter(`rm -r "$0"; mv "$0.original" "$0"`)
	at.Client(tn.Key).Want(t, 200, "GET", path+"/content", nil)
}
