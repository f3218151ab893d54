package cluster_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// s3Server adds this suite's helpers to the S3 server of the harness.
type s3Server struct{ *harness.S3 }

func newS3(t *testing.T) *s3Server {
	t.Helper()
	return &s3Server{harness.NewS3(t, &starter)}
}
