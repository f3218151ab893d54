package models_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestCommand connects a model server to a new deployment by command line. The sample agents are then answered by its model. A connection
// that fails stores nothing, and the key is never shown.
//
// Requirements: B2, O1, T6.
func TestCommand(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	s := vendors.Start(t, "mistral")
	good, bad := filepath.Join(d.Dir, "good.key"), filepath.Join(d.Dir, "bad.key")
	for file, key := range map[string]string{good: s.Key, bad: "another-key"} {
		if err := os.WriteFile(file, []byte(key+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := d.CLI(t, "models", "put", "mistral", "--url", s.URL, "--key-file", bad); out.Code == 0 || !strings.Contains(out.Stderr, "key") || strings.Contains(out.Stdout+out.Stderr, "another-key") {
		t.Errorf("a wrong key: %+v", out)
	}
	if out := d.CLI(t, "models", "backends"); strings.Contains(out.Stdout, "mistral") {
		t.Errorf("the failed connection was stored: %s", out.Stdout)
	}
	if out := d.CLI(t, "models", "put", "mistral", "--url", s.URL, "--key-file", good); out.Code != 0 {
		t.Fatalf("%+v", out)
	}
	out := d.CLI(t, "runs", "create", "--agent", "agt_sample_echo_v1", "--text", "good morning", "--watch")
	if out.Code != 0 || !strings.Contains(out.Stdout, "mistral/"+s.Model) || strings.Contains(out.Stdout, "echo:") {
		t.Errorf("a run of a sample agent: %+v", out)
	}
	if out := d.CLI(t, "models", "get", "mistral", "--output", "json"); out.Code != 0 || strings.Contains(out.Stdout, s.Key) {
		t.Errorf("%+v", out)
	}
	if strings.Contains(d.Log(), s.Key) {
		t.Error("the key is in the node's log")
	}
}
