package bucket_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// bucketCase is a cluster of one machine with a bucket and one file, and a spare machine.
type bucketCase struct {
	*testing.T
	s3                     *clustertest.S3
	at                     *harness.Node
	spare                  *harness.Host
	tn                     *harness.Tenant
	adminKey, folder, file string
}

func TestFileBucket_Cases(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 0)
	server := clustertest.NewS3(t, suite.Binary(t), &starter)
	for name, test := range map[string]func(*bucketCase){
		"image": (*bucketCase).image, "recovered": (*bucketCase).recovered, "versioned": (*bucketCase).versioned,
		"abandon": (*bucketCase).abandon, "round trips": (*bucketCase).roundTrips, "hung object": (*bucketCase).hungObject,
	} {
		own, spare := &harness.Network{Hosts: []*harness.Host{network.AddHost(t)}}, network.AddHost(t)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.NewClusterOn(t, suite.Binary(t), &starter, own)
			x := &bucketCase{T: t, s3: server.Fork(t), at: c.Nodes[0], spare: spare, adminKey: c.AdminKey(t)}
			x.tn = harness.NewTenant(t, c.Admin(t, 0), nil)
			x.s3.SetFault(harness.S3Error(403, "AccessDenied").When(func(r *http.Request) bool {
				return r.URL.Query().Has("prefix") // nothing needs a listing
			}))
			x.put()
			x.folder = x.tn.Root.Want(t, 200, "GET", clustertest.FileBucketPath, nil).Str("file_bucket.folder")
			x.file = "/v1/files/" + x.tn.Want(t, 201, "POST", "/v1/files?name=a.txt", "text").Str("file.file_id")
			test(x)
		})
	}
}

// command runs a subcommand of file-bucket, and checks its exit code.
func (x *bucketCase) command(code int, args ...string) string {
	x.Helper()
	argv := append([]string{x.at.Binary, "cluster", "file-bucket"}, args...)
	out := x.at.Machine.Run(x, bound, x.TempDir(), nil, append(argv, clustertest.AdminFlagsOf(x.T, x.at, x.adminKey)...)...)
	if out.Code != code {
		x.Fatalf("%v: got exit code %d, want %d: %s", args, out.Code, code, out.Stderr)
	}
	return out.Stdout
}

func (x *bucketCase) put(args ...string) {
	x.Helper()
	x.command(0, append(append([]string{"put"}, x.s3.Flags("--s3-")...), args...)...)
}

func (x *bucketCase) start(n *harness.Node) {
	n.Launch(x)
	n.AwaitReady(x)
}

func (x *bucketCase) emptied() bool { return len(x.s3.Pieces(x.T, x.folder)) == 0 }

func (x *bucketCase) awaitMetric(n *harness.Node, line string) {
	x.Helper()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return n.Shows(x, "", "agentos_file_bucket_"+line) }) {
		x.Fatalf("the metrics lack %s:\n%s", line, n.Output())
	}
}

// The image of a stopped node destroys nothing, and its original notices it.
func (x *bucketCase) image() {
	x.at.Stop(x)
	image := x.at.CloneOn(x, x.spare)
	_ = os.Remove(filepath.Join(image.DataDir, "location.json")) // earlier releases recognise a copy by it
	x.spare.Block(x.at.Machine)                                  // they share only the bucket
	x.start(image)
	image.Client(x.tn.Key).Want(x, 204, "DELETE", x.file, nil)
	if harness.Poll(50*time.Second, time.Second, x.emptied) {
		x.Fatal("the image has removed its original's objects")
	}
	x.awaitMetric(image, "reclaimable_bytes 4")
	x.wantSuspendedUntilPut(image)
}

func (x *bucketCase) recovered() {
	x.at.Kill(x)
	agentos(x.T, "cluster", "recover", "--data-dir", x.at.DataDir, "--yes-really")
	x.wantSuspendedUntilPut()
}

func (x *bucketCase) wantSuspendedUntilPut(copies ...*harness.Node) {
	x.start(x.at)
	x.awaitMetric(x.at, "removal_suspended 1")
	for _, n := range append(copies, x.at) {
		n.Kill(x)
	}
	x.start(x.at)
	x.at.Client(x.tn.Key).Want(x, 200, "GET", x.file+"/content", nil)
	x.at.Client(x.tn.Key).Want(x, 204, "DELETE", x.file, nil)
	x.command(5, "prune", "--older-than", "0s")
	if out := x.command(0, "get"); !strings.Contains(out, "suspended") || x.emptied() {
		x.Errorf("want a suspension and one object, got %q and:\n%s", x.s3.Pieces(x.T, x.folder), out)
	}
	x.put("--grace-period", "1s")
	if !harness.Poll(bound, 100*time.Millisecond, x.emptied) {
		x.Errorf("the object outlasts its grace period:\n%s", x.command(0, "get"))
	}
}

// No object gets a second version, and a tenant's deletion doesn't need the bucket.
func (x *bucketCase) versioned() {
	x.put()
	written := map[string]bool{}
	for _, r := range x.s3.Log() {
		if r.Method == "PUT" && written[r.Path] {
			x.Errorf("got %+v, want no rewrite", r)
		}
		written[r.Path] = written[r.Path] || r.Method == "PUT"
	}
	x.s3.SetFault(harness.S3Error(403, "AccessDenied").When(func(r *http.Request) bool { return r.Method != "GET" }))
	x.at.Kill(x)
	x.start(x.at)
	deleteTenantFully(x.T, x.at.Client(x.adminKey), x.tn.ID)
}

func deleteTenantFully(t *testing.T, root *harness.Client, tenantID string) {
	t.Helper()
	root.Want(t, 200, "POST", "/v1/admin/tenants/"+tenantID+":disable", "{}")
	a := root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenantID, nil)
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		a = root.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil)
		return strings.Contains(string(a.Body), `"deleted_at":"`)
	}) {
		t.Fatalf("the deletion doesn't end: %s", a.Body)
	}
}

// A bucket that is gone can be given up, but not with files that a tenant still lists.
func (x *bucketCase) abandon() {
	x.s3.SetFault(harness.S3Error(404, "NoSuchBucket"))
	x.tn.Want(x, 503, "POST", "/v1/files?name=b.txt", "text")
	x.tn.Root.Want(x, 409, "DELETE", clustertest.FileBucketPath+"?abandon=true", nil)
	x.tn.Want(x, 204, "DELETE", x.file, nil)
	x.command(5, "delete")
	x.command(0, "delete", "--abandon")
	x.tn.Want(x, 201, "POST", "/v1/files?name=b.txt", "text")
	x.s3.SetFault(nil)
	x.put()
	x.command(0, "move")
	x.command(0, "prune", "--older-than", "0s")
}

// The proxy forwards pieces in groups of four, so 16 MiB pass only if they need at most 16 round trips.
func (x *bucketCase) roundTrips() {
	var mu sync.Mutex
	arrived, full := map[string]chan struct{}{}, make(chan struct{})
	x.s3.SetFault(func(_ http.ResponseWriter, r *http.Request) bool {
		if !clustertest.IsPiece(filepath.Base(r.URL.Path)) {
			return false
		}
		mu.Lock()
		group := arrived[r.Method+r.URL.Path]
		if group == nil { // not a retry
			group, arrived[r.Method+r.URL.Path] = full, full
			if len(arrived)%4 == 0 {
				close(full)
				full = make(chan struct{})
			}
		}
		mu.Unlock()
		select {
		case <-group:
		case <-x.Context().Done():
		}
		return false
	})
	a := x.tn.Want(x, 201, "POST", "/v1/files?name=scan", clustertest.RandomBytes(16<<20), "Content-Type", "-")
	x.tn.Want(x, 200, "GET", "/v1/files/"+a.Str("file.file_id")+"/content", nil)
}

// An object whose every request hangs fails no other file.
func (x *bucketCase) hungObject() {
	name := x.s3.Pieces(x.T, x.folder)[0]
	x.s3.SetFault(harness.S3Hang().When(func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, name) }))
	x.tn.Want(x, 503, "GET", x.file+"/content", nil)
	x.tn.Want(x, 201, "POST", "/v1/files?name=b.txt", "text")
}
