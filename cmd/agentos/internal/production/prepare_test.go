package production_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/node"
)

var answers = production.Answers{
	Organization: "acme", Names: []string{"api.acme.example"},
	Nodes: map[string]string{"stk_a": "a.acme.example", "stk_b": "127.0.0.1:9000"},
}

func noEnv(string) (string, bool) { return "", false }

// TestPrepare: a node has to accept its settings, and clients its certificate.
//
// Requirements: N7, T7.
func TestPrepare(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "acme")
	made, err := production.Prepare(dir, answers)
	if err != nil || len(made) != 8 {
		t.Fatalf("made %v, %v", made, err)
	}
	for id, want := range map[string][3]string{
		"stk_a": {":8420", "a.acme.example:8422", "127.0.0.1:8425"}, "stk_b": {"127.0.0.1:9000", "127.0.0.1:9002", "127.0.0.1:9005"},
	} {
		config, err := node.Load(node.Sources{File: filepath.Join(dir, id+".yaml"), Env: noEnv})
		if err != nil {
			t.Fatal(err)
		}
		o := config.Options
		if err := o.Validate(); err != nil || o.StackID != id || o.APIListen != want[0] || o.ClusterAdvertise != want[1] || o.MetricsListen != want[2] || len(o.Join) != 2 {
			t.Errorf("%s: %v, %+v", id, err, o)
		}
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "keys/api.crt"), filepath.Join(dir, "keys/api.pem"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	for _, name := range []string{"127.0.0.1", "a.acme.example", "api.acme.example"} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: roots}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestPrepare_again: a second call completes what is missing, and replaces nothing: another seal key would make the data unreadable.
//
// Requirements: N7.
func TestPrepare_again(t *testing.T) {
	dir := t.TempDir()
	for _, missing := range []string{"", "keys/api.crt", "stk_a.yaml"} {
		before, _ := os.ReadFile(filepath.Join(dir, production.SealKey))
		if missing != "" {
			if err := os.Remove(filepath.Join(dir, missing)); err != nil {
				t.Fatal(err)
			}
		}
		made, err := production.Prepare(dir, answers)
		after, _ := os.ReadFile(filepath.Join(dir, production.SealKey))
		if err != nil || missing != "" && (strings.Join(made, " ") != missing || string(before) != string(after)) {
			t.Errorf("without %q it makes %v, %v", missing, made, err)
		}
		if _, err := tls.LoadX509KeyPair(filepath.Join(dir, "keys/api.crt"), filepath.Join(dir, "keys/api.pem")); err != nil {
			t.Error(err)
		}
	}
}

// A user's file is kept, even if its name suits a temporary copy of a generated one.
func TestPrepare_keepsOtherFiles(t *testing.T) {
	dir := t.TempDir()
	draft := filepath.Join(dir, "stk_a.yaml.new")
	if err := os.WriteFile(draft, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := production.Prepare(dir, answers); err != nil {
		t.Fatal(err)
	}

	if got, err := os.ReadFile(draft); string(got) != "mine" {
		t.Errorf("got %q and %v, want the file unchanged", got, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*.tmp")); len(left) > 0 {
		t.Errorf("got the temporary files %v, want none", left)
	}
}

// TestPrepare_gitignore checks a directory that also has a user's files. Git must ignore what the recovery
// from a leak puts there, and the settings of a node that is added later.
func TestPrepare_gitignore(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "README.md"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	fewer := answers
	fewer.Nodes = map[string]string{"stk_a": answers.Nodes["stk_a"]}
	for _, a := range []production.Answers{fewer, answers} {
		_ = os.Remove(filepath.Join(dir, production.JoinSecret)) // it admits only the earlier nodes
		if _, err := production.Prepare(dir, a); err != nil {
			t.Fatal(err)
		}
	}

	rules, err := os.ReadFile(filepath.Join(dir, ".gitignore"))
	for _, want := range []string{"/*.backup", "/data.old", "/stk_a.yaml", "/stk_b.yaml"} {
		if err != nil || strings.Count(string(rules), "\n"+want+"\n") != 1 {
			t.Errorf("got %q and %v, want the rule %s once", rules, err, want)
		}
	}
}

// TestPrepare_refuses names what is wrong in the answers, before it writes anything.
func TestPrepare_refuses(t *testing.T) {
	for want, a := range map[string]production.Answers{
		"organization": {Nodes: answers.Nodes},
		"nodes":        {Organization: "acme"},
		"stk_a":        {Organization: "acme", Nodes: map[string]string{"stk_a": "a:b:c"}},
		"6 apart":      {Organization: "acme", Nodes: map[string]string{"stk_a": "127.0.0.1", "stk_b": "127.0.0.1:8425"}},
		"node id":      {Organization: "acme", Nodes: map[string]string{"a b": "a"}},
		"trust domain": {Organization: "a..b", Nodes: answers.Nodes},
	} {
		dir := filepath.Join(t.TempDir(), "acme")
		if _, err := production.Prepare(dir, a); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", a, err)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%+v is refused, and %s exists", a, dir)
		}
	}
}

// TestPrepare_furtherNode: a node that the answers name later needs another join secret, and the cluster has to know that one. The error has the command.
func TestPrepare_furtherNode(t *testing.T) {
	dir := t.TempDir()
	if _, err := production.Prepare(dir, answers); err != nil {
		t.Fatal(err)
	}
	more := answers
	more.Nodes = maps.Clone(answers.Nodes)
	more.Nodes["stk_z"] = "z.acme.internal"
	if _, err := production.Prepare(dir, more); err == nil || !strings.Contains(err.Error(), "run this command again") {
		t.Errorf("before there is a cluster: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, production.CAFingerprint), []byte("00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := production.Prepare(dir, more); err == nil || !strings.Contains(err.Error(), "agentos cluster secret create --nodes stk_") || !strings.Contains(err.Error(), ",stk_z --out ") {
		t.Errorf("with a cluster: %v", err)
	}
}

// TestRead_asSaved: whatever editors make of a file, the answers in it count, and each that can't be used is named with its line.
func TestRead_asSaved(t *testing.T) {
	const good = "# the cluster\n---\norganization: \"acme\" # ours\nnodes:\n  'stk_a': a.acme.internal\nnames: [agentos]\n"
	for name, text := range map[string]string{
		"plain": good, "BOM": "\ufeff" + good, "Windows": "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n"), "no end": strings.TrimSpace(good),
		"JSON": `{"organization":"acme","nodes":{"stk_a":"a.acme.internal"},"names":["agentos"]}`,
	} {
		file := filepath.Join(t.TempDir(), "acme.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		a, err := production.Read(file)
		if err != nil || a.Organization != "acme" || a.Nodes["stk_a"] != "a.acme.internal" {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}
	file := filepath.Join(t.TempDir(), "bad.yaml")
	text := "\ufeff# ours\r\norganization: Müller\r\nnodes:\r\n  knoten_ä: a\r\n  stk_b: b.münchen.internal\r\nnames:\r\n  - café.internal\r\ndata_dir: daten\r\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := production.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "bad")
	_, err = production.Prepare(dir, a)
	for _, want := range []string{`line 2, organization: invalid organisation name "Müller"`, `line 4, nodes.knoten_ä`, `line 5, nodes.stk_b: "b.münchen.internal"`, `line 7, names[0]: "café.internal"`, "line 8, data_dir", "xn--", "example: acme"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
	if _, err := os.Stat(dir); err == nil {
		t.Errorf("%s exists", dir)
	}
}

// TestDiffering: answers that are changed later change no file, so the files are named that don't fit any more.
func TestDiffering(t *testing.T) {
	dir := t.TempDir()
	if _, err := production.Prepare(dir, answers); err != nil {
		t.Fatal(err)
	}
	elsewhere := answers
	elsewhere.DataDir = "/data"
	for want, a := range map[string]production.Answers{"": answers, "stk_a.yaml stk_b.yaml": elsewhere} {
		if names, err := production.Differing(dir, a); err != nil || strings.Join(names, " ") != want {
			t.Errorf("%v differ, %v; want %q", names, err, want)
		}
	}
}

// TestPrepare_lost: a cluster that exists has its keys, so a missing one isn't replaced by another.
func TestPrepare_lost(t *testing.T) {
	dir := t.TempDir()
	if _, err := production.Prepare(dir, answers); err != nil {
		t.Fatal(err)
	}
	seal := filepath.Join(dir, production.SealKey)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, production.CAFingerprint), []byte("ab"), 0o600), os.Remove(seal)); err != nil {
		t.Fatal(err)
	}
	if _, err := production.Prepare(dir, answers); err == nil || !strings.Contains(err.Error(), "seal.key is missing") {
		t.Errorf("without the seal key: %v", err)
	}
	if _, err := os.Stat(seal); err == nil {
		t.Error("there is another seal key")
	}
}
