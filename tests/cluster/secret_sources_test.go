package cluster_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestSecrets_Sources starts a node whose seal key is a credential, as under systemd, and has it read again. The audit log names each read.
//
// Requirements: T5, T6.
func TestSecrets_Sources(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	key := filepath.Join(dir, "seal")
	if err := os.WriteFile(key, []byte(strings.Repeat("B", 43)+"=\n"), 0o440); err != nil {
		t.Fatal(err)
	}
	collector := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(collector.Close)
	config := filepath.Join(dir, "node.yaml")
	if err := os.WriteFile(config, []byte("log_level: info\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--config="+config, "--seal-key-file=credential:seal",
		"--postgres-url-file=credential:none", "--otlp-endpoint="+collector.URL, "--otlp-headers-file=command:exit 1")
	reads := func(setting string) int {
		a, err := c.Admin(t, 0).Try(context.Background(), "GET", "/v1/admin/audit?tenant_id=platform&action=secret.read", nil)
		if err != nil || strings.Contains(string(a.Body), "BBBB") {
			t.Fatalf("the audit log: %v %s", err, a.Body)
		}
		return strings.Count(string(a.Body), `"setting/`+setting+`"`)
	}
	for _, setting := range []string{"seal-key-file", "postgres-url-file", "otlp-headers-file"} {
		if !harness.Poll(bound, 50*time.Millisecond, func() bool { return reads(setting) > 0 }) {
			t.Errorf("the audit log doesn't name %s", setting)
		}
	}
	before := reads("seal-key-file")
	c.Nodes[0].Signal(t, syscall.SIGHUP)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return reads("seal-key-file") > before }) {
		t.Errorf("the seal key isn't read again:\n%s", c.Nodes[0].Output())
	}
	if err := os.WriteFile(config, []byte("log_level: loud\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].Signal(t, syscall.SIGHUP)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(c.Nodes[0].Output(), `"msg":"failed to reload settings`) }) {
		t.Errorf("the log doesn't say that the settings are wrong:\n%s", c.Nodes[0].Output())
	}
}
