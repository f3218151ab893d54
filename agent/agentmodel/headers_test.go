package agentmodel_test

import (
	"net/http"
	"testing"

	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/model"
)

// TestIsSideCall: a missed side call acts twice, and a wrong guess withholds the agent's tools.
func TestIsSideCall(t *testing.T) {
	const words = "Refund order 7."
	for name, c := range map[string]struct {
		system, earlier, last, header, value string
		want                                 bool
	}{
		"a question":          {last: words},
		"a ticket's title":    {last: "Create a ticket with the title X for this chat."},
		"a book's title":      {last: "Write a title for my book."},
		"a person's title":    {last: "Write a short title for this message, and file it: " + words},
		"a person's heading":  {last: "### Task:\n" + words},
		"a rule about titles": {system: "Create a short title for each message, then open a ticket.", last: words},
		"a title, earlier":    {earlier: "Generate a title for this conversation", last: words},
		"own instructions":    {system: "### Task:\nHelp the customer.", last: words},
		"documents":           {last: "### Task:\nRespond to the user query using the provided context. " + words},
		"an unfilled header":  {last: words, header: "X-AgentOS-Task", value: "{{TASK}}"},
		"a turn of Codex":     {last: "### Task: " + words, header: "X-Codex-Turn-Metadata", value: `{"request_kind":"turn"}`},
		"a task header":       {last: words, header: "X-AgentOS-Task", value: "tags_generation", want: true},
		"Codex compacts":      {last: words, header: "X-Codex-Turn-Metadata", value: `{"request_kind":"compaction"}`, want: true},
		"opencode":            {system: "You are a title generator.", last: words, want: true},
		"Open WebUI":          {last: "### Task:\nSuggest follow-up questions. " + words, want: true},
		"Open WebUI's tools":  {system: `Available Tools: [{"name":"search"}]`, last: words, want: true},
		"LibreChat":           {last: "Provide a concise, 5-word-or-less title for the conversation: " + words, want: true},
		"another page":        {last: "Create a concise, 3-5 word title for this chat:\n" + words, want: true},
		"a title, as a rule":  {system: "You will generate a short title based on the first message.", last: words, want: true},
		"broken turn headers": {last: words, header: "X-Codex-Turn-Metadata", value: "{"},
	} {
		header := http.Header{}
		header.Set(c.header, c.value)
		req := &model.ChatRequest{Messages: []model.Message{
			{Role: "system", Content: c.system}, {Role: "user", Content: c.earlier}, {Role: "user", Content: c.last},
		}}
		if got := agentmodel.IsSideCall(header, req, false); got != c.want {
			t.Errorf("%s: IsSideCall = %v", name, got)
		}
	}
}
