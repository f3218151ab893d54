package console_test

import (
	"bytes"
	"io"
	"mime/multipart"
	"net/url"
	"strings"
	"testing"
)

// Whoever starts a run can say how long it may wait for people, or leave that to its agent.
func TestNewRun_Wait(t *testing.T) {
	api := of(map[string]string{"GET /v1/agents": `{"agents":[],"next_cursor":null}`, "POST /v1/agents/agt_a/runs": `{"run":{"run_id":"run_new"}}`})
	b, base := signedIn(t, api)
	secret := token(t, b.page(base+"/runs/new"))
	for wait, want := range map[string]string{"": `{"input":{"type":"text","text":"hi"}}`, "24h": `"max_wait_ms":86400000`} {
		api.asked = nil
		b.do("POST", base+"/runs/new", url.Values{"token": {secret}, "agent": {"agt_a"}, "text": {"hi"}, "wait": {wait}})
		if len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
			t.Errorf("with %q the node is asked for %v, want %s", wait, api.asked, want)
		}
	}
	if status, page := b.do("POST", base+"/runs/new", url.Values{"token": {secret}, "agent": {"agt_a"}, "text": {"hi"}, "wait": {"long"}}); status != 400 || !strings.Contains(page, "hi</textarea>") {
		t.Errorf("with a time that is none: %d\n%s", status, page)
	}
}

// send sends a form with a file, and returns the status and the page that it leads to.
func (b *browser) send(address string, fields map[string]string, name, content string) (int, string) {
	b.t.Helper()
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for field, value := range fields {
		must(0, w.WriteField(field, value))
	}
	must(io.WriteString(must(w.CreateFormFile("file", name)), content))
	must(0, w.Close())
	answer, err := b.Post(address, w.FormDataContentType(), &body)
	if err != nil {
		b.t.Fatal(err)
	}
	defer answer.Body.Close()
	return answer.StatusCode, string(must(io.ReadAll(answer.Body)))
}

// A run can get files with its text. If the form has to be sent again, they are still there.
func TestNewRun_Files(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/agents": `{"agents":[],"next_cursor":null}`, "GET /v1/files": `{"files":[],"next_cursor":null}`, "POST /v1/files": `{"file":{"file_id":"file_1","media_type":"image/png"}}`,
		"POST /v1/agents/agt_a/runs": "!429 rate_limited",
	})
	b, base := signedIn(t, api)
	fields := map[string]string{"token": token(t, b.page(base+"/runs/new")), "agent": "agt_a", "text": "what is this?"}
	status, page := b.send(base+"/runs/new", fields, "photo.png", "pixels")
	if status != 429 || !strings.Contains(page, `name="attached" value="image file_1 " checked`) || !strings.Contains(page, "what is this?") {
		t.Errorf("refused: %d\n%s", status, page)
	}
	want := `"content":[{"type":"image","text":"","file_id":"file_1"},{"type":"text","text":"what is this?"}]`
	if len(api.asked) != 2 || api.asked[0] != "POST /v1/files pixels" || !strings.Contains(api.asked[1], want) {
		t.Errorf("the node is asked for %v", api.asked)
	}
	api.asked = nil
	again := url.Values{"token": {fields["token"]}, "agent": {"agt_a"}, "text": {"what is this?"}, "attached": {"image file_1"}}
	if b.do("POST", base+"/runs/new", again); len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
		t.Errorf("sent again, the node is asked for %v", api.asked)
	}
	api.asked = nil
	if status, _ := b.send(base+"/files", fields, "notes.txt", "text"); status != 200 || len(api.asked) != 1 {
		t.Errorf("an upload alone: %d, %v", status, api.asked)
	}
	if status, page := b.do("POST", base+"/files", again); status != 400 || !strings.Contains(page, "Choose a file first.") {
		t.Errorf("no file: %d\n%s", status, page)
	}
	if status, page := b.send(base+"/files", fields, "big.bin", strings.Repeat("x", 18<<20)); status != 413 || !strings.Contains(page, "The files must total at most 16 MiB.") {
		t.Errorf("a file that is too large: %d\n%s", status, page)
	}
}

// An input of only spaces starts no run: a model would be paid to guess.
func TestNewRun_Blank(t *testing.T) {
	api := of(map[string]string{"GET /v1/agents": `{"agents":[],"next_cursor":null}`, "POST /v1/agents/agt_a/runs": `{"run":{"run_id":"run_new"}}`})
	b, base := signedIn(t, api)
	form := url.Values{"token": {token(t, b.page(base+"/runs/new"))}, "agent": {"agt_a"}, "text": {" \r\n\t "}}
	if status, page := b.do("POST", base+"/runs/new", form); status != 400 || !strings.Contains(page, "Enter an input for the run.") || len(api.asked) != 0 {
		t.Errorf("%d, asked for %q\n%s", status, api.asked, page)
	}
}
