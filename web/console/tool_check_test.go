package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// The page of a connected agent has a button for the check, whose report shows the agent's words as text.
func TestToolCheck(t *testing.T) {
	api := hostile()
	api.fixed["GET /v1/tools/tool.shop"] = `{"tool":{"tool_id":"tool.shop","kind":"a2a","card":{"name":"shop"}}}`
	api.fixed["POST /v1/tools/tool.shop:check"] = `{"check":{"description":"<b>prompt","recommended":["stateless"],
		"findings":[{"message":"It forgot.","warning":true}],
		"steps":[{"answer":"<b>answer"},{"question":"<b>question"},{"error":{"message":"<b>error","for_buyer":"<b>reason"}}]}}`
	b, base := signedIn(t, api)

	page := b.page(base + "/tools/tool.shop")
	if want := `action="/console/tools/tool.shop/check"`; !strings.Contains(page, want) {
		t.Fatalf("got\n%s\nwant %s", page, want)
	}

	_, report := b.do("POST", base+"/tools/tool.shop/check", url.Values{"token": {token(t, page)}})
	for _, want := range []string{
		"&lt;b&gt;prompt", "&lt;b&gt;answer", "&lt;b&gt;question", "&lt;b&gt;error", "&lt;b&gt;reason",
		"It forgot.", "Send the transcript with each turn",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("got\n%s\nwant %q", report, want)
		}
	}
}
