package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// globexWith returns the responses of a node that knows two nodes of globex, an address of globex
// that doesn't respond, and a node of initech. grants are the JSON of globex's grants.
func globexWith(grants string) map[string]string {
	node := func(organization, stackID, features string) string {
		return fmt.Sprintf(`{"stack_id":%[2]q,"organization":%[1]q,"peering_id":"prg_%[1]s","source":"peering",
			"state":"admitted","reachable":true,"ready":true,"address":"%[2]s:8421",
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
		"GET /v1/federation/peers/globex":        `{"peer":` + second + `}`,
		"GET /v1/federation/peers/globex/stk_g1": `{"peer":` + first + `}`,
		"GET /v1/federation/peers": `{"peers":[` + first + `,` + second + `,` + other + `],"next_cursor":null,
			"unreachable":[{"peering_id":"prg_globex","address":"stk_g3:8421","reason":"It refuses connections."}]}`,
	}
}

// squeeze replaces all white space with single spaces.
func squeeze(text string) string { return strings.Join(strings.Fields(text), " ") }

// TestPeersGet: the report on an organisation has all of its nodes, the agreement, the capabilities
// and the grants, in that order and within 80 columns.
//
// Requirements: P3.
func TestPeersGet(t *testing.T) {
	node := globexWith(`[{"tenant_id":"tnt_a","local_tenant_id":"tnt_b","scopes":["runs:create","runs:read"]}]`)

	out, _, _ := told(t, node, "peers", "get", "globex")
	fits(t, 80, strings.Split(out, "\n"))

	rest := squeeze(out)
	for _, want := range []string{
		"organisation globex usable yes", "stk_g1 usable", "stk_g2 usable", "unreachable", "It refuses connections.",
		"agreed protocol contract 1.2, API v1", "agreed features runs_forward, tunnel",
		"missing check, receipts: not supported by the peer", "differs for stk_g1", "model tiers balanced, fast",
		"tools tool.echo", "our tnt_a acts as their tnt_b may run all agents",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("got\n%s\nwant %q after the earlier parts", out, want)
		}
	}

	if strings.Contains(out, "stk_i1") {
		t.Errorf("got\n%s\nwant no node of initech", out)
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

// TestPeersGet_withoutGrant: a peer that lets the caller run nothing is not called usable.
//
// Requirements: P3.
func TestPeersGet_withoutGrant(t *testing.T) {
	for grants, want := range map[string]string{
		`[]`: "usable no: nothing granted",
		`[{"scopes":["runs:create","runs:read"],"agents":[]}]`: "usable no: no grant allows runs",
		`[{"scopes":["memory:read"]}]`:                         "usable no: no grant allows runs",
	} {
		for _, line := range []string{"peers get globex", "peers get globex --all", "peers get globex/stk_g1"} {
			out, _, code := told(t, globexWith(grants), strings.Fields(line)...)
			if code != cli.ExitOK || !strings.Contains(squeeze(out), want) {
				t.Errorf("%s with %s: got code %d and\n%s\nwant code 0 and %q", line, grants, code, out, want)
			}
		}

		if out, _, _ := told(t, globexWith(grants), "peers", "list"); strings.Contains(out, " yes ") {
			t.Errorf("peers list with %s: got\n%s\nwant no usable node", grants, out)
		}
	}
}
