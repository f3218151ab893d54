package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// modelRoute says how to use a route that takes a prompt.
type modelRoute struct {
	// bodies are requests in each mode of the route, with the placeholders CHAT or EMBED, and PROMPT.
	bodies []string
	// dry is set if the route must not call a backend at all.
	dry bool
}

func modelRoutes() map[string]modelRoute {
	const (
		messages = `"messages":[{"role":"user","content":"PROMPT"}]`
		envelope = `{"request":{"operation":"chat","model_ref":"CHAT","input":{` + messages + `}}}`
		embed    = `{"request":{"operation":"embed","model_ref":"EMBED","input":{"texts":["PROMPT"]}}}`
	)
	wholeAndStreamed := func(members string) []string {
		return []string{`{"model":"CHAT",` + members + `}`, `{"model":"CHAT","stream":true,` + members + `}`}
	}
	return map[string]modelRoute{
		"/v1/chat/completions":      {bodies: wholeAndStreamed(messages)},
		"/v1/responses":             {bodies: wholeAndStreamed(`"input":"PROMPT"`)},
		"/v1/messages":              {bodies: wholeAndStreamed(`"max_tokens":50,` + messages)},
		"/v1/messages/count_tokens": {bodies: []string{`{"model":"CHAT",` + messages + `}`}, dry: true},
		"/v1/embeddings":            {bodies: []string{`{"model":"EMBED","input":"PROMPT"}`}},
		"/v1/models:invoke":         {bodies: []string{envelope, embed}},
		"/v1/models:explain":        {bodies: []string{envelope, embed}, dry: true},
	}
}

// takesPrompts reports whether a route is one of the model APIs.
func takesPrompts(r api.Route) bool {
	return r.Method == "POST" && (r.Scope == tenancy.ModelsInvoke || r.Or == tenancy.ModelsInvoke || r.OpenAI)
}

// Every route of the model APIs applies policy in both directions, calls no backend without a budget,
// meters what the backend reports, and audits its refusals. A new route fails until modelRoutes has it.
//
// Requirements: B1.
func TestModelRoutes_Governed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	g := governed{world: w, server: w.startBackend("openai")}
	g.server.Play(func([]vendors.Message, []string) vendors.Reply { return vendors.Reply{Text: "Ask bob@example.com."} })
	g.key = w.tenantWith("tnt_rich", `{}`)
	const scansAnswers = `{"tenant_update":{"default_policy_id":"pol_default"}}`
	w.want(200, request{method: "PATCH", path: "/v1/admin/tenants/tnt_rich", key: g.key, body: scansAnswers})
	g.poor = w.tenantWith("tnt_poor", `{"token_budget":{"window":"day","max_tokens":1}}`)
	for _, tenantID := range []string{"tnt_rich", "tnt_poor"} {
		_, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), agent.Agent{ID: "agt_a", Name: "a", ModelRef: "fake/" + g.server.Model})
		w.must(err)
	}
	for _, r := range w.server.Routes() {
		if !takesPrompts(r) {
			continue
		}
		uses, ok := modelRoutes()[r.Template]
		if !ok {
			t.Errorf("%s takes prompts, and modelRoutes has no request for it", r.Template)
		}
		for _, body := range uses.bodies {
			with := func(chatModel string) request {
				fill := strings.NewReplacer("CHAT", chatModel, "EMBED", "fake/text-embedding-3-small", "PROMPT", "Ask ann@example.com.")
				return request{method: r.Method, path: r.Template, body: fill.Replace(body)}
			}
			if r.OpenAI && strings.Contains(body, "CHAT") {
				g.checkAgent(with("agent/agt_a"), uses.dry)
			}
			q := with("fake/" + g.server.Model)
			g.checkCall(q, uses.dry)
			g.checkRefused(q, "", "unauthorized")
			if !uses.dry {
				g.checkRefused(q, g.poor, "quota_exceeded")
			}
		}
	}
}

// No route calls a model directly unless TestModelRoutes_Governed covers it.
func TestModelRoutes_Complete(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	w := newWorld(t, func(o *api.Options) { o.Models = countedModels{o.Models, &calls} })
	ids := strings.NewReplacer("{agent_id}", "agt_a", "{ns}", "notes", "{key}", "k", "{tool_id}", "tool.mine")
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	for _, r := range w.server.Routes() {
		path, before := ids.Replace(r.Template), calls.Load()
		if r.Method != "POST" || r.Admin || strings.Contains(path, "{") || r.Scope == tenancy.ToolsServe {
			continue // these have no prompt, or wait for work
		}
		w.do(request{method: r.Method, path: path, key: key, body: samples[r.Method+" "+r.Template].body})
		covered := takesPrompts(r) && !modelRoutes()[r.Template].dry
		if called := calls.Load() > before; called != covered {
			t.Errorf("%s: calls a model: %v; is tested as such a route: %v", r.Template, called, covered)
		}
	}
}

// countedModels counts the calls of models.
type countedModels struct {
	gateway
	calls *atomic.Int64
}

func (m countedModels) Chat(
	ctx context.Context, caller model.Caller, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResult, error) {
	m.calls.Add(1)
	return m.gateway.Chat(ctx, caller, req, sink)
}

func (m countedModels) Embed(ctx context.Context, caller model.Caller, req *model.EmbedRequest) (*model.EmbedResult, error) {
	m.calls.Add(1)
	return m.gateway.Embed(ctx, caller, req)
}

// governed is a node with a backend, and the keys of a tenant without limits and of one without budget.
type governed struct {
	*world
	server    *vendors.Server
	key, poor string
}

// checkCall checks policy and metering for a request that succeeds.
func (g governed) checkCall(q request, dry bool) {
	g.t.Helper()
	q.key = g.key
	before, spent := len(g.server.Calls()), g.meteredTokens()
	a := g.want(200, q)
	var used int64
	for _, call := range g.server.Calls()[before:] {
		used += call.Reported.Input + call.Reported.Output
	}
	sent := strings.Join(bodiesOf(g.server.Calls()[before:]), "\n")
	if strings.Contains(sent, "ann@") || strings.Contains(sent, "[REDACTED:email]") == dry || strings.Contains(string(a.raw), "bob@") {
		g.t.Errorf("%s skips policy: the backend got %s, the client %s", q.path, sent, a.raw)
	}
	if metered := g.meteredTokens() - spent; metered != used || (used == 0) != dry {
		g.t.Errorf("%s %s: the backend reported %d tokens, and %d were metered", q.path, q.body, used, metered)
	}
}

// checkAgent checks a request that names an agent. Its run is the record of a refusal.
func (g governed) checkAgent(q request, dry bool) {
	g.t.Helper()
	if g.checkCall(q, dry); dry {
		return
	}
	q.key = g.poor
	before := len(g.server.Calls())
	runID := g.do(q).Header.Get("X-AgentOS-Run-Id")
	record := g.want(200, request{method: "GET", path: "/v1/runs/" + runID, key: g.poor})
	if sent := bodiesOf(g.server.Calls()[before:]); len(sent) > 0 || !strings.Contains(string(record.raw), "quota_exceeded") {
		g.t.Errorf("%s without a budget: the run is %s; the backend got %s", q.path, record.raw, sent)
	}
}

// checkRefused checks that a request is refused before it reaches the backend, and that this is audited.
func (g governed) checkRefused(q request, key, code string) {
	g.t.Helper()
	q.key = key
	before := len(g.server.Calls())
	a := g.do(q)
	if sent := bodiesOf(g.server.Calls()[before:]); a.code() != code || len(sent) > 0 {
		g.t.Errorf("%s: want %s, got %s; the backend got %s", q.path, code, a.raw, sent)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.ContainsFunc(g.refused, func(r audit.Record) bool {
		return r.CorrelationID == a.Header.Get("X-Correlation-Id") && r.Resource == q.path && r.Outcome == code
	}) {
		g.t.Errorf("%s: the refusal %s is not audited", q.path, code)
	}
}

func (g governed) meteredTokens() (tokens int64) {
	var report struct {
		Usage struct {
			Rows []struct {
				Input  int64 `json:"input_tokens"`
				Output int64 `json:"output_tokens"`
			}
		}
	}
	g.must(json.Unmarshal(g.want(200, request{method: "GET", path: "/v1/usage", key: g.key}).raw, &report))
	for _, row := range report.Usage.Rows {
		tokens += row.Input + row.Output
	}
	return tokens
}

// bodiesOf returns the bodies of the calls that have one, unlike requests for the list of models.
func bodiesOf(calls []vendors.Call) (bodies []string) {
	for _, call := range calls {
		if len(call.Body) > 0 {
			bodies = append(bodies, string(call.Body))
		}
	}
	return bodies
}

// startBackend connects the fake of a service as the backend "fake".
func (w *world) startBackend(service string) *vendors.Server {
	w.t.Helper()
	server := vendors.Start(w.t, service)
	connection := backend.Request{Kind: service, URL: server.URL, Key: &server.Key}
	_, _, err := w.backends.Connect(w.t.Context(), actor("tnt_a"), "fake", connection, nil)
	w.must(err)
	return server
}

// tenantWith creates a tenant with these quotas for models, and returns a key of its administrator.
func (w *world) tenantWith(tenantID, modelQuotas string) (key string) {
	w.t.Helper()
	var create tenancy.TenantCreate
	w.must(json.Unmarshal(fmt.Appendf(nil, `{"tenant_id":%q,"name":"n","plan_tier":"enterprise",`+
		`"entitlements":{"model_backends_allowed":["builtin","fake"]},"quotas":{"models":%s}}`, tenantID, modelQuotas), &create))
	_, _, err := w.tenants.EnsureTenant(w.t.Context(), create)
	w.must(err)
	key, _ = w.key(tenantID, tenancy.RoleTenantAdmin)
	return key
}
