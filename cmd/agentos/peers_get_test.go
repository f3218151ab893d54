package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// globexWith returns the responses of a node that knows two nodes of globex, an address of globex
// that doesn't respond, and a node of initech. grants are the JSON of globex's grants.
func globexWith(grants string) map[string]string {
	node := func(organization, stackID, features string) string {
		return fmt.Sprintf(`{"stack_id":%[2]q,"organization":%[1]q,"peering_id":"prg_%[1]s","source":"peering",
			"state":"admitted","reachable":true,"ready":true,"address":"%[2]s:8421","verdict":{"code":"ok"},
			"agreement":{"usable":true,"contract":"1.2","api_version":"v1","features":[%[3]s],
				"missing":[{"name":"check","reason":"not supported by the peer"},
					{"name":"receipts","reason":"not supported by the peer"}]},
			"capabilities":{"supports":{"runs.forward":true,"tunnel":true,"receipts":false,"time_travel":true},
				"models":{"tiers":["fast","balanced"]},"tools":[{"tool_id":"tool.echo"}],"grants":%[4]s}}`,
			organization, stackID, features, grants)
	}

	first := node("globex", "stk_g1", `"runs_forward"`)
	second := node("globex", "stk_g2", `"runs_forward","tunnel"`)
	other := node("initech", "stk_i1", `"runs_forward"`)

	return map[string]string{
		"GET /v1/route-stats":                    `{"route_stats":[]}`,
		"GET /v1/federation/peers/globex":        `{"peer":` + second + `}`,
		"GET /v1/federation/peers/globex/stk_g1": `{"peer":` + first + `}`,
		"GET /v1/federation/peers": `{"peers":[` + first + `,` + second + `,` + other + `],"next_cursor":null,
			"unreachable":[{"peering_id":"prg_globex","address":"stk_g3:8421","reason":"It refuses connections."}]}`,
	}
}

// squeeze replaces all white space with single spaces.
func squeeze(text string) string { return strings.Join(strings.Fields(text), " ") }

// TestPeersGet: the report on an organisation says whether runs get through, and has what can be run, the
// results, all nodes and the agreement, in that order and within 80 columns.
//
// Requirements: P3.
func TestPeersGet(t *testing.T) {
	node := globexWith(`[{"tenant_id":"tnt_a","local_tenant_id":"tnt_b","scopes":["runs:create","runs:read"]}]`)

	node["GET /v1/route-stats"] = `{"route_stats":[
		{"route_id":"rte_a","targets":[{"name":"globex","organization":"globex","states":["healthy"],"runs":2,"completed":2,"p50_ms":40}]},
		{"route_id":"rte_b","targets":[{"name":"globex","organization":"globex","states":["failing"],"runs":3,"failed":3},
			{"name":"initech","organization":"initech","states":["healthy"]}]}]}`

	out, _, _ := told(t, node, "peers", "get", "globex")
	fits(t, 80, strings.Split(out, "\n"))

	rest := squeeze(out)
	for _, want := range []string{
		"organisation globex usable yes problem failing for the route rte_b", "tools tool.echo", "model tiers balanced, fast",
		"our tnt_a acts as their tnt_b may run all agents", "rte_b failing 3 0 3 - rte_a healthy 2 2 0 40ms NODE",
		"stk_g1 usable", "stk_g2 usable", "unreachable", "It refuses connections.",
		"agreed protocol contract 1.2, API v1", "agreed features 2 of 4", "missing check, receipts: not supported by the peer",
		"receipts runs aren't signed", "differs for stk_g1",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("got\n%s\nwant %q after the earlier parts", out, want)
		}
	}

	if strings.Contains(out, "stk_i1") || strings.Contains(out, "runs_forward") {
		t.Errorf("got\n%s\nwant no node of initech, and no agreed feature", out)
	}

	if out, _, _ := told(t, node, "peers", "get", "globex/stk_g1"); strings.Contains(out, "stk_g2") {
		t.Errorf("got\n%s\nwant only the named node", out)
	}

	out, _, _ = told(t, node, "peers", "get", "globex", "--all")
	for _, feature := range []string{"forward", "tunnel", "receipts", "time_travel"} {
		if got := strings.Count(out, feature); got != 1 {
			t.Errorf("got %s %d times, want once:\n%s", feature, got, out)
		}
	}
}

// TestPeersGet_verdict: the commands show the node's verdict, and judge nothing themselves.
//
// Requirements: P3.
func TestPeersGet_verdict(t *testing.T) {
	for verdict, want := range map[string]string{
		`{"code":"no_grant","message":"Nothing is granted."}`:                          "usable no reason no_grant: Nothing is granted.",
		`{"code":"price_changed","message":"Too dear.","remedy":"agentos offers use"}`: "price_changed: Too dear. remedy agentos offers use",
	} {
		node := globexWith(`[]`)
		for request, answer := range node {
			node[request] = strings.ReplaceAll(answer, `{"code":"ok"}`, verdict)
		}

		for _, line := range []string{"peers get globex", "peers get globex --all", "peers get globex/stk_g1"} {
			out, _, code := told(t, node, strings.Fields(line)...)
			if code != cli.ExitOK || !strings.Contains(squeeze(out), want) {
				t.Errorf("%s with %s: got code %d and\n%s\nwant code 0 and %q", line, verdict, code, out, want)
			}
		}

		if out, _, _ := told(t, node, "peers", "list"); strings.Contains(squeeze(out), "yes yes") {
			t.Errorf("peers list with %s: got\n%s\nwant no usable node", verdict, out)
		}
	}
}

// TestPeersCompare: the table has the facts of "peers get --all", and so names each feature once for each
// peer. The JSON output keeps the released names of the differences.
//
// Requirements: P3.
func TestPeersCompare(t *testing.T) {
	node := globexWith(`[{"tenant_id":"tnt_a","local_tenant_id":"tnt_b","scopes":["runs:create","runs:read"]}]`)
	node["GET /v1/federation/peers/initech"] = `{"peer":{"stack_id":"stk_i1","organization":"initech","source":"peering",
		"peering_id":"prg_initech","state":"admitted","reachable":true,"ready":true,"address":"stk_i1:8421","region":"eu","verdict":{"code":"ok"},
		"agreement":{"usable":true,"contract":"1.3","api_version":"v1","features":["check","runs_forward"],
			"missing":[{"name":"receipts","reason":"not supported by the peer"}]},
		"capabilities":{"supports":{"runs.forward":true,"check":true,"receipts":false},"models":{"tiers":[]},
			"tools":[{"tool_id":"tool.echo"}],"agents_omitted_for":["tnt_a"],
			"grants":[{"tenant_id":"tnt_a","local_tenant_id":"tnt_b","scopes":["runs:create","runs:read"],
				"max_data_classification":"internal"}]}}}`

	out, _, _ := told(t, node, "peers", "compare", "globex", "initech")
	for feature, want := range map[string]int{"runs_forward": 2, "receipts": 2, "check": 2, "tunnel": 1, "time_travel": 1} {
		if got := strings.Count(out, feature); got != want {
			t.Errorf("got %s %d times, want %d:\n%s", feature, got, want, out)
		}
	}
	for _, want := range []string{"model tiers differs balanced, fast none disclosed", "list omitted for tnt_a", "max-class=internal"} {
		if !strings.Contains(squeeze(out), want) {
			t.Errorf("got\n%s\nwant %q", out, want)
		}
	}

	out, _, _ = told(t, node, "peers", "compare", "globex", "initech", "--output", "json")
	var got struct{ Differences []string }
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}

	want := []string{
		"agents", "agreed contract", "agreed features", "federation listener", "grants tnt_a", "missing check", "model tiers",
		"organisation", "peering", "region", "stack", "supports check", "supports time_travel", "supports tunnel",
	}
	slices.Sort(got.Differences)
	if !slices.Equal(got.Differences, want) {
		t.Errorf("got the differences %q, want %q", got.Differences, want)
	}
}

// TestPeersGet_offers: offers come from the stored report, with their health. The node has no catalog.
func TestPeersGet_offers(t *testing.T) {
	node := globexWith(`[],"offers":[{"agent_id":"agt_a","unavailable":true},{"agent_id":"agt_b","unavailable":false},
		{"agent_id":"agt_c"},{"agent_id":"agt_d"},{"agent_id":"agt_e"},{"agent_id":"agt_f","unavailable":true}]`)

	out, said, _ := told(t, node, "peers", "get", "globex")
	for _, want := range []string{
		"globex/agt_a price free health unavailable", "globex/agt_b price free health healthy",
		"globex/agt_c price free health unknown", "1 more, 1 of them unavailable", "agents agt_a, agt_b, agt_c",
	} {
		if !strings.Contains(squeeze(out), want) || said != "" {
			t.Errorf("got\n%s%s\nwant %q, and no message", out, said, want)
		}
	}
}
