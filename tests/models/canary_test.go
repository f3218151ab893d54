package models_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestCanary tries a model as the canary of a tier by command line, and then reads in the audit log
// that policy let the calls pass, and that the node has read a changed key file.
//
// Requirements: B3, T5, T6.
func TestCanary(t *testing.T) {
	t.Parallel()
	d, s := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral")
	cli := func(args ...string) string {
		t.Helper()
		out := d.CLI(t, args...)
		if out.Code != 0 {
			t.Fatalf("%v: %+v", args, out)
		}
		return out.Stdout
	}
	keyFile := filepath.Join(d.Dir, "model.key")
	setKey := func(key string) {
		s.SetKey(key)
		if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setKey("first-key")
	root, user := d.Admin(t), harness.NewTenant(t, d.Admin(t), nil)
	root.Want(t, 201, "PUT", "/v1/admin/backends/next", harness.JSON(
		`{"backend":{"kind":"mistral","url":%q,"key_file":%q},"tenants":[%q]}`, s.URL, keyFile, user.ID))
	canary := "next/" + s.Model
	answers := func(text, want string) {
		t.Helper()
		a := user.Want(t, 200, "POST", "/v1/chat/completions", map[string]any{"model": "tier:fast", "messages": say(text)})
		if got := a.Header.Get("X-AgentOS-Route"); got != want {
			t.Errorf("%s has answered, want %s", got, want)
		}
	}
	cli("models", "tier", "fast", "builtin/echo-1", "--canary", canary, "--percent", "100")
	if out := cli("models", "tier", "fast"); !strings.Contains(out, "canary "+canary+" for 100% by tenant") {
		t.Errorf("listed as %s", out)
	}
	cli("models", "tier", "fast", "builtin/echo-1", "--canary", canary, "--percent", "50", "--by", "agent")
	out := cli("models", "tier", "fast", "builtin/echo-1", "--canary", canary, "--percent", "60")
	if !strings.Contains(out, "for 60% by agent") {
		t.Errorf("without --by, it is set as %s", out)
	}
	cli("models", "tier", "fast", "builtin/echo-1", "--canary", canary, "--percent", "100", "--by", "tenant")
	answers("hello", canary)
	e := user.Want(t, 200, "POST", "/v1/models:explain", harness.JSON(
		`{"request":{"operation":"chat","model_ref":"tier:fast","input":{"messages":[{"role":"user","content":"x"}]}}}`))
	if !strings.Contains(string(e.Body), `"check":"canary","ok":true`) {
		t.Errorf("explained as %s", e.Body)
	}
	user.Want(t, 200, "POST", "/v1/embeddings", map[string]any{"model": "builtin/hash-embed-1", "input": "x"})

	reads := func() int {
		return strings.Count(cli("audit", "list", "--tenant", "platform", "--action", "secret.read", "--lines"), "backend/next")
	}
	setKey("the-second-key")
	answers("write to ann@example.com", canary)
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return reads() >= 3 }) { // the trial, and two keys
		t.Errorf("%d reads of the key file are recorded", reads())
	}
	s.SetKey("a-key-that-the-node-lacks")
	answers("hello", "builtin/echo-1")
	cli("models", "tier", "fast", "--canary", "")
	if out := cli("models", "tier"); strings.Contains(out, "canary") {
		t.Errorf("listed as %s", out)
	}

	if n := reads(); n != 3 {
		t.Errorf("%d reads are recorded after a refused key was read again", n)
	}

	cli("restart", d.Node().StackID)
	passes := make(map[string]int64)
	log := root.Want(t, 200, "GET", "/v1/admin/audit?action=policy.pass&tenant_id="+user.ID, nil)
	for i := range log.At("records").([]any) {
		at := "records." + strconv.Itoa(i)
		passes[log.Str(at+".details.decision")] += max(log.Int(at+".count"), 1)
	}
	if len(passes) != 2 || passes["allowed"] != 3 || passes["redacted"] != 1 {
		t.Errorf("passes %v: %s", passes, log.Body)
	}
}
