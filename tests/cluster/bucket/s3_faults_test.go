package bucket_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// faultyS3 is a node on a machine of its own, with one file in a bucket.
type faultyS3 struct {
	*harness.S3
	c      *harness.Cluster
	tenant *harness.Tenant
	files  clustertest.StoredFiles
}

// TestFileBucket_Faults injects what real services and their proxies do.
//
// Requirements: N7.
func TestFileBucket_Faults(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 8*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 0)
	server := clustertest.NewS3(t, suite.Binary(t), &starter)
	tokens := server.S3.Fork(t)
	tokens.SetFault(harness.S3Keys(server.Access, time.Hour))
	for name, value := range map[string]string{
		"AWS_WEB_IDENTITY_TOKEN_FILE": server.SecretFile, "AWS_ROLE_ARN": "files", "AWS_ENDPOINT_URL_STS": tokens.Endpoint,
	} {
		if err := os.Setenv(name, value); err != nil { // this process runs no other test
			t.Fatal(err)
		}
	}
	for name, test := range map[string]func(*faultyS3, *testing.T){
		"error page": (*faultyS3).errorPage, "throttling": (*faultyS3).throttling, "hang": (*faultyS3).hang,
		"token service": func(s *faultyS3, t *testing.T) { s.tokenService(t, tokens) },
	} {
		machine := network.AddHost(t)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &faultyS3{S3: server.S3.Fork(t), c: harness.NewOrganization(t, suite.Binary(t), &starter, "acme"), files: clustertest.StoredFiles{}}
			s.c.AddNodeOn(t, machine, "stk_n1")
			s.must(t, append([]string{"cluster", "file-bucket", "put"}, s.Flags("--s3-")...)...)
			s.tenant = harness.NewTenant(t, s.c.Admin(t, 0), nil)
			s.files.Upload(t, 600_000, s.tenant.Client)
			test(s, t)
		})
	}
}

func (s *faultyS3) run(t *testing.T, args ...string) harness.Outcome {
	t.Helper()
	argv := append(append([]string{suite.Binary(t)}, args...), clustertest.AdminFlags(t, s.c, 0)...)
	return s.c.Nodes[0].Machine.Run(t, 2*bound, t.TempDir(), nil, argv...)
}

func (s *faultyS3) must(t *testing.T, args ...string) {
	t.Helper()
	if out := s.run(t, args...); out.Code != 0 {
		t.Fatalf("agentos %v: got exit code %d, want 0\n%s", args, out.Code, out.Stderr)
	}
}

func (s *faultyS3) errorPage(t *testing.T) {
	for status, page := range map[int]string{404: "404 page not found", 200: "<html><body>Sign in</body></html>"} {
		s.SetFault(harness.S3Page(status, page))
		for fileID := range s.files {
			if a := s.tenant.Do(t, "GET", "/v1/files/"+fileID+"/content", nil); a.Status != 503 {
				t.Errorf("a download behind a page with status %d: got %d %s, want 503", status, a.Status, a.Body)
			}
		}
		if a := s.tenant.Do(t, "POST", "/v1/files?name=a.txt", "text"); a.Status != 503 {
			t.Errorf("an upload behind a page with status %d: got %d, want 503", status, a.Status)
		}
	}
	s.SetFault(harness.S3Page(404, "404 page not found").Times(2))
	s.must(t, "backup", "--out", filepath.Join(t.TempDir(), "acme.backup"))
	s.files.Verify(t, s.tenant.Client)
}

func (s *faultyS3) throttling(t *testing.T) {
	s.files.Upload(t, 16<<20, s.tenant.Client) // so that the backup has two parts
	began := sync.OnceValue(time.Now)
	var refused atomic.Int64
	s.SetFault(harness.S3Error(503, "SlowDown").When(func(r *http.Request) bool {
		backup := strings.Contains(r.URL.Path, "/offsite/") && r.Method == "PUT" && r.ContentLength > 100_000
		return backup && time.Since(began()) < 5*time.Second && refused.Add(1) > 0
	}))
	s.run(t, append([]string{"backup", "targets", "put", "offsite", "--s3-prefix", "offsite/"}, s.Flags("--s3-")...)...)
	root := s.c.Admin(t, 0)
	var a harness.Answer
	harness.Poll(bound, 100*time.Millisecond, func() bool {
		a = root.Want(t, 200, "GET", "/v1/admin/backup-targets/offsite", nil)
		return a.At("backup_target.last_backup") != nil || a.At("backup_target.last_failure") != nil
	})
	if a.At("backup_target.last_backup") == nil || a.At("backup_target.last_failure") != nil || refused.Load() == 0 {
		t.Errorf("got %s after %d refusals, want a backup at the first attempt", a.Body, refused.Load())
	}
}

func (s *faultyS3) hang(t *testing.T) {
	s.SetFault(harness.S3Hang().Times(1).When(func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "0") }))
	before := len(s.Log())
	s.files.Verify(t, s.tenant.Client)
	connections := map[string]bool{}
	for _, r := range s.Log()[before:] {
		if strings.HasSuffix(r.Path, "0") { // the first piece
			connections[r.From] = true
		}
	}
	if len(connections) < 2 {
		t.Errorf("got %v, want the first piece on two connections", s.Log()[before:])
	}
}

// The long form reads for more than a minute, to notice a client that is replaced by the clock.
func (s *faultyS3) tokenService(t *testing.T, tokens *harness.S3) {
	s.must(t, "cluster", "file-bucket", "put", "--s3-endpoint", s.Endpoint, "--s3-bucket", s.Bucket, "--s3-credentials", "web_identity")
	s.files.Verify(t, s.tenant.Client)
	tokens.SetFault(harness.S3Page(503, "down"))
	before := tokens.Requests.Load()
	harness.Poll(form.Pick(time.Second, 70*time.Second), 200*time.Millisecond, func() bool {
		s.files.Verify(t, s.tenant.Client)
		return false
	})
	if n := tokens.Requests.Load() - before; n != 0 {
		t.Errorf("got %d more requests for keys, want 0", n)
	}
}
