package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// peer returns a known peer as JSON.
func peer(stackID, organization, more string) string {
	return fmt.Sprintf(`{"stack_id":%q,"organization":%q,"source":"peering","state":"admitted","reachable":true,"free_slots":7,"peering_id":"prg_1",
		"capabilities":{"supports":{"runs_forward":true,"tool_hosting":false},"agents":[{"agent_id":"agt_x"}],"contract":{"min":"1.2","max":"1.2"}},
		"verdict":{"code":"ok"},"agreement":{"usable":true,"contract":"1.2","features":["runs_forward"],"missing":[]}%s}`, stackID, organization, more)
}

func peers(list ...string) string {
	return `{"peers":[` + strings.Join(list, ",") + `],"unreachable":[],"next_cursor":null}`
}

func TestPeers_Map(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/runs": `{"runs":[{"run_id":"r1","placement":{"organization":"globex"}},{"run_id":"r2","placement":{"organization":"globex"}}, {"run_id":"r0","labels":{"agentos.validate":"x"},"placement":{"organization":"globex"}},
			{"run_id":"r3","placement":{"organization":"acme","forwarded_from":"initech"}}],"next_cursor":null}`,
		"GET /v1/federation/peers": peers(peer("stk_a", "acme", ""), peer("stk_g", "globex", ""), peer("stk_i", "initech", `,"reachable":false,"reason":"It refuses connections."`)),
	})
	b, base := signedIn(t, api)
	page := b.page(base + "/peers")
	for _, want := range []string{
		"2 runs sent", "1 run received", "stk_g: usable", "stk_i: unreachable", "It refuses connections.",
		`class="link is-out"`, `class="link is-in"`,
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the map lacks %q:\n%s", want, page)
		}
	}
	if page := b.page(base + "/peers?organization=globex"); !strings.Contains(page, "Nodes of globex") || strings.Contains(page, "It refuses connections.") {
		t.Errorf("of one organisation, the page lists\n%s", page)
	}

	api.fixed["GET /v1/federation/peers"] = peers(peer("stk_a", "acme", ""))
	if page := b.page(base + "/peers"); !strings.Contains(page, "/console/pair/invite") {
		t.Errorf("an organisation without peers isn't told how to pair:\n%s", page)
	}
	many := []string{peer("stk_a", "acme", "")}
	for i := range 200 {
		many = append(many, peer(fmt.Sprintf("stk_%d", i), fmt.Sprintf("org%d", i), ""))
	}
	api.fixed["GET /v1/federation/peers"] = peers(many...)
	page = b.page(base + "/peers")
	if drawn := strings.Count(page, `class="box"`); drawn != 2*10 || !strings.Contains(page, "190 more peers") ||
		strings.Count(page, `class="row"`) != 201 {
		t.Errorf("of 200 organisations, %d are on the maps:\n%.5000s", drawn, page)
	}
}

// An organisation is red if none of its nodes responds, whether or not a route leads there.
func TestPeers_MapOfOutage(t *testing.T) {
	const down = `,"reachable":false`

	for name, c := range map[string]struct {
		first, second string
		red           bool
	}{
		"all nodes are down": {down, down, true},
		"one node is down":   {down, "", false},
		"all nodes respond":  {"", "", false},
		"it is suspended":    {down + `,"state":"suspended"`, down + `,"state":"suspended"`, false},
	} {
		b, base := signedIn(t, of(map[string]string{
			"GET /v1/runs":             `{"runs":[{"run_id":"r1","placement":{"organization":"globex"}}],"next_cursor":null}`,
			"GET /v1/federation/peers": peers(peer("stk_a", "acme", ""), peer("stk_1", "globex", c.first), peer("stk_2", "globex", c.second)),
		}))

		page := b.page(base + "/peers")
		for _, sign := range []string{`class="has-fault"`, `class="link is-out is-bad"`, "✕ doesn’t respond"} {
			if got := strings.Contains(page, sign); got != c.red {
				t.Errorf("%s: got %t for %s, want %t", name, got, sign, c.red)
			}
		}
	}
}

func TestPeers_Peer(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/federation/peers/stk_g": `{"peer":` + peer("stk_g", "globex", `,"state":"suspended",
			"verdict":{"code":"suspended","remedy":"agentos peerings resume globex"}`) + `}`,
		"GET /v1/federation/peers/stk_d": `{"peer":` + peer("stk_d", "globex", `,"reachable":false,"agreement":{"usable":true,"contract":"1.2"}`) + `}`,
		"GET /v1/federation/peers/stk_m": `{"peer":` + peer("stk_m", "globex", `,"free_slots":8,
			"verdict":{"code":"incompatible","message":"It is too old."},"agreement":{"usable":false,"missing":[{"name":"runs_forward","reason":"It is too old."}]}`) + `}`,
		"GET /v1/federation/peers": peers(),
	}))
	if page := b.page(base + "/peers/stk_g"); !strings.Contains(page, "resume the peering") ||
		!strings.Contains(page, "runs_forward") || !strings.Contains(page, "agt_x") {
		t.Errorf("the peer is\n%s", page)
	}
	if page := b.page(base + "/peers/stk_d"); !strings.Contains(page, "No runs can be sent to this node at the moment.") {
		t.Errorf("the page of a dead node says that it takes runs:\n%s", page)
	}
	if page := b.page(base + "/peers/stk_m"); strings.Count(page, "It is too old.") != 2 {
		t.Errorf("the peer doesn't say what is missing:\n%s", page)
	}
	if page := b.page(base + "/peers/compare?first=stk_g&second=stk_m"); !strings.Contains(page, "It is too old.") || !strings.Contains(page, "<td>7</td><td>8</td>") {
		t.Errorf("side by side, they are\n%s", page)
	}
	for _, path := range []string{"/peers/stk_none", "/peers/compare?first=stk_g&second=stk_none"} {
		if status, _ := b.do("GET", base+path, nil); status != 404 {
			t.Errorf("%s: %d, want 404", path, status)
		}
	}
}

// A name that applies to the nodes of two organisations leads to a choice, not to one of them.
func TestPeers_Namesakes(t *testing.T) {
	known := of(map[string]string{"GET /v1/federation/peers/globex/stk_a": `{"peer":` + peer("stk_a", "globex", "") + `}`})
	b, base := signedIn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/federation/peers/stk_a" {
			known.ServeHTTP(w, r)
			return
		}
		answer(w, 409, json.RawMessage(`{"error":{"code":"conflict","message":"Ambiguous.","details":{"candidates":["globex/stk_a","initech/stk_a"]}}}`))
	}))
	status, page := b.do("GET", base+"/peers/stk_a", nil)
	if status != 409 {
		t.Errorf("status %d, want 409", status)
	}
	contains(t, page, `href="/console/peers/globex/stk_a"`, `href="/console/peers/initech/stk_a"`)
	contains(t, b.page(base+"/peers/globex/stk_a"), "first=globex%2Fstk_a")
}

const explained = `{"decision":{"target":"stk_g","route_id":"rte_1"},"candidates":[
	{"stack_id":"stk_g","organization":"globex","chosen":true,"reasons":[{"check":"route","ok":true,"detail":"The route leads here."}]},
	{"stack_id":"stk_1","organization":"acme","reasons":[{"check":"agent","ok":false,"detail":"Not hosted."}]},
	{"stack_id":"stk_2","organization":"acme","reasons":[{"check":"agent","ok":false,"detail":"Not hosted."}]}]}`

func TestPeers_Explain(t *testing.T) {
	api := of(map[string]string{"GET /v1/agents": `{"agents":[{"agent_id":"agt_x"}],"next_cursor":null}`, "POST /v1/federation/routes:explain": explained})
	b, base := signedIn(t, api)
	if page := b.page(base + "/peers/explain"); len(api.asked) != 0 || !strings.Contains(page, "Enter an agent") {
		t.Errorf("without an agent: %v\n%s", api.asked, page)
	}
	page := b.page(base + "/peers/explain?agent=agt_x&label=team:red&class=internal&organization=globex")
	if !strings.Contains(page, "The route leads here.") || !strings.Contains(page, "The route rte_1 decides") || strings.Count(page, "<strong>agent</strong> Not hosted.") != 1 {
		t.Errorf("the page is\n%s", page)
	}
	if want := `{"run_request":{"agent_id":"agt_x","context":{"labels":{"team":"red"}},"policy_context":{"data_classification":"internal"}},"target_selector":{"organization":"globex"}}`; !strings.HasSuffix(api.asked[0], want) {
		t.Errorf("asked %s, want %s", api.asked[0], want)
	}
	if status, page := b.do("GET", base+"/peers/explain?agent=agt_x&label=team", nil); status != 400 || !strings.Contains(page, "A label must be name:value") || !strings.Contains(page, `value="agt_x"`) {
		t.Errorf("with a wrong label: %d\n%s", status, page)
	}
	api.fixed["POST /v1/federation/routes:explain"] = "!403 forbidden"
	if status, _ := b.do("GET", base+"/peers/explain?agent=agt_x", nil); status != 403 {
		t.Errorf("without the right: %d", status)
	}
}
