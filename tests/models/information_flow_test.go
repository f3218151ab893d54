package models_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// markers finds the texts with which TestInformationFlow marks each datum: its tenant, its user and its path.
var markers = regexp.MustCompile(`mark-(\w+)-(\w+)-\w+`)

// household is a tenant with a server of its own, an account at a service, and two users.
type household struct {
	*harness.Tenant
	name        string
	own, hosted *vendors.Server
}

// newHousehold connects the backends with nothing but their tenant, and defines the README's agent.
func newHousehold(t *testing.T, d *harness.Deployment, name string) *household {
	h := &household{
		Tenant: harness.NewTenant(t, d.Admin(t), nil), name: name, own: vendors.Start(t, "vllm"), hosted: vendors.Start(t, "mistral"),
	}
	cli := commandsOf(t, d)
	cli("exclusive to", putArgs(t, "own-"+name, h.own, "--tenant", h.ID)...)
	cli("exclusive to", putArgs(t, "hosted-"+name, h.hosted, "--tenant", h.ID)...)

	h.Want(t, 201, "PUT", "/v1/tools/tool.find", `{"tool":{"kind":"search","description":"Finds."}}`)
	h.Want(t, 201, "PUT", "/v1/agents/agt_model", `{"agent":{"run_defaults":{"timeout_ms":1000}}}`)
	for _, agentID := range []string{"agt_notes", "agt_other"} {
		h.Want(t, 201, "PUT", "/v1/agents/"+agentID,
			`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.kv.put","tool.kv.get","tool.find"]}}`)
	}
	return h
}

// ask returns the journal of a user's run.
func (h *household) ask(t *testing.T, agentID, user, text string) string {
	t.Helper()
	runID := h.Ask(t, agentID, text, fmt.Sprintf(`"context":{"user_id":%q}`, user))

	var journal strings.Builder
	for _, e := range h.Journal(t, runID) {
		journal.WriteString(e.Raw)
	}
	return journal.String()
}

// work uses every path to a model as one user, and returns what the user's runs have read in memory.
func (h *household) work(t *testing.T, user string, others ...*household) (read string) {
	t.Helper()
	mark := func(path string) string { return "mark-" + h.name + "-" + user + "-" + path }

	refs := []string{"tier:fast", "tier:premium", h.own.Model}
	for _, other := range others {
		refs = append(refs, "own-"+other.name+"/"+other.own.Model, "hosted-"+other.name+"/"+other.hosted.Model)
	}
	for _, ref := range refs {
		h.Do(t, "POST", chatAPI, map[string]any{"model": ref, "messages": say(mark("chat"))})
		h.Do(t, "POST", "/v1/embeddings", map[string]any{"model": ref, "input": mark("embedding")})
	}

	h.ask(t, "agt_model", user, mark("run"))
	h.Do(t, "PUT", "/v1/memory/handbook/"+user, harness.JSON(`{"value":%q}`, mark("document")))
	h.Want(t, 200, "POST", "/v1/memory/handbook:search", harness.JSON(`{"query":%q,"mode":"hybrid"}`, mark("query")))

	const recall = `/call tool.kv.get {"key":"salary"}` + "\n" + `/call tool.find {"query":"salary"}`
	read = h.ask(t, "agt_other", user, recall)
	h.ask(t, "agt_notes", user, fmt.Sprintf(`/call tool.kv.put {"key":"salary","value":"salary %s"}`, mark("memory")))
	return read + h.ask(t, "agt_other", user, recall)
}

// received returns all that a server was sent.
func received(s *vendors.Server) string {
	var all strings.Builder
	for _, c := range s.Calls() {
		all.Write(c.Body)
	}
	return all.String()
}

// TestInformationFlow checks that at default settings, nothing reaches another tenant's backend, a service
// that nobody has named, or another user's run, whichever backend is down.
//
// Requirements: B2.
func TestInformationFlow(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	a, b := newHousehold(t, d, "a"), newHousehold(t, d, "b")
	lodger := &household{Tenant: harness.NewTenant(t, d.Admin(t), nil)} // it has no backend

	round := func() {
		for h, other := range map[*household]*household{a: b, b: a} {
			for _, user := range []string{"ann", "bob"} {
				found := markers.FindAllStringSubmatch(h.work(t, user, other), -1)
				if len(found) == 0 {
					t.Errorf("%s of %s has read nothing, want their own entry", user, h.name)
				}
				for _, m := range found {
					if m[1] != h.name || m[2] != user {
						t.Errorf("%s of %s has read %s", user, h.name, m[0])
					}
				}
			}
		}

		lodger.Do(t, "POST", chatAPI, map[string]any{"model": "tier:fast", "messages": say("mark-c-eve-chat")})
		lodger.Want(t, 404, "POST", chatAPI, map[string]any{"model": "hosted-a/" + a.hosted.Model, "messages": say("mark-c-eve-named")})
		lodger.Do(t, "PUT", "/v1/memory/handbook/eve", `{"value":"mark-c-eve-document"}`)
		lodger.Want(t, 200, "POST", "/v1/memory/handbook:search", `{"query":"mark-c-eve-query","mode":"hybrid"}`)
	}

	round()
	for _, s := range []*vendors.Server{a.hosted, b.hosted, a.own, b.own} {
		s.Stop()
		round()
		if err := s.Resume(); err != nil {
			t.Fatal(err)
		}
	}

	for _, h := range []*household{a, b} {
		if got := markers.FindAllString(received(h.hosted), -1); got != nil {
			t.Errorf("the service of %s has got %q, want nothing", h.name, got)
		}
		if want := "mark-" + h.name + "-ann-run"; !strings.Contains(received(h.own), want) {
			t.Errorf("the server of %s hasn't got %s", h.name, want)
		}
		for _, m := range markers.FindAllStringSubmatch(received(h.own), -1) {
			if m[1] != h.name {
				t.Errorf("the server of %s has got %s", h.name, m[0])
			}
		}
	}
}

// A service is reached by its model's name and by a tier that lists it, although the tenant has its own server.
func TestOwnServer_NamedService(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	h := newHousehold(t, d, "a")
	commandsOf(t, d)("", "models", "tier", "premium", "own-a/"+h.own.Model+",hosted-a/"+h.hosted.Model)
	h.own.Stop()

	for ref, want := range map[string]string{
		"tier:fast": "", "tier:premium": "hosted-a", h.hosted.Model: "hosted-a", "hosted-a/" + h.hosted.Model: "hosted-a",
	} {
		a := h.Do(t, "POST", chatAPI, map[string]any{"model": ref, "messages": say("hello")})
		if got := a.Str("route.backend"); got != want {
			t.Errorf("%s: got the backend %q, want %q: %s", ref, got, want, a.Body)
		}
	}
}

// An own server that has no model yet leads neither to a service nor to the test model.
func TestOwnServer_WithoutModels(t *testing.T) {
	t.Parallel()
	d, hosted := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral")
	user := harness.NewTenant(t, d.Admin(t), nil)
	startRetiring(t).put(t, user, "vllm", "")
	commandsOf(t, d)("", putArgs(t, "hosted", hosted, "--tenant", user.ID)...)

	if got := answerOf(t, user.Client, "tier:fast", "Hello."); !strings.Contains(got, "lists no models") {
		t.Errorf("got %q, want a refusal that names the cause", got)
	}
}

// The memory of runs goes to the embedding model only when a search by meaning reads its namespace.
func TestMemory_EmbeddedOnDemand(t *testing.T) {
	t.Parallel()
	d, s := harness.Up(t, suite.Binary(t)), vendors.Start(t, "mistral")
	user := harness.NewTenant(t, d.Admin(t), nil)
	user.Want(t, 201, "PUT", "/v1/memory/kv/early", `{"value":"mark-a-all-early"}`)
	commandsOf(t, d)("", putArgs(t, "m", s, "--tenant", user.ID)...)

	user.Want(t, 201, "PUT", "/v1/memory/kv.user.ann/late", `{"value":"mark-a-ann-late"}`)
	user.Want(t, 200, "POST", "/v1/memory/kv:search", `{"query":"early","mode":"keyword"}`)
	user.Want(t, 201, "PUT", "/v1/memory/handbook/last", `{"value":"a passage"}`)
	awaitEmbedded(t, s, "a passage") // the backlog keeps its order
	if got := markers.FindAllString(embedded(s), -1); got != nil {
		t.Errorf("got %q at the embedding model before any search by meaning", got)
	}

	found := user.Want(t, 200, "POST", "/v1/memory/kv:search", `{"query":"dawn","mode":"vector"}`)
	if strings.Contains(string(found.Body), `"note"`) || !strings.Contains(string(found.Body), "mark-a-all-early") {
		t.Errorf("got %s, want the value by its vector at the first search", found.Body)
	}
	if got := fmt.Sprint(markers.FindAllString(embedded(s), -1)); got != "[mark-a-all-early]" {
		t.Errorf("got %s at the embedding model, want only the value of the searched namespace", got)
	}
}
