package models_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// embedded returns the bodies of the embedding requests that a server has got.
func embedded(s *vendors.Server) string {
	var all strings.Builder
	for _, c := range s.Calls() {
		if strings.HasSuffix(c.Path, "/embeddings") {
			all.Write(c.Body)
		}
	}
	return all.String()
}

func awaitEmbedded(t *testing.T, s *vendors.Server, text string) {
	t.Helper()
	if !harness.Poll(30*time.Second, 10*time.Millisecond, func() bool { return strings.Contains(embedded(s), text) }) {
		t.Fatalf("the embedding model got %s, want %q in it", embedded(s), text)
	}
}

// The embedding model gets nothing that a run's ruleset redacts or denies, and gets the rest.
//
// Requirements: B4.
func TestMemory_RunRuleset(t *testing.T) {
	t.Parallel()
	d, s := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral")
	user := harness.NewTenant(t, d.Admin(t), nil)
	user.Root.Want(t, 201, "PUT", "/v1/admin/backends/m", harness.JSON(
		`{"backend":{"kind":"mistral","url":%q,"key":%q},"tenants":[%q]}`, s.URL, s.Key, user.ID))
	// The model passes the second line of its prompt on, as the arguments of its only tool.
	s.Play(func(conversation []vendors.Message, tools []string) vendors.Reply {
		last := conversation[len(conversation)-1]
		if last.Role == "tool" {
			return vendors.Reply{Text: "done"}
		}
		first, arguments, _ := strings.Cut(last.Text, "\n")
		placeholder := regexp.MustCompile(`\[[A-Z_]+_[a-z]+\]`).FindString(first)
		arguments = strings.NewReplacer("$1", placeholder, "~", "").Replace(arguments)
		return vendors.Reply{Calls: []vendors.ToolCall{{Name: tools[0], Arguments: json.RawMessage(arguments)}}}
	})
	user.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_clinic", harness.JSON(`{"ruleset":{"redact":["phone"],"reversible":true,
		"custom":[{"name":"patient","pattern":"PAT-\\d{6}"}],"deny":[{"name":"project","pattern":"ORCHID"}]}}`))
	user.Want(t, 201, "PUT", "/v1/tools/tool.find", harness.JSON(`{"tool":{"kind":"search","description":"Finds."}}`))
	agent := func(id, members string) {
		user.Want(t, 201, "PUT", "/v1/agents/"+id, harness.JSON(`{"agent":{"name":"A","memory_owner":"tenant",%s}}`, members))
	}
	agent("agt_lookup", `"only_tool":"tool.find"`)
	user.Want(t, 201, "PUT", "/v1/tools/tool.lookup", harness.JSON(`{"tool":{"kind":"agent","description":"Finds.",
		"input_schema":{"type":"object","properties":{"query":{"type":"string"}}},"config":{"agent_id":"agt_lookup"}}}`))
	for _, name := range []string{"find", "kv.put", "lookup"} {
		agent("agt_with_"+name, fmt.Sprintf(`"policy_id":"pol_clinic","tool_ids":["tool.%s"]`, name))
	}
	search := func() { user.Want(t, 200, "POST", "/v1/memory/kv:search", `{"query":"anything","mode":"vector"}`) }
	for _, c := range []struct{ tool, prompt, want string }{
		{"kv.put", "\n" + `{"key":"a","value":"denied ORC~HID"}`, ""},
		{"find", "\n" + `{"query":"denied ORC~HID"}`, ""},
		{"find", "PAT-123456\n" + `{"query":"allergies of $1"}`, "allergies of"},
		{"kv.put", "PAT-123456\n" + `{"key":"b","value":{"note":"asthma of $1"}}`, "asthma of"},
		{"kv.put", "Call +493076543210\n" + `{"key":"c","value":"ticket$1"}`, "ticket"}, // no detector finds it there
		{"lookup", "PAT-123456\n" + `{"query":"child of $1"}`, "child of"},
	} {
		if _, err := user.TryJournal(user.Ask(t, "agt_with_"+c.tool, c.prompt), time.Minute); err != nil {
			t.Fatal(err)
		}
		search()
		awaitEmbedded(t, s, c.want)
	}
	// This value has no record of its ruleset, like one that a run of an earlier release has stored.
	user.Want(t, 201, "PUT", "/v1/memory/kv/old", harness.JSON(`{"value":"history of PAT-123456"}`))
	search()
	awaitEmbedded(t, s, "history of")
	if got := regexp.MustCompile(`123456|3076543210|ORCHID`).FindAllString(embedded(s), -1); got != nil {
		t.Errorf("the embedding model got %q, want none of them: %s", got, embedded(s))
	}
	if got := user.Want(t, 200, "GET", "/v1/memory/kv/b", nil).Str("memory.value.note"); got != "asthma of PAT-123456" {
		t.Errorf("got the value %q, want it with the patient's number", got)
	}
}

// Memory goes only to the backends of the tiers, and stays with its model until a tier names another.
func TestMemory_ChoiceOfModel(t *testing.T) {
	t.Parallel()
	d, local, hosted := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral"), vendors.Start(t, "openai")
	cli := commandsOf(t, d)
	dir := t.TempDir()
	load := func(text, want string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "a.md"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cli(want, "memory", "load", "kb", dir)
	}
	setTiers := func(models string) {
		for _, tier := range []string{"fast", "balanced", "premium"} {
			cli("", "models", "tier", tier, models)
		}
	}
	setTiers("builtin/echo-1")
	cli("the built-in model", putArgs(t, "hosted", hosted)...)
	load("first", "the built-in model")

	cli("", putArgs(t, "local", local)...)
	setTiers("local/" + local.Model)
	cli("embedded by local/mistral-embed", putArgs(t, "hosted", hosted)...)
	load("second", "embedded by local/mistral-embed")
	awaitEmbedded(t, local, "second")
	if !harness.Poll(30*time.Second, 10*time.Millisecond, func() bool {
		found := d.Admin(t).Do(t, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":"second","mode":"vector"}`))
		return found.Str("model") == "local/mistral-embed"
	}) {
		t.Fatal("got no vector of local, want one")
	}

	setTiers("hosted/" + hosted.Model)
	load("third", "embedded by local/mistral-embed")
	awaitEmbedded(t, local, "third")
	if got := embedded(hosted); got != "" {
		t.Errorf("hosted got %s, want nothing", got)
	}
	setTiers("hosted/" + hosted.Model + ",hosted/text-embedding-3-small")
	load("fourth", "embedded by hosted/text-embedding-3-small")
}

// commandsOf returns a function that runs a command, which must succeed and print want.
func commandsOf(t *testing.T, d *harness.Deployment) func(want string, args ...string) string {
	return func(want string, args ...string) string {
		t.Helper()
		out := d.CLI(t, args...)
		if out.Code != 0 || !strings.Contains(out.Stdout+out.Stderr, want) {
			t.Errorf("%v: got %+v, want success and %q", args, out, want)
		}
		return out.Stdout + out.Stderr
	}
}

// putArgs returns the command that connects a server.
func putArgs(t *testing.T, name string, s *vendors.Server, flags ...string) []string {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(s.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"models", "put", name, "--kind", s.Service().Name, "--url", s.URL, "--key-file", keyFile}, flags...)
}
