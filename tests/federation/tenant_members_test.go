package federation_test

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// TestTenantMembers lets people use an agent with a bound tool, at its host and from a partner.
//
// Requirements: T3.
func TestTenantMembers(t *testing.T) {
	t.Parallel()
	b := newBazaar(t)
	b.buyers = b.buyers[:1]
	acme := b.buyers[0]
	crm := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprint(w, strings.ReplaceAll(string(body), "@", " at ")) // or it would be redacted as an e-mail address
	}))
	t.Cleanup(crm.Close)
	b.seller.Want(t, 201, "PUT", "/v1/tools/tool.crm", harness.JSON(
		`{"tool":{"kind":"http","config":{"url":%q},"bind":{"customer":"user_id"},"input_schema":%s}}`, crm.URL, customerSchema))
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_clerk", `{"agent":{"tool_ids":["tool.crm","tool.ask"],"a2a":"tenant"}}`)
	b.sell(t, "agt_clerk")
	for _, tenant := range []*harness.Tenant{b.seller, acme.Tenant} {
		tenant.Want(t, 201, "PUT", "/v1/tools/tool.child", `{"tool":{"kind":"agent","config":{"agent_id":"agt_clerk"}}}`)
		tenant.Want(t, 201, "PUT", "/v1/agents/agt_desk",
			`{"agent":{"instructions":"CONFIDENTIAL","tool_ids":["tool.child"],"a2a":"tenant"}}`)
	}
	const direct = `/call tool.crm {"customer":"eve"}`
	inChild, fromAcme := fmt.Sprintf(`/call tool.child {"text":%q}`, direct), " at acme.agentos.internal/"+acme.ID

	t.Run("header", func(t *testing.T) {
		wantBound(t, b.seller, "agt_clerk", direct, "ann", "X-AgentOS-User-Id", "ann")
	})
	t.Run("bound", func(t *testing.T) {
		for _, name := range []string{"usr_ann", "usr_bob"} {
			wantBound(t, b.seller.Member(t, name, "agt_clerk"), "agt_clerk", direct, name)
			wantBound(t, b.seller.Member(t, name, "agt_desk"), "agt_desk", inChild, name, "X-AgentOS-User-Id", name)
			wantBound(t, acme.Member(t, name, "agt_desk"), "agt_desk", inChild, name+fromAcme)
		}
		bob := b.seller.Member(t, "usr_bob", "agt_clerk")
		for path, body := range inEveryProtocol("agt_clerk", direct) {
			bob.Want(t, 403, "POST", path, body, "X-AgentOS-User-Id", "usr_ann")
		}
	})
	t.Run("question at a partner", func(t *testing.T) {
		ann, bob := acme.Member(t, "usr_ann", "agt_clerk"), acme.Member(t, "usr_bob", "agt_clerk")
		runID := ann.Ask(t, "agt_clerk", askWhich+"\n"+direct, mayWaitLong)
		resolve := ownQuestion(t, ann.Client)
		bob.Want(t, 404, "POST", resolve, thatOne)
		ann.Want(t, 200, "POST", resolve, thatOne)
		mentions(t, await(t, ann.Client, runID, status("completed")).Str("run.output.text"), "usr_ann"+fromAcme)
		b.seller.Member(t, "usr_ann", "agt_clerk").Want(t, 404, "GET", "/v1/runs/"+runID, nil) // a namesake
	})
	t.Run("output files", b.memberResults)
	t.Run("rule", b.memberLosesAgent)
	t.Run("console", b.memberConsole)
	t.Run("commands", func(t *testing.T) {
		ida := acme.Member(t, "usr_ida", "agt_clerk")
		runID := ida.Ask(t, "agt_clerk", "hello", `"conversation":{"id":"chat-1"}`)
		await(t, ida.Client, runID, status("completed"))
		for line, want := range map[string]string{
			"whoami": "agt_clerk", "agents list": "agt_clerk", "agents get agt_clerk": "agt_clerk", "models list": "echo",
			"runs list": "agt_clerk", "runs get " + runID: "hello", "conversations list": "chat-1",
			"conversations get chat-1 --output json": `"messages"`, "conversations get chat-1": "hello",
			"runs create --agent agt_clerk --watch --text again": "again",
		} {
			t.Run(strings.TrimSuffix(line, " "+runID), func(t *testing.T) {
				mentions(t, commandAs(t, acme.cluster, ida.Key, true, strings.Fields(line)...), want)
			})
		}
	})
}

const (
	askWhich    = `/call tool.ask {"question":"Which?"}`
	thatOne     = `{"resolve":{"output":"That one."}}`
	mayWaitLong = `"run_options":{"max_wait_ms":600000}`
)

// inEveryProtocol returns the bodies, by path, that send a text to an agent.
func inEveryProtocol(agentID, text string) map[string]string {
	const rpc = `{"jsonrpc":"2.0","id":1,"method":`
	messages := fmt.Sprintf(`{"model":"agent/%s","max_tokens":999,"messages":[{"role":"user","content":%q}]}`, agentID, text)
	return map[string]string{
		"/v1/agents/" + agentID + "/runs": fmt.Sprintf(`{"input":{"type":"text","text":%q}}`, text),

		"/v1/chat/completions": messages,
		"/v1/messages":         messages,
		"/v1/responses":        fmt.Sprintf(`{"model":"agent/%s","input":%q}`, agentID, text),
		"/mcp":                 fmt.Sprintf(rpc+`"tools/call","params":{"name":%q,"arguments":{"text":%q}}}`, agentID, text),
		"/a2a/" + agentID:      fmt.Sprintf(rpc+`"SendMessage","params":{"message":{"messageId":"m","role":"ROLE_USER","parts":[{"text":%q}]}}}`, text),
	}
}

func wantBound(t *testing.T, c *harness.Tenant, agentID, text, user string, headers ...string) {
	t.Helper()
	headers = append(headers, "Prefer", "wait=60", "A2A-Version", "1.0", "Accept", "application/json, text/event-stream")
	for path, body := range inEveryProtocol(agentID, text) {
		a := c.Do(t, "POST", path, body, headers...)
		if want := `"customer":"` + user + `"`; !strings.Contains(strings.ReplaceAll(string(a.Body), `\`, ""), want) {
			t.Errorf("%s: got %d %s, want %s", path, a.Status, a.Body, want)
		}
	}
}

// ownQuestion waits for a question in a member's list, and returns the path that answers it.
func ownQuestion(t *testing.T, c *harness.Client) string {
	t.Helper()
	var a harness.Answer
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		a = c.Want(t, 200, "GET", "/v1/calls?needs=answer", nil)
		return a.At("calls.0") != nil
	}) {
		t.Fatalf("got %s, want a question", a.Body)
	}
	return "/v1/runs/" + a.Str("calls.0.run_id") + "/calls/" + a.Str("calls.0.tool_call_id") + ":resolve"
}

// memberResults checks who owns a file that an outside agent returns, directly and through a partner.
func (b *bazaar) memberResults(t *testing.T) {
	b.seller.Want(t, 201, "PUT", "/v1/tools/tool.trips", harness.JSON(
		`{"tool":{"kind":"a2a","config":{"url":%q,"max_data_classification":"internal"}}}`, a2aserver.Start(t).URL))
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_trips", `{"agent":{"only_tool":"tool.trips"}}`)
	b.sell(t, "agt_trips")
	for _, tenant := range []*harness.Tenant{b.seller, b.buyers[0].Tenant} {
		ann := tenant.Member(t, "usr_ann", "agt_trips")
		await(t, ann.Client, ann.Ask(t, "agt_trips", "ticket", mayWaitLong), status("completed"))
		content := "/v1/files/" + ann.Want(t, 200, "GET", "/v1/files", nil).Str("files.0.file_id") + "/content"
		ann.Want(t, 200, "GET", content, nil)
		tenant.Member(t, "usr_bob", "agt_trips").Want(t, 404, "GET", content, nil)
	}
}

// memberLosesAgent changes an issuer's rule while the child of a member's run waits.
func (b *bazaar) memberLosesAgent(t *testing.T) {
	idp := issuer.Start(t)
	give := func(status int, agentIDs string) {
		b.seller.Root.Want(t, status, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":[%q],"rules":[
			{"name":"staff","claims":{"sub":["*"]},"tenant_id":%q,"roles":["tenant_member"],"agent_ids":[%s]}]}}`,
			idp.URL, idp.ClientID, b.seller.ID, agentIDs))
	}
	give(201, `"agt_desk","agt_other"`)
	eva := b.seller.As(idp.Token(map[string]any{"sub": "eva"}))
	for _, c := range []struct{ left, want string }{{`"agt_desk"`, "completed"}, {`"agt_clerk"`, "failed"}} {
		runID := eva.Ask(t, "agt_desk", fmt.Sprintf(`/call tool.child {"text":%q}`, askWhich), mayWaitLong)
		resolve := ownQuestion(t, eva)
		give(200, c.left)
		eva.Want(t, 200, "POST", resolve, thatOne)
		await(t, eva, await(t, eva, runID, status(c.want)).Str("run.children.0.run_id"), status(c.want))
	}
}

// memberConsole follows every link of a member's console. Each must work, and show no colleague's text.
func (b *bazaar) memberConsole(t *testing.T) {
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_asks", `{"agent":{"tool_ids":["tool.ask"]}}`)
	mia, tom := b.seller.Member(t, "usr_mia", "agt_desk"), b.seller.Member(t, "usr_tom", "agt_desk", "agt_asks")
	const chat = `"conversation":{"id":"workbench-1"}`
	hers := mia.Ask(t, "agt_desk", "CONFIDENTIAL", chat)
	await(t, mia.Client, hers, status("completed"))
	browser, cookie := b.seller.As(""), "none=0"
	post := func(path string, form url.Values) harness.Answer {
		return browser.Do(t, "POST", path, form.Encode(), "Cookie", cookie, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	}
	get := func(path string) string { return string(browser.Want(t, 200, "GET", path, nil, "Cookie", cookie).Body) }
	cookie, _, _ = strings.Cut(post("/console/sign-in", url.Values{"key": {tom.Key}}).Header.Get("Set-Cookie"), ";")
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindStringSubmatch(get("/console/agents/agt_desk"))[1]
	post("/console/agents/agt_desk", url.Values{
		"token": {token}, "do": {"chat"}, "chat": {"workbench-1"}, "message": {`/call tool.child {"text":"his own words"}`},
	})
	await(t, tom.Client, tom.Want(t, 200, "GET", "/v1/runs?agent_id=agt_desk", nil).Str("runs.0.run_id"), status("completed"))
	mentions(t, get("/console/conversations/workbench-1"), "his own words")
	browser.Want(t, 404, "GET", "/console/runs/"+hers, nil, "Cookie", cookie)
	asking := tom.Ask(t, "agt_asks", `/call tool.ask {"question":"Colour?"}`)
	await(t, tom.Client, asking, func(a harness.Answer) bool { return a.At("run.waiting.calls.0") != nil })
	mentions(t, get("/console/runs/"+asking), `name="answer"`)

	links, seen := regexp.MustCompile(`<a [^>]*href="(/console/[^"#]+)`), map[string]bool{}
	for next := []string{"/console/agents/agt_desk?chat=workbench-1"}; len(next) > 0; next = next[1:] {
		page := get(next[0])
		if strings.Contains(page, "CONFIDENTIAL") || strings.Contains(page, hers) || strings.Contains(page, "not available to") {
			t.Errorf("%s: got %s, want only the member's own", next[0], page)
		}
		for _, link := range links.FindAllStringSubmatch(page, -1) {
			if path := html.UnescapeString(link[1]); !seen[path] {
				seen[path], next = true, append(next, path)
			}
		}
	}
}
