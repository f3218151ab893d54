package models_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// talk is a conversation with an agent of a contextServer.
type talk struct {
	*contextServer
	t     *testing.T
	agent string
	runID string // of the latest turn
}

func newTalk(t *testing.T, model string, members ...string) *talk {
	t.Helper()
	t.Parallel()
	c := &talk{contextServer: startContextServer(t, suite.Tenant(t, nil)), t: t}
	c.use(model, members...)
	return c
}

// use continues with a new agent. members are JSON members of its definition.
func (c *talk) use(model string, members ...string) {
	c.t.Helper()
	c.agent = fmt.Sprint("agt_", names.Add(1))
	members = append(members, `"instructions":"Be brief.","tool_ids":["tool.read"],"run_defaults":{"max_steps":500,"timeout_ms":600000}`)
	c.Want(c.t, 201, "PUT", "/v1/agents/"+c.agent,
		harness.JSON(`{"agent":{"model_ref":"%s/%s",%s}}`, c.backend, model, strings.Join(members, ",")))
}

const (
	inTalk     = `"conversation":{"id":"cnv_a"}`
	denying    = `"policy_id":"pol_deny"`
	hiding     = `"policy_id":"pol_wary"` // the server is the organisation's own, and would read values
	summarizes = `"summarize_context":true`
)

// finish waits for a run, which has to end with this error code, and returns its journal.
func (c *talk) finish(runID, code string) []harness.Event {
	c.t.Helper()
	c.runID = runID
	events := c.Journal(c.t, runID)
	if last := events[len(events)-1]; last.Str("error.code") != code {
		c.t.Fatalf("want the error %q, got %s", code, last.Raw)
	}
	return events
}

func (c *talk) say(text, code string, members ...string) []harness.Event {
	c.t.Helper()
	return c.finish(c.Ask(c.t, c.agent, text, append(members, inTalk)...), code)
}

// show sends a file.
func (c *talk) show(name, content, code string) {
	c.t.Helper()
	fileID := c.Want(c.t, 201, "POST", "/v1/files?name="+name, content, "Content-Type", "-").Str("file.file_id")
	body := harness.JSON(`{%s,"input":{"type":"messages","messages":[{"role":"user","content":`+
		`[{"type":"file","file_id":%q},{"type":"text","text":"see"}]}]}}`, inTalk, fileID)
	c.finish(c.Want(c.t, 201, "POST", "/v1/agents/"+c.agent+"/runs", body).Str("run.run_id"), code)
}

// wantSent checks that the latest request has these texts, and lacks those that begin with "!".
func (c *talk) wantSent(texts ...string) {
	c.t.Helper()
	req := c.last()
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); req.has(text) == absent {
			c.t.Errorf("the request has %q: %v\n%.1500s", text, absent, req.raw)
		}
	}
}

// runContext is the answer of GET /v1/runs/{run_id}/context.
type runContext struct {
	Messages []struct {
		Content   string
		Files     []json.RawMessage
		ToolCalls []struct{ Arguments json.RawMessage } `json:"tool_calls"`
	}
	HistoryDropped int64   `json:"history_dropped"`
	LeftOut        leftOut `json:"left_out"`
}

type leftOut struct {
	Messages, Shortened, Refused int
	ToolCalls                    int `json:"tool_calls"`
	Summarized                   bool
}

// context returns the context of the latest turn, after checking that it is what the model got.
func (c *talk) context() runContext {
	c.t.Helper()
	var answer struct{ Context runContext }
	if err := json.Unmarshal(c.Want(c.t, 200, "GET", "/v1/runs/"+c.runID+"/context", nil).Body, &answer); err != nil {
		c.t.Fatal(err)
	}
	sent, shown := c.last().messages[1:], answer.Context.Messages
	if len(shown) != len(sent)+1 {
		c.t.Fatalf("the model got %d messages and gave one; the context has %d", len(sent), len(shown))
	}
	for i, m := range sent {
		if len(shown[i].Files) == 0 && m.text() != shown[i].Content {
			c.t.Fatalf("message %d was %.300q, and is shown as %.300q", i, m.text(), shown[i].Content)
		}
		for j, call := range m.ToolCalls {
			if got := string(shown[i].ToolCalls[j].Arguments); got != call.Function.Arguments {
				c.t.Fatalf("the arguments %.300s are shown as %.300s", call.Function.Arguments, got)
			}
		}
	}
	return answer.Context
}

func (c *talk) wantCached(requests []wireRequest) {
	c.t.Helper()
	share := cached(requests)
	c.t.Logf("%d requests; on average %.1f %% of one is a prefix of the previous one", len(requests), 100*share)
	if share < 0.8 {
		c.t.Error("that is less than 80 %")
	}
}

func filler(i, size int) string { return fmt.Sprint("turn ", i, strings.Repeat(" talk", size/5)) }

// What policy blocks never reaches a model, and doesn't block later turns.
//
// Requirements: A2.
func TestContext_Blocked(t *testing.T) {
	c := newTalk(t, "small", denying)
	c.say("order 4711", "")
	c.say("Zephyr", "policy_blocked")
	c.say("read 1 0", "policy_blocked")
	c.show("notes.txt", "Zephyr", "policy_blocked")
	c.say("hello", "")
	c.wantSent("order 4711", "read 1 0", "policy refused")
	if left := c.context().LeftOut; left.Refused != 3 {
		t.Errorf("left out: %+v", left)
	}
	if slices.ContainsFunc(c.since(0), func(r wireRequest) bool { return r.has("Zephyr") }) {
		t.Error("the model got what was blocked")
	}
	// What a caller sends itself is refused, wherever it stands.
	message := func(role, text string) string {
		return fmt.Sprintf(`{"role":%q,"content":[{"type":"text","text":%q}]}`, role, text)
	}
	body := harness.JSON(`{%s,"input":{"type":"messages","messages":[%s,%s,%s]}}`,
		inTalk, message("user", "Zephyr"), message("assistant", "Yes?"), message("user", "hello"))
	c.finish(c.Want(t, 201, "POST", "/v1/agents/"+c.agent+"/runs", body).Str("run.run_id"), "policy_blocked")

	// An agent with another policy takes the word, and redacts the number.
	c.use("small", hiding)
	c.say("Zephyr, of course", "")
	c.say("I am at +493076543210", "")
	c.wantSent("Zephyr", "!3076543210")
	c.context()
	c.use("small", denying)
	c.say("hello again", "")
	c.wantSent("order 4711", "!Zephyr")
	c.context()
}

// What a vendor refuses isn't sent again, and what it took stays.
//
// Requirements: A2.
func TestContext_Refused(t *testing.T) {
	c := newTalk(t, "small")
	c.say("order 4711", "")
	c.show("good.png", goodImage, "")
	for name, refused := range map[string]func(){
		"image": func() { c.show("tall.png", brokenImage, "invalid_request") },
		"crash": func() { c.show("cut.png", crashingImage, "dependency_unavailable") },
		"PDF":   func() { c.show("scan.pdf", "%PDF-1.7\n\x00", "unsupported_capability") },
		"text":  func() { c.say("FILTERED", "invalid_request") },
		"paste": func() { c.say(filler(0, 200_000), "invalid_request") },
	} {
		refused()
		before := len(c.since(0))
		c.say("hello", "")
		if n := len(c.since(before)); n != 1 {
			t.Errorf("after the %s, a turn took %d requests", name, n)
		}
		c.wantSent("order 4711", "image_url")
	}
	if left := c.context().LeftOut; left.Refused != 5 {
		t.Errorf("left out: %+v", left)
	}

	c.use("blind")
	c.say("hello", "")
	before := len(c.since(0))
	c.say("hello", "")
	if c.wantSent("order 4711", "!image_url"); len(c.since(before)) != 1 {
		t.Error("the image was sent again")
	}
	c.context()
	c.use("small")
	c.say("hello", "")
	c.wantSent("image_url")
}

// Huge results and pastes are cut, and what was said stays.
//
// Requirements: A2.
func TestContext_HugeResults(t *testing.T) {
	c := newTalk(t, "small")
	c.say("order 4711", "")
	c.say("read 1 100000", "")
	c.wantSent("order 4711", "fact-1;", "ask for a smaller part")
	c.context()
	c.say("and now?", "")
	c.wantSent("order 4711", "read 1 100000")
	if h := c.context(); h.HistoryDropped != 0 || h.LeftOut != (leftOut{Shortened: 1}) {
		t.Errorf("%d runs are dropped; left out: %+v", h.HistoryDropped, h.LeftOut)
	}
	c.say("read 5 250000", "")   // more than 1 MiB
	c.say(filler(1, 55_000), "") // fits only by itself
	c.say("and now?", "")
	c.wantSent("order 4711", "read 5 250000", "turn 1 talk")
	c.context()
}

// The correction of an answer that doesn't fit the schema is no new turn.
//
// Requirements: A2.
func TestContext_Correction(t *testing.T) {
	c := newTalk(t, "small")
	events := c.say("read 1 100000", "", `"output_schema":{"type":"object"}`)
	if got := events[len(events)-1].Str("output.text"); got != `{"calls":1}` {
		t.Errorf("the answer is %s", got)
	}
	c.wantSent("read 1 100000", "fact-1;", "can't be used")
	c.context()
}

// In a long run the newest result is whole, and old results and arguments go in large steps.
//
// Requirements: A2.
func TestContext_LongRun(t *testing.T) {
	c := newTalk(t, "small")
	c.say("read 60 2000", "")
	for i, r := range c.since(1) {
		if newest := r.messages[len(r.messages)-1].text(); len(newest) < 2000 {
			t.Fatalf("result %d has %d bytes", i+1, len(newest))
		}
	}
	c.wantCached(c.since(0))
	c.context()
	c.say("write 14 6000", "")
	c.wantSent("read 60 2000", "write 14 6000", "cut here: the text has")
	c.context()
}

// A long dialogue loses its oldest turns in large steps, whether or not the model's limit is known.
// A model with more room gets them again.
//
// Requirements: A2.
func TestContext_LongDialogue(t *testing.T) {
	for _, model := range []string{"small", "unlisted"} {
		t.Run(model, func(t *testing.T) {
			c := newTalk(t, model)
			for i := range 80 {
				c.say(filler(i, 1000), "")
			}
			c.wantCached(c.since(0))
			events := c.say("and now?", "")
			dropped := c.context().HistoryDropped
			c.wantSent(fmt.Sprint("turn ", dropped, " "), fmt.Sprint("!turn ", dropped-1, " "))
			if started := events[1]; dropped == 0 || !harness.Has(started.Payload, "history_dropped") {
				t.Errorf("%d runs are dropped, and the run began with %s", dropped, started.Raw)
			}
			c.use("large")
			c.say("and now?", "")
			c.wantSent("turn 0 ")
			c.context()
		})
	}
}

// summaries returns the events that end calls for a summary.
func summaries(events []harness.Event) (ends []harness.Event) {
	for i, e := range events {
		if e.Str("purpose") != "summary" {
			continue
		}
		next := slices.IndexFunc(events[i:], func(e harness.Event) bool { return e.Type == "agentos.model.completed" })
		ends = append(ends, events[i+next])
	}
	return ends
}

// A summary keeps what is trimmed, from turn to turn, and has nothing that policy withholds.
//
// Requirements: A2.
func TestContext_Summary(t *testing.T) {
	for _, model := range []string{"small", "unlisted"} {
		t.Run(model, func(t *testing.T) {
			c := newTalk(t, model, summarizes, hiding)
			c.say("order 4711 of ann@example.com", "")
			made := 0
			for i := range 30 {
				for _, e := range summaries(c.say(filler(i, 4000), "")) {
					made++
					if e.Str("summary") != "SUMMARY order 4711" || harness.At(e.Payload, "output") != nil {
						t.Errorf("a summary is journaled as %s", e.Raw)
					}
					usage := c.Want(t, 200, "GET", "/v1/runs/"+c.runID, nil)
					if tokens := usage.Int("run.usage.input_tokens"); tokens*4 < int64(len(c.last().raw))+10_000 {
						t.Errorf("the summary isn't metered: %s", usage.Body)
					}
				}
			}
			c.wantSent("SUMMARY order 4711", "!turn 0 ")
			if h := c.context(); made < 2 || made > 6 || !h.LeftOut.Summarized || h.HistoryDropped == 0 {
				t.Errorf("%d summaries; %d runs are dropped; left out: %+v", made, h.HistoryDropped, h.LeftOut)
			}
			if slices.ContainsFunc(c.since(0), func(r wireRequest) bool { return r.has("ann@example.com") }) {
				t.Error("the model got the address")
			}
		})
	}
}

// A run goes on without a summary that is refused, or that would take its last step.
func TestContext_SummaryFails(t *testing.T) {
	c := newTalk(t, "small", summarizes)
	c.mu.Lock()
	c.onSummary = func(w http.ResponseWriter, _ *http.Request) bool {
		http.Error(w, `{"error":{"message":"no"}}`, http.StatusBadRequest)
		return true
	}
	c.mu.Unlock()
	if ends := summaries(c.say("read 8 8000", "")); len(ends) != 1 || ends[0].Str("status") != "error" {
		t.Errorf("the summaries are %v", ends)
	}
	if ends := summaries(c.say("read 1 100000", "", `"run_options":{"max_steps":3}`)); len(ends) != 0 {
		t.Errorf("the summaries are %v", ends)
	}
}

// An empty summary is retried. If it stays empty, the conversation's next run summarises the same messages.
func TestContext_SummaryIsEmpty(t *testing.T) {
	c := newTalk(t, "small", summarizes)
	c.mu.Lock()
	c.onSummary = func(w http.ResponseWriter, _ *http.Request) bool {
		events(w, chunk("", "stop"), "[DONE]")
		return true
	}
	c.mu.Unlock()
	c.say("order 4711", "")
	if ends := summaries(c.say("read 8 8000", "")); len(ends) != 3 || ends[2].Str("error.details.reason") != "empty_answer" {
		t.Errorf("the summaries are %v", ends)
	}
	c.mu.Lock()
	c.onSummary = nil
	c.mu.Unlock()
	c.say("and now?", "")
	c.wantSent("SUMMARY order 4711")
}

// A summary whose node dies is made again. One that is journaled is used by the next worker.
//
// Requirements: A2.
func TestContext_SummaryTakeover(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	c := &talk{contextServer: startContextServer(t, harness.NewTenant(t, d.Admin(t), nil)), t: t}
	c.use("small", summarizes)
	var once sync.Once
	second := make(chan struct{})
	c.mu.Lock()
	c.onSummary = func(_ http.ResponseWriter, r *http.Request) (answered bool) {
		if c.last().has("SUMMARY") {
			once.Do(func() {
				close(second)
				<-r.Context().Done()
				answered = true
			})
		}
		return answered
	}
	c.mu.Unlock()
	runID := c.Ask(t, c.agent, "read 12 8000", inTalk)
	select {
	case <-second:
	case <-time.After(time.Minute):
		t.Fatal("no second summary was requested")
	}
	d.Kill(t)
	d.Up(t)
	ends := summaries(c.finish(runID, ""))
	if len(ends) < 3 || !harness.Has(ends[1].Payload, "lost") || ends[2].Str("summary") != "SUMMARY fact-1;" {
		t.Errorf("the summaries are %v", ends)
	}
	c.wantSent("read 12 8000", "SUMMARY fact-1;")
	c.context()
}

// A long conversation and a long run in a context of 16,000 tokens, with everything that can go
// wrong: each acceptable turn is answered, each request has its task, and caches keep hitting.
//
// Requirements: A2.
func TestContext_Endurance(t *testing.T) {
	turns, steps := form.Pick(50, 500), form.Pick(40, 200)
	c := newTalk(t, "small", denying)
	ask := func(task string) {
		before := len(c.since(0))
		c.say(task, "")
		for _, r := range c.since(before) {
			if r.refused || !slices.ContainsFunc(r.messages, func(m wireMessage) bool { return m.task() == task }) {
				t.Fatalf("a request for %.20q was refused or lacks its task: %.500s", task, r.raw)
			}
		}
	}
	for i := range turns {
		switch i % 25 {
		case 7:
			c.say(fmt.Sprint("Zephyr ", i), "policy_blocked")
		case 12:
			c.show("tall.png", brokenImage, "invalid_request")
		case 16:
			ask(fmt.Sprint("read 2 1500 in turn ", i))
		case 22:
			ask(fmt.Sprint("read 1 200000 in turn ", i))
		default:
			ask(filler(i, 1000))
		}
	}
	c.wantCached(c.since(0))
	c.context()
	before := len(c.since(0))
	ask(fmt.Sprintf("read %d 2000", steps))
	c.wantCached(c.since(before))
	c.context()
	ask("and now?")
	c.wantSent(fmt.Sprintf("read %d 2000", steps), fmt.Sprint("turn ", turns-1, " "))
	c.context()
}
