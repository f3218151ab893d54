package clustertest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// S3 adds the helpers for file buckets to the S3 server of the harness.
type S3 struct {
	*harness.S3
	binary string
}

// NewS3 starts an S3 server. Its methods run their commands with binary.
func NewS3(t *testing.T, binary string, starter *harness.Starter) *S3 {
	t.Helper()
	return &S3{harness.NewS3(t, starter), binary}
}

// Fork is harness.S3.Fork with these helpers.
func (s *S3) Fork(t *testing.T) *S3 {
	t.Helper()
	return &S3{s.S3.Fork(t), s.binary}
}

// FileBucketPath is the route of a cluster's file bucket.
const FileBucketPath = "/v1/admin/file-bucket"

// UseForFiles makes s a cluster's file bucket, and returns the folder of its objects.
func (s *S3) UseForFiles(t *testing.T, endpoint string, admin []string) string {
	t.Helper()
	out := Run(t, s.binary, append([]string{
		"cluster", "file-bucket", "put", "--output", "json", "--s3-endpoint", endpoint, "--s3-bucket", s.Bucket,
		"--s3-access-key", s.Access, "--s3-secret-file", s.SecretFile,
	}, admin...)...)
	if strings.Contains(out, "not-to-be-seen") || strings.Contains(out, "seal") {
		t.Errorf("a secret is shown: %s", out)
	}
	return strings.TrimSuffix(harness.Answer{Body: []byte(out)}.Str("file_bucket.folder"), "/")
}

// Pieces returns the names of the objects that hold files.
func (s *S3) Pieces(t *testing.T, folder string) []string {
	t.Helper()
	return slices.DeleteFunc(s.Objects(t, folder), func(name string) bool { return !IsPiece(name) })
}

// IsPiece reports whether an object holds part of a file.
func IsPiece(name string) bool { return name != "heartbeat" && !strings.HasPrefix(name, "marker-") }

// PruneAll is the body of a request that prunes objects of any age.
const PruneAll = `{"older_than_seconds":0}`

// WantEmptied deletes a tenant, and prunes until the folder is empty.
func (s *S3) WantEmptied(t *testing.T, root *harness.Client, tenantID, folder string) {
	t.Helper()
	root.Want(t, 200, "POST", "/v1/admin/tenants/"+tenantID+":disable", "{}")
	root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenantID, nil)
	if !harness.Poll(form.Pick(bound, 5*bound), 200*time.Millisecond, func() bool {
		root.Want(t, 200, "POST", FileBucketPath+":prune", PruneAll)
		return len(s.Pieces(t, folder)) == 0
	}) {
		t.Errorf("the deleted tenant has left %q", s.Pieces(t, folder))
	}
}
