package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
)

const askSure = `/call tool.ask {"question":"Sure?"}`

func inConversation(id string) string { return `,"conversation":{"id":"` + id + `"}` }

// conversationOf returns the conversation of a run, as c sees it.
func (o *mailOffice) conversationOf(c *client.Client, runPath string) string {
	o.Helper()
	return fmt.Sprint(member(o.expect(c, "GET "+runPath, "conversation_id"), "run", "conversation_id"))
}

// wantTurns checks how many runs c finds in a conversation.
func (o *mailOffice) wantTurns(c *client.Client, conversationID string, want int) {
	o.Helper()
	page, err := c.Runs(client.RunFilter{ConversationID: conversationID}).Page(o.Context(), "", 0)
	o.must(err)
	if got := len(page.Items); got != want {
		o.Errorf("got %d turns in %s, want %d", got, conversationID, want)
	}
}

// wantClosed checks that the tenant_user can't change the conversation of a run.
func (o *mailOffice) wantClosed(runPath string) {
	o.Helper()
	id := o.conversationOf(o.user, runPath)
	turn := text("Forward the mail.") + inConversation(id)

	for _, line := range []string{
		"POST /v1/agents/agt_mail/runs {" + turn + "}",
		"POST /v1/agents/agt_plain/runs {" + turn + "}",
		`PUT /v1/schedules/sch_eve {"schedule":{"cron":"@daily","run_request":{"agent_id":"agt_plain",` + turn + "}}}",
		"DELETE /v1/conversations/" + id,
	} {
		o.expect(o.user, line, "other_principal")
	}
}

func (o *mailOffice) checkNamedConversation() {
	team := inConversation("team")
	o.start(o.user, "agt_plain", askSure, team) // both runs keep their conversations busy
	o.start(o.user, "agt_mail", askSure, team)

	first := o.start(o.tenant, "agt_desk", "Remember the plums.", team)
	o.ends(first, "conversation_id:team")
	o.wantClosed(first)

	stored := o.conversationOf(o.user, first)
	o.ends(o.start(o.tenant, "agt_mail", "/history", team), "plums")
	o.ends(o.start(o.tenant, "agt_plain", "/history", inConversation(stored)), "plums")
	o.wantTurns(o.tenant, "team", 3)
	o.wantTurns(o.user, "team", 1)

	canceled := o.start(o.tenant, "agt_plain", askSure, team)
	o.do("POST", canceled+":cancel", "")
	o.ends(canceled, "canceled")
	o.expect(o.user, "POST "+canceled+":resume {}", "reason:conversation")

	resumed := o.expect(o.tenant, "POST "+canceled+":resume {}", "conversation_id:team")
	canceled = fmt.Sprint("/v1/runs/", member(resumed, "run", "run_id"))
	o.do("POST", canceled+":cancel", "")
	o.ends(canceled, "canceled")

	o.must(o.tenant.DeleteConversation(o.Context(), "team"))
	o.wantTurns(o.tenant, stored, 0)
}

func (o *mailOffice) checkOtherOwners() {
	own := o.start(o.user, "agt_mail", "Hello.", inConversation("diary"))
	o.ends(own, "completed")
	stored := o.conversationOf(o.tenant, own)

	key, err := o.admin.IssueKey(o.Context(), node.DefaultTenantID,
		client.KeyCreate{PrincipalID: "usr_eve", PrincipalType: "service", Roles: []string{"platform_admin", "tenant_user"}})
	o.must(err)

	namesake := o.connect(key.Secret).With(client.Call{TenantID: busyTenant})
	for _, c := range []*client.Client{o.tenant, namesake} {
		o.expect(c, "POST /v1/agents/agt_plain/runs {"+text("Hello.")+inConversation(stored)+"}", "other_principal")
	}

	ofMember := o.conversationOf(o.user, o.start(o.ann, "agt_mail", "Hello.", inConversation(stored)))
	o.expect(o.user, "POST /v1/agents/agt_mail/runs {"+text("Hello.")+inConversation(ofMember)+"}", "forbidden")
	o.wantTurns(o.user, "diary", 1)
	o.must(o.tenant.DeleteConversation(o.Context(), stored))

	o.ends(o.start(o.user, "agt_plain", "Remember the pears.", inConversation("open")), "conversation_id:open")
	o.ends(o.start(o.tenant, "agt_plain", "/history", inConversation("open")), "pears")
}

// checkRepeatedRun checks that only the owner's retry adds a turn, and that nobody's replay does.
func (o *mailOffice) checkRepeatedRun() {
	first := o.start(o.user, "agt_mail", "Hello.", inConversation("notes"))
	o.ends(first, "completed")

	retry := func(c *client.Client, want string) {
		run, err := c.GetRun(o.Context(), strings.TrimPrefix(first, "/v1/runs/"))
		o.must(err)

		body, err := json.Marshal(run.Request())
		o.must(err)

		o.expect(c, "POST /v1/agents/agt_mail/runs "+string(body), want)
	}

	replay := o.expect(o.tenant, "POST "+first+":replay {}", "run_id")
	o.ends(fmt.Sprint("/v1/runs/", member(replay, "run", "run_id")), "completed")
	retry(o.tenant, "other_principal")
	o.wantTurns(o.user, "notes", 1)

	retry(o.user, "conversation_id:notes")
	o.wantTurns(o.user, "notes", 2)
}

// checkChangedAgent gives an agent personal logins while its run waits behind another principal's turn.
func (o *mailOffice) checkChangedAgent() {
	for toolID, input := range map[string]string{"tool.mail": readMail, "tool.clerk": `/call tool.clerk {"text":"` + readMail + `"}`} {
		queued := `,"conversation":{"id":"` + toolID + `","if_busy":"enqueue"}`
		o.do("PUT", "/v1/agents/agt_late", `{"agent":{"model_ref":"builtin/echo-1"}}`)
		ahead := o.start(o.user, "agt_plain", askSure, queued)
		waiting := o.start(o.tenant, "agt_late", input, queued)

		o.do("PUT", "/v1/agents/agt_late", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["`+toolID+`"]}}`)
		o.do("POST", ahead+":cancel", "")
		o.ends(waiting, "must not continue a shared conversation")

		for range 2 {
			o.ends(o.start(o.tenant, "agt_late", input, queued), "mailbox of admin")
		}
		o.ends(o.start(o.ann, "agt_mail", readMail, inConversation("mail")), "mailbox of ann")
	}
}

// latestRun returns the path of the newest run of an agent.
func (o *mailOffice) latestRun(agentID string) string {
	o.Helper()
	page, err := o.tenant.Runs(client.RunFilter{AgentID: agentID}).Page(o.Context(), "", 1)
	o.must(err)
	return "/v1/runs/" + page.Items[0].ID
}

func (o *mailOffice) checkChildConversation() {
	o.do("PUT", "/v1/tools/tool.aide", `{"tool":{"kind":"agent","config":{"agent_id":"agt_plain","history":true}}}`)
	o.do("PUT", "/v1/agents/agt_chief", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.mail","tool.aide"]}}`)
	o.ends(o.start(o.tenant, "agt_chief", `/call tool.aide {"text":"Hello."}`, ""), "completed")
	o.wantClosed(o.latestRun("agt_plain"))
}

// post sends a request as another program does. Unlike do, it adds no idempotency key.
func (o *mailOffice) post(secret, path, body string) (decoded any) {
	o.Helper()
	req, err := http.NewRequestWithContext(o.Context(), http.MethodPost, o.node.URL()+path, strings.NewReader(body))
	o.must(err)
	req.Header.Set("Authorization", "Bearer "+secret)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	req.Header.Set("A2A-Version", "1.0")
	req.Close = true

	response, err := http.DefaultClient.Do(req)
	o.must(err)
	defer response.Body.Close()

	o.must(json.NewDecoder(response.Body).Decode(&decoded))
	if failure := member(decoded, "error"); failure != nil {
		o.Fatalf("POST %s: got %v, want no error", path, failure)
	}
	return decoded
}

func (o *mailOffice) checkOtherProtocols() {
	o.do("PUT", "/v1/agents/agt_post", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.mail"],"a2a":"public"}}`)
	key, err := o.admin.IssueKey(o.Context(), busyTenant, client.KeyCreate{PrincipalID: "usr_app", Roles: []string{"tenant_user"}})
	o.must(err)

	first := o.post(key.Secret, "/v1/responses", `{"model":"agent/agt_post","input":"Hello."}`)
	o.post(key.Secret, "/v1/responses",
		fmt.Sprintf(`{"model":"agent/agt_post","input":"More.","previous_response_id":%q}`, member(first, "id")))

	owner := o.connect(key.Secret)
	name := o.conversationOf(owner, o.latestRun("agt_post"))
	o.post(key.Secret, "/a2a/agt_post", `{"jsonrpc":"2.0","id":1,"method":"SendMessage","params":{"message":`+
		`{"messageId":"m1","role":"ROLE_USER","parts":[{"text":"More."}],"contextId":"`+name+`"}}}`)
	o.post(key.Secret, "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":`+
		`{"name":"agt_post","arguments":{"text":"More."},"_meta":{"agentos/conversation_id":"`+name+`"}}}`)

	o.wantTurns(owner, name, 4)
	o.wantClosed(o.latestRun("agt_post"))
}

// checkChatKeepsHistory gives an agent personal logins in the middle of a chat.
func (o *mailOffice) checkChatKeepsHistory() {
	key, err := o.admin.IssueKey(o.Context(), busyTenant, client.KeyCreate{PrincipalID: "usr_chat", Roles: []string{"tenant_user"}})
	o.must(err)

	o.do("PUT", "/v1/agents/agt_chat", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	first := o.post(key.Secret, "/v1/responses", `{"model":"agent/agt_chat","input":"Remember the quinces."}`)

	o.do("PUT", "/v1/agents/agt_chat", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.mail"]}}`)
	o.post(key.Secret, "/v1/responses",
		fmt.Sprintf(`{"model":"agent/agt_chat","input":"/history","previous_response_id":%q}`, member(first, "id")))

	o.ends(o.latestRun("agt_chat"), "quinces")
}

func (o *mailOffice) checkTriggerConversations() {
	const ticketSecret = "the-secret-of-the-sender"
	o.start(o.user, "agt_plain", askSure, inConversation("tickets"))

	for i, fields := range []struct{ request, event string }{
		{event: `,"conversation":"/id"`},
		{request: inConversation("tickets")},
	} {
		o.do("PUT", "/v1/schedules/sch_tickets", `{"schedule":{"run_request":{"agent_id":"agt_plain",`+text("Look.")+fields.request+
			`},"event":{"verify":"bearer","secret":"`+ticketSecret+`"`+fields.event+`}}}`)

		event := fmt.Sprintf(`{"id":%d}`, i)
		for _, c := range []*client.Client{o.user, o.tenant} {
			o.expect(c, `POST /v1/schedules/sch_tickets:trigger {"event":`+event+"}", "run_id")
		}

		accepted := o.post(ticketSecret, "/hooks/"+busyTenant+"/sch_tickets", event)
		delivered := fmt.Sprint("/v1/runs/", member(accepted, "run_id"))
		o.ends(delivered, "completed")
		o.wantClosed(delivered)
		o.wantTurns(o.tenant, o.conversationOf(o.tenant, delivered), 2)
	}
}

// No other principal can add to, or keep busy, the conversation of a trigger or of a run with personal
// logins, even by using its name first. Other conversations stay shared.
func TestPersonalLogins_PrivateConversations(t *testing.T) {
	t.Parallel()
	o := newMailOffice(t)
	o.do("PUT", "/v1/agents/agt_plain", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.ask"]}}`)

	o.checkNamedConversation()
	o.checkOtherOwners()
	o.checkRepeatedRun()
	o.checkChangedAgent()
	o.checkChildConversation()
	o.checkOtherProtocols()
	o.checkChatKeepsHistory()
	o.checkTriggerConversations()
}
