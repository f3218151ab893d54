package console_test

import (
	"io"
	"net/url"
	"strings"
	"testing"
)

func TestConversations(t *testing.T) {
	const runs = `{"runs":[{"run_id":"run_3","agent_id":"agt_a","status":"completed","conversation_id":"red","output":{"text":"the newest answer"}},
		{"run_id":"run_2","agent_id":"agt_a","status":"completed"},{"run_id":"run_1","agent_id":"agt_a","status":"completed","conversation_id":"red","output":{"text":"an old answer"}}],"next_cursor":"c2"}`
	api := of(map[string]string{
		"GET /v1/runs":       runs,
		"GET /v1/runs/run_1": `{"run":{"status":"completed"}}`, "GET /v1/runs/run_2": `{"run":{"status":"completed"}}`,
		"GET /v1/runs/run_3":         `{"run":{"status":"completed","input":{"text":"how many?"},"output":{"text":"three"}}}`,
		"POST /v1/agents/agt_a/runs": `{"run":{"run_id":"run_4"}}`,
	})
	b, base := signedIn(t, api)
	list := b.page(base + "/conversations")
	if strings.Count(list, `href="/console/conversations/red"`) != 1 || !strings.Contains(list, "the newest answer") || strings.Contains(list, "an old answer") || !strings.Contains(list, "conversations?cursor=c2") {
		t.Errorf("the list is\n%s", list)
	}
	page := b.page(base + "/conversations/red")
	for _, want := range []string{"how many?", "three", "/console/runs?conversation=red", `value="agt_a"`} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	form := url.Values{
		"token": {token(t, page)}, "agent": {"agt_a"}, "conversation": {"red"}, "busy": {"enqueue"}, "text": {"and now?"}, "back": {"/console/conversations/red"}, "once": {"idem_1"},
	}
	if status, page := b.do("POST", base+"/runs/new", form); status != 200 || !strings.Contains(page, "how many?") {
		t.Errorf("after going on: %d\n%s", status, page)
	}
	if got := strings.Join(api.asked, ";"); !strings.Contains(got, `"text":"and now?"`) || !strings.Contains(got, `"conversation":{"id":"red","if_busy":"enqueue"}`) {
		t.Errorf("it asked for %s", got)
	}
	api.fixed["GET /v1/runs"] = `{"runs":[],"next_cursor":null}`
	if status, _ := b.do("GET", base+"/conversations/blue", nil); status != 404 {
		t.Errorf("another tenant's: %d, want 404", status)
	}
	if page := b.page(base + "/conversations"); !strings.Contains(page, "No conversations yet") {
		t.Errorf("without any:\n%s", page)
	}
}

func TestFiles(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/files":                        `{"files":[{"file_id":"fil_1","name":"old.txt","bytes":10,"media_type":"text/plain"},{"file_id":"fil_2","name":"new.png","bytes":1044480}],"next_cursor":null}`,
		"GET /v1/admin/tenants/tnt_red/quotas": `{"quota_config":{"storage":{"max_file_bytes":2097152}}}`, "DELETE /v1/files/fil_1": "{}", "GET /v1/files/fil_1/content": "<script>", "DELETE /v1/files/fil_2": "!409 conflict",
	})
	b, base := signedIn(t, api)
	page := b.page(base + "/files")
	if !strings.Contains(page, `<span class="big">1.0 MiB</span> of 2.0 MiB`) || !strings.Contains(page, "50 % used") || strings.Index(page, "new.png") > strings.Index(page, "old.txt") {
		t.Errorf("the page is\n%s", page)
	}
	answer, err := b.Get(base + "/files/fil_1")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, _ := io.ReadAll(answer.Body); string(text) != "<script>" || answer.Header.Get("Content-Disposition") != "attachment" || answer.Header.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("a file comes as %q with %v", text, answer.Header)
	}
	form := url.Values{"token": {token(t, page)}}
	if status, _ := b.do("POST", base+"/files/fil_1", form); status != 200 {
		t.Errorf("deleting one: %d", status)
	}
	if status, page := b.do("POST", base+"/files/fil_2", form); status != 409 || !strings.Contains(page, "refused: conflict") {
		t.Errorf("one that a run needs: %d\n%s", status, page)
	}
	delete(api.fixed, "GET /v1/admin/tenants/tnt_red/quotas")
	if page := b.page(base + "/files"); !strings.Contains(page, "1.0 MiB") || strings.Contains(page, "% used") {
		t.Errorf("without a quota that one may know:\n%s", page)
	}
	api.fixed["GET /v1/files"] = `{"files":[],"next_cursor":null}`
	if page := b.page(base + "/files"); !strings.Contains(page, "No files yet") {
		t.Errorf("without files:\n%s", page)
	}
}
