package models_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// A put that names only a key must not send it to the default server of the backend's kind.
func TestPut_newKeyKeepsServer(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	s := vendors.Start(t, "vllm")

	keyFile := filepath.Join(d.Dir, "model.key")
	if err := os.WriteFile(keyFile, []byte(s.Key), 0o600); err != nil {
		t.Fatal(err)
	}

	if out := d.CLI(t, "models", "put", "vllm", "--url", s.URL, "--key-file", keyFile); out.Code != 0 {
		t.Fatalf("the first put: got %+v, want success", out)
	}

	out := d.CLI(t, "models", "put", "vllm", "--key-file", keyFile)
	if out.Code != 0 || !strings.Contains(out.Stdout, s.URL) {
		t.Errorf("a put without a URL: got %+v, want the backend at %s", out, s.URL)
	}
}
