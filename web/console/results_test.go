package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/id"
)

// Every page that shows a run's answer links to its files, and to no other file that a partner names.
// It also says how many placeholders are left in the answer.
func TestRun_ResultFiles(t *testing.T) {
	runID := id.New(id.Run)
	fileID := file.ResultID(runID, "abc")
	run := fmt.Sprintf(`{"run_id":%q,"agent_id":"agt_a","status":"completed","conversation_id":"workbench-a",
		"unrestored_placeholders":2,"input":{"text":"Sign."},"output":{"type":"text","text":"Signed.","artifacts":[
		{"file_id":%q,"name":"EVIL","bytes":9,"sha256":"abc"},{"file_id":"file_other","sha256":"abc"}]}}`, runID, fileID)
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/runs":                       `{"runs":[` + run + `],"next_cursor":null}`,
		"GET /v1/runs/" + runID:              `{"run":` + run + `}`,
		"GET /v1/runs/" + runID + "/events":  "event: none\n\n",
		"GET /v1/runs/" + runID + "/context": `{"context":{"messages":[]}}`,
		"GET /v1/agents/agt_a":               `{"agent":{"agent_id":"agt_a"}}`,
	}))
	for _, path := range []string{"/runs/" + runID, "/conversations/workbench-a", "/agents/agt_a?chat=workbench-a"} {
		page := b.page(base + path)
		if want := `href="/console/files/` + fileID + `"`; !strings.Contains(page, want) {
			t.Errorf("%s: got a page without %s, want that link:\n%s", path, want, page)
		}
		if strings.Contains(page, "file_other") {
			t.Errorf("%s: got a link to file_other, want only the run's results", path)
		}
		if want := "2 placeholder(s) whose value was not restored"; !strings.Contains(page, want) {
			t.Errorf("%s: got a page without the notice %q", path, want)
		}
		checkText(t, path, page)
	}
}
