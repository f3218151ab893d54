package models_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestCommand_Credentials connects a server that needs a private CA, a header and a key from a command,
// and that lists a model without a price. The secrets appear nowhere.
//
// Requirements: B2, B5, T6.
func TestCommand_Credentials(t *testing.T) {
	t.Parallel()
	const workspace, unlisted = "wrkspc-7f3a9c01", "claude-sonnet-9-9"
	s := vendors.Start(t, "anthropic")
	s.Add(vendors.Model{ID: unlisted, Context: 200_000, Output: 64_000})
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Anthropic-Workspace-Id") != workspace {
			http.Error(w, "no workspace", http.StatusBadRequest)
			return
		}
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const token = `{"access_token":%q,"expires_in":3600}`
	commands := write("commands.yaml", fmt.Sprintf("corp:\n  command: cat '%s'\n  urls: [%s]\n", write("token", fmt.Sprintf(token, s.Key)), front.URL))
	d := harness.Up(t, suite.Binary(t), "AGENTOS_MODEL_KEY_COMMANDS_FILE="+commands)
	shown := ""
	cli := func(code int, args ...string) string {
		t.Helper()
		out := d.CLI(t, args...)
		if shown += out.Stdout + out.Stderr; out.Code != code {
			t.Fatalf("%v: %+v", args, out)
		}
		return out.Stdout + out.Stderr
	}
	connect := []string{
		"models", "put", "anthropic", "--key-command", "corp", "--header-file", write("headers", "anthropic-workspace-id: "+workspace),
		"--server-ca-file", write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw}))),
	}
	if out := cli(2, append(connect, "--url", s.URL)...); !strings.Contains(out, "allows: "+front.URL) {
		t.Errorf("another server: %s", out)
	}
	warning := "No price is known for anthropic/" + unlisted + "."
	for _, args := range [][]string{append(connect, "--url", front.URL), {"models", "list"}} {
		if out := cli(0, args...); !strings.Contains(strings.Join(strings.Fields(out), " "), warning) {
			t.Errorf("%v doesn't warn of the model without a price: %s", args[:2], out)
		}
	}
	if out := cli(0, "models", "get", "anthropic"); strings.Count(out, "no price") != 1 || !strings.Contains(out, "Anthropic-Workspace-Id") {
		t.Errorf("shown as %s", out)
	}

	s.SetKey("rotated-7c1e55d2")
	write("token", fmt.Sprintf(token, "rotated-7c1e55d2"))
	cli(0, "models", "chat", "--model", "anthropic/"+s.Model, "--text", "hello")

	cli(0, "models", "prices", "--file", write("prices.json", `{"models":{"anthropic/*":{"input_usd_per_million":1,"output_usd_per_million":5}},
		"default":{"input_usd_per_million":10,"output_usd_per_million":30}}`))
	if out := cli(0, "models", "list"); strings.Contains(out, "for anthropic/") {
		t.Errorf("with a price: %s", out)
	}
	cli(0, "models", "get", "anthropic", "--output", "json")
	cli(0, "audit", "list", "--tenant", "platform", "--all", "--output", "json")
	for _, secret := range []string{workspace, s.Key, "rotated-7c1e55d2"} {
		if strings.Contains(shown+d.Log(), secret) {
			t.Errorf("%s was shown or logged", secret)
		}
	}
}
