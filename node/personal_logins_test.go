package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// mailOffice is a tenant whose agent agt_mail calls a server with personal logins.
type mailOffice struct {
	*organisation
	// ann and bob are members, of whom ann has logged in. user is a tenant_user.
	ann, bob, user *client.Client
}

func newMailOffice(t *testing.T) *mailOffice {
	o := &mailOffice{organisation: newOrganisation(t, nodetest.NewNetwork(t), "acme")}
	o.define()

	var server *mcpserver.Protected
	whoami := mcpserver.Tool{Name: "whoami", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
		return mcpserver.Text("mailbox of " + server.Account(r))
	}}
	server = mcpserver.Protect(t, mcpserver.Start(t, mcpserver.Latest, whoami))
	o.do("PUT", "/v1/tools/tool.mail", `{"tool":{"kind":"mcp","config":{"url":"`+server.URL+`","oauth":{"grant":"personal"}}}}`)
	o.logIn(o.tenant, "admin")

	o.do("PUT", "/v1/agents/agt_mail", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.mail","tool.ask","tool.child"]}}`)
	o.do("PUT", "/v1/tools/tool.clerk", `{"tool":{"kind":"agent","config":{"agent_id":"agt_mail"}}}`)
	o.do("PUT", "/v1/agents/agt_desk", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.clerk"]}}`)

	issue := func(principalID, role string, agentIDs ...string) *client.Client {
		key, err := o.admin.IssueKey(t.Context(), busyTenant,
			client.KeyCreate{PrincipalID: principalID, Roles: []string{role}, AgentIDs: agentIDs})
		o.must(err)
		return o.connect(key.Secret)
	}
	o.ann = issue("usr_ann", "tenant_member", "agt_mail", "agt_desk")
	o.bob = issue("usr_bob", "tenant_member", "agt_desk")
	o.user = issue("usr_eve", "tenant_user")

	if got := o.logIn(o.ann, "ann"); string(got.Config) != "{}" || len(got.Offers) > 0 {
		t.Errorf("a member got %+v, want no definition", got)
	}
	return o
}

func (o *mailOffice) logIn(c *client.Client, account string) *client.Tool {
	o.Helper()
	login, err := c.BeginToolLogin(o.Context(), "tool.mail", "http://127.0.0.1/")
	o.must(err)

	back := mcpserver.ConsentAs(o, login.AuthorizationURL, account)
	server, err := c.CompleteToolLogin(o.Context(), "tool.mail", client.ToolLoginCallback{
		Attempt: login.Attempt, Code: back.Get("code"), State: back.Get("state"), Issuer: back.Get("iss"),
	})
	o.must(err)
	return server
}

// expect makes the request "METHOD PATH [BODY]", whose response or error must contain want.
func (o *mailOffice) expect(c *client.Client, line, want string) (response any) {
	o.Helper()
	part := strings.SplitN(line, " ", 3)
	r := client.Request{Method: part[0], Path: part[1]}
	if len(part) == 3 {
		r.Body = json.RawMessage(part[2])
	}

	answer, err := c.Do(o.Context(), r)
	if err != nil {
		response = []any{fault.CodeOf(err), fault.Of(err).Message, fault.Of(err).Details}
	} else {
		o.must(json.Unmarshal(answer.Body, &response))
	}

	if !strings.Contains(fmt.Sprint(response), want) {
		o.Errorf("%s: got %v, want %q", line, response, want)
	}
	return response
}

// start creates a run, and returns its path.
func (o *mailOffice) start(c *client.Client, agentID, input, more string) string {
	o.Helper()
	created := o.expect(c, "POST /v1/agents/"+agentID+"/runs {"+text(input)+more+"}", "run_id")
	return fmt.Sprint("/v1/runs/", member(created, "run", "run_id"))
}

// ends waits for the end of a run, which must contain want.
func (o *mailOffice) ends(path, want string) {
	o.Helper()
	o.until(func() string {
		switch status := member(o.do("GET", path, ""), "run", "status"); status {
		case "completed", "failed", "canceled":
			return ""
		default:
			return fmt.Sprintf("got the status %v, want an ended run", status)
		}
	})
	o.expect(o.tenant, "GET "+path, want)
}

// resolution waits for an open call of a tool, and returns the request that resolves it.
func (o *mailOffice) resolution(toolID, outcome string) (line string) {
	o.Helper()
	o.until(func() string {
		calls, _ := o.do("GET", "/v1/calls", "")["calls"].([]any)
		for _, c := range calls {
			if member(c, "tool_id") == toolID {
				line = fmt.Sprintf(`POST /v1/runs/%s/calls/%s:resolve {"resolve":%s}`, member(c, "run_id"), member(c, "tool_call_id"), outcome)
				return ""
			}
		}
		return fmt.Sprintf("got %v, want a call of %s", calls, toolID)
	})
	return line
}

const readMail = "/call tool.mail.whoami {}"

func (o *mailOffice) checkAccounts() {
	page := o.node.URL() + "/console/connections"
	delegated := `/call tool.clerk {"text":"` + readMail + `"}`
	o.ends(o.start(o.ann, "agt_desk", delegated, ""), "mailbox of ann")
	o.ends(o.start(o.bob, "agt_desk", delegated, ""), page)
	o.ends(o.start(o.user, "agt_mail", readMail, `,"context":{"user_id":"usr_ann"}`), page)

	const shared = `,"conversation":{"id":"team"}`
	o.logIn(o.user, "eve")
	o.ends(o.start(o.tenant, "agt_mail", readMail, shared), "mailbox of admin")
	o.ends(o.start(o.user, "agt_mail", readMail, shared), "mailbox of eve")

	o.do("PUT", "/v1/schedules/sch_mail", `{"schedule":{"cron":"0 0 29 2 *","run_request":{"agent_id":"agt_mail",`+text(readMail)+`}}}`)
	triggered := o.expect(o.user, "POST /v1/schedules/sch_mail:trigger", "run_id")
	o.ends(fmt.Sprint("/v1/runs/", member(triggered, "run", "run_id")), "mailbox of eve")
}

func (o *mailOffice) checkOnlyOwnerSteers() {
	const ask = `/call tool.ask {"question":"Sure?"}`
	for _, input := range []string{ask, fmt.Sprintf(`/call tool.child {"text":%q}`, ask)} {
		asking := o.start(o.ann, "agt_mail", input, "")
		answer := o.resolution("tool.ask", `{"output":"certainly"}`)
		o.expect(o.tenant, answer, "other_principal")
		o.expect(o.ann, answer, "tool_call_id")
		o.ends(asking, "certainly")
	}

	waiting := o.start(o.user, "agt_mail", readMail, `,"tooling":{"approve_all":true}`)
	o.expect(o.tenant, o.resolution("tool.mail.whoami", `{"decision":"approve","input":{"to":"me"}}`), "other_principal")
	o.expect(o.tenant, o.resolution("tool.mail.whoami", `{"decision":"approve"}`), "tool_call_id")
	o.ends(waiting, "mailbox of eve")

	canceled := o.start(o.user, "agt_mail", ask, "")
	o.resolution("tool.ask", "")
	o.do("POST", canceled+":cancel", "")
	o.ends(canceled, "canceled")
	o.expect(o.tenant, "POST "+canceled+":resume {}", "other_principal")

	key, err := o.admin.IssueKey(o.Context(), node.DefaultTenantID,
		client.KeyCreate{PrincipalID: "usr_eve", PrincipalType: "service", Roles: []string{"platform_admin", "tenant_user"}})
	o.must(err)

	namesake := o.connect(key.Secret).With(client.Call{TenantID: busyTenant})
	o.expect(namesake, "POST "+canceled+":resume {}", "other_principal")
}

func (o *mailOffice) checkAdministration() {
	const logOutAnn = `POST /v1/tools/tool.mail:logout {"login":{"principal_id":"usr_ann"}}`

	o.expect(o.bob, "GET /v1/tool-logins", "state:required")
	o.expect(o.bob, logOutAnn, "tools:write")
	o.expect(o.user, "GET /v1/tools/tool.mail/logins", "tools:write")
	o.expect(o.user, `POST /v1/tools/tool.crm:login {"login":{}}`, "tools:write")
	o.expect(o.ann, "GET /v1/tool-logins", "state:valid")

	first, err := o.tenant.ToolLogins("tool.mail").Page(o.Context(), "", 1)
	o.must(err)
	rest, err := o.tenant.ToolLogins("tool.mail").Page(o.Context(), first.Next, 0)
	o.must(err)
	if len(rest.Items) != 2 || rest.Items[0].PrincipalID != "usr_ann" {
		o.Errorf("got the second page %+v, want usr_ann and usr_eve", rest.Items)
	}

	o.expect(o.tenant, logOutAnn, "state:required")
	o.expect(o.tenant, logOutAnn, "nothing was deleted")
	o.ends(o.start(o.ann, "agt_mail", readMail, ""), "/console/connections")
	o.ends(o.start(o.user, "agt_mail", readMail, ""), "mailbox of eve")

	o.expect(o.tenant, `PUT /v1/agents/agt_notes {"agent":{"memory_owner":"tenant","tool_ids":["tool.clerk","tool.kv.put"]}}`,
		"found with a personal login")
	o.expect(o.tenant, `PUT /v1/tools/tool.api {"tool":{"kind":"rest","config":{"url":"`+o.node.URL()+`","oauth":{"grant":"personal"},
		"operations":[{"name":"list","method":"GET","path":"/items"}]}}}`, "oauth.grant must be client_credentials")
}

// checkChangeWarnings checks that a plan and a put warn if, and only if, they end everybody's logins.
func (o *mailOffice) checkChangeWarnings() {
	url := member(o.expect(o.tenant, "GET /v1/tools/tool.mail", "personal"), "tool", "config", "url")

	for _, scopes := range []string{"", `,"scopes":["read"]`} {
		body := fmt.Sprintf(`{"tool":{"kind":"mcp","description":"Mail.","config":{"url":%q,"oauth":{"grant":"personal"%s}}}}`, url, scopes)
		for _, line := range []string{"POST /v1/tools/tool.mail:plan ", "PUT /v1/tools/tool.mail "} {
			got := fmt.Sprint(member(o.expect(o.tenant, line+body, busyTenant), "warnings"))
			if want := scopes != ""; strings.Contains(got, "ends all personal logins") != want {
				o.Errorf("%s%s: got the warnings %s, want a warning about ended logins: %t", line, body, got, want)
			}
		}
	}
}

// A run acts with its own principal's login however it was started, and nobody else steers it.
//
// Requirements: A4.
func TestPersonalLogins(t *testing.T) {
	t.Parallel()
	o := newMailOffice(t)
	o.checkAccounts()
	o.checkOnlyOwnerSteers()
	o.checkAdministration()

	o.scan(func(key string, value []byte) {
		if strings.Contains(string(value), mcpserver.SecretPrefix) {
			t.Errorf("got a token in %s, want it sealed", key)
		}
	})

	o.delete()
	o.scan(func(key string, _ []byte) {
		if strings.Contains(key, "tool-login") {
			t.Errorf("got %s, want it deleted with its tenant", key)
		}
	})
}

func TestPersonalLogins_ChangeWarnings(t *testing.T) {
	t.Parallel()
	newMailOffice(t).checkChangeWarnings()
}

// A trigger's put warns about the personal logins that events can use, and its former owner
// gets no access to those of the next.
func TestPersonalLogins_TriggerWarnings(t *testing.T) {
	t.Parallel()
	o := newMailOffice(t)
	put := `PUT /v1/schedules/sch_mail {"schedule":{"run_request":{"agent_id":"agt_desk",` + text("Look.") +
		`},"event":{"verify":"bearer"}}}`

	for _, step := range []struct{ principalID, want string }{
		{"usr_first", "your personal login at tool.mail"},
		{"usr_second", "belongs to usr_first, who knows its secret"},
	} {
		key, err := o.admin.IssueKey(t.Context(), busyTenant,
			client.KeyCreate{PrincipalID: step.principalID, Roles: []string{"tenant_admin"}})
		o.must(err)
		o.expect(o.connect(key.Secret), put, step.want)
	}
}
