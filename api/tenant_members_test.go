package api_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// expect sends a request, whose response must have the status and contain part; or lack it, if it begins with "!".
func (o *office) expect(key, line string, status int, part string, headers ...string) *answer {
	o.t.Helper()
	a := o.send(key, o.ids.Replace(line), headers...)
	text, absent := strings.CutPrefix(o.ids.Replace(part), "!")
	if a.StatusCode != status || strings.Contains(string(a.raw), text) == absent {
		o.t.Errorf("%s: got %d %.900s, want %d and %s", line, a.StatusCode, a.raw, status, part)
	}
	return a
}

// A member can do with its own objects what the walk denies to a colleague.
func TestMembers_Own(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		ann := o.member("usr_ann", "agt_a").Secret // the principal is the owner, whatever the key
		o.expect(ann, "GET /v1/runs/{ended}", 200, `"user_id":"usr_ann"`)
		o.expect(ann, "GET /v1/runs/{ended}/events", 200, "!PRIVATE instructions")
		o.expect(ann, "GET /v1/runs/{ended}/context", 403, "tenant_member")
		o.expect(ann, "GET /v1/runs?conversation_id=chat-1", 200, `"conversation_id":"chat-1"`)
		o.expect(ann, runLine(private, inChat), 200, "{ended}")
		o.expect(ann, "GET /v1/files/{file_id}/content", 200, private)
		o.expect(ann, `POST /v1/responses {"model":"agent/agt_a","previous_response_id":"{response_id}",`+
			`"input":[{"role":"user","content":[{"type":"input_file","file_id":"{file_id}"}]}]}`, 200, "completed")
		o.expect(ann, rpcLine("/mcp", "tools/call", `{"name":"wait_for_run","arguments":{"run_id":"{ended}"}}`), 200, private)
		o.expect(ann, rpcLine("/a2a/agt_a", "ListTasks", `{"contextId":"chat-1"}`), 200, `"contextId":"chat-1"`)
		o.expect(o.bob, rpcLine("/a2a/agt_a", "ListTasks", `{}`), 200, `"totalSize":0`)
		o.expect(ann, `POST /v1/chat/completions {"model":"agent/agt_a","messages":[{"role":"user","content":"x"},`+
			`{"role":"assistant","content":"{question}"},{"role":"user","content":"yes"}]}`, 200, "yes")
		o.expect(ann, "GET /v1/runs/{run_id}", 200, `"status":"completed"`)

		for key, history := range map[string]string{ann: `"content":"PRIVATE"`, o.bob: `!"content":"PRIVATE"`} {
			turn := o.expect(key, runLine("more", `,"conversation":{"id":"chat-1"}`), 201, `"conversation_id":"chat-1"`)
			o.expect(o.admin, "GET /v1/runs/"+o.first(turn, "run_id")+"/context", 200, history)
		}
		o.expect(o.bob, "DELETE /v1/conversations/chat-1", 204, "")
		o.expect(o.admin, "GET /v1/runs?conversation_id={conversation_id}", 200, "{ended}")
		o.expect(o.admin, runLine("x", `,"conversation":{"id":"{conversation_id}"}`), 403, "conversation.id")
		o.expect(o.admin, "DELETE /v1/conversations/{conversation_id}", 204, "")

		runID := o.first(o.send(ann, runLine("/call tool.echo {}", `,"tooling":{"approve_all":true}`)), "run_id")
		callID := o.first(o.send(ann, "GET /v1/calls?run_id="+runID), "tool_call_id")
		o.expect(ann, "POST /v1/runs/"+runID+"/calls/"+callID+`:resolve {"resolve":{"decision":"approve"}}`, 403, "calls:approve")
		o.expect(ann, "POST /v1/runs/"+runID+":cancel", 200, runID)

		o.expect(ann, "POST /v1/files?name=second.json {}", 201, `"principal_id":"usr_ann"`)
		cursor := o.first(o.send(ann, "GET /v1/files?limit=1"), "next_cursor")
		o.expect(ann, "GET /v1/files?limit=1&cursor="+cursor, 200, `"next_cursor":null`)
		o.expect(ann, "DELETE /v1/files/{file_id}", 204, "")
		o.expect(ann, "GET /v1/files?limit=1", 200, `"next_cursor":null`)
	})
}

// The turns of a member's named chat continue one conversation.
func TestMembers_NamedChat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		turn := func(more string) string {
			a := o.expect(o.bob, `POST /v1/chat/completions {"model":"agent/agt_a","messages":[{"role":"user","content":"/say one"}`+
				more+`]}`, 200, "choices", "X-AgentOS-Conversation-Id", "c")
			return o.first(o.send(o.admin, "GET /v1/runs/"+a.Header.Get("X-AgentOS-Run-Id")), "conversation_id")
		}
		if want, got := turn(""), turn(`,{"role":"assistant","content":"one"},{"role":"user","content":"two"}`); got != want {
			t.Errorf("the second turn is in %s, want %s", got, want)
		}
	})
}

func TestMembers_Keys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		root, _ := o.key("tnt_a", tenancy.RolePlatformAdmin)
		const issue = `POST /v1/admin/tenants/tnt_a/keys {"principal_id":"usr_bob",`
		for rights, field := range map[string]string{
			`"roles":["tenant_member"]`:                                            "agent_ids",
			`"roles":["tenant_member"],"agent_ids":[]`:                             "agent_ids",
			`"roles":["tenant_member"],"agent_ids":["*"]`:                          "agent_ids[0]",
			`"roles":["tenant_user"],"agent_ids":["a"]`:                            "agent_ids",
			`"roles":["tenant_member","tenant_user"],"agent_ids":["a"]`:            "roles",
			`"roles":["tenant_member"],"agent_ids":["a"],"scopes":["memory:read"]`: "scopes[0]",
		} {
			o.expect(o.admin, issue+rights+"}", 400, `"field":"`+field+`"`)
			issuer := strings.Replace(issuerBody, `"roles":["tenant_user"]`, rights, 1)
			o.expect(root, "PUT /v1/admin/issuers/work "+issuer, 400, "rules[0]."+field)
		}
		const rights = `"roles":["tenant_member"],"agent_ids":["agt_kv"]`
		for owner, warning := range map[string]string{"agent": "shares its", "partner": "shares its", "user": "!shares its"} {
			o.send(o.admin, `PUT /v1/agents/agt_kv {"agent":{"name":"n","model_ref":"tier:fast","tool_ids":["tool.kv.get"],"memory_owner":"`+owner+`"}}`)
			o.expect(o.admin, issue+rights+"}", 201, warning)
			o.expect(root, "PUT /v1/admin/issuers/"+owner+" "+strings.Replace(issuerBody, `"roles":["tenant_user"]`, rights, 1), 201, warning)
		}
		rotated := o.send(o.admin, "POST /v1/admin/tenants/tnt_a/keys/"+o.member("usr_ann", "agt_a").ID+":rotate {}")
		o.expect(o.first(rotated, "secret"), "GET /v1/runs/{ended}", 200, private)
		o.expect(o.first(rotated, "secret"), "GET /v1/agents", 200, "!agt_ann")

		// What Bob has begun as a tenant_user, such as a schedule, doesn't go on by his rights as a member.
		former := tenancy.Auth{TenantID: "tnt_a", HomeTenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_bob"}}
		former.Roles = []tenancy.Role{tenancy.RoleTenantUser}
		if _, err := o.tenants.Renew(t.Context(), former); !fault.Is(err, fault.Forbidden) {
			t.Errorf("renewing a former role: got %v, want forbidden", err)
		}
	})
}
