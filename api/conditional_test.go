package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/s3server"
)

// conditional returns a request with a precondition.
func conditional(q request, name, value string) request {
	q.header = http.Header{name: {value}}
	return q
}

// Of many who save the same definition at the same time, each with the ETag that they have read, exactly one succeeds. That holds for every kind.
func TestServer_Preconditions(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	models := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(rw, `{"data":[{"id":"m"}]}`) }))
	defer models.Close()
	for path, body := range map[string]string{
		"/v1/agents/agt_x":               `{"agent":{"name":"x"}}`,
		"/v1/tools/tool.x":               `{"tool":{"kind":"http","config":{"url":"https://example.com/"}}}`,
		"/v1/policy/rulesets/pol_x":      `{"ruleset":{"redact":["email"]}}`,
		"/v1/federation/routes/rte_x":    `{"route":{"match":{},"targets":[{"local":true}]}}`,
		"/v1/budgets/daily":              `{"budget":{"per":"user","max_cost_usd":5,"window":"day"}}`,
		"/v1/webhooks/whk_x":             `{"webhook":{"url":"https://example.com/"}}`,
		"/v1/schedules/sch_x":            `{"schedule":{"cron":"0 7 * * *","timezone":"UTC","run_request":{"agent_id":"agt_a","input":{"type":"text","text":"x"}}}}`,
		"/v1/memory/notes/x":             `{"value":1}`,
		"/v1/admin/issuers/work":         issuerBody,
		"/v1/admin/backup-targets/x":     `{"backup_target":{"directory":"` + t.TempDir() + `"}}`,
		"/v1/admin/file-bucket":          s3server.Settings("https://s3.invalid"),
		"/v1/admin/backends/x":           `{"backend":{"kind":"openai","url":"` + models.URL + `/v1"}}`,
		"/v1/admin/tenants/tnt_b":        `{"tenant_update":{"name":"x"}}`,
		"/v1/admin/tenants/tnt_b/quotas": `{"quota_config":{}}`,
	} {
		t.Run(path, func(t *testing.T) {
			put, get := request{method: "PUT", path: path, key: root, body: body}, request{method: "GET", path: path, key: root}
			switch path {
			case "/v1/admin/tenants/tnt_b":
				put.method = "PATCH"
			case "/v1/admin/tenants/tnt_b/quotas":
				get.path = "/v1/admin/tenants/tnt_b"
			default:
				w.want(201, conditional(put, "If-None-Match", "*"))
				if a := w.refuse(412, "conflict", conditional(put, "If-None-Match", "*")); a.field() != "If-None-Match" {
					t.Errorf("a second new one: %s", a.raw)
				}
			}
			etag := w.want(200, get).Header.Get("ETag")
			if etag == "" {
				t.Fatal("an answer without an ETag")
			}
			var saved, late atomic.Int64
			var all sync.WaitGroup
			for range 8 {
				all.Go(func() {
					switch a := w.do(conditional(put, "If-Match", etag)); {
					case a.StatusCode == 200 && a.Header.Get("ETag") != etag:
						saved.Add(1)
					case a.StatusCode == 412 && a.code() == "conflict" && a.field() == "If-Match":
						late.Add(1)
					default:
						t.Errorf("%d %s", a.StatusCode, a.raw)
					}
				})
			}
			all.Wait()
			if saved.Load() != 1 || late.Load() != 7 {
				t.Errorf("%d were saved, and %d refused", saved.Load(), late.Load())
			}
			w.want(200, put) // without a precondition, the last one wins as ever
			w.want(200, conditional(put, "If-Match", "W/"+w.want(200, get).Header.Get("ETag")))
			if put.method == "PUT" && get.path == path {
				w.refuse(412, "conflict", request{method: "DELETE", path: path, key: root, header: http.Header{"If-Match": {etag}}})
				w.want(204, request{method: "DELETE", path: path, key: root, header: http.Header{"If-Match": {"*"}}})
				w.refuse(412, "conflict", conditional(put, "If-Match", "*"))
			}
		})
	}
}

// A precondition that can't be understood is refused. If it were ignored, the change would overwrite what it protects.
func TestServer_PreconditionsOdd(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	put := request{method: "PUT", path: "/v1/agents/agt_x", key: root, body: `{"agent":{"name":"x"}}`}
	etag := w.want(201, put).Header.Get("ETag")
	for _, h := range []http.Header{
		{"If-Match": {`""`}},
		{"If-Match": {""}},
		{"If-Match": {`"*"`}},
		{"If-Match": {"W/*"}},
		{"If-Match": {`"x", *`}},
		{"If-None-Match": {`"*"`}},
		{"If-None-Match": {""}},
		{"If-None-Match": {etag}},
		{"If-None-Match": {"*"}, "If-Match": {"*"}},
	} {
		put.header = h
		if a := w.refuse(400, "invalid_request", put); a.field() == "" {
			t.Errorf("%v: no field is named: %s", h, a.raw)
		}
	}
	put.header = http.Header{"If-Match": {`"x", ` + etag}}
	w.want(200, put)
}
