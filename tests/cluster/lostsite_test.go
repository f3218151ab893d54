package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// site is a place with the machines of one cluster in production, as "up --mode prod" prepares them.
type site struct {
	dir   string
	port  int // the first of the first node, whose next ones follow
	nodes map[string]*harness.Process
}

// newSite prepares the machines, with the files that are there already: contents by their names.
func newSite(t *testing.T, port int, kept map[string][]byte) *site {
	t.Helper()
	s := &site{dir: filepath.Join(t.TempDir(), "acme"), port: port, nodes: map[string]*harness.Process{}}
	for name, content := range kept {
		if err := os.MkdirAll(filepath.Dir(s.dir+name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(s.dir+name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	answers := fmt.Sprintf("organization: acme\nnodes: {stk_a: \"127.0.0.1:%d\", stk_b: \"127.0.0.1:%d\"}\nconfig_dir: %s\n", port, port+6, s.dir)
	if err := os.WriteFile(s.dir+".yaml", []byte(answers), 0o600); err != nil {
		t.Fatal(err)
	}
	s.up(t)
	return s
}

func (s *site) up(t *testing.T) {
	t.Helper()
	agentos(t, "up", "--mode", "prod", "--answers", s.dir+".yaml")
}

func (s *site) data(name string) string { return filepath.Join(s.dir, "data-"+name) }

// start starts both nodes.
func (s *site) start(t *testing.T) {
	t.Helper()
	for _, name := range []string{"stk_a", "stk_b"} {
		argv := []string{suite.Binary(t), "node", "run", "--config", filepath.Join(s.dir, name+".yaml"), "--data-dir", s.data(name)}
		s.nodes[name] = starter.Launch(t, s.dir, []string{"AGENTOS_TIMING=fast"}, argv)
	}
}

func (s *site) kill(t *testing.T) {
	t.Helper()
	for _, n := range s.nodes {
		n.Signal(t, syscall.SIGKILL)
		n.Wait(t, time.Minute)
	}
}

// flags are those of a command to the first node, with the first key.
func (s *site) flags() []string {
	return []string{"--api-url", fmt.Sprintf("https://127.0.0.1:%d", s.port+4), "--key-file", s.dir + "/admin.key", "--ca-file", s.dir + "/keys/api.crt"}
}

// awaitMembers waits until both nodes take work.
func (s *site) awaitMembers(t *testing.T) {
	t.Helper()
	for name, n := range s.nodes {
		var out harness.Outcome
		if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
			out = harness.Command(t, time.Minute, s.dir, nil, suite.Binary(t), "admin", "status", "--data-dir", s.data(name))
			return out.Code == 0
		}) {
			t.Fatalf("%s takes no work: %s\n%s", name, out.Stderr, n.Output())
		}
	}
}

// TestRestore_LostSite loses all machines in production, and builds the cluster anew from a backup, the answers and the keys that "up --mode
// prod" says to keep elsewhere. The new machines have another join secret and other certificates, and yet find together without further steps.
//
// Requirements: N7.
func TestRestore_LostSite(t *testing.T) {
	t.Parallel()
	port, err := ports.Free(12)
	if err != nil {
		t.Fatal(err)
	}
	old := newSite(t, port, nil)
	old.start(t)
	if !harness.Poll(time.Minute, 200*time.Millisecond, func() bool {
		return harness.Command(t, time.Minute, old.dir, nil, suite.Binary(t), "up", "--mode", "prod", "--answers", old.dir+".yaml").Code == 0
	}) {
		t.Fatalf("no cluster was created:\n%s", old.nodes["stk_a"].Output())
	}
	old.awaitMembers(t)
	agentos(t, append([]string{"tenants", "create", "tnt_kept"}, old.flags()...)...)
	backup := filepath.Join(t.TempDir(), "acme.backup")
	agentos(t, append([]string{"backup", "--out", backup}, old.flags()...)...)
	kept := map[string][]byte{}
	for _, name := range []string{"/keys/seal.key", "/admin.key"} {
		if kept[name], err = os.ReadFile(old.dir + name); err != nil {
			t.Fatal(err)
		}
	}
	old.kill(t)

	s := newSite(t, port, kept)
	agentos(t, "restore", "--from", backup, "--config", s.dir+"/stk_a.yaml", "--data-dir", s.data("stk_a"))
	s.start(t)
	s.awaitMembers(t)
	if out := agentos(t, append([]string{"tenants", "list"}, s.flags()...)...); !strings.Contains(out, "tnt_kept") {
		t.Errorf("tenants of the new cluster: %s", out)
	}
	out := harness.Command(t, time.Minute, s.dir, nil, suite.Binary(t), "up", "--mode", "prod", "--answers", s.dir+".yaml")
	if out.Code != 5 || !strings.Contains(out.Stderr, "if you restored this cluster, start its nodes") {
		t.Errorf("up, when there is nothing left to do: %+v", out)
	}
}
