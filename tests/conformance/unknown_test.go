package conformance_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/tests/conformance"
	"github.com/nexixai/agentos/tests/harness"
)

// refusesUnknown sends an own operation an unknown parameter, and an unknown field at each level of its body.
// Each documented field, and each field that the object's GET returns, has to pass beside the unknown field.
func (g *generated) refusesUnknown(t *testing.T) {
	correlationID := fresh("cor")
	r := g.sample(g.world)
	r.headers = append(r.headers, "X-Correlation-Id", correlationID)

	wantRefusal := func(r request, field, beside string) {
		t.Helper()
		a := g.send(t, r)
		named := a.Str("error.details.field") == field && strings.HasPrefix(a.Str("error.message"), "Unknown ")
		if a.Status != http.StatusBadRequest || !named {
			t.Errorf("%s: %s beside %q: got %d %.200s, want 400 for the unknown name", g.o.Place(), field, beside, a.Status,
				a.Str("error.message")+" "+a.Str("error.details.field"))
		}
	}

	withParameter := r
	withParameter.query = strings.TrimPrefix(r.query+"&"+conformance.UnknownName+"=1", "&")
	wantRefusal(withParameter, conformance.UnknownName, "")

	probes := g.probes(r)
	for _, p := range probes {
		r.body = p.Body
		if !p.Free {
			wantRefusal(r, p.Path, p.Member)
		}
	}

	for _, chain := range []string{g.ID, "platform"} {
		log := g.Root.Want(t, http.StatusOK, "GET", "/v1/admin/audit?order=desc&limit=100&tenant_id="+chain, nil)
		if strings.Contains(string(log.Body), correlationID) {
			t.Errorf("%s: a refused request has a record in the audit log of %s", g.o.Place(), chain)
		}
	}

	for _, p := range probes {
		r.body = p.Body
		if p.Free && isAboutUnknown(g.send(t, r)) {
			t.Errorf("%s: %s is refused as unknown, but its object takes any name", g.o.Place(), p.Path)
		}
	}
}

func isAboutUnknown(a harness.Answer) bool {
	return a.Status == http.StatusBadRequest && strings.HasPrefix(a.Str("error.message"), "Unknown field")
}

// describedInWords lists the objects whose schemas take any name only because their fields are defined elsewhere.
func describedInWords() []string {
	return []string{
		"agent", "run_request", "replay.agent", "schedule.run_request", "tool.config.oauth", "tool.config.operations[0]",
		"forward.origin.conversation", "forward.run_request.input.messages[0]",
	}
}

// configField finds the member of a tool's config in a path.
var configField = regexp.MustCompile(`^tool\.config\.(\w+)`)

// probes returns the bodies with an unknown field for the sample r.
func (g *generated) probes(r request) []conformance.Probe {
	switch {
	case g.o.RequestBody == nil && g.o.Method != http.MethodGet:
		return conformance.Probes(openapi3.NewObjectSchema(), nil, nil)
	case g.o.Body() == nil:
		return nil
	}

	probes := conformance.Probes(g.free.Body(), g.returnedBody(), g.body(r))
	for i := range probes {
		p := &probes[i]
		if slices.Contains(describedInWords(), strings.TrimSuffix(p.Path, "."+conformance.UnknownName)) {
			p.Free = false
		}
		if strings.HasPrefix(p.Path, "prices.models.k.") { // only an entry in the node's own form is strict
			p.Body = strings.Replace(p.Body, `"output_usd_per_million":null,`, "", 1)
			p.Body = strings.Replace(p.Body, `"k":{`, `"k":{"output_usd_per_million":1,`, 1)
		}
		if strings.Contains(p.Body, `"input":{"encoding_format"`) || strings.Contains(p.Body, `"input":{"texts"`) {
			p.Body = strings.Replace(p.Body, `"operation":"chat"`, `"operation":"embed"`, 1)
		}
		if field := configField.FindStringSubmatch(cmp.Or(p.Member, p.Path)); field != nil {
			p.Body = withKindFor(field[1], p.Body)
		}
	}
	return probes
}

// putMemory is the operation whose body is an object without a wrapper.
const putMemory = "PUT /v1/memory/{ns}/{key}"

// readBack names, for an operation that takes an object, the GET that returns the object at another path or
// under another name: the operation, the object's name there, and its name in the request.
func readBack() map[string][3]string {
	return map[string][3]string{
		"PATCH /v1/admin/tenants/{id}":   {"GET /v1/admin/tenants/{id}", "tenant", "tenant_update"},
		"POST /v1/federation/offers":     {"GET /v1/federation/offers/{offer_id}", "offer", "offer"},
		"POST /v1/agents/{agent_id}:try": {"GET /v1/agents/{agent_id}", "agent", "agent"},
		putMemory:                        {"GET /v1/memory/{ns}/{key}", "memory", ""},
	}
}

// returnedBody returns the schema of the body that a program sends after it has read the object, or nil.
func (g *generated) returnedBody() *openapi3.Schema {
	answerOf := func(o *conformance.Operation) *openapi3.Schema {
		return o.Responses.Value("200").Value.Content.Get("application/json").Schema.Value
	}

	if names, found := readBack()[key(g.o)]; found {
		object := answerOf(g.lenient[names[0]]).Properties[names[1]]
		if names[2] == "" {
			return object.Value
		}
		return openapi3.NewObjectSchema().WithPropertyRef(names[2], object)
	}

	get := g.lenient["GET "+strings.TrimSuffix(g.o.Path, ":plan")]
	takesObject := g.o.Method == http.MethodPut || strings.HasSuffix(g.o.Path, ":plan")
	if get == nil || !takesObject {
		return nil
	}
	return answerOf(get)
}

// putsBack checks that a put of what a GET returns changes nothing.
func (g *generated) putsBack(t *testing.T) {
	get := g.lenient["GET "+g.o.Path]
	if get == nil || g.o.Method != http.MethodPut {
		return
	}

	r := g.sample(g.world)
	g.send(t, r)
	reading := r
	reading.body = nil
	before := g.ask(t, get, reading)

	r.body = string(before.Body)
	if key(g.o) == putMemory {
		r.body = before.At("memory")
	}
	if a := g.send(t, r); a.Status != http.StatusOK {
		t.Errorf("%s: got %d %.300s for the response of its GET, want 200", g.o.Place(), a.Status, a.Body)
	}
	if got, want := settingsIn(g.ask(t, get, reading)), settingsIn(before); got != want {
		t.Errorf("%s: after the put of its GET, got\n%s\nwant\n%s", g.o.Place(), got, want)
	}
}

// settingsIn returns a response without the members that change by themselves or with every put.
func settingsIn(a harness.Answer) string {
	var body any
	_ = json.Unmarshal(a.Body, &body) // the judge has checked it

	var prune func(v any)
	prune = func(v any) {
		members, _ := v.(map[string]any)
		for _, name := range []string{"correlation_id", "traceparent", "updated_at", "last_backup", "last_failure", "progress"} {
			delete(members, name)
		}
		for _, member := range members {
			prune(member)
		}
	}
	prune(body)

	text, _ := json.Marshal(body)
	return string(text)
}
