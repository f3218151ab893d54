package nodetest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
)

// partKind is a kind of part in both versions of A2A.
type partKind struct {
	v1, v03 string
	// words is how a person reads the part after a text. FILE stands for the link to a stored file.
	words string
}

const (
	quotePDF    = "%PDF-1.7\n"
	quoteBase64 = "JVBERi0xLjcK"
	quoteURL    = "https://files.invalid/quote.pdf?a=1&b=2"
)

var partKinds = map[string]partKind{
	"text": {`{"text":" Seat 7."}`, `{"kind":"text","text":" Seat 7."}`, " Seat 7."},
	"data": {
		`{"data":{"seat":"7 & 8"}}`, `{"kind":"data","data":{"seat":"7 & 8"}}`,
		"\n\n```json\n{\"seat\":\"7 & 8\"}\n```",
	},
	"bytes": {
		`{"raw":"` + quoteBase64 + `","filename":"quote.pdf","mediaType":"application/pdf"}`,
		`{"kind":"file","file":{"bytes":"` + quoteBase64 + `","name":"quote.pdf","mimeType":"application/pdf"}}`,
		"\n\nFile \"quote.pdf\": FILE",
	},
	"link": {
		`{"url":"` + quoteURL + `","filename":"quote.pdf"}`,
		`{"kind":"file","file":{"uri":"` + quoteURL + `","name":"quote.pdf"}}`,
		"\n\nFile \"quote.pdf\": " + quoteURL,
	},
}

func (k partKind) in(version string) string {
	if version == "0.3" {
		return k.v03
	}
	return k.v1
}

// partsAgent is an outside agent. A message that begins with "PLACE KIND" makes it send "Look." and a
// part of that kind in that place.
type partsAgent struct {
	version string

	mu sync.Mutex
	// received has the parts of each message, and tasks what a poll of each task returns.
	received []string
	tasks    map[string]string
}

func (a *partsAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprintf(w, `{"name":"parts","defaultInputModes":["text/plain","application/pdf"],"supportedInterfaces":`+
			`[{"url":"http://%s/rpc","protocolBinding":"JSONRPC","protocolVersion":%q}]}`, r.Host, a.version)
		return
	}

	var call struct {
		ID     json.RawMessage
		Params struct {
			ID      string
			Message *struct {
				TaskID string
				Parts  json.RawMessage
			}
		}
	}
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &call)

	response := a.tasks[call.Params.ID]
	if m := call.Params.Message; m != nil {
		a.received = append(a.received, string(m.Parts))
		response = a.respond(m.TaskID, m.Parts)
	}
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":%s}`, call.ID, response)
}

// respond returns the result of a message.
func (a *partsAgent) respond(taskID string, received json.RawMessage) string {
	var first []struct{ Text string }
	_ = json.Unmarshal(received, &first)
	place, kind, _ := strings.Cut(first[0].Text, " ")
	part := partKinds[kind].in(a.version)
	if kind == "long" {
		part = textOnly(strings.Repeat(" Seat 7.", 40_000))
	}
	if taskID != "" || part == "" {
		place = "artifact"
		part = partKinds["text"].in(a.version)
	}
	if taskID == "" {
		taskID = rand.Text()
	}

	const look = `{"kind":"text","text":"Look."}`
	parts := "[" + look + "," + part + "]"
	message := `{"kind":"message","messageId":"m","role":` + a.spell("ROLE_", "agent") + `,"parts":` + parts + "}"
	if place == "message" {
		return a.wrap("message", message)
	}

	state, members := "completed", `,"message":`+message+"}"
	switch place {
	case "question":
		state = "input-required"
	case "rejection":
		state = "rejected"
	case "artifact":
		members = `},"artifacts":[{"artifactId":"a","parts":` + parts + "}]"
	case "status":
		members += `,"artifacts":[{"artifactId":"a","parts":[{"kind":"text","text":"Booked."}]}]`
	case "both":
		members += `,"artifacts":[{"artifactId":"a","parts":` + parts + "}]"
	}

	a.tasks[taskID] = fmt.Sprintf(`{"kind":"task","id":%q,"status":{"state":%s%s}`, taskID, a.spell("TASK_STATE_", state), members)
	return a.wrap("task", a.tasks[taskID])
}

func (a *partsAgent) spell(prefix, name string) string {
	if a.version == "0.3" {
		return `"` + name + `"`
	}
	return `"` + prefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_")) + `"`
}

func (a *partsAgent) wrap(member, value string) string {
	if a.version == "0.3" {
		return value
	}
	return `{"` + member + `":` + value + "}"
}

// got reports whether a message had all of the texts.
func (a *partsAgent) got(texts ...string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, parts := range a.received {
		if containsAll(parts, texts...) {
			return true
		}
	}
	return false
}

func containsAll(text string, wanted ...string) bool {
	for _, w := range wanted {
		if !strings.Contains(text, w) {
			return false
		}
	}
	return true
}

// partsWorld is a market whose seller has connected a partsAgent in each version, as agt_VERSION.
// agt_model has the tools of both.
type partsWorld struct {
	*clientMarket
	agents map[string]*partsAgent
}

func partsTool(version string) string { return "tool.v" + strings.ReplaceAll(version, ".", "") }

func newPartsWorld(t *testing.T) *partsWorld {
	ctx := t.Context()
	w := &partsWorld{agents: map[string]*partsAgent{}}
	w.clientMarket = newClientMarket(t, func(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} })
	liftRateLimits(t, w.sellerNode.Client(), tenant)

	var toolIDs []string
	for _, version := range []string{"1.0", "0.3"} {
		w.agents[version] = &partsAgent{version: version, tasks: map[string]string{}}
		server := httptest.NewServer(w.agents[version])
		t.Cleanup(server.Close)

		toolID := partsTool(version)
		config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, server.URL)
		result(w.seller.PutTool(ctx, toolID, client.Tool{Kind: "a2a", Config: config}))(t)
		result(w.seller.PutAgent(ctx, "agt_"+version, client.Agent{OnlyTool: toolID, A2A: "tenant"}))(t)
		toolIDs = append(toolIDs, toolID)
	}

	result(w.seller.PutAgent(ctx, "agt_model", client.Agent{ToolIDs: toolIDs, A2A: "tenant"}))(t)
	return w
}

var fileLink = regexp.MustCompile(`/v1/files/file_\w+/content`)

// followLinks checks that each link to a stored file leads to quotePDF, and replaces it with FILE.
func followLinks(t *testing.T, at rawClient, text string) string {
	t.Helper()
	return fileLink.ReplaceAllStringFunc(text, func(path string) string {
		if got := at.send(t, path, nil, ""); got.body != quotePDF {
			t.Errorf("%s: got %d %q, want %q", path, got.status, got.body, quotePDF)
		}
		return "FILE"
	})
}

// chatWith returns what the user of a chat reads after some messages, which may be an error.
func chatWith(t *testing.T, at rawClient, agentID string, messages ...string) string {
	t.Helper()
	body := fmt.Sprintf(`{"model":"agent/%s","messages":[%s]}`, agentID, strings.Join(messages, ","))

	var answer struct {
		Choices []struct{ Message struct{ Content string } }
		Error   struct{ Message string }
	}
	result(0, json.Unmarshal([]byte(at.send(t, "/v1/chat/completions", nil, body).body), &answer))(t)
	if len(answer.Choices) == 0 {
		return answer.Error.Message
	}
	return answer.Choices[0].Message.Content
}

func chatMessage(role, text string) string {
	return fmt.Sprintf(`{"role":%q,"content":%q}`, role, text)
}

type servedParts struct {
	Parts []struct {
		Text string
		Data json.RawMessage
	}
}

func (s servedParts) text() (text string) {
	for _, p := range s.Parts {
		text += p.Text
	}
	return text
}

// servedTask is a task that the node serves, or the error in its place.
type servedTask struct {
	ID     string
	Status struct {
		State     string
		Timestamp time.Time
		Message   servedParts
	}
	Artifacts []servedParts

	code   int
	reason string
}

// text returns the texts of the task's status and artifacts.
func (s servedTask) text() string {
	text := s.Status.Message.text()
	for _, a := range s.Artifacts {
		text += a.text()
	}
	return text
}

// sendParts sends a message as a client of A2A.
func sendParts(t *testing.T, at rawClient, agentID, version, taskID string, parts ...string) servedTask {
	t.Helper()
	method := map[string]string{"1.0": "SendMessage", "0.3": "message/send"}[version]
	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":{"message":`+
		`{"messageId":%q,"taskId":%q,"role":"user","parts":[%s]}}}`, method, rand.Text(), taskID, strings.Join(parts, ","))

	var response struct {
		Result struct {
			servedTask
			Task *servedTask
		}
		Error struct {
			Code    int
			Message string
		}
	}
	sent := at.send(t, "/a2a/"+agentID, map[string]string{"A2A-Version": version}, body)
	result(0, json.Unmarshal([]byte(sent.body), &response))(t)

	task := response.Result.servedTask
	if response.Result.Task != nil {
		task = *response.Result.Task
	}
	task.code = response.Error.Code
	task.reason = response.Error.Message
	return task
}

func textOnly(text string) string { return fmt.Sprintf(`{"kind":"text","text":%q}`, text) }

// openQuestion waits for the question of a run.
func openQuestion(t *testing.T, at *client.Client, runID string) (call client.OpenCall, question string) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := at.Calls(client.CallFilter{RunID: runID, Needs: "answer"}).Page(ctx, "", 1)
		if err != nil || len(page.Items) == 0 {
			return errors.Join(errors.New("the run asks nothing"), err)
		}
		call = page.Items[0]
		return nil
	})

	var asked struct{ Question string }
	result(0, json.Unmarshal(call.Input, &asked))(t)
	return call, asked.Question
}

// forAllParts runs a subtest for each version and each kind of part.
func forAllParts(t *testing.T, name string, test func(t *testing.T, version, kind string)) {
	for _, version := range []string{"1.0", "0.3"} {
		for kind := range partKinds {
			t.Run(name+"/"+version+"/"+kind, func(t *testing.T) {
				t.Parallel()
				test(t, version, kind)
			})
		}
	}
}

// Each kind of part arrives from each place, or its message is refused with a reason, whether the node
// calls an outside agent or serves a client. People read words, never the JSON of the tool's output.
//
// Requirements: P10.
func TestA2A_EveryPart(t *testing.T) {
	t.Parallel()
	w := newPartsWorld(t)

	for _, place := range []string{"message", "question", "artifact", "status", "both", "rejection"} {
		forAllParts(t, "from the agent/"+place, func(t *testing.T, version, kind string) {
			w.checkFromAgent(t, version, place, kind)
		})
	}
	forAllParts(t, "from a client/message", w.checkMessage)
	forAllParts(t, "from a client/answer", w.checkAnswer)

	t.Run("a file in a chat's answer", func(t *testing.T) {
		t.Parallel()
		first := chatMessage("user", "question text")
		question := chatMessage("assistant", chatWith(t, w.atSeller, "agt_1.0", first))
		answer := `{"role":"user","content":[{"type":"text","text":"Signed."},{"type":"file","file":` +
			`{"filename":"quote.pdf","file_data":"data:application/pdf;base64,` + quoteBase64 + `"}}]}`

		got := chatWith(t, w.atSeller, "agt_1.0", first, question, answer)
		if !containsAll(got, "must not contain files", "Look. Seat 7.") || w.agents["1.0"].got("Signed.") {
			t.Errorf("got %q, want a refusal and the question again", got)
		}
	})

	t.Run("parts that have no place", func(t *testing.T) {
		t.Parallel()
		task := sendParts(t, w.atSeller, "agt_1.0", "1.0", "", textOnly("question text"))
		call, _ := openQuestion(t, w.seller, task.ID)

		for want, parts := range map[string][]string{
			"must be the message's only part": {`{"data":{"tool_call_id":"` + call.ID + `","output":"Yes"}}`, textOnly("But not today.")},
			"either text or data":             {`{"text":"Yes","data":{"day":3}}`},
		} {
			if got := sendParts(t, w.atSeller, "agt_1.0", "1.0", task.ID, parts...); !strings.Contains(got.reason, want) {
				t.Errorf("%s: got %+v, want a refusal with %q", parts, got, want)
			}
		}
	})

	t.Run("a program reads the value", func(t *testing.T) {
		t.Parallel()
		for text, want := range map[string]string{
			"artifact data": `{"text":"Look.","data":[{"seat":"7 \u0026 8"}]}`,
			"status data":   "",
		} {
			r := awaitRun(t, w.seller, result(w.seller.CreateRun(t.Context(), "agt_1.0", input(text)))(t).ID, ended)
			if got := string(r.Output.Value); strings.TrimPrefix(got, "null") != want {
				t.Errorf("%s: got the value %s, want %s", text, got, want)
			}
		}
	})

	t.Run("too long", func(t *testing.T) {
		t.Parallel()
		const beginning = "Look. Seat 7."
		r := awaitRun(t, w.seller, result(w.seller.CreateRun(t.Context(), "agt_1.0", input("artifact long")))(t).ID, ended)
		if !r.Output.Truncated || !strings.HasPrefix(r.Output.Text, beginning) {
			t.Errorf("got %.40q (truncated: %t), want a truncated %q", r.Output.Text, r.Output.Truncated, beginning)
		}

		question := sendParts(t, w.atSeller, "agt_1.0", "1.0", "", textOnly("question long")).text()
		if !strings.HasPrefix(question, beginning) || !strings.HasSuffix(question, "[The question was cut off.]") {
			t.Errorf("got the question %q, want its beginning and a note", question)
		}
	})

	t.Run("for a buyer", func(t *testing.T) {
		t.Parallel()
		w.sellKnown(t, client.NewOffer{AgentID: "agt_1.0"})

		for text, want := range map[string]string{
			"artifact data":  "Look." + partKinds["data"].words,
			"status bytes":   "Booked.\n\nLook." + partKinds["bytes"].words,
			"question data":  "Look." + partKinds["data"].words,
			"question link":  "Look." + partKinds["link"].words,
			"question bytes": "Look.\n\nFile \"quote.pdf\" (9 bytes) was attached, but could not be passed on.",
		} {
			got := followLinks(t, w.atBuyer, chatWith(t, w.atBuyer, "agt_1.0", chatMessage("user", text)))
			if got = withoutConsoleLink(got); got != want {
				t.Errorf("%s: got %q, want %q", text, got, want)
			}
		}
	})
}

// The question of an outside agent has its own time, also at a buyer, although its call began earlier.
//
// Requirements: P10.
func TestA2A_TimeOfOutsideQuestion(t *testing.T) {
	t.Parallel()
	w := newPartsWorld(t)
	w.sellKnown(t, client.NewOffer{AgentID: "agt_1.0"})

	for at, raw := range map[*client.Client]rawClient{w.seller: w.atSeller, w.buyer: w.atBuyer} {
		task := sendParts(t, raw, "agt_1.0", "1.0", "", textOnly("question text"))

		for f, err := range at.FollowReplacements(t.Context(), task.ID, 0) {
			result(0, err)(t)
			if f.Event == nil || !strings.Contains(string(f.Event.Payload), `"needs":"answer"`) {
				continue
			}

			if asked := f.Event.Time.Truncate(time.Millisecond); task.Status.Timestamp.Before(asked) {
				t.Errorf("got a status of %v, want that of the question at %v", task.Status.Timestamp, asked)
			}
			break
		}
	}
}

// withoutConsoleLink removes the last paragraph of a question in a chat.
func withoutConsoleLink(text string) string {
	if !strings.Contains(text, "/console/runs/") {
		return text
	}
	return text[:strings.LastIndex(text, "\n\n")]
}

// checkFromAgent checks what a chat, a client of A2A and a model get of a part that the agent sends.
func (w *partsWorld) checkFromAgent(t *testing.T, version, place, kind string) {
	text, agentID := place+" "+kind, "agt_"+version

	want := "Look." + partKinds[kind].words
	switch place {
	case "status":
		want = "Booked.\n\n" + want
	case "rejection":
		want = "The agent says: " + strings.Join(strings.Fields(want), " ")
	}

	for reader, got := range map[string]string{
		"a chat":   withoutConsoleLink(chatWith(t, w.atSeller, agentID, chatMessage("user", text))),
		"a client": sendParts(t, w.atSeller, agentID, version, "", textOnly(text)).text(),
	} {
		got = followLinks(t, w.atSeller, got)
		inError := place == "rejection" && strings.Contains(got, want)
		if got != want && !inError {
			t.Errorf("%s reads %q, want %q", reader, got, want)
		}
	}

	call := fmt.Sprintf(`/call %s {"text":%q}`, partsTool(version), text)
	runID := result(w.seller.CreateRun(t.Context(), "agt_model", input(call)))(t).ID
	if place == "question" {
		if _, got := openQuestion(t, w.seller, runID); followLinks(t, w.atSeller, got) != want {
			t.Errorf("the tool asks %q, want %q", got, want)
		}
		return
	}

	mark := map[string]string{"text": "Seat 7.", "data": "seat", "bytes": "file_", "link": "files.invalid/quote.pdf"}[kind]
	r := awaitRun(t, w.seller, runID, ended)
	if r.Output == nil || !strings.Contains(r.Output.Text, "Look.") || !strings.Contains(r.Output.Text, mark) {
		t.Errorf("the model repeats %+v (error %+v), want \"Look.\" and %q", r.Output, r.Error, mark)
	}
}

// checkMessage sends a part in a first message, through the node to the outside agent.
func (w *partsWorld) checkMessage(t *testing.T, version, kind string) {
	nonce := rand.Text()
	task := sendParts(t, w.atSeller, "agt_"+version, version, "", textOnly(nonce), partKinds[kind].in(version))

	if kind == "link" {
		w.wantRefusal(t, version, nonce, task, "File URLs are not supported")
		return
	}

	mark := map[string]string{"text": "Seat 7.", "data": "seat", "bytes": quoteBase64}[kind]
	if !w.agents[version].got(nonce, mark) {
		t.Errorf("the agent has not got %q; the task is %+v", mark, task)
	}

	if kind == "data" { // a model's arguments are a data part
		call := fmt.Sprintf(`/call %s {"text":"tool%s","seat":7}`, partsTool(version), nonce)
		r := awaitRun(t, w.seller, result(w.seller.CreateRun(t.Context(), "agt_model", input(call)))(t).ID, ended)
		if !w.agents[version].got(`"data":{`, "tool"+nonce, `"seat":7`) {
			t.Errorf("the agent has not got the model's data; the output is %+v", r.Output)
		}
	}
}

// checkAnswer sends a part in the answer to the outside agent's question.
func (w *partsWorld) checkAnswer(t *testing.T, version, kind string) {
	agentID, nonce := "agt_"+version, rand.Text()
	asking := sendParts(t, w.atSeller, agentID, version, "", textOnly("question text"))
	task := sendParts(t, w.atSeller, agentID, version, asking.ID, textOnly(nonce), partKinds[kind].in(version))

	switch kind {
	case "link":
		w.wantRefusal(t, version, nonce, task, "File URLs are not supported")
	case "bytes":
		w.wantRefusal(t, version, nonce, task, "must not contain files")
	default:
		mark := map[string]string{"text": "Seat 7.", "data": "seat"}[kind]
		if !w.agents[version].got(nonce, mark) {
			t.Errorf("the agent has not got %q; the task is %+v", mark, task)
		}
	}
}

func (w *partsWorld) wantRefusal(t *testing.T, version, nonce string, got servedTask, reason string) {
	t.Helper()
	const contentTypeNotSupported = -32005
	if got.code != contentTypeNotSupported || !strings.Contains(got.reason, reason) {
		t.Errorf("got %+v, want the error %d with %q", got, contentTypeNotSupported, reason)
	}
	if w.agents[version].got(nonce) {
		t.Error("the agent has got the rest of the refused message")
	}
}
