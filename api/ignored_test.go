package api_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/tenancy"
)

// A member that means nothing is ignored, and the answer says so, at each depth and also in an error. What an answer holds can be sent
// back without a word.
//
// Requirements: Q1.
func TestServer_IgnoredFields(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "/v1/agents/agt_a/runs", `{"input":{"text":"/say x","txet":"y"},"context":{"sesion_id":"s"},"run_options":{"max_step":3}}`, "input.txet, context.sesion_id, run_options.max_step"},
		{"POST", "/v1/agents/agt_a/runs", `{"input":{"type":"text","text":"/say x"},"context":{"session_id":"s","labels":{"any":"x"},"metadata":{"a":{"b":1}}},"run_options":{"max_steps":3,"dry_run":true,"priority":"low"},"tooling":{"tool_allowlist":[]}}`, ""},
		{"POST", "/v1/agents/agt_a/runs", `{"inptu":{}}`, "inptu"},
		{"PUT", "/v1/agents/agt_b", `{"agent":{"Name":"b","run_defaults":{"max_step":1}}}`, "agent.Name, agent.run_defaults.max_step"},
		{"PUT", "/v1/tools/tool.b", `{"tool":{"kind":"http","config":{"url":"https://example.com/"},"input_schema":{"type":"object","x-own":1}}}`, ""},
		{"PUT", "/v1/tools/tool.b", `{"tool":{"kind":"http","config":{"url":"https://example.com/"},"a\r\nSet-Cookie: b":1}}`, "?"},
		{"PUT", "/v1/federation/routes/rte_b", `{"route":{"match":{"agent_id":"agt_a"},"targets":[{"local":true,"wieght":1}]}}`, "route.targets[0].wieght"},
		{"POST", "/v1/chat/completions", `{"model":"tier:fast","messages":[{"role":"user","content":"x"}],"temprature":1,"user":"u"}`, "temprature, user"},
		{"POST", "/v1/embeddings", `{"model":"builtin/embed-1","input":"x","dimension":8}`, "dimension"},
		{"POST", "/v1/models:invoke", `{"request":{"operation":"chat","model_ref":"tier:fast","input":{"message":[],"messages":[{"role":"user","content":"x"}]}}}`, "request.input.message"},
		{"POST", "/v1/agents/agt_a/runs", `{"input":{"text":"/say x"}` + manyUnknown(40) + `}`, "u0, u1, u2, u3, u4, u5, u6, u7, u8, u9"},
	} {
		a := w.do(request{method: c.method, path: c.path, key: admin, body: c.body})
		if got := a.Header.Get("X-Agentos-Ignored-Fields"); got != c.want {
			t.Errorf("%s %s: %d says %q, want %q", c.path, c.body, a.StatusCode, got, c.want)
		}
		if c.method != "PUT" {
			continue
		}
		again := w.do(request{method: c.method, path: c.path, key: admin, body: string(a.raw)})
		if got := again.Header.Values("X-Agentos-Ignored-Fields"); again.StatusCode != 200 || len(got) > 0 {
			t.Errorf("%s: sent back, its answer gets %d and %q", c.path, again.StatusCode, got)
		}
	}
}

// The config of a tool is stored as it was sent, so a misspelt member of it has no effect until somebody notices. A secret under
// such a name signs nothing.
//
// Requirements: Q1.
func TestServer_IgnoredConfig(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	for config, want := range map[string]string{
		`{"url":"https://example.com/","timeout":5,"signing_secert":"s"}`:                                "tool.config.timeout, tool.config.signing_secert",
		`{"url":"https://example.com/","timeout_ms":5,"signing_secret":"s","headers":{"X-Any":"value"}}`: "",
	} {
		a := w.do(request{method: "PUT", path: "/v1/tools/tool.b", key: admin, body: `{"tool":{"kind":"http","config":` + config + `}}`})
		if got := a.Header.Get("X-Agentos-Ignored-Fields"); a.StatusCode/100 != 2 || got != want {
			t.Errorf("%s: %d names %q, want %q", config, a.StatusCode, got, want)
		}
	}
}

// A credential under a misspelt name would be shown to everybody who may read the tool.
func TestServer_MisspeltSecret(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	w.want(201, request{method: "PUT", path: "/v1/tools/tool.b", key: admin, body: `{"tool":{"kind":"http","config":{
		"url":"https://example.com/","header":{"Authorization":"s3cret"},"signing_secert":"s3cret","note":"kept"}}}`})

	got := string(w.want(200, request{method: "GET", path: "/v1/tools/tool.b", key: admin}).raw)
	if strings.Contains(got, "s3cret") || !strings.Contains(got, `"note":"kept"`) {
		t.Errorf("got %s, want the note and no secret", got)
	}
}

// manyUnknown returns n members that no body has.
func manyUnknown(n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(`,"u` + string(rune('0'+i%10)) + strings.Repeat("x", i/10) + `":1`)
	}
	return b.String()
}

// An agent may be stored before what it names exists, but whoever stores it is told, and a run without some of its tools says which and
// why.
//
// Requirements: A1.
func TestAgents_Warnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		client := w.serve(false)
		admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
		user, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		for body, want := range map[string][]string{
			`{"tool_ids":["tool.echo"],"model_ref":"tier:fast","policy_id":"pol_default"}`: nil,
			`{"tool_ids":["tool.echo","tool.gone"]}`:                                       {"tool.gone"},
			`{"model_ref":"openai/gpt-x"}`:                                                 {"openai/gpt-x"},
			`{"policy_id":"pol_gone"}`:                                                     {"pol_gone"},
		} {
			a := w.do(request{method: "PUT", path: "/v1/agents/agt_w", key: admin, body: `{"agent":` + body + `}`})
			said, _ := a.body["warnings"].([]any)
			if a.StatusCode/100 != 2 || len(said) != len(want) {
				t.Errorf("%s: %d warns of %q, want %q", body, a.StatusCode, said, want)
				continue
			}
			for i := range want {
				if text, _ := said[i].(string); !strings.Contains(text, want[i]) {
					t.Errorf("%s: warns of %q, want %q", body, said[i], want[i])
				}
			}
		}
		w.want(200, request{method: "PUT", path: "/v1/agents/agt_w", key: admin, body: `{"agent":{"tool_ids":["tool.echo","tool.gone"]}}`})
		run := w.want(201, request{
			method: "POST", path: "/v1/agents/agt_w/runs", key: user,
			body: `{"input":{"text":"/say x"},"tooling":{"tool_denymap":["tool.gone"]}}`,
		}) // otherwise the run would fail
		runID, _ := run.body["run"].(map[string]any)["run_id"].(string)
		var started []string
		for s := w.follow(client, user, "/v1/runs/"+runID+"/events"); ; {
			f, err := s.next()
			if err != nil {
				break
			}
			if strings.Contains(f.data, "agentos.run.started") {
				started = append(started, f.data)
			}
		}
		if !slices.ContainsFunc(started, func(s string) bool {
			return strings.Contains(s, `"tools_omitted":[{"tool_id":"tool.gone","reason":"unknown"}]`)
		}) {
			t.Errorf("the journal doesn't say what was left out: %q", started)
		}
	})
}
