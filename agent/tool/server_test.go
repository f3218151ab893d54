package tool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// servers returns the kind mcp.
func servers(t *testing.T) *tool.Server {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{}}
	k := tool.NewServer(tool.ServerOptions{Client: client})
	t.Cleanup(func() {
		k.Close()
		client.CloseIdleConnections()
	})
	return k
}

// crm returns the definition of a server as it is put.
func crm(url string) agent.Tool {
	return agent.Tool{ID: "tool.crm", TenantID: "tnt_a", Kind: tool.KindMCP, Config: json.RawMessage(fmt.Sprintf(`{"url":%q,"headers":{"Authorization":"Bearer s3cret"}}`, url))}
}

// offered returns what a server offers, as the loop gets it.
func offered(t *testing.T, set *tool.Set, server agent.Tool) []agent.Tool {
	t.Helper()
	var err error
	if server.Offers, server.LeftOut, err = set.Offers(t.Context(), &server); err != nil {
		t.Fatal(err)
	}
	return server.Offered()
}

func answer(result any) func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
	return func(http.ResponseWriter, *http.Request, mcpserver.Call) any { return result }
}

func TestServer_conformance(t *testing.T) {
	server := mcpserver.Start(t, mcpserver.Sessions,
		mcpserver.Tool{Name: "find", Call: answer(mcpserver.Text(`{"customer":7}`))},
		mcpserver.Tool{Name: "fail", Call: answer(map[string]any{"isError": true, "content": []any{map[string]any{"type": "text", "text": "no"}}})},
		mcpserver.Tool{Name: "hang", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any { <-r.Context().Done(); return nil }},
		mcpserver.Tool{Name: "long", Call: answer(mcpserver.Text(strings.Repeat("x", 2*tool.MaxOutput)))},
	)
	kind := servers(t)
	tools := offered(t, tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindMCP: kind}}), crm(server.URL))
	misfit := crm("crm.example")
	tooltest.Run(t, tooltest.Case{
		Name: tool.KindMCP, Kind: kind, Misfit: &misfit,
		Works: &tooltest.Call{Tool: tools[0], Input: `{}`, Output: `{"customer":7}`},
		Fails: &tooltest.Call{Tool: tools[1], Input: `{}`, Code: fault.InvalidRequest},
		Hangs: &tooltest.Call{Tool: tools[2], Input: `{}`},
		Long:  &tooltest.Call{Tool: tools[3], Input: `{}`},
	})
	if got := server.Headers().Get("Authorization"); got != "Bearer s3cret" {
		t.Errorf("the server gets the credentials %q", got)
	}
}

// TestServer_Invoke_outcome: a call that may have had its effect is never repeated, and the model is told so. One that certainly had none isn't
// marked.
func TestServer_Invoke_outcome(t *testing.T) {
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "pay", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any { panic(http.ErrAbortHandler) }})
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindMCP: servers(t)}})
	pay := tooltest.Call{Tool: offered(t, set, crm(server.URL))[0], Input: `{}`}
	_, _, err := set.Invoke(t.Context(), pay.Invocation("tnt_a", "tcall_1"))
	if !fault.Is(err, fault.Unavailable) || !fault.Of(err).Uncertain() || !strings.Contains(fault.Of(err).Message, tool.CheckFirst) || server.Calls() != 1 {
		t.Errorf("a broken call: %v, made %d times", err, server.Calls())
	}
	server.CloseClientConnections()
	server.Close()
	_, _, err = set.Invoke(t.Context(), pay.Invocation("tnt_a", "tcall_2"))
	if !fault.Is(err, fault.Unavailable) || fault.Of(err).Uncertain() {
		t.Errorf("a server that isn't there: %v", err)
	}
}

// TestServer_Invoke_session: the calls of a run share a session. If the server has forgotten it, the refused call is made again in a new one.
func TestServer_Invoke_session(t *testing.T) {
	forgets := false
	find := mcpserver.Tool{Name: "find", Call: func(w http.ResponseWriter, _ *http.Request, _ mcpserver.Call) any {
		if forgets {
			forgets = false
			w.WriteHeader(http.StatusNotFound)
			return nil
		}
		return mcpserver.Text("found")
	}}
	server := mcpserver.Start(t, mcpserver.Sessions, find)
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindMCP: servers(t)}})
	call := tooltest.Call{Tool: offered(t, set, crm(server.URL))[0], Input: `{}`}
	sessions := func() (n int) {
		for _, method := range server.Methods() {
			if method == "initialize" {
				n++
			}
		}
		return n
	}
	before := sessions()
	for i := range 3 {
		forgets = i == 2
		if out, _, err := set.Invoke(t.Context(), call.Invocation("tnt_a", "tcall_1")); err != nil || string(out) != `"found"` {
			t.Errorf("call %d: %s, %v", i, out, err)
		}
	}
	if n := sessions() - before; n != 2 {
		t.Errorf("%d sessions, want one, and another after the server forgot it", n)
	}
}

// TestSet_Offers: what can't be used is left out, with the reason, and doesn't keep the rest from being used.
func TestSet_Offers(t *testing.T) {
	find := mcpserver.Tool{Name: "find", Description: strings.Repeat("d", 9000), InputSchema: map[string]any{"type": "object", "required": []string{"mail"}}}
	deep := map[string]any{}
	for range 70 {
		deep = map[string]any{"properties": map[string]any{"a": deep}}
	}
	server := mcpserver.Start(t, mcpserver.Latest, find,
		mcpserver.Tool{Name: "find it"}, mcpserver.Tool{Name: strings.Repeat("n", 64)}, mcpserver.Tool{Name: "a.b"}, mcpserver.Tool{Name: "a_b"},
		mcpserver.Tool{Name: "wrong", InputSchema: map[string]any{"type": "strin"}}, mcpserver.Tool{Name: "deep", InputSchema: deep},
		mcpserver.Tool{Name: "large", InputSchema: map[string]any{"description": strings.Repeat("x", 70<<10)}},
	)
	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindMCP: servers(t)}})
	definition := crm(server.URL)
	offers, left, err := set.Offers(t.Context(), &definition)
	if err != nil || len(offers) != 2 || offers[0].ToolID != "tool.crm.find" || len(offers[0].Description) > 5000 || string(offers[0].InputSchema) != `{"required":["mail"],"type":"object"}` || offers[1].Name != "a.b" {
		t.Errorf("offers %+v, %v", offers, err)
	}
	for i, want := range []string{"is not valid in a tool id", "longer than 64 characters", "is already used by a.b", "/type", "nesting exceeds", "at most 65536 bytes"} {
		if len(left) <= i || !strings.Contains(left[i].Reason, want) {
			t.Fatalf("left out %+v, want a reason with %q", left, want)
		}
	}

	many := make([]mcpserver.Tool, 200)
	for i := range many {
		many[i] = mcpserver.Tool{Name: fmt.Sprintf("t%d", i)}
	}
	server.Offer(many...)
	if offers, left, err = set.Offers(t.Context(), &definition); err != nil || len(offers) != 128 || len(left) != 72 {
		t.Errorf("%d offered, %d left out, %v", len(offers), len(left), err)
	}
}

// TestTool_Offered: the tenant can say what applies to single tools of a server.
func TestTool_Offered(t *testing.T) {
	server := agent.Tool{
		ID: "tool.crm", Kind: tool.KindMCP, Approval: agent.Always, Config: json.RawMessage(`{"url":"https://crm.example","tools":{"find":{"idempotent":true,"approval":"never"}}}`),
		Offers: []agent.Offer{{ToolID: "tool.crm.find", Name: "find"}, {ToolID: "tool.crm.pay", Name: "pay"}},
	}
	tools := server.Offered()
	if find := tools[0]; !find.Idempotent || find.Approval != "never" || string(find.Config) != `{"name":"find","url":"https://crm.example"}` {
		t.Errorf("find: %+v", find)
	}
	if pay := tools[1]; pay.Idempotent || pay.Approval != agent.Always {
		t.Errorf("pay: %+v", pay)
	}

	// In every list, the server stands for its tools.
	ids := func(tools []agent.Tool) (ids []string) {
		for _, t := range tools {
			ids = append(ids, t.ID)
		}
		return ids
	}
	for _, c := range []struct {
		entitled, allow, deny, want []string
		omitted                     []tool.Omission
	}{
		{want: []string{"tool.crm.find", "tool.crm.pay"}},
		{entitled: []string{"tool.crm"}, allow: []string{"tool.crm.find"}, want: []string{"tool.crm.find"}, omitted: []tool.Omission{{ToolID: "tool.crm.pay", Reason: tool.NotAllowed}}},
		{deny: []string{"tool.crm.pay"}, want: []string{"tool.crm.find"}, omitted: []tool.Omission{{ToolID: "tool.crm.pay", Reason: tool.NotAllowed}}},
		{deny: []string{"tool.crm"}, omitted: []tool.Omission{{ToolID: "tool.crm", Reason: tool.NotAllowed}}},
		{entitled: []string{}, omitted: []tool.Omission{{ToolID: "tool.crm", Reason: tool.NotEntitled}}},
	} {
		if got := ids(tool.Allowed(tools, c.entitled, c.allow, c.deny)); !slices.Equal(got, c.want) {
			t.Errorf("%+v: allowed %v", c, got)
		}
		if got := tool.Omitted([]string{"tool.crm"}, tools, c.entitled, c.allow, c.deny); !slices.Equal(got, c.omitted) {
			t.Errorf("%+v: omitted %v", c, got)
		}
	}
}

// TestServer_Check names what is wrong with the definition of a server.
func TestServer_Check(t *testing.T) {
	kind := servers(t)
	for config, field := range map[string]string{
		``: "tool.config", `{}`: "tool.config", `{"url":"https://a.example","queue":"q"}`: "tool.config", `{"url":"a"}`: "tool.config.url",
		`{"queue":"a b"}`: "tool.config.queue", `{"queue":"q","headers":{"a":"b"}}`: "tool.config.headers", `{"url":"https://a.example","headers":{"Host":"b"}}`: "tool.config.headers",
		`{"url":"https://a.example","headers":{"a":"********"}}`: "tool.config.headers", `{"url":"https://a.example","timeout_ms":600001}`: "tool.config.timeout_ms",
		`{"url":"https://a.example","tools":{"find":{"approval":"maybe"}}}`: "tool.config.tools", `{"url":1}`: "tool.config.url", `{"url":"https://a.example:99999"}`: "tool.config.url",
	} {
		if err := kind.Check(&agent.Tool{Kind: tool.KindMCP, Config: json.RawMessage(config)}); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v, want %s", config, err, field)
		}
	}
	if err := kind.Check(&agent.Tool{Kind: tool.KindMCP, Config: json.RawMessage(`{"queue":"q","timeout_ms":3600000}`)}); err != nil {
		t.Error(err)
	}
}
