package api_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

const twiceTool = "tool.twice"

// askingKind makes twiceTool ask two questions in one call, and return the second answer.
type askingKind struct{ *tool.Webhook }

func (k askingKind) Invoke(ctx context.Context, in *tool.Invocation) (json.RawMessage, error) {
	switch {
	case in.Tool.ID != twiceTool:
		return k.Webhook.Invoke(ctx, in)
	case string(in.Question) == "2":
		return in.Answer, nil
	case string(in.Question) == "1":
		return nil, &mcp.Question{Text: "Second?", State: json.RawMessage("2")}
	}
	return nil, &mcp.Question{Text: "First?", State: json.RawMessage("1")}
}

// putAsker defines agt_asks, which has twiceTool.
func (w *world) putAsker() {
	by, config := actor("tnt_a"), json.RawMessage(`{"url":"https://example.com/hook"}`)
	_, _, _, err := w.catalog.PutTool(w.t.Context(), by, agent.Tool{ID: twiceTool, Kind: "http", Config: config})
	w.must(err)
	asker := agent.Agent{ID: "agt_asks", Name: "a", ModelRef: "tier:fast", ToolIDs: []string{twiceTool}}
	_, _, _, err = w.catalog.PutAgent(w.t.Context(), by, asker)
	w.must(err)
}

// chatWithAsker sends a dialogue that begins with a call of twiceTool, and returns the answer and its run.
func (w *world) chatWithAsker(key, userID string, later ...string) (text, runID string) {
	w.t.Helper()
	messages := []model.Message{{Role: "user", Content: "/call " + twiceTool + " {}"}}
	for i, content := range later {
		messages = append(messages, model.Message{Role: []string{"assistant", "user"}[i%2], Content: content})
	}
	encoded, err := json.Marshal(messages)
	w.must(err)
	a := w.want(200, request{
		method: "POST", path: "/v1/chat/completions", key: key, header: http.Header{"X-Agentos-User-Id": {userID}},
		body: fmt.Sprintf(`{"model":"agent/agt_asks","messages":%s}`, encoded),
	})
	var completion struct {
		Choices []struct{ Message struct{ Content string } }
	}
	w.must(json.Unmarshal(a.raw, &completion))
	return completion.Choices[0].Message.Content, a.Header.Get("X-AgentOS-Run-Id")
}

// A repeated answer to a call's first question isn't the answer to its second.
func TestAgentModel_RetriedAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		w.putAsker()
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		first, _ := w.chatWithAsker(key, "")
		<-time.After(time.Second)
		second, _ := w.chatWithAsker(key, "", first, "one")
		if again, _ := w.chatWithAsker(key, "", first, "one"); !strings.Contains(again, "Second?") {
			t.Fatalf("the retry gets %q, want %q", again, second)
		}
		if last, _ := w.chatWithAsker(key, "", first, "one", second, "two"); !strings.Contains(last, "two") {
			t.Errorf("the run ends with %q", last)
		}
	})
}

// On a shared key, neither the link to a run nor the id of its tool call is of use to another user.
func TestAgentModel_OtherUser(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.putAsker()
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	question, runID := w.chatWithAsker(key, "ann")
	for _, userID := range []string{"bob", "", "ann"} {
		if _, got := w.chatWithAsker(key, userID, question, "one"); (got == runID) != (userID == "ann") {
			t.Errorf("the user %q gets the run %s; ann's is %s", userID, got, runID)
		}
	}

	ask := func(userID, more string) *answer {
		body := `{"model":"agent/agt_a","tools":[{"type":"function","function":{"name":"lookup"}}],"messages":[` +
			`{"role":"user","content":"/call tool.echo {}\n/call lookup {}\n/say done"}` + more + `]}`
		header := http.Header{"X-Agentos-User-Id": {userID}}
		return w.want(200, request{method: "POST", path: "/v1/chat/completions", key: key, body: body, header: header})
	}
	callID := history.ClientCallID(ask("ann", "").Header.Get("X-AgentOS-Run-Id"), 0)
	result := fmt.Sprintf(`,{"role":"assistant","tool_calls":[{"id":%q,"type":"function",`+
		`"function":{"name":"lookup","arguments":"{}"}}]},{"role":"tool","tool_call_id":%[1]q,"content":"found"}`, callID)
	for userID, want := range map[string]string{"ann": `"content":"done"`, "bob": `"finish_reason":"tool_calls"`} {
		if a := ask(userID, result); !strings.Contains(string(a.raw), want) {
			t.Errorf("%s: want %s in %s", userID, want, a.raw)
		}
	}
}

// An agent's stored response is bound like its run, also if a laxer key has resumed that.
func TestAgentModel_StoredBound(t *testing.T) {
	t.Parallel()
	c := newResponsesClient(t)
	c.putAsker()
	strict, _, _, err := c.tenants.IssueKey(t.Context(), actor("tnt_a"), "tnt_a", tenancy.KeyCreate{
		PrincipalID: "svc_strict", PolicyContext: tenancy.PolicyContext{DataClassification: "confidential"},
	})
	c.must(err)
	question, _ := c.chatWithAsker(strict.Secret, "")
	for _, step := range []string{"waits", "has ended"} {
		body := fmt.Sprintf(`{"model":"agent/agt_asks","input":[{"role":"user","content":"go"},`+
			`{"role":"assistant","content":%q},{"role":"user","content":"yes"}]}`, question)
		var stored response
		c.must(json.Unmarshal(c.want(200, request{method: "POST", path: "/v1/responses", key: c.secret, body: body}).raw, &stored))
		question = stored.text()
		if c.respond(`"input":"more","previous_response_id":%q`, stored.ID); c.bound.DataClassification != "confidential" {
			t.Errorf("the response of a run that %s binds the next call to %+v", step, c.bound)
		}
	}
}

// An inline file is stored once, follows the retention of runs, and doesn't outlast a refused run for long.
func TestAgentModel_InlineFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	brief := agent.Agent{ID: "agt_brief", Name: "a", ModelRef: "tier:fast", RunRetentionMS: new(time.Hour.Milliseconds())}
	_, _, _, err := w.catalog.PutAgent(t.Context(), actor("tnt_a"), brief)
	w.must(err)
	want := map[string]time.Duration{"agt_brief": time.Hour, "agt_a": file.Kept, "agt_none": 15 * time.Minute}
	for agentID := range want {
		for _, text := range []string{"first", "second"} {
			body := fmt.Sprintf(`{"model":"agent/%s","messages":[{"role":"user","content":[{"type":"text","text":%q},`+
				`{"type":"file","file":{"filename":%[1]q,"file_data":"data:text/plain;base64,aGk="}}]}]}`, agentID, text)
			a := w.do(request{method: "POST", path: "/v1/chat/completions", key: key, body: body})
			if (a.StatusCode == 200) == (agentID == "agt_none") {
				t.Fatalf("%s: %s", agentID, a.raw)
			}
		}
	}
	var list struct{ Files []file.File }
	w.must(json.Unmarshal(w.want(200, request{method: "GET", path: "/v1/files", key: key}).raw, &list))
	if len(list.Files) != len(want) {
		t.Errorf("the files are %+v", list.Files)
	}
	for _, f := range list.Files {
		if left := time.Until(f.ExpiresAt); left > want[f.Name] || left < want[f.Name]/2 {
			t.Errorf("the file for %s stays for %v, want %v", f.Name, left, want[f.Name])
		}
	}
}

// A client can write the vendor state that it returns, so no API passes it on unscanned.
func TestVendorState_Forged(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	server, key := w.startBackend("anthropic"), w.tenantWith("tnt_c", "{}")
	for path, format := range map[string]string{
		"/v1/responses": `"input":[{"role":"user","content":"a"},{"type":"reasoning","summary":[],"encrypted_content":%q},` +
			`{"role":"assistant","content":"b"},{"role":"user","content":"c"}]`,
		"/v1/messages": `"max_tokens":9,"messages":[{"role":"user","content":"a"},{"role":"assistant","content":[` +
			`{"type":"thinking","thinking":"","signature":%q},{"type":"text","text":"b"}]},{"role":"user","content":"c"}]`,
		"/v1/chat/completions": `"messages":[{"role":"user","content":"a"},{"role":"assistant","tool_calls":[{"id":"c1",` +
			`"type":"function","function":{"name":"f","arguments":"{}"},"extra_content":{"google":{"thought_signature":%q}}}]},` +
			`{"role":"tool","tool_call_id":"c1","content":"c"}]`,
	} {
		for text, passes := range map[string]bool{"harmless words": true, "bob@example.com": false} {
			state := fmt.Appendf(nil, `{"dialect":"anthropic","data":[{"own":{"type":"text","text":%q}}]}`, text)
			members := fmt.Sprintf(format, "agentos:"+base64.RawURLEncoding.EncodeToString(state))
			before := len(server.Calls())
			a := w.do(request{method: "POST", path: path, key: key, body: `{"model":"fake/` + server.Model + `",` + members + `}`})
			sent := strings.Join(bodiesOf(server.Calls()[before:]), "\n")
			if sent == "" || strings.Contains(sent, text) != passes {
				t.Errorf("%s with %q: the backend got %s; the answer is %s", path, text, sent, a.raw)
			}
		}
	}
}
