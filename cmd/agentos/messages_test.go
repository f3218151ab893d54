package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// told runs a command against a node that gives these answers, by method and path, and returns what the user sees.
func told(t *testing.T, answers map[string]string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	node := fixedNode(answers)
	defer node.Close()
	a := testApp()
	code = a.Run(t.Context(), append(args, "--api-url", node.URL, "--key-file", someKey(t)))
	return a.Out.(*bytes.Buffer).String(), a.Err.(*bytes.Buffer).String(), code
}

// fixedNode starts a node that has these responses, by method and path.
func fixedNode(answers map[string]string) *httptest.Server {
	statuses := map[fault.Code]int{
		fault.InvalidRequest: 400, fault.ContextLengthExceeded: 400, fault.Unauthorized: 401, fault.Forbidden: 403,
		fault.NotFound: 404, fault.Conflict: 409, fault.Unavailable: 503,
	}

	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := answers[r.Method+" "+r.URL.Path]
		if !ok {
			answer = `{"error":{"code":"not_found","message":"There is none."}}`
		}
		var refused struct {
			Error struct {
				Code fault.Code `json:"code"`
			} `json:"error"`
		}
		if _ = json.Unmarshal([]byte(answer), &refused); refused.Error.Code != "" {
			w.WriteHeader(statuses[refused.Error.Code])
		}
		_, _ = io.WriteString(w, answer)
	}))
}

// TestAudit_reason: the reason why a peering was refused, and the peer, are visible without JSON output.
func TestAudit_reason(t *testing.T) {
	out, voice, _ := told(t, map[string]string{"GET /v1/admin/audit": `{"records":[{"audit_id":"aud_1","sequence":7,"time":"2026-12-18T03:09:01Z","principal":"invitation/prg_two",
		"action":"peering.join","resource":"peering/prg_two","outcome":"forbidden","peer":"globex.agentos.internal",
		"details":{"source":"127.0.0.1","reason":"The invitation was withdrawn."}}],"next_cursor":null}`}, "audit", "list", "--tenant", "platform")
	if !strings.Contains(out, "globex.agentos.internal  The invitation was withdrawn. (from 127.0.0.1)\n") {
		t.Errorf("the refusal is shown as\n%s\n%s", out, voice)
	}
}

// TestRuns_away: for a run whose organisation doesn't respond, the output says so, and a cancel request says that it is kept.
func TestRuns_away(t *testing.T) {
	const run = `{"run":{"run_id":"run_1","agent_id":"agt_x","status":"running","created_at":"2026-12-18T03:00:00Z","started_at":"2026-12-18T03:00:01Z",
		"deadline":"2026-12-18T03:10:00Z","waiting":{"for":"peer","peer":"globex"},
		"placement":{"stack_id":"stk_g","organization":"globex","phase":"accepted"}}}`
	node := map[string]string{"GET /v1/runs/run_1": run, "POST /v1/runs/run_1:cancel": run}
	out, _, _ := told(t, node, "runs", "get", "run_1")
	if !strings.Contains(out, "waiting for   globex, which started the run but is unreachable; agentos peers get --api-url ") || !strings.Contains(out, "/key globex\n") {
		t.Errorf("runs get:\n%s", out)
	}
	_, voice, _ := told(t, node, "runs", "cancel", "run_1")
	if !strings.Contains(voice, "globex is unreachable; the cancellation will be delivered") {
		t.Errorf("runs cancel: %s", voice)
	}
}

// TestPeers_usable: no run can go to a peer that is unreachable, suspended or revoked, whatever was agreed with it; ping says
// which of these it is.
//
// Requirements: P3.
func TestPeers_usable(t *testing.T) {
	const peer = `{"stack_id":"stk_g","organization":"globex","source":"peering","peering_id":"prg_1","state":"%s","reachable":%s,"agreement":{"usable":true},
		"verdict":{"code":"ok"},
		"capabilities":{"grants":[{"tenant_id":"tnt_a","local_tenant_id":"tnt_b","scopes":["runs:create","runs:read"],"agents":["agt_x"],"quotas":{"max_concurrent_runs":5},"max_data_classification":"internal"}]}}`
	for _, c := range []struct{ state, reachable, usable, ping string }{
		{"admitted", "true", "yes", "No way"},
		{"admitted", "false", "no", "No way"},
		{"suspended", "false", "no", "hint: agentos peerings resume prg_1"},
		{"revoked", "false", "no", "is revoked"},
	} {
		one := fmt.Sprintf(peer, c.state, c.reachable)
		node := map[string]string{
			"GET /v1/federation/peers": `{"peers":[` + one + `],"unreachable":[],"next_cursor":null}`, "GET /v1/federation/peers/stk_g": `{"peer":` + one + `}`,
			"POST /v1/federation/peers/stk_g:ping": `{"error":{"code":"dependency_unavailable","message":"No way."}}`,
		}
		out, _, _ := told(t, node, "peers", "list")
		if !strings.Contains(out, c.reachable+strings.Repeat(" ", 11-len(c.reachable))+c.usable+" ") {
			t.Errorf("%+v: %s", c, out)
		}
		if _, voice, code := told(t, node, "peers", "ping", "stk_g"); code != cli.ExitUnreachable || !strings.Contains(voice, c.ping) {
			t.Errorf("%+v: exit code %d, %s", c, code, voice)
		}
		const grant = "their tnt_b may run agt_x limits max-runs=5 max-class=internal"
		if out, _, _ = told(t, node, "peers", "get", "stk_g"); !strings.Contains(squeeze(out), grant) {
			t.Errorf("got\n%s\nwant %q", out, grant)
		}
	}
}

// TestPeering_invitations: an invitation that can't be accepted any more is shown as expired, and if the inviter's address can't
// be reached, a hint says so.
//
// Requirements: P1.
func TestPeering_invitations(t *testing.T) {
	out, _, _ := told(t, map[string]string{"GET /v1/federation/peerings": `{"requests":[],"peerings":[
		{"peering_id":"prg_1","state":"invited","created_at":"2026-01-01T00:00:00Z","invitation_expires_at":"2026-01-02T00:00:00Z"},
		{"peering_id":"prg_2","state":"invited","created_at":"2026-01-01T00:00:00Z","invitation_expires_at":"2999-01-02T00:00:00Z"}],"next_cursor":null}`}, "peerings", "list")
	if !strings.Contains(out, "prg_1    expired") || !strings.Contains(out, "prg_2    invited") || !strings.Contains(out, "2999-01-02T00:00:00Z\n") {
		t.Errorf("peerings list:\n%s", out)
	}
	_, voice, code := told(t, map[string]string{
		"POST /v1/federation/peerings": `{"error":{"code":"dependency_unavailable","message":"The listener can't be reached.","details":{"service":"federation","peer":"acme"}}}`,
	}, "peerings", "accept", "aiv_x")
	if code != cli.ExitUnreachable || !strings.Contains(voice, "federation listeners reachable") {
		t.Errorf("peerings accept: exit code %d, %s", code, voice)
	}
}
