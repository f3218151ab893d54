package onenode_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestConnect_TwoCommands goes from a new deployment to an agent that a real model answers, as the README shows it, and through what an
// operator does with model servers afterwards.
//
// Requirements: B2, V1.
func TestConnect_TwoCommands(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	server := vendors.Start(t, "openai")
	file := func(name, text string) string {
		name = filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(name, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	keyFile, wrong := file("openai.key", server.Key), file("wrong.key", "nonsense")
	cli := func(code int, want string, args ...string) {
		t.Helper()
		out := d.CLI(t, args...)
		if out.Code != code || !strings.Contains(out.Stdout+out.Stderr, want) {
			t.Errorf("%v: exit code %d, want %d and %q\n%s\n%s", args, out.Code, code, want, out.Stdout, out.Stderr)
		}
		if strings.Contains(out.Stdout+out.Stderr, server.Key) {
			t.Errorf("%v shows the key", args)
		}
	}
	cli(0, "serves fast, balanced, premium", "models", "put", "openai", "--url", server.URL, "--key-file", keyFile)
	cli(0, "ok by openai/", "runs", "create", "--agent", "agt_sample_echo_v1", "--text", "/tools", "--watch")

	cli(0, "", "validate") // which the connected model must not answer
	cli(0, "the model is healthy", "models", "test", "openai", "--model", server.Model)
	cli(0, "doesn't list model openai/gpt-40", "models", "tier", "fast", "openai/gpt-40, openai/"+server.Model)
	cli(0, server.Model, "models", "tier", "fast", "openai/"+server.Model)
	cli(0, "openai/"+server.Model, "models", "chat", "--text", "hello")
	cli(2, "rejected the API key", "models", "put", "other", "--url", server.URL, "--key-file", wrong)
	cli(3, "", "models", "get", "other")
	d.Kill(t)
	d.Up(t)
	cli(0, "openai/"+server.Model, "models", "chat", "--text", "hello")
	cli(5, "the tier fast", "models", "delete", "openai")
	cli(0, "", "models", "tier", "fast", "--automatic")
	cli(0, "disconnected openai", "models", "delete", "openai")
	cli(3, "", "models", "get", "openai")
}
