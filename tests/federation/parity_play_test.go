package federation_test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// scriptedTurn is a user's message, and what the model and the tools make of it.
type scriptedTurn struct {
	text, file string
	// members are further members of the request, and inputMembers of its input, as JSON.
	members, inputMembers []string
	steps                 []scriptedStep
}

// scriptedStep is one answer of the model.
type scriptedStep struct {
	text  string
	calls []scriptedCall
}

type scriptedCall struct {
	tool, arguments string
	result          string
	status          int // of the tool's response; 0 means 200
}

// parityCast plays the model and the tools in one turn at a time.
type parityCast struct {
	mu      sync.Mutex
	steps   []scriptedStep
	current scriptedStep
	called  []string // what the tools have got
}

func (c *parityCast) begin(turn scriptedTurn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps = turn.steps
	c.called = nil
}

// toolInputs returns what the tools have got in this turn. Parallel calls have no order.
func (c *parityCast) toolInputs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(slices.Values(c.called))
}

func (c *parityCast) reply(conversation []vendors.Message, tools []string) vendors.Reply {
	if strings.HasPrefix(conversation[0].Text, "You summarise") {
		return vendors.Reply{Text: fmt.Sprintf("A summary of %d messages.", len(conversation))}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.steps) == 0 {
		return vendors.Reply{Text: "The script has ended."}
	}
	c.current, c.steps = c.steps[0], c.steps[1:]

	reply := vendors.Reply{Text: c.current.text}
	for _, call := range c.current.calls {
		name := call.tool
		if i := slices.IndexFunc(tools, func(offered string) bool { return strings.HasSuffix(offered, name) }); i >= 0 {
			name = tools[i]
		}
		reply.Calls = append(reply.Calls, vendors.ToolCall{Name: name, Arguments: json.RawMessage(call.arguments)})
	}
	return reply
}

func (c *parityCast) serveTool(w http.ResponseWriter, r *http.Request) {
	var got struct {
		ToolID string `json:"tool_id"`
		Input  json.RawMessage
	}
	if err := json.NewDecoder(r.Body).Decode(&got); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.called = append(c.called, got.ToolID+" "+canonicalJSON(got.Input))

	for _, call := range c.current.calls {
		if len(c.current.calls) == 1 || canonicalJSON([]byte(call.arguments)) == canonicalJSON(got.Input) {
			w.WriteHeader(cmp.Or(call.status, http.StatusOK))
			_, _ = io.WriteString(w, call.result)
			return
		}
	}
	http.Error(w, "the script has no such call", http.StatusBadRequest)
}

func canonicalJSON(raw []byte) string { return jsonText(harness.Decode(raw)) }

func jsonText(v any) string {
	raw, _ := json.Marshal(v) // v is a text, or was decoded from JSON
	return string(raw)
}

// playedTurn is what everybody has received in one turn.
type playedTurn struct {
	runID string
	// model has the whole requests, tools the inputs, and user the questions and the outcome.
	model, tools, user []string
}

// prompt returns the model's first request.
func (p playedTurn) prompt() string { return p.model[0] }

// parityConversation is a conversation with one agent on one path.
type parityConversation struct {
	w           *parityWorld
	path        *parityPath
	agentID, id string
	// chat has the messages so far, if the turns are chat completions.
	chat    []string
	viaChat bool
}

func (w *parityWorld) converse(path *parityPath, agentID string) *parityConversation {
	return &parityConversation{w: w, path: path, agentID: agentID, id: "cnv_" + rand.Text()}
}

// play plays one turn to its end.
func (c *parityConversation) play(t *testing.T, turn scriptedTurn) (played playedTurn) {
	t.Helper()
	c.w.cast.begin(turn)
	before := len(c.w.model.Calls())

	if c.viaChat {
		played = c.complete(t, turn)
	} else {
		played = c.run(t, turn)
	}

	played.tools = c.w.cast.toolInputs()
	for _, call := range c.w.model.Calls()[before:] {
		played.model = append(played.model, withoutCallIDs(placeholderDigest.ReplaceAll(call.Body, []byte("$1$2]"))))
	}
	return played
}

func (c *parityConversation) complete(t *testing.T, turn scriptedTurn) playedTurn {
	t.Helper()
	c.chat = append(c.chat, `{"role":"user","content":`+jsonText(turn.text)+`}`)
	answer := c.path.Want(t, 200, "POST", "/v1/chat/completions",
		harness.JSON(`{"model":"agent/%s","messages":[%s]}`, c.agentID, strings.Join(c.chat, ",")),
		"X-AgentOS-Conversation-Id", c.id)

	text := answer.Str("choices.0.message.content")
	c.chat = append(c.chat, `{"role":"assistant","content":`+jsonText(text)+`}`)
	return playedTurn{runID: answer.Header.Get("X-AgentOS-Run-Id"), user: []string{text}}
}

func (c *parityConversation) run(t *testing.T, turn scriptedTurn) (played playedTurn) {
	t.Helper()
	members := append([]string{c.input(t, turn), fmt.Sprintf(`"conversation":{"id":%q}`, c.id)}, turn.members...)
	created := c.path.Want(t, 201, "POST", "/v1/agents/"+c.agentID+"/runs", "{"+strings.Join(members, ",")+"}")
	played.runID = created.Str("run.run_id")

	var run harness.Answer
	resolved := map[string]bool{}
	if !harness.Poll(bound, 5*time.Millisecond, func() bool {
		run = c.path.Want(t, 200, "GET", "/v1/runs/"+played.runID, nil)
		if callID := run.Str("run.waiting.calls.0.tool_call_id"); callID != "" && !resolved[callID] {
			resolved[callID] = true
			played.user = append(played.user, c.resolve(t, run, callID))
		}
		return run.Str("run.completed_at") != ""
	}) {
		t.Fatalf("%s: the run doesn't end: %.2000s", c.path.name, run.Body)
	}

	output := withoutCallIDs([]byte(jsonText(run.At("run.output"))))
	played.user = append(played.user, run.Str("run.status")+" "+run.Str("run.error.code")+" "+output)
	return played
}

func (c *parityConversation) input(t *testing.T, turn scriptedTurn) string {
	t.Helper()
	text := `{"type":"text","text":` + jsonText(turn.text) + `}`
	if turn.file == "" && turn.inputMembers == nil {
		return `"input":` + text
	}

	if turn.file != "" {
		stored := c.path.Want(t, 201, "POST", "/v1/files?name=notes.txt", turn.file, "Content-Type", "text/plain")
		text += fmt.Sprintf(`,{"type":"file","file_id":%q}`, stored.Str("file.file_id"))
	}
	members := append([]string{`"type":"messages","messages":[{"role":"user","content":[` + text + `]}]`}, turn.inputMembers...)
	return `"input":{` + strings.Join(members, ",") + `}`
}

// resolve lets the user answer a question, or the seller approve a call. It returns what they were asked.
func (c *parityConversation) resolve(t *testing.T, run harness.Answer, callID string) string {
	t.Helper()
	by, outcome := c.path.Client, `"output":"The second one."`
	if run.Str("run.waiting.calls.0.needs") == "approval" {
		by, outcome = c.w.seller.Client, `"decision":"approve"`
	}

	runID := run.Str("run.run_id")
	asked := by.Want(t, 200, "GET", "/v1/calls?run_id="+runID, nil).At("calls.0.input")
	by.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+callID+":resolve", `{"resolve":{`+outcome+`}}`)
	return jsonText(asked)
}

// placeholderDigest matches a placeholder, also as an address. Its letters depend on who has redacted the value.
var placeholderDigest = regexp.MustCompile(`(\[[A-Z]+)_[a-z]{12}\]|[a-z]{12}(@hidden\.example\.com)`)

var generatedCallID = regexp.MustCompile(`[a-z]+_[0-9A-Z]{26}`)

// withoutCallIDs numbers the generated ids in a body by their first appearance.
func withoutCallIDs(body []byte) string {
	var seen [][]byte
	return string(generatedCallID.ReplaceAllFunc(body, func(id []byte) []byte {
		i := slices.IndexFunc(seen, func(other []byte) bool { return bytes.Equal(id, other) })
		if i < 0 {
			i = len(seen)
			seen = append(seen, id)
		}
		return fmt.Appendf(nil, "id%d", i)
	}))
}

// wantSameTurn compares everything that the model, the tools and the user have received.
func wantSameTurn(t *testing.T, where string, got, want playedTurn) {
	t.Helper()
	for _, c := range []struct {
		who       string
		got, want []string
	}{{"user", got.user, want.user}, {"tools", got.tools, want.tools}, {"model", got.model, want.model}} {
		if difference := harness.TextDifference(strings.Join(c.got, "\n"), strings.Join(c.want, "\n")); difference != "" {
			t.Fatalf("%s: what the %s received differs from the local run: %s", where, c.who, difference)
		}
	}
}

// wantParity plays a conversation on every path, and returns the local turns.
func (w *parityWorld) wantParity(t *testing.T, agentID string, turns []scriptedTurn, viaChat bool) (local []playedTurn) {
	t.Helper()
	return w.wantParityOn(t, w.forwardedPaths(), agentID, turns, viaChat)
}

// wantParityOn is wantParity for some of the forwarded paths.
func (w *parityWorld) wantParityOn(
	t *testing.T, paths []*parityPath, agentID string, turns []scriptedTurn, viaChat bool,
) (local []playedTurn) {
	t.Helper()
	home := w.converse(w.local, agentID)
	home.viaChat = viaChat
	for _, turn := range turns {
		local = append(local, home.play(t, turn))
	}

	for _, path := range paths {
		t.Run(path.name, func(t *testing.T) {
			away := w.converse(path, agentID)
			away.viaChat = viaChat
			for i, turn := range turns {
				wantSameTurn(t, fmt.Sprint("turn ", i+1), away.play(t, turn), local[i])
			}
		})
	}
	return local
}
