package conformance_test

import (
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/conformance"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// careful returns samples whose target may be damaged. The generated requests of TestGenerated would otherwise change
// what other tests depend on.
func careful() map[string]sample {
	another := func(w *world) request {
		a := w.Root.Want(w.t, 201, "POST", "/v1/admin/tenants", object{"tenant_create": object{"name": "another"}})
		return request{params: map[string]string{"id": a.Str("tenant.tenant_id")}}
	}
	over := func(at string, target sample) sample {
		return root(func(w *world) request {
			r := samples()[at](w)
			r.params = target(w).params
			return r
		})
	}
	out := map[string]sample{}
	for _, at := range []string{"PATCH /v1/admin/tenants/{id}", "PUT /v1/admin/tenants/{id}/quotas", "POST /v1/admin/tenants/{id}/keys"} {
		out[at] = over(at, another)
	}
	const exports = "PUT /v1/federation/peerings/{peering_id}/exports"
	out[exports] = over(exports, samples()["DELETE /v1/federation/peerings/{peering_id}"])
	const reattach = "POST /v1/federation/peerings/{peering_id}:reattach" // with unseen, any cluster id is taken
	out[reattach] = expect(409, over(reattach, samples()["DELETE /v1/federation/peerings/{peering_id}"]))
	const route = "PUT /v1/federation/routes/{route_id}"
	out[route] = func(w *world) request { // a route affects all runs of its tenant
		return request{as: harness.NewTenant(w.t, w.Root, nil).Client, params: map[string]string{"route_id": "rte_x"}, body: samples()[route](w).body}
	}
	out["POST "+joinSecretsPath] = func(w *world) request {
		w.after = []func(){w.revokeJoinSecrets} // once, however often the sample is taken
		return samples()["POST "+joinSecretsPath](w)
	}
	out["PUT /v1/schedules/{schedule_id}"] = triggerSample // beside cron, event isn't validated
	out["POST /v1/schedules/{schedule_id}:plan"] = triggerSample
	out["POST /v1/federation/peerings"] = root(with(object{})) // the members may be given with or without a wrapper
	out["POST /v1/chat/completions"] = with(object{"model": "builtin/echo-1", "messages": []any{object{"role": "user", "content": "x"}}, "stream": true, "stream_options": object{}})
	return out
}

const joinSecretsPath = "/v1/admin/cluster/join-secrets"

// revokeJoinSecrets makes room for other tests, because generated requests reach the cluster's limit.
func (w *world) revokeJoinSecrets() {
	var list struct {
		Secrets []struct {
			ID string `json:"secret_id"`
		} `json:"join_secrets"`
	}
	listed := w.Root.Want(w.t, 200, "GET", joinSecretsPath+"?limit=500", nil)
	if err := json.Unmarshal(listed.Body, &list); err != nil {
		w.t.Fatal(err)
	}

	for _, secret := range list.Secrets {
		w.Root.Want(w.t, 204, "DELETE", joinSecretsPath+"/"+secret.ID, nil)
	}
}

// unread lists members that a node doesn't validate, with the reason. A name also covers everything below it.
func unread() map[string]string {
	return map[string]string{
		"auth":   "who a body says it is can only agree with the credential: 403 comes before a question of form",
		"origin": "what a peer says of a forwarded run; of a tenant's own principal it is ignored",
	}
}

// withKindFor changes the sample's http tool to the kind that reads a field of ToolConfig, since other
// kinds ignore it. The URL is removed, so a tool that is wrongly accepted contacts no server.
func withKindFor(field, body string) string {
	kind, instead := "", `"url":""`
	switch field {
	case "agent_id":
		kind = "agent"
	case "files", "history", "organization", "output_schema":
		kind, instead = "agent", `"agent_id":"agt_x"`
	case "queue", "oauth", "tools":
		kind = "mcp"
	case "max_data_classification", "region", "allowed_hosts", "card_key", "per_call_usd", "failed_is_crash",
		"share_memory", "stateless", "repeat_message":
		kind = "a2a"
	case "operations", "unchecked_body", "omit", "response_headers":
		kind = "rest"
	case "namespace", "mode", "limit":
		kind = "search"
	default:
		return body
	}
	return strings.NewReplacer(`"kind":"http"`, `"kind":"`+kind+`"`, `"url":"https://example.com/"`, instead).Replace(body)
}

// calls reports whether a node calls the server that a request names. Such requests keep the server of their sample: a generated address
// could be anybody's.
func calls(o *conformance.Operation) bool {
	return key(o) == "PUT /v1/admin/backends/{name}" || key(o) == "PUT /v1/admin/backup-targets/{name}" || key(o) == "PUT /v1/tools/{tool_id}" ||
		key(o) == "PUT /v1/admin/file-bucket"
}

// TestGenerated sends valid and invalid generated requests to every operation that has a body or query parameters. Every
// response must match the documents, and none may be a 5xx. The node must refuse what a schema rejects and name the
// member at fault. Its own API must refuse unknown members and parameters, and the other protocols must ignore them.
//
// Requirements: Q1.
func TestGenerated(t *testing.T) {
	start := seed.Get(t)
	rounds := form.Pick(25, 500)
	w := newWorld(t)
	lenient := map[string]*conformance.Operation{}
	docs, err := conformance.LoadAll(mustTree(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range conformance.All(docs) {
		lenient[key(o)] = o
	}
	all, spoilt := samples(), careful()
	before := w.Root.Want(t, 200, "GET", "/v1/admin/prices", nil).At("prices")
	defer w.Root.Want(t, 200, "PUT", "/v1/admin/prices", object{"prices": before})
	for _, o := range w.operations() {
		s := all[key(o)]
		if other := spoilt[key(o)]; other != nil {
			s = other
		}
		if s == nil {
			continue // TestAnswers reports it
		}
		maker := &conformance.Maker{Rand: rand.New(rand.NewPCG(start, 1))}
		g := &generated{world: w, o: o, free: lenient[key(o)], lenient: lenient, sample: s, make: maker}
		t.Run(o.OperationID, func(t *testing.T) {
			g.queries(t)
			if isOwn(o) {
				g.refusesUnknown(t)
				g.putsBack(t)
			} else if o.Body() != nil {
				g.extras(t)
			}

			if o.Body() != nil {
				g.faults(t)
				g.unsetContainers(t)
				g.sound(t, rounds)
			}
			w.restore()
		})
	}
}

// generated tests one operation with generated requests.
type generated struct {
	*world
	o, free *conformance.Operation            // from the strict document, and from the one that allows additional members
	lenient map[string]*conformance.Operation // all operations of the latter
	sample  sample
	make    *conformance.Maker
}

// send sends a request and checks the response, which must not be a 5xx.
func (g *generated) send(t *testing.T, r request) harness.Answer {
	t.Helper()
	a := g.ask(t, g.o, r)
	if a.Status >= 500 {
		t.Errorf("%s: %d %.300s to %.600v", g.o.Place(), a.Status, a.Body, r.body)
	}
	return a
}

// body returns the decoded body of the sample.
func (g *generated) body(r request) any {
	raw, err := json.Marshal(r.body)
	if err != nil || r.body == nil {
		raw = []byte("{}")
	}
	var v any
	_ = json.Unmarshal(raw, &v)
	return v
}

// faults sends bodies with a single fault each.
func (g *generated) faults(t *testing.T) {
	r := g.sample(g.world)
	for _, f := range g.make.Faults(g.free.Body(), g.body(r)) {
		if field, ok := strings.CutPrefix(f.At(), "tool.config."); ok {
			f.Body = withKindFor(field, f.Body)
		}
		r.body = f.Body
		a := g.send(t, r)
		if slices.ContainsFunc(f.Path, func(name string) bool { return unread()[name] != "" }) {
			continue
		}
		status, field := g.refusal(a)
		field = strings.NewReplacer("[", ".", "]", "").Replace(field)
		switch {
		case a.Status == 413 && len(f.Body) > 100<<10:
		case a.Status != status:
			t.Errorf("%s: %s %s: %d, want %d (body %.300s, answer %.300s)", g.o.Place(), f.What, f.At(), a.Status, status, f.Body, a.Body)
		case field != f.At() && !strings.HasPrefix(field, f.At()+"."):
			t.Errorf("%s: %s %s: the error names %q (body %.300s, answer %.300s)", g.o.Place(), f.What, f.At(), field, f.Body, a.Body)
		}
	}
}

// refusal returns the status with which the operation refuses a body, and the field that a's error
// names. JSON-RPC has its own places for both.
func (g *generated) refusal(a harness.Answer) (status int, field string) {
	switch g.o.OperationID {
	case "a2aCall", "a2aCallWhole":
		return 200, a.Str("error.data.0.metadata.field")
	case "mcpCall":
		_, field, _ = strings.Cut(a.Str("error.message"), "(field ")
		return 400, strings.TrimSuffix(field, ")")
	}
	return 400, a.Str("error.details.field")
}

// extras sends a body with unknown members, which the node must ignore.
func (g *generated) extras(t *testing.T) {
	r := g.sample(g.world)
	plain := g.send(t, r)
	r = g.sample(g.world)
	body := g.make.Extra(g.free.Body(), g.body(r))
	r.body = body
	if a := g.send(t, r); a.Status/100 != plain.Status/100 {
		t.Errorf("%s: %d with unknown members, %d without: %.300s", g.o.Place(), a.Status, plain.Status, a.Body)
	}
}

// sound sends bodies that the schema accepts, some of them merged with the sample's.
func (g *generated) sound(t *testing.T, rounds int) {
	r := g.sample(g.world) // the same for all rounds, because a tenant's resources are limited
	base := g.body(r)
	for i := range rounds {
		made := g.make.Value(g.free.Body())
		if both := mixed(base, made); i%2 == 0 && len(conformance.CheckValue(g.free.Body(), both)) == 0 {
			made = both // merging two alternatives of a schema may give an invalid body
		} else if calls(g.free) || key(g.free) == "POST /v1/tools:fetch" { // which would wait for a generated time
			continue
		}
		if found := conformance.CheckValue(g.free.Body(), made); len(found) > 0 {
			t.Fatalf("the generator made what the schema refuses: %v of %v", found, made)
		}
		r.body = made
		g.send(t, r)
	}
}

// mixed merges the generated value with the sample, whose members take precedence.
func mixed(sample, made any) any {
	a, okA := sample.(map[string]any)
	b, okB := made.(map[string]any)
	if !okA || !okB {
		return sample
	}
	out := map[string]any{}
	for name, v := range b {
		out[name] = v
	}
	for name, v := range a {
		out[name] = mixed(v, b[name])
	}
	return out
}

// queries sends invalid query parameters, and an unknown one, which other protocols must ignore.
func (g *generated) queries(t *testing.T) {
	sample := sync.OnceValue(func() request { return g.sample(g.world) }) // a refused request doesn't use it up
	any := false
	for _, p := range g.free.Params() {
		if p.In != "query" {
			continue
		}
		any = true
		for _, v := range g.make.BadQuery(p) {
			r := sample()
			r.query = url.Values{p.Name: {v}}.Encode()
			a := g.send(t, r)
			if a.Status != 400 || a.Str("error.details.field") != p.Name {
				t.Errorf("%s?%s: %d, the error names %q: %.300s", g.o.Place(), r.query, a.Status, a.Str("error.details.field"), a.Body)
			}
		}
	}
	if any && !isOwn(g.o) {
		r := sample()
		r.query = strings.TrimPrefix(r.query+"&zz_unknown=1", "&")
		if a := g.send(t, r); a.Status/100 != 2 && !slices.Contains([]int{r.status}, a.Status) {
			t.Errorf("%s: %d with an unknown query parameter: %.300s", g.o.Place(), a.Status, a.Body)
		}
	}
}
