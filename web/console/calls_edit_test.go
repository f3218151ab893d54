package console_test

import (
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// An approval has an input only if the approver has changed it, and a refused edit stays in the form.
func TestCalls_Edit(t *testing.T) {
	const call = `{"tool_call_id":"tcall_1","run_id":"run_1","tool_id":"tool.pay","needs":"approval","editable":true,
		"input":{"amount":500,"note":"</textarea>"}}`
	api := of(map[string]string{
		"GET /v1/calls": `{"calls":[` + call + `],"next_cursor":null}`, "POST /v1/runs/run_1/calls/tcall_1:resolve": `{"call":` + call + `}`,
	})
	sent := make(chan string, 4)
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ":resolve") {
			body, _ := io.ReadAll(r.Body)
			sent <- string(body)
		}
		api.ServeHTTP(w, r)
	}), "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	page := b.page(s.URL + "/console/calls")
	editor := regexp.MustCompile(`(?s)name="input"[^>]*>\n(.*?)</textarea><input type="hidden" name="unedited" value="(\w+)"`).FindStringSubmatch(page)
	if editor == nil {
		t.Fatalf("no editor:\n%s", page)
	}
	approve := func(input string) (int, string) {
		return b.do("POST", s.URL+"/console/runs/run_1/calls/tcall_1", url.Values{
			"token": {token(t, page)}, "do": {"approve"}, "call": {"tcall_1"}, "input": {input}, "unedited": {editor[2]},
		})
	}
	shown := strings.ReplaceAll(html.UnescapeString(editor[1]), "\n", "\r\n")
	for input, want := range map[string]string{shown: `{"decision":"approve"}`, `{"amount": 50}`: `"input":{"amount":50}`} {
		if status, page := approve(input); status != 200 {
			t.Fatalf("%q: %d\n%s", input, status, page)
		}
		if body := <-sent; !strings.Contains(body, want) {
			t.Errorf("%q is sent as %s", input, body)
		}
	}
	if status, page := approve("{amount: 50"); status != 400 || !strings.Contains(page, "\n{amount: 50</textarea>") || len(sent) > 0 {
		t.Errorf("an input that isn't JSON: %d\n%s", status, page)
	}
}
