package api_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/tenancy"
)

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
