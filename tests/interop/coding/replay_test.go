package coding_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The requests have the members that Codex 0.177.3 and opencode 1.19.5 send, with texts of our own.
const (
	codexRequest = `{"model":%q,"input":[
	{"type":"message","id":"msg_1","role":"developer","content":[{"type":"input_text","text":"You change files."}]},
	{"type":"message","id":"msg_2","role":"developer","content":[{"type":"input_text","text":"Stay in the project."}]},
	{"type":"message","id":"msg_3","role":"user","content":[{"type":"input_text","text":"The shell is bash."}]},
	{"type":"message","id":"msg_4","role":"user","content":[{"type":"input_text","text":%q}]}%s],
	"tools":[{"type":"function","name":"exec_command","description":"Runs a command.","strict":false,
	  "parameters":{"type":"object","properties":{"cmd":{"type":"string"}},"required":["cmd"]}},
	 {"type":"namespace","name":"mcp__notes","description":"Notes.","tools":[
	  {"type":"function","name":"find","description":"Finds notes.","strict":false,"parameters":{"type":"object"}}]},
	 {"type":"web_search","external_web_access":false}],
	"tool_choice":"auto","parallel_tool_calls":true,"reasoning":{"summary":"auto"},"store":false,"stream":true,
	"include":["reasoning.encrypted_content"],"prompt_cache_key":"thread-1","client_metadata":{"thread_id":"thread-1"}}`

	opencodeRequest = `{"model":%q,"input":[{"role":"system","content":"You change files."},
	{"role":"user","content":[{"type":"input_text","text":%q}]}%s],
	"tools":[{"type":"function","name":"read","description":"Reads a file.","strict":false,
	  "parameters":{"type":"object","properties":{"filePath":{"type":"string"}},"required":["filePath"]}},
	 {"type":"function","name":"write","description":"Writes a file.","strict":false,
	  "parameters":{"type":"object","properties":{"filePath":{"type":"string"},"content":{"type":"string"}}}}],
	"max_output_tokens":32000,"store":false,"prompt_cache_key":"ses_1","tool_choice":"auto","stream":true}`
)

func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

// useTool executes a tool of either program in dir.
func (s *codingSite) useTool(t *testing.T, dir, name string, a toolArguments) string {
	switch name {
	case "read":
		return s.shell(t, dir, "", "cat -n "+a.FilePath)
	case "write":
		if err := os.WriteFile(filepath.Join(dir, a.FilePath), []byte(a.Content), 0o600); err != nil {
			t.Fatal(err)
		}
		return "Written."
	}
	return s.shell(t, dir, "", a.Cmd)
}

// replay works as both programs do: it stores nothing at the node, and sends all finished items back.
func (s *codingSite) replay(t *testing.T, request, dir, model string) (said string) {
	type event struct {
		Type string
		Item json.RawMessage
	}
	type item struct {
		Type, Name, Arguments string
		CallID                string `json:"call_id"`
		Content               []struct{ Text string }
	}
	var history string
	for range 3 {
		answer := s.tenant.Want(t, 200, "POST", "/v1/responses", harness.JSON(request, model, codingTask, history))
		for line := range strings.Lines(string(answer.Body)) {
			data, ok := strings.CutPrefix(line, "data: {")
			if !ok {
				continue
			}
			e := decoded[event](t, "{"+data)
			if e.Type != "response.output_item.done" {
				continue
			}
			history += "," + string(e.Item)
			switch it := decoded[item](t, string(e.Item)); it.Type {
			case "function_call":
				output := s.useTool(t, dir, it.Name, decoded[toolArguments](t, it.Arguments))
				history += fmt.Sprintf(`,{"type":"function_call_output","call_id":%q,"output":%q}`, it.CallID, output)
			case "message":
				said += it.Content[0].Text
			}
		}
	}
	return said
}

// TestCoding_Replay does the task of TestCoding_Programs with requests of the programs' shapes.
//
// Requirements: B1, B4.
func TestCoding_Replay(t *testing.T) {
	t.Parallel()
	s := newCodingSite(t)
	for name, request := range map[string]string{"Codex": codexRequest, "opencode": opencodeRequest} {
		s.eachModel(t, name, func(t *testing.T, dir, model string) string { return s.replay(t, request, dir, model) })
	}
}
