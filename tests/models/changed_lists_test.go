package models_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// changedList is a service whose list changes after its backend was connected, and the automatic model
// that the backend then has; "" stands for none.
type changedList struct {
	kind          string
	before, after []string
	want          string
}

// checkChangedLists connects a backend for each case with one binary, and changes the lists while the
// node is stopped. The node of this build must then serve the wanted models, also after a put.
func checkChangedLists(t *testing.T, binary string, cases map[string]changedList) (tenants map[string]*harness.Tenant) {
	t.Helper()
	c := harness.NewCluster(t, binary, &harness.Starter{}, 1)
	root := c.Admin(t, 0)

	prices := map[string]any{}
	for name := range cases {
		for model, usd := range map[string]float64{"old": 1, "twice": 2, "reserved": 1, "dear": 3} {
			prices[name+"/"+model] = map[string]float64{"input_usd_per_million": usd, "output_usd_per_million": usd}
		}
	}
	root.Want(t, 200, "PUT", "/v1/admin/prices", map[string]any{"prices": map[string]any{
		"default": map[string]float64{"input_usd_per_million": 1, "output_usd_per_million": 1}, "models": prices,
	}})

	tenants = map[string]*harness.Tenant{}
	services := map[string]*retiring{}
	put := func(name string, status int) {
		root.Want(t, status, "PUT", "/v1/admin/backends/"+name, harness.JSON(
			`{"backend":{"kind":%q,"url":%q,"key":"key-of-host"},"tenants":[%q]}`, cases[name].kind, services[name].url, tenants[name].ID))
	}
	for name, list := range cases {
		tenants[name] = harness.NewTenant(t, root, nil)
		services[name] = startRetiring(t, list.before...)
		put(name, 201)
	}
	if _, ok := cases["capped"]; ok {
		root.Want(t, 200, "PUT", "/v1/admin/tiers/premium", `{"tier":{"models":["capped/reserved","named/reserved",
			"own/reserved","ownNamed/reserved"]}}`)
	}

	n := c.Nodes[0]
	n.Stop(t)
	for name, list := range cases {
		services[name].list(list.after...)
	}
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)

	for name, list := range cases {
		restarted := answerOf(t, tenants[name].Client, "tier:fast", "Hello.")
		put(name, 200)
		tested := root.Want(t, 200, "POST", "/v1/admin/backends/"+name+":test", nil).Str("backend_test.model")

		afterPut := answerOf(t, tenants[name].Client, "tier:fast", "Hello.")
		if list.want == "" {
			if advice := "agentos models tier"; !strings.Contains(restarted, advice) || !strings.Contains(afterPut, advice) {
				t.Errorf("%s: got %q, and after a put %q; want refusals that name %q", name, restarted, afterPut, advice)
			}
			continue
		}

		if restarted != list.want || afterPut != list.want || tested != name+"/"+list.want {
			t.Errorf("%s: got %q, after a put %q, and a test of %s; want %s", name, restarted, afterPut, tested, list.want)
		}
	}
	return tenants
}

// TestChangedList checks that a backend keeps its automatic model while that is listed, and that the
// limit on a successor's price outlasts the model's entry in the list.
//
// Requirements: B2.
func TestChangedList(t *testing.T) {
	t.Parallel()
	tenants := checkChangedLists(t, suite.Binary(t), map[string]changedList{
		"kept":     {"openai", []string{"gpt-5-mini"}, []string{"gpt-5.1", "gpt-5-mini"}, "gpt-5-mini"},
		"follows":  {"vllm", []string{"a"}, []string{"llama-guard", "b", "a"}, "b"},
		"capped":   {"openai", []string{"old", "reserved"}, []string{"unpriced", "dear", "reserved", "twice"}, "twice"},
		"dearer":   {"openai", []string{"old"}, []string{"dear"}, ""},
		"unpriced": {"openai", []string{"a"}, []string{"b", "twice"}, ""},
		"named":    {"openai", []string{"old", "reserved"}, []string{"reserved"}, ""},
		"own":      {"vllm", []string{"a"}, []string{"reserved", "dear"}, "dear"},
		"ownNamed": {"vllm", []string{"a"}, []string{"reserved"}, ""},
	})

	for name, want := range map[string]bool{"capped": true, "dearer": false, "unpriced": false, "kept": false} {
		listed := tenants[name].Want(t, 200, "GET", "/v1/models", nil)
		if got := strings.Contains(string(listed.Body), `"replaces":"`+name+"/"); got != want {
			t.Errorf("%s: an exchange is shown: got %t, want %t: %s", name, got, want, listed.Body)
		}
	}
}

// TestChangedList_Upgrade checks that a backend of Preview 8 keeps the model which that release would
// serve, whatever it had stored.
func TestChangedList_Upgrade(t *testing.T) {
	t.Parallel()
	const flash, preview = "gemini-2.5-flash", "gemini-3-flash-preview"

	checkChangedLists(t, harness.ReleasedBinary(t, harness.EighthRelease), map[string]changedList{
		"gemini": {"gemini", []string{flash}, []string{flash, preview}, preview},
		"openai": {"openai", []string{"gpt-4o"}, []string{"gpt-4o", "gpt-5.1"}, "gpt-5.1"},
		"empty":  {"openai", nil, []string{"gpt-5.2", "gpt-4o"}, "gpt-4o"},
	})
}

// TestAutomaticModel_EarlyClaude checks that the oldest models don't win because no list has their shutdown.
func TestAutomaticModel_EarlyClaude(t *testing.T) {
	t.Parallel()
	const sonnet = "claude-sonnet-4-5-20250929"
	s := startScripted(t, "anthropic", func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
		claude(w, "end_turn", claudeText("Fine."))
	}, "claude-2.1", "claude-3-opus-20240229", sonnet)

	if got := s.Root.Want(t, 200, "POST", "/v1/admin/backends/"+s.name+":test", nil).Str("backend_test.model"); got != s.name+"/"+sonnet {
		t.Errorf("got %s, want %s", got, sonnet)
	}
}
