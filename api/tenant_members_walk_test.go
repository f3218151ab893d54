package api_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/tenancy"
)

// private is in everything that only Ann, or no member, may read.
const private = "PRIVATE"

// office is a tenant with two members. Both may run agt_a, and only Ann may run agt_ann.
type office struct {
	*world
	ann, bob, admin string // keys
	// ids replaces parameters by the ids of Ann's objects. {run_id} waits for an answer, and {ended} has completed.
	ids *strings.Replacer
}

func (w *world) member(principalID string, agentIDs ...string) *tenancy.IssuedKey {
	w.t.Helper()
	k, _, _, err := w.tenants.IssueKey(w.t.Context(), actor("tnt_a"), "tnt_a", tenancy.KeyCreate{
		PrincipalID: principalID, Roles: []tenancy.Role{tenancy.RoleTenantMember}, AgentIDs: agentIDs,
	})
	w.must(err)
	return k
}

// send makes the request "METHOD PATH [BODY]", and lets its runs go as far as they can.
func (o *office) send(key, line string, headers ...string) *answer {
	o.t.Helper()
	part := append(strings.SplitN(line, " ", 3), "")
	h := http.Header{"A2a-Version": {"1.0"}, "Accept": {"application/json, text/event-stream"}}
	for pair := range slices.Chunk(headers, 2) {
		h.Set(pair[0], pair[1])
	}
	defer synctest.Wait()
	return o.do(request{method: part[0], path: part[1], body: part[2], key: key, header: h})
}

// first returns the first string in a response that has this name.
func (o *office) first(a *answer, name string) string {
	o.t.Helper()
	_, rest, ok := strings.Cut(string(a.raw), `"`+name+`":"`)
	if !ok {
		o.t.Fatalf("got %d %s, want a %s", a.StatusCode, a.raw, name)
	}
	value, _, _ := strings.Cut(rest, `"`)
	return value
}

func runLine(text, more string) string {
	return fmt.Sprintf(`POST /v1/agents/agt_a/runs {"input":{"type":"text","text":%q}%s}`, text, more)
}

func rpcLine(path, method, params string) string {
	return fmt.Sprintf(`POST %s {"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, path, method, params)
}

const inChat = `,"conversation":{"id":"chat-1"},"context":{"labels":{"k":"v"}},"idempotency_key":"once"`

func newOffice(t *testing.T) *office {
	w := newWorld(t, nil)
	for agentID, name := range map[string]string{"agt_a": "Helper", "agt_ann": private} {
		_, _, _, err := w.catalog.PutAgent(t.Context(), actor("tnt_a"), agent.Agent{
			ID: agentID, Name: name, Instructions: private + " instructions", ModelRef: "tier:fast", A2A: agent.Tenant,
			ToolIDs: []string{"tool.echo", "tool.ask"},
		})
		w.must(err)
	}

	unchecked := agent.New(agent.Options{Store: w.store, Commands: w.catalog.Commands()}) // the world can't call MCP servers
	_, _, _, err := unchecked.PutTool(t.Context(), actor("tnt_a"), agent.Tool{
		ID: "tool.mail", Kind: "mcp", Description: private, Config: []byte(`{"url":"http://127.0.0.1/","oauth":{"grant":"personal"}}`),
	})
	w.must(err)

	o := &office{world: w, ann: w.member("usr_ann", "agt_a", "agt_ann").Secret, bob: w.member("usr_bob", "agt_a").Secret}
	o.admin, _ = w.key("tnt_a", tenancy.RoleTenantAdmin)
	ended := o.first(o.send(o.ann, runLine(private, inChat)), "run_id")
	asked := o.send(o.ann, `POST /v1/chat/completions {"model":"agent/agt_a","messages":[{"role":"user",`+
		`"content":"/call tool.ask {\"question\":\"PRIVATE?\"}"}]}`)
	response := o.first(o.send(o.ann, `POST /v1/responses {"model":"builtin/echo-1","input":"PRIVATE"}`), "id")
	// Naming Bob as the user, or using his conversation's id, doesn't make a run his.
	o.first(o.send(o.admin, runLine(private, `,"conversation":{"id":"chat-1"},"context":{"user_id":"usr_bob"}`)), "run_id")
	forBob := o.send(o.admin, `POST /v1/chat/completions {"model":"agent/agt_a","messages":[{"role":"user",`+
		`"content":"/call tool.ask {\"question\":\"PRIVATE?\"}"}]}`, "X-AgentOS-User-Id", "usr_bob")
	o.ids = strings.NewReplacer(
		"{ended}", ended, "{run_id}", asked.Header.Get("X-AgentOS-Run-Id"), "{agent_id}", "agt_ann",
		"{question}", strings.ReplaceAll(o.first(asked, "content"), private, ""),
		"{question_for_bob}", strings.ReplaceAll(o.first(forBob, "content"), private, ""),
		"{tool_call_id}", o.first(o.send(o.ann, "GET /v1/calls"), "tool_call_id"),
		"{conversation_id}", o.first(o.send(o.admin, "GET /v1/runs/"+ended), "conversation_id"),
		"{file_id}", o.first(o.send(o.ann, "POST /v1/files?name=PRIVATE.txt PRIVATE", "Content-Type", "text/plain"), "file_id"),
		"{server}", "tool.mail",
		"{response_id}", response, "{item_id}", "msg_"+strings.TrimPrefix(response, "resp_")+"_0", "{id}", "tnt_a",
	)
	return o
}

// attempt is a request of Bob's, and the status that it must get.
type attempt struct {
	status int
	line   string
}

// memberAttempts has an entry for each route that is open to members. All others must refuse them.
func memberAttempts() map[string][]attempt {
	const (
		echo, agentA, agentAnn = `{"model":"builtin/echo-1",`, `{"model":"agent/agt_a",`, `{"model":"agent/{agent_id}",`

		hello    = `"max_tokens":99,"messages":[{"role":"user","content":"x"}]}`
		chatFile = `"messages":[{"role":"user","content":[{"type":"file","file":{"file_id":"{file_id}"}}]}]}`
		document = `"max_tokens":99,"messages":[{"role":"user","content":[{"type":"document","source":{"type":"file","file_id":"{file_id}"}}]}]}`
		reply    = `"messages":[{"role":"user","content":"x"},{"role":"assistant","content":"%s"},{"role":"user","content":"yes"}]}`
		message  = `{"message":{"messageId":"m","role":"ROLE_USER","parts":[{"text":"x"}],%s}}`
		complete = "POST /v1/chat/completions "
	)
	all := map[string][]attempt{
		"GET /v1/whoami":      {{200, "GET /v1/whoami"}},
		"POST /v1/embeddings": {{200, "POST /v1/embeddings " + samples["POST /v1/embeddings"].body}},
		"POST /v1/files":      {{201, "POST /v1/files?name=a.json {}"}},
		"GET /v1/files":       {{200, "GET /v1/files"}},
		"GET /v1/agents":      {{200, "GET /v1/agents"}},
		"GET /v1/models":      {{200, "GET /v1/models"}},
		"GET /v1/calls":       {{200, "GET /v1/calls"}, {200, "GET /v1/calls?run_id={run_id}"}, {200, "GET /v1/calls?agent_id=agt_a"}},
		"GET /v1/runs": {
			{200, "GET /v1/runs"},
			{200, "GET /v1/runs?user_id=usr_bob"},
			{403, "GET /v1/runs?user_id=usr_ann"},
			{200, "GET /v1/runs?label=k:v"},
			{200, "GET /v1/runs?status=waiting"},
			{200, "GET /v1/runs?conversation_id=chat-1"},
			{200, "GET /v1/runs?conversation_id={conversation_id}"},
		},
		"POST /v1/agents/{agent_id}/runs": {
			{201, runLine("x", inChat)},
			{403, runLine("x", `,"context":{"user_id":"usr_ann"}`)},
			{403, runLine("x", `,"run_options":{"dry_run":true}`)},
			{400, runLine("x", `,"tooling":{"require_approval":["tool.mine"]}`)},
			{404, `POST /v1/agents/{agent_id}/runs {"input":{"type":"text","text":"x"}}`},
			{404, `POST /v1/agents/agt_a/runs {"input":{"type":"messages","messages":[{"role":"user","content":[{"type":"file","file_id":"{file_id}"}]}]}}`},
		},
		"GET /v1/agents/{agent_id}":    {{200, "GET /v1/agents/agt_a"}, {404, "GET /v1/agents/{agent_id}"}},
		"GET /v1/models/{model_id}":    {{200, "GET /v1/models/agent/agt_a"}, {404, "GET /v1/models/agent/{agent_id}"}},
		"GET /v1/runs/{run_id}/events": {{404, "GET /v1/runs/{ended}/events"}},
		"POST /v1/runs/{run_id}/calls/{tool_call_id}:resolve": {
			{404, `POST /v1/runs/{run_id}/calls/{tool_call_id}:resolve {"resolve":{"output":"x"}}`},
		},
		"POST /v1/chat/completions": {
			{404, complete + echo + chatFile},
			{404, complete + agentA + chatFile},
			{404, complete + agentAnn + hello},
			{200, complete + agentA + fmt.Sprintf(reply, "{question}")},
			{200, complete + agentA + fmt.Sprintf(reply, "{question_for_bob}")},
		},
		"POST /v1/responses": {
			{404, "POST /v1/responses " + echo + `"input":"x","previous_response_id":"{response_id}"}`},
			{404, "POST /v1/responses " + echo + `"input":[{"type":"item_reference","id":"{item_id}"},{"role":"user","content":"x"}]}`},
			{404, "POST /v1/responses " + echo + `"input":[{"role":"user","content":[{"type":"input_file","file_id":"{file_id}"}]}]}`},
			{404, "POST /v1/responses " + agentAnn + `"input":"x"}`},
		},
		"POST /v1/messages": {{404, "POST /v1/messages " + echo + document}, {404, "POST /v1/messages " + agentAnn + hello}},
		"POST /v1/messages/count_tokens": {
			{404, "POST /v1/messages/count_tokens " + echo + document}, {404, "POST /v1/messages/count_tokens " + agentAnn + hello},
		},
		"POST /v1/models:invoke": {{404, `POST /v1/models:invoke {"request":{"operation":"chat","model_ref":"builtin/echo-1",` +
			`"input":{"messages":[{"role":"user","content":"x","files":[{"file_id":"{file_id}"}]}]}}}`}},
		"POST /a2a/{agent_id}:whole": {
			{404, rpcLine("/a2a/{agent_id}:whole", "ListTasks", `{}`)},
			{200, rpcLine("/a2a/agt_a:whole", "SubscribeToTask", `{"id":"{run_id}"}`)},
		},
		"POST /a2a/{agent_id}": {
			{404, rpcLine("/a2a/{agent_id}", "ListTasks", `{}`)},
			{200, rpcLine("/a2a/agt_a", "ListTasks", `{"includeArtifacts":true}`)},
			{200, rpcLine("/a2a/agt_a", "GetTask", `{"id":"{run_id}"}`)},
			{200, rpcLine("/a2a/agt_a", "SubscribeToTask", `{"id":"{run_id}"}`)},
			{200, rpcLine("/a2a/agt_a", "CancelTask", `{"id":"{run_id}"}`)},
			{200, rpcLine("/a2a/agt_a", "SendMessage", fmt.Sprintf(message, `"taskId":"{run_id}"`))},
			{200, rpcLine("/a2a/agt_a", "SendMessage", fmt.Sprintf(message, `"contextId":"chat-1"`))},
		},
		"POST /mcp": {
			{200, rpcLine("/mcp", "tools/list", `{}`)},
			{200, rpcLine("/mcp", "tools/call", `{"name":"{agent_id}","arguments":{"text":"x"}}`)},
			{200, rpcLine("/mcp", "tools/call", `{"name":"wait_for_run","arguments":{"run_id":"{ended}"}}`)},
		},
	}
	for _, route := range []string{
		"GET /v1/runs/{run_id}", "POST /v1/runs/{run_id}:cancel", "DELETE /v1/conversations/{conversation_id}",
		"POST /v1/runs/{run_id}:resume",
		"GET /v1/files/{file_id}", "GET /v1/files/{file_id}/content", "DELETE /v1/files/{file_id}",
		"GET /v1/responses/{response_id}", "DELETE /v1/responses/{response_id}", "GET /a2a/{agent_id}/.well-known/agent-card.json",
		"GET /a2a/{agent_id}:whole/.well-known/agent-card.json",
	} {
		all[route] = []attempt{{404, route}}
	}

	all["GET /v1/tool-logins"] = []attempt{{200, "GET /v1/tool-logins"}}
	for _, verb := range []string{"login", "complete-login", "logout"} {
		all["POST /v1/tools/{tool_id}:"+verb] = []attempt{{404, "POST /v1/tools/{server}:" + verb + ` {"login":{}}`}}
	}
	return all
}

// others returns the state of everything that isn't Bob's.
func (o *office) others() (state string) {
	for _, path := range []string{"runs", "runs?conversation_id=chat-1", "files", "responses/{response_id}"} {
		state += anonymous(o.send(o.ann, o.ids.Replace("GET /v1/"+path)))
	}
	return state + anonymous(o.send(o.admin, "GET /v1/calls")) + anonymous(o.send(o.admin, "GET /v1/runs?conversation_id=chat-1"))
}

// walk calls a route as Bob with Ann's ids, and returns what is wrong.
func (o *office) walk(r api.Route) (wrong []string) {
	name, unknown := r.Method+" "+r.Template, strings.NewReplacer("{", "", "}", "")
	attempts, open := memberAttempts()[name]
	if !open {
		a := o.send(o.bob, unknown.Replace(o.ids.Replace(strings.Replace(name, "{run_id}", "{ended}", 1)))+" "+samples[name].body)
		if a.StatusCode != 403 || !strings.Contains(string(a.raw), `"role":"tenant_member"`) {
			return []string{fmt.Sprintf("%s: got %d %.300s, want 403 for the role", name, a.StatusCode, a.raw)}
		}
		return nil
	}
	nobodys := strings.NewReplacer(
		"{ended}", "x", "{run_id}", "x", "{tool_call_id}", "x", "{agent_id}", "agt_xyz", "{conversation_id}", "x", "{file_id}", "x",
		"{response_id}", "x", "{item_id}", "msg_x_0", "{server}", "tool.x",
	)
	before := o.others()
	for _, try := range attempts {
		line := o.ids.Replace(try.line)
		a := o.send(o.bob, line)
		leaked := slices.ContainsFunc([]string{private, "usr_ann", "agt_ann", o.ids.Replace("{run_id}")}, func(s string) bool {
			return strings.Contains(string(a.raw), s) && !strings.Contains(line, s)
		})
		if a.StatusCode != try.status || leaked {
			wrong = append(wrong, fmt.Sprintf("%s: got %d %.600s, want %d and nothing of Ann's", line, a.StatusCode, a.raw, try.status))
		} else if try.status == 404 {
			got, want := o.first(a, "message"), o.first(o.send(o.bob, nobodys.Replace(try.line)), "message")
			if strings.ReplaceAll(got, "agt_ann", "agt_xyz") != want {
				wrong = append(wrong, fmt.Sprintf("%s: got %q, want %q as for a missing object", line, got, want))
			}
		}
	}
	if name == "POST /v1/files" && !strings.Contains(string(o.send(o.bob, "GET /v1/files").raw), "a.json") {
		wrong = append(wrong, "Bob's list lacks his upload")
	}
	if after := o.others(); after != before {
		wrong = append(wrong, fmt.Sprintf("%s has changed\n%s\nto\n%s", name, before, after))
	}
	return wrong
}

// A member who calls every route with a colleague's ids reads nothing of hers, changes nothing, and
// can't tell her objects from missing ones. A route that is opened to members without attempts fails.
//
// Requirements: T3.
func TestMembers_Walk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		for _, r := range o.server.Routes() {
			if !r.Open {
				for _, wrong := range o.walk(r) {
					t.Error(wrong)
				}
			}
		}
	})
}

// The walk fails if any one route loses its ownership check.
func TestMembers_WalkFindsMissingChecks(t *testing.T) {
	t.Parallel()
	ownNothing := []string{"GET /v1/whoami", "POST /v1/embeddings"}
	synctest.Test(t, func(t *testing.T) {
		shared, found := newOffice(t), 0
		for _, r := range shared.server.Routes() {
			name, o := r.Method+" "+r.Template, shared
			if r.Open || slices.Contains(ownNothing, name) {
				continue
			}
			if r.Members != "" { // the attempts now change things
				o = newOffice(t)
			}
			o.must(o.server.RemoveOwnership(r, "usr_bob"))
			if found++; len(o.walk(r)) == 0 {
				t.Errorf("%s passes without its ownership check", name)
			}
		}
		t.Logf("%d routes fail without their check", found)
	})
}
