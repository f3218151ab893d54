package console_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// A call keeps its id if its tool asks again. The form for the first question must not answer the second.
func TestCalls_FormOfEarlierQuestion(t *testing.T) {
	list := func(second string) string {
		return `{"calls":[{"tool_call_id":"tcall_1","run_id":"run_1","needs":"answer","input":{"question":"Book?"},` +
			`"requested_at":"2026-11-25T04:19:` + second + `Z"}]}`
	}
	api := &answers{fixed: map[string]string{
		"GET /v1/calls": list("01"), "POST /v1/runs/run_1/calls/tcall_1:resolve": `{"call":{"tool_id":"tool.shop"}}`,
	}}
	b, base := signedIn(t, api)

	form := url.Values{"do": {"answer"}, "answer": {"yes"}}
	for _, field := range regexp.MustCompile(`name="(token|asked)" value="([^"]+)"`).FindAllStringSubmatch(b.page(base+"/calls"), -1) {
		form.Set(field[1], field[2])
	}
	if status, page := b.do("POST", base+"/runs/run_1/calls/tcall_1", form); status != 200 {
		t.Fatalf("got %d, want 200\n%s", status, page)
	}

	api.fixed["GET /v1/calls"] = list("02")
	status, page := b.do("POST", base+"/runs/run_1/calls/tcall_1", form)
	if status != 409 || !strings.Contains(page, "already answered") || len(api.asked) != 1 {
		t.Errorf("got %d and the requests %q, want 409 and one answer\n%s", status, api.asked, page)
	}
}
