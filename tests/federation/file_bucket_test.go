package federation_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/harness"
)

// Files go from the origin's bucket to the executor's, and are deleted there with their run. While either
// is down, the run waits, and others pass it.
func TestFiles_Buckets(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.limitFiles(t, fileQuota)
	var buckets [2]s3server.Bucket
	for i, root := range []*harness.Client{c.here.Root, c.there.Root} {
		server := httptest.NewServer(&buckets[i])
		defer server.Close()
		root.Want(t, 201, "PUT", "/v1/admin/file-bucket", s3server.Settings(server.URL))
	}
	text := upload(t, c.here.Client, "notes.txt", []byte("Two lamps."))
	for i, cluster := range []*harness.Cluster{c.acme, c.globex} {
		buckets[i].Down.Store(true)
		body := harness.JSON(`{"input":%s}`, withFiles("What is it?", text))
		runID := c.here.Want(t, 201, "POST", "/v1/agents/"+c.there.Agent+"/runs", body).Str("run.run_id")
		failed := func() bool { return strings.Contains(cluster.Nodes[0].Output(), "file bucket request failed") }
		if !harness.Poll(bound, 20*time.Millisecond, failed) {
			t.Fatal("the bucket isn't used")
		}
		wantText(t, c.finish(t, c.there.Agent, withFiles("/say no file")), "no file")
		buckets[i].Down.Store(false)
		wantText(t, await(t, c.here.Client, runID, final), "Two lamps.")
	}
	for _, test := range []func(*testing.T, *couple){filesDelivered, filesSentAgain, filesProtocol, filesRedacted} {
		test(t, c)
	}
	c.wantNoFiles(t)
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		c.there.Root.Want(t, 200, "POST", "/v1/admin/file-bucket:prune", `{"older_than_seconds":0}`)
		return len(buckets[1].Objects()) == 0
	}) {
		t.Errorf("the executor has kept %d objects", len(buckets[1].Objects()))
	}
}
