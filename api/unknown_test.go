package api_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// An unknown field or parameter is refused, and the error names what was probably meant.
//
// Requirements: Q1.
func TestUnknown_NamesTheNearest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, checkNamesTheNearest)
}

func checkNamesTheNearest(t *testing.T) {
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	synctest.Wait() // the node's session opens in the background

	const runs, input, hook = "POST /v1/agents/agt_a/runs", `{"input":{"text":"/say x"},`, `"url":"https://example.com/"`
	for _, c := range []struct{ operation, body, field, nearest string }{
		{runs, input + `"dry_run":true}`, "dry_run", "run_options.dry_run"},
		{runs, input + `"tooling":{"denylist":["tool.pay"]}}`, "tooling.denylist", ""},
		{runs, input + `"run_options":{"max_cost":0.000001}}`, "run_options.max_cost", "run_options.max_cost_usd"},
		{runs, input + `"run_options":{"require_approval":["tool.echo"]}}`, "run_options.require_approval", "tooling.require_approval"},
		{runs, input + `"run_options":{"tenant_id":"tnt_b"}}`, "run_options.tenant_id", ""},
		{runs, `{"inptu":{}}`, "inptu", "input"},
		{runs, `{"Input":{"text":"x"}}`, "Input", "input"},
		{"POST /v1/admin/tenants/tnt_a/keys", `{"principal_id":"svc_a","scope":["runs:read"]}`, "scope", "scopes"},
		{"POST /v1/admin/tenants/tnt_a/keys", `{"principal_id":"svc_a","expires":"2999-01-01T00:00:00Z"}`, "expires", "expires_at"},
		{"PUT /v1/tools/tool.b", `{"tool":{"kind":"http","config":{` + hook + `},"binds":{}}}`, "tool.binds", "tool.bind"},
		{"PUT /v1/tools/tool.b", `{"tool":{"kind":"http","config":{` + hook + `,"header":{}}}}`, "tool.config.header", "tool.config.headers"},
		{"PUT /v1/tools/tool.b", `{"tool":{"kind":"http","config":{` + hook + `,"queue":"q"}}}`, "tool.config.queue", ""},
		{"PUT /v1/tools/tool.b", `{"tool":{"kind":"http",` + hook + `}}`, "tool.url", "tool.config.url"},
		{"PUT /v1/agents/agt_b", `{"agent":{},"dry_run":true}`, "dry_run", ""},
		{"PUT /v1/agents/agt_b", `{"agent":{"run_defaults":{"max_step":1}}}`, "agent.run_defaults.max_step", "agent.run_defaults.max_steps"},
		{
			"PUT /v1/schedules/sch_b", `{"schedule":{"cron":"0 8 * * *","run_request":` + input + `"agent_id":"agt_a","dry_run":true}}}`,
			"schedule.run_request.dry_run", "schedule.run_request.run_options.dry_run",
		},
		{
			"PUT /v1/admin/prices", `{"prices":{"models":{"a/b":{"input_usd_per_million":1,"ouput_usd_per_million":2}}}}`,
			"prices.models.a/b.ouput_usd_per_million", "prices.models.a/b.output_usd_per_million",
		},
		{"POST /v1/admin/tenants/tnt_b:disable", `{"dry_run":true}`, "dry_run", ""},
		{"GET /v1/runs?user=ann", "", "user", "user_id"},
		{"DELETE /v1/agents/agt_a?dry_run=true", "", "dry_run", ""},
	} {
		method, path, _ := strings.Cut(c.operation, " ")
		before := w.store.Status().Applied
		a := w.refuse(400, "invalid_request", request{method: method, path: path, key: admin, body: c.body})

		details := decoded[struct {
			Error struct {
				Details struct{ Field, Nearest string }
			}
		}](w, a.raw).Error.Details
		if details.Field != c.field || details.Nearest != c.nearest {
			t.Errorf("%s %s: got %s, want the field %q and the suggestion %q", c.operation, c.body, a.raw, c.field, c.nearest)
		}
		if after := w.store.Status().Applied; after != before {
			t.Errorf("%s %s: the store went from index %d to %d, want no change", c.operation, c.body, before, after)
		}
	}
}

// Free-form values take any name, and other people's protocols take any field.
//
// Requirements: Q1.
func TestUnknown_InnocentRequests(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)

	for _, c := range []struct{ operation, body, ignored string }{
		{"POST /v1/agents/agt_a/runs", `{"input":{"text":"x"},"context":{"labels":{"any":"x"},` +
			`"metadata":{"a":{"b":1}}},"output_schema":{"x-own":1},"run_options":{"dry_run":true}}`, ""},
		{"PUT /v1/tools/tool.b", `{"tool":{"kind":"http","config":{"url":"https://example.com/","headers":{"X-Any":"v"},` +
			`"queue":null,"operations":[],"tools":{}},"input_schema":{"type":"object","x-own":1}}}`, ""},
		{"PUT /v1/memory/notes/k", `{"value":{"any":1},"metadata":{"any":"x"}}`, ""},
		{"PUT /v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1},` +
			`"models":{"openai/m":{"input_cost_per_token":1e-6,"output_cost_per_token":1e-6,"supports_vision":true}}}}`, ""},
		{"POST /v1/admin/tenants/tnt_b:enable", `{}`, ""},
		{"GET /readyz?from=balancer", "", ""},
		{"GET /v1/whoami?consistency=stale", "", ""},
		{"POST /v1/chat/completions?api-version=1", strings.Replace(chat, "{", `{"temprature":1,"user":"u",`, 1), "temprature, user"},
		{"POST /v1/chat/completions", `{"model":"builtin/echo-1","messages":[{"role":"user","content":"x"}],"a\r\nSet-Cookie: b":8}`, "?"},
	} {
		method, path, _ := strings.Cut(c.operation, " ")
		a := w.do(request{method: method, path: path, key: admin, body: c.body})
		if got := a.Header.Get("X-AgentOS-Ignored-Fields"); a.StatusCode/100 != 2 || got != c.ignored {
			t.Errorf("%s %s: got %d %.300s and the ignored fields %q, want a success and %q", c.operation, c.body, a.StatusCode, a.raw, got,
				c.ignored)
		}
	}
}

// An earlier release stored unknown fields in a tool's config and in a schedule's run request. Such an
// object can be read and put back, its misspelt secret stays hidden, and no other unknown field gets in.
//
// Requirements: Q1.
func TestUnknown_StoredFields(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	const config = `{"header":{"Authorization":"s3cret"},"note":"kept","signing_secret":"s3cret","url":"https://example.com/"}`
	_, _, _, err := w.catalog.PutTool(t.Context(), actor("tnt_a"), agent.Tool{ID: "tool.old", Kind: "http", Config: json.RawMessage(config)})
	w.must(err)
	_, _, _, err = w.schedules.Put(t.Context(), actor("tnt_a"), schedule.Schedule{
		ID: "sch_old", Cron: "0 8 * * *", RunRequest: json.RawMessage(`{"agent_id":"agt_a","input":{"text":"x"},"note":"kept"}`),
	})
	w.must(err)

	for _, path := range []string{"/v1/tools/tool.old", "/v1/schedules/sch_old"} {
		read := string(w.want(200, request{method: "GET", path: path, key: admin}).raw)
		if strings.Contains(read, "s3cret") || !strings.Contains(read, `"note":"kept"`) {
			t.Errorf("got %s, want the note and no secret", read)
		}

		w.want(200, request{method: "POST", path: path + ":plan", key: admin, body: read})
		if put := string(w.want(200, request{method: "PUT", path: path, key: admin, body: read}).raw); !strings.Contains(put, `"note":"kept"`) {
			t.Errorf("got %s, want the note", put)
		}

		for _, changed := range []string{`"note":"changed"`, `"note":"kept","other":1`} {
			body := strings.Replace(read, `"note":"kept"`, changed, 1)
			w.refuse(400, "invalid_request", request{method: "PUT", path: path, key: admin, body: body})
		}
	}

	stored, _, err := w.catalog.GetTool(t.Context(), storage.Read{}, "tnt_a", "tool.old")
	if err != nil || string(stored.Config) != config {
		t.Errorf("got the config %s and %v, want %s", stored.Config, err, config)
	}
}
