package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// valuesByType has one value of each built-in type.
var valuesByType = map[string]string{
	"email": annAddress, "phone": annPhone, "card": "4111 1111 1111 1111", "iban": "DE89 3704 0044 0532 0130 00",
	"ssn": "536-22-8726", "ip": "203.0.113.77", "secret": "sk-zq7Hc2LmX9vB4nT6yR1wE8uK",
}

func allTypes() []string { return slices.Sorted(maps.Keys(valuesByType)) }

// allValues returns a text with the values of all types.
func allValues() (text string) {
	for _, typ := range allTypes() {
		text += "See " + valuesByType[typ] + "; "
	}
	return text + "thanks."
}

// typesIn returns the types whose values a text has.
func typesIn(text string) []string {
	return slices.DeleteFunc(allTypes(), func(typ string) bool { return !strings.Contains(text, valuesByType[typ]) })
}

// hostedModel is the built-in model as a service outside the node. It records what it reads.
type hostedModel struct {
	streamingModel
	mu   sync.Mutex
	read string
	// words changes what the model has read, so that the model writes words of its own.
	words []string
}

const hostedRef = `"model_ref":"openai/gpt-4o"`

func (m *hostedModel) Chat(
	ctx context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	changed := *req
	changed.Messages = slices.Clone(req.Messages)

	m.mu.Lock()
	for i, message := range req.Messages {
		m.read += message.Content + "\n"
		changed.Messages[i].Content = strings.NewReplacer(m.words...).Replace(message.Content)
	}
	m.mu.Unlock()

	return builtin.New().Chat(ctx, builtin.Echo, &changed, sink)
}

// write makes the model write the second text of each pair where it would copy the first.
func (m *hostedModel) write(pairs ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.words = pairs
}

// take returns what the model has read since the last call.
func (m *hostedModel) take() (read string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	read, m.read = m.read, ""
	return read
}

// company is an organisation with a hostedModel. Its tenant has the defaults.
type company struct {
	trader
	model *hostedModel
	node  *nodetest.Node
}

func newCompany(t *testing.T, network *nodetest.Network, name string) *company {
	c := &company{model: new(hostedModel)}
	cluster := network.NewOrg(name, 1, loopbackTools, func(o *node.Options) { o.Providers = []model.Provider{c.model} })
	c.node = cluster.Node(0)
	c.trader = traderAt(t, cluster, name, tenant)
	return c
}

func (c *company) putRuleset(t *testing.T, policyID, members string) {
	t.Helper()
	result(0, c.send(t, "PUT", "/v1/policy/rulesets/"+policyID, `{"ruleset":{%s}}`, members))(t)
}

// lastInput returns the input of the tenant's newest run.
func (c *company) lastInput(t *testing.T) string {
	t.Helper()
	newest := result(c.Runs(client.RunFilter{}).Page(t.Context(), "", 1))(t).Items[0]
	return jsonOf(t, result(c.GetRun(t.Context(), newest.ID))(t).Input)
}

// Each recipient gets exactly the types that its own ruleset doesn't hide, whoever makes the call. The
// caller gets all of them back.
//
// Requirements: B4, P5.
func TestRecipients(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme, globex, initech := newCompany(t, network, "acme"), newCompany(t, network, "globex"), newCompany(t, network, "initech")

	for _, seller := range []*company{globex, initech} {
		pair(t, acme.node, seller.node)
		seller.put(t, "agt_sold", "")
		result(0, seller.offer(t, acme.trader, "agt_sold", `"terms":{"per_run_usd":0.01}`))(t)
	}

	use := func(seller, policyID string, use client.OfferUse) {
		use.PolicyID = policyID
		result(acme.UseOffer(t.Context(), seller, "agt_sold", use))(t)
	}
	for _, typ := range allTypes() {
		acme.putRuleset(t, "pol_"+typ, `"reversible":true,"redact":["`+typ+`"]`)
	}
	use("globex", "pol_default", client.OfferUse{AsTool: "tool.bought"})

	acme.put(t, "tool.routed", `"kind":"agent","config":{"agent_id":"agt_sold"}`)
	acme.put(t, "tool.local", `"kind":"agent","config":{"agent_id":"agt_local"}`)
	acme.put(t, "agt_parent", hostedRef+`,"tool_ids":["tool.bought","tool.routed","tool.local"]`)

	say := "/say " + allValues()
	call := func(toolID string) string { return "/call " + toolID + ` {"text":` + jsonOf(t, say) + `}` }
	check := func(path, agentID, text string, read func() string, want []string) {
		t.Helper()
		if got := typesIn(acme.ask(t, agentID, text)); !slices.Equal(got, allTypes()) {
			t.Errorf("%s: the caller got back %v, want all types", path, got)
		}
		if got := typesIn(read()); !slices.Equal(got, want) {
			t.Errorf("%s: the recipient got %v, want %v", path, got, want)
		}
	}
	without := func(hidden string) []string {
		return slices.DeleteFunc(allTypes(), func(typ string) bool { return typ == hidden })
	}
	atGlobex := func() string { return globex.lastInput(t) }

	for _, typ := range allTypes() {
		acme.model.take()
		acme.put(t, "agt_local", hostedRef+`,"policy_id":"pol_`+typ+`"`)
		check("a local run without "+typ, "agt_local", say, acme.model.take, without(typ))
		check("a local child without "+typ, "agt_parent", call("tool.local"), acme.model.take, nil)

		use("globex", "pol_"+typ, client.OfferUse{})
		check("a forwarded run without "+typ, "agt_sold", say, atGlobex, without(typ))
		check("a forwarded child without "+typ, "agt_parent", call("tool.routed"), atGlobex, without(typ))
		check("a bought tool without "+typ, "agt_parent", call("tool.bought"), atGlobex, without(typ))
		if got := typesIn(acme.model.take()); len(got) > 0 {
			t.Errorf("the parent's model got %v, want no value", got)
		}
	}

	t.Run("a value that has lost its label, and that of a custom rule", func(t *testing.T) {
		acme.putRuleset(t, "pol_cases", `"custom":[{"name":"case","pattern":"CASE-[0-9]{4}"}]`)
		acme.put(t, "agt_cases", hostedRef+`,"tool_ids":["tool.bought"],"policy_id":"pol_cases"`)
		use("globex", "pol_phone", client.OfferUse{})

		const sent = "order 612 34 56 78, CASE-1234, " + annAddress
		acme.wantAnswer(t, "agt_cases", "Phone: 612 34 56 78\n"+`/call tool.bought {"text":"/say `+sent+`"}`, sent, true)
		if got := anyPlaceholder.ReplaceAllString(atGlobex(), "_"); !strings.Contains(got, "order _, _, "+annAddress) {
			t.Errorf("the seller got %s, want only the address", got)
		}
	})

	t.Run("the earlier turns of a tool with history", func(t *testing.T) {
		acme.put(t, "tool.talk", `"kind":"agent","config":{"agent_id":"agt_sold","history":true}`)
		acme.put(t, "agt_talker", hostedRef+`,"tool_ids":["tool.talk"]`)
		acme.ask(t, "agt_talker", call("tool.talk")+"\n"+`/call tool.talk {"text":"Book it."}`)

		if got := typesIn(atGlobex()); !slices.Equal(got, without("phone")) || !strings.Contains(atGlobex(), "Book it.") {
			t.Errorf("the second turn has %s, want all types but the phone number", atGlobex())
		}
	})

	// The first seller stays among the targets, and refuses each run.
	use("initech", "pol_default", client.OfferUse{Also: true})
	globex.put(t, "agt_sold", `"status":"inactive"`)
	for _, typ := range allTypes() {
		use("initech", "pol_"+typ, client.OfferUse{Also: true})
		check("a fallback without "+typ, "agt_parent", call("tool.routed"), func() string { return initech.lastInput(t) }, without(typ))
	}
}

// By default, the tenant's own server reads the values. A hosted fallback in the same tier gets none, also
// of what that server has said in earlier turns.
//
// Requirements: B4.
func TestRecipients_OwnServer(t *testing.T) {
	t.Parallel()
	cluster := nodetest.New(t, 1)
	acme := &company{trader: traderAt(t, cluster, "acme", tenant)}

	// The answer has each value where no detector finds it.
	repeat := func(conversation []vendors.Message, _ []string) vendors.Reply {
		return vendors.Reply{Text: strings.ReplaceAll(conversation[len(conversation)-1].Text, "See ", "order A")}
	}

	servers := make(map[string]*vendors.Server)
	for _, kind := range []string{"ollama", "vllm", "groq"} {
		servers[kind] = vendors.Start(t, kind)
		servers[kind].Play(repeat)
		servers[kind].Add(vendors.Model{ID: "large:120b-cloud", Context: 8192})

		backend := decoded[client.BackendPut](t, fmt.Sprintf(`{"kind":%q,"url":%q}`, kind, servers[kind].URL))
		backend.Key = &servers[kind].Key
		result(cluster.Node(0).Client().PutBackend(t.Context(), kind, backend, []string{tenant}))(t)
	}

	modelOf := func(kind string) string { return kind + "/" + servers[kind].Model }
	lastRead := func(kind string) string {
		calls := servers[kind].Calls()
		return string(calls[len(calls)-1].Body)
	}

	acme.putRuleset(t, "pol_new", `"deny":[{"name":"word","pattern":"Zephyr"}]`)
	acme.putRuleset(t, "pol_listed", `"reversible":true,"redact":`+jsonOf(t, allTypes()))
	acme.putRuleset(t, "pol_wary", `"trust_own_servers":false`)

	want := strings.ReplaceAll(allValues(), "See ", "order A")
	readable := []string{"card", "email", "iban", "ip", "phone", "ssn"}
	for _, c := range []struct {
		modelRef, members string
		want              []string
	}{
		{modelOf("vllm"), ``, readable},
		{modelOf("ollama"), ``, readable},
		{modelOf("vllm"), `,"policy_id":"pol_new"`, readable},
		{modelOf("vllm"), `,"policy_id":"pol_listed"`, nil},
		{modelOf("vllm"), `,"policy_id":"pol_wary"`, nil},
		{modelOf("vllm"), `,"tool_ids":["tool.http.fetch"]`, nil},
		{"ollama/large:120b-cloud", ``, nil},
		{modelOf("groq"), ``, nil},
	} {
		acme.put(t, "agt_a", fmt.Sprintf(`"model_ref":%q%s`, c.modelRef, c.members))
		if got := acme.ask(t, "agt_a", allValues()); got != want {
			t.Errorf("%s%s: got the answer %q, want %q", c.modelRef, c.members, got, want)
		}

		kind, _, _ := strings.Cut(c.modelRef, "/")
		if got := typesIn(lastRead(kind)); !slices.Equal(got, c.want) {
			t.Errorf("%s%s: the server read %v, want %v", c.modelRef, c.members, got, c.want)
		}
	}

	result(cluster.Node(0).Client().PutTierWithCanary(t.Context(), "fast", []string{modelOf("vllm"), modelOf("groq")}, nil))(t)
	acme.put(t, "agt_tier", `"model_ref":"tier:fast"`)

	turn := input(allValues())
	turn.Conversation = &client.Conversation{ID: "cnv_a"}
	acme.run(t, "agt_tier", turn)
	servers["vllm"].Stop()

	if r := acme.run(t, "agt_tier", turn); r.Output == nil || r.Output.Text != want {
		t.Errorf("got the answer %s and the error %+v, want %q", jsonOf(t, r.Output), r.Error, want)
	}

	var sent struct{ Messages []json.RawMessage }
	result(0, json.Unmarshal([]byte(lastRead("groq")), &sent))(t)
	if got := typesIn(lastRead("groq")); len(got) > 0 || len(sent.Messages) < 3 {
		t.Errorf("the fallback read %s, want both turns without a value", lastRead("groq"))
	}
}
