package trained_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// chatContext is the context that the chat model is served with, in tokens.
const chatContext = 1024

// longTimeout is the member of a run's body that lets it outlast a slow machine.
const longTimeout = `"run_options":{"timeout_ms":900000}`

// serveChat starts the chat model with greedy sampling, and otherwise the server's defaults.
func serveChat(t *testing.T, modelPath string, flags ...string) llamaServer {
	t.Helper()
	return serve(t, modelPath, append([]string{"--temp", "0", "-c", fmt.Sprint(chatContext), "--alias", "smol"}, flags...)...)
}

// TestChat_Forwarded checks that a trained model at a partner answers a bought run, and that the bill
// has the tokens that the server has counted.
//
// Requirements: B2, P8.
func TestChat_Forwarded(t *testing.T) {
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	s := newSale(t, 1)
	s.connect(t, "globex", "local", serveChat(t, model, "-n", "12").url)
	agentID := s.agent(t, "globex", "agt_guide", `"instructions":"Answer briefly."`)

	r := s.await(t, s.Ask(t, agentID, "What is the capital of France?"), "completed")
	if !strings.Contains(r.Str("run.output.text"), "Paris") || r.Str("run.placement.organization") != "globex" {
		t.Errorf("got %s, want Paris from globex", r.Body)
	}
	s.wantBillOfAnswer(t, r)
}

// chatCase is an organisation that hosts the agents of a case, with the recorder of its model server.
type chatCase struct {
	*sale
	*recorder
	host string
}

// TestChat_Answers checks what makes the answers of trained models right, for an organisation's own
// runs and for bought ones.
//
// Requirements: B2, B3, P8.
func TestChat_Answers(t *testing.T) {
	form.RequireLong(t)
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}

	s := newSale(t, 1)
	server := serveChat(t, model, "-n", "100")
	for _, host := range []string{"acme", "globex"} {
		c := chatCase{sale: s, recorder: newRecorder(t, server), host: host}
		if out := s.connect(t, host, "local", c.url); !strings.Contains(out, "can't call tools") {
			t.Errorf("got %q from models put, want a warning about tools", out)
		}

		t.Run(host+"/Schema", c.testSchema)
		t.Run(host+"/CanceledTurn", c.testCanceledTurn)
		t.Run(host+"/BusyInMidStream", c.testBusyInMidStream)
		t.Run(host+"/DroppedTools", c.testDroppedTools)
		t.Run(host+"/ShortenedMark", c.testShortenedMark)
		t.Run(host+"/FullContext", c.testFullContext)
	}
}

func (c chatCase) testSchema(t *testing.T) {
	const description = "The name of the city only."
	agentID := c.agent(t, c.host, "agt_extract", `"instructions":"Extract the data from the message."`,
		`"output_schema":{"type":"object","required":["answer"],"additionalProperties":false,
		"properties":{"answer":{"type":"string","maxLength":40,"description":"`+description+`"}}}`)

	r := c.await(t, c.Ask(t, agentID, "Ann moved to Oslo in 2019."), "completed")
	if got := c.take(t)[0].Messages[0].Content; strings.Count(got, description) != 1 {
		t.Errorf("got the instructions %q, want the schema in them once", got)
	}
	c.wantBillOfAnswer(t, r)
}

func (c chatCase) testCanceledTurn(t *testing.T) {
	const question, conversation = "What is the capital of France?", `"conversation":{"id":"cnv_%s"}`
	agentID := c.agent(t, c.host, "agt_talk", `"instructions":"Answer briefly."`)

	called := make(chan struct{})
	c.answerNext(func(_ http.ResponseWriter, r *http.Request) {
		close(called)
		<-r.Context().Done()
	})
	runID := c.Ask(t, agentID, question, fmt.Sprintf(conversation, c.host))
	<-called
	c.command(t, "runs", "cancel", runID)
	c.await(t, runID, "canceled")

	r := c.await(t, c.Ask(t, agentID, question, fmt.Sprintf(conversation, c.host)), "completed")
	sent := c.take(t)[1].Messages
	if len(sent) != 2 || sent[1].Role != "user" || !strings.Contains(sent[1].Content, "canceled") {
		t.Errorf("got the messages %q, want the instructions, and one message of the user with the note", sent)
	}
	if got := r.Str("run.output.text"); !strings.Contains(got, "Paris") {
		t.Errorf("got the answer %q, want Paris", got)
	}
	c.wantBillOfAnswer(t, r)
}

func (c chatCase) testBusyInMidStream(t *testing.T) {
	agentID := c.agent(t, c.host, "agt_busy", `"instructions":"Answer briefly."`)
	c.answerNext(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, `data: {"choices":[{"delta":{"content":"The capital"}}]}`+"\n\n")
		fmt.Fprint(w, `data: {"error":{"code":500,"message":"Context size has been exceeded.","type":"server_error"}}`+"\n\n")
	})

	r := c.await(t, c.Ask(t, agentID, "What is the capital of France?"), "completed")
	if got := r.calls[0].Str("error.code"); got != "rate_limited" || len(c.take(t)) != 2 {
		t.Errorf("got the first call %s, want rate_limited and one more", r.calls[0].Body)
	}
	c.wantBillOfAnswer(t, r)
}

func (c chatCase) testDroppedTools(t *testing.T) {
	agentID := c.agent(t, c.host, "agt_desk", `"instructions":"Answer in one sentence."`, `"tool_ids":["tool.echo"]`)

	r := c.await(t, c.Ask(t, agentID, "Where is order 4711?"), "completed")
	c.take(t)
	if got := r.calls[0].Str("route.ignored_fields.0"); got != "tools" {
		t.Errorf("got the call %s, want tools among its ignored fields", r.calls[0].Body)
	}
	c.wantBillOfAnswer(t, r)

	for _, args := range [][]string{
		{"runs", "get", r.id},
		{"runs", "watch", r.id},
		{"models", "list", "--org", c.host},
	} {
		if out := c.command(t, args...); !strings.Contains(out, "can't call tools") {
			t.Errorf("%v: got %s, want it to say that the model can't call tools", args, out)
		}
	}

	// A withheld agent with tools of its own ignores a buyer's tool_choice.
	required := c.start(t, c.agent(t, c.host, "agt_plain"), harness.JSON(`{"input":{"type":"messages","tool_choice":"required",
		"messages":[{"role":"user","content":[{"type":"text","text":"Where is order 4711?"}]}],
		"tools":[{"name":"find","input_schema":{"type":"object"}}]}}`))
	r = c.await(t, required, "failed")
	if got := r.Str("run.error.details.reason"); got != "tools_unsupported" {
		t.Errorf("got %s, want the reason tools_unsupported", r.Body)
	}
	c.wantBill(t, r, 0)
}

// testShortenedMark stubs the call of a tool, which this model can't make.
func (c chatCase) testShortenedMark(t *testing.T) {
	agentID := c.agent(t, c.host, "agt_lookup", `"instructions":"Answer in one sentence."`, `"tool_ids":["tool.echo"]`)
	if c.host != "acme" { // a withheld journal has no reasons of the seller's policy
		c.command(t, "offers", "put", agentID, "--org", c.host, "--to", "acme/tnt_demo", "--keep-grant", "--journal", "full")
	}
	c.answerNext(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"choices":[{"finish_reason":"tool_calls","message":{"tool_calls":[
			{"id":"1","type":"function","function":{"name":"echo","arguments":"{\"text\":\"[REDACTED]\"}"}}]}}]}`)
	})

	r := c.await(t, c.Ask(t, agentID, "Look up ann@example.com."), "completed")
	c.take(t)
	if first := r.calls[0].Body; !strings.Contains(string(first), "tool_call_redacted") {
		t.Errorf("got the call %s, want the reason tool_call_redacted", first)
	}
}

// testFullContext checks a history of digits, of which the node's estimate is too low.
func (c chatCase) testFullContext(t *testing.T) {
	agentID := c.agent(t, c.host, "agt_letters", `"instructions":"You write letters."`)

	var messages []chatMessage
	for order := range 10 {
		text := fmt.Sprintf("Order %d: item %d, 2 pieces, 11.00 EUR; item %d, 3 pieces, 1%d.07 EUR; item %d, 4 pieces, 11.14 EUR. Thank me.",
			4711+order, 100231+17*order, 100232+17*order, order, 100233+17*order)
		messages = append(messages, chatMessage{"user", text}, chatMessage{"assistant", "You're welcome! I hope you enjoyed it."})
	}
	messages = append(messages, chatMessage{"user", "Write a letter of five sentences that thanks me for my orders."})

	r := c.await(t, c.start(t, agentID, messagesInput(messages)), "completed")
	requests := c.take(t)
	input, output := r.lastUsage()
	t.Logf("%d calls; the last has %d input and %d output tokens", len(requests), input, output)

	if got := r.calls[0].Str("error.details.reason"); got != "answer_discarded" && c.host == "acme" {
		t.Errorf("got the first call %s, want its answer discarded", r.calls[0].Body) // a seller withholds the reason
	}
	if len(requests) != 2 || len(requests[1].Messages) >= len(requests[0].Messages) || input+output >= chatContext {
		t.Errorf("got %d requests, and %d+%d tokens; want a second one with fewer turns, which leaves room", len(requests), input, output)
	}
	c.wantBillOfAnswer(t, r)
}

// messagesInput returns the body that creates a run with these messages.
func messagesInput(messages []chatMessage) json.RawMessage {
	var list []string
	for _, m := range messages {
		list = append(list, fmt.Sprintf(`{"role":%q,"content":[{"type":"text","text":%q}]}`, m.Role, m.Content))
	}
	return harness.JSON(`{%s,"input":{"type":"messages","messages":[%s]}}`, longTimeout, strings.Join(list, ","))
}
