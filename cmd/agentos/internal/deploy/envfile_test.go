package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/node"
)

// TestKeepBasePort removes deployments with different ports one after another: the environment file has the last one, a port that a
// person has set stays, and nothing else in the file changes.
func TestKeepBasePort(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".agentos.env")
	if err := keepBasePort(name, 9420); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name); !os.IsNotExist(err) {
		t.Errorf("a file was made: %v", err)
	}
	if err := writeEnvFile(name); err != nil {
		t.Fatal(err)
	}
	was, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	keep := func(port int, want string) string {
		t.Helper()
		if err := keepBasePort(name, port); err != nil {
			t.Fatal(err)
		}
		vars, err := node.ReadEnvFile(name)
		if err != nil || vars["AGENTOS_BASE_PORT"] != want {
			t.Errorf("after %d, the port is %q, want %q; %v", port, vars["AGENTOS_BASE_PORT"], want, err)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	keep(9420, "9420")
	if text := keep(9520, "9520"); !strings.HasPrefix(text, string(was)) || strings.Count(text, "\n") != strings.Count(string(was), "\n")+3 {
		t.Errorf("the file is\n%s", text)
	}
	if text := keep(8420, ""); text != string(was) {
		t.Errorf("the usual port leaves something behind:\n%s", text)
	}
	if err := os.WriteFile(name, append([]byte("AGENTOS_BASE_PORT=7000\n"), was...), 0o600); err != nil {
		t.Fatal(err)
	}
	keep(9420, "7000")
	for _, saved := range []string{"\ufeffAGENTOS_BASE_PORT=7000\r\n", "A=1\rexport AGENTOS_BASE_PORT = 7000\r", "\xff\xfeA\x00=\x001\x00"} {
		if err := os.WriteFile(name, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		want := "7000"
		if !strings.Contains(saved, want) {
			want = "9420"
		}
		keep(9420, want)
	}
}
