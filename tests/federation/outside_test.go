package federation_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// outsideURL is where the agents of these tests listen, in a network namespace of their own.
const outsideURL = "http://127.0.0.1:3003"

// startOutside starts a script of the official SDK. It reports false outside of the test's namespace.
func startOutside(t *testing.T, script string) bool {
	t.Helper()
	harness.Needs(t, "node")
	modules, err := filepath.Abs(filepath.Join("..", "js", "node_modules"))
	if err != nil {
		t.Fatal(err)
	}
	harness.NeedsFile(t, filepath.Join(modules, "@a2a-js/sdk", "package.json"))
	if !harness.InNamespace(t, suite.Binary(t), 12*time.Minute) {
		return false
	}
	dir := t.TempDir()
	source, err := os.ReadFile(script)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "agent.mjs"), source, 0o600)
	}
	if err == nil {
		err = os.Symlink(modules, filepath.Join(dir, "node_modules"))
	}
	if err != nil {
		t.Fatal(err)
	}
	agent := starter.Launch(t, dir, nil, []string{"env", "-i", "PATH=" + os.Getenv("PATH"), "node", "agent.mjs"})
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(agent.Output(), "listening") }) {
		t.Fatal(agent.Output())
	}
	return true
}

// TestTutorial_ExistingAgent follows the tutorial from an A2A server to the buyer's chat.
func TestTutorial_ExistingAgent(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl", "jq")
	if startOutside(t, filepath.Join("..", "..", "docs", "examples", "a2a", "agent.mjs")) {
		followTutorial(t, "existing-agent.md")
	}
}

// TestTutorial_ExistingAgentInPython follows the same tutorial with its Python agent.
func TestTutorial_ExistingAgentInPython(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl", "jq")
	python := harness.Python(t, filepath.Join("..", "interop", "frameworks", "python", "adk.txt")) // which has a2a-sdk
	if !harness.InNamespace(t, suite.Binary(t), 12*time.Minute) {
		return
	}

	script := filepath.Join("..", "..", "docs", "examples", "a2a", "agent.py")
	agent := starter.Launch(t, "", nil, []string{"env", "-i", python, script})
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(agent.Output(), "Uvicorn running") }) {
		t.Fatal(agent.Output())
	}

	followTutorial(t, "existing-agent.md")
}

// outsideTrade counts what the buyers of an outside agent owe.
type outsideTrade struct {
	*bazaar
	agent *harness.Client
	fees  map[string]float64 // by run
}

// TestOutsideAgent sells an agent of the official SDK to two partners.
//
// Requirements: P10, A8.
func TestOutsideAgent(t *testing.T) {
	t.Parallel()
	if !startOutside(t, filepath.Join("testdata", "outside.mjs")) {
		return
	}
	o := &outsideTrade{newBazaar(t), harness.NewClient(outsideURL, ""), make(map[string]float64)}
	for _, binding := range []string{"rpc", "rest", "old"} {
		commandAs(t, o.globex, o.seller.Key, true, "agents", "connect", "agt_"+binding, "--a2a", outsideURL+"/"+binding,
			"--max-class", "internal", "--send-caller="+strconv.FormatBool(binding != "rest"), "--idempotent="+strconv.FormatBool(binding == "old"))
		o.sell(t, "agt_"+binding, "--per-run", "0.02")
	}
	o.agent.Want(t, 200, "POST", "/release", nil)
	o.converse(t)
	o.identify(t)
	o.exchangeFiles(t)
	o.fail(t)
	o.wait(t)
	defer o.wantNoResults(t)

	if sent := o.messages(t); int(sent) != len(o.fees) { // one run was refused, and one was sent again
		t.Errorf("%d messages for %d runs", sent, len(o.fees))
	}
	for runID, fee := range o.fees {
		var receipt harness.Answer
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			receipt = o.seller.Do(t, "GET", "/v1/runs/"+runID+"/receipt", nil)
			return receipt.Str("receipt.state") == "agreed"
		}) || fmt.Sprint(receipt.At("receipt.cost_usd")) != fmt.Sprint(fee) {
			t.Errorf("the run should cost %v: %s", fee, receipt.Body)
		}
	}
}

// messages returns how many messages the agent has got.
func (o *outsideTrade) messages(t *testing.T) int64 {
	return o.agent.Want(t, 200, "GET", "/messages", nil).Int("messages")
}

// ended waits for a run that costs fee.
func (o *outsideTrade) ended(t *testing.T, who customer, runID string, fee float64) harness.Answer {
	t.Helper()
	a := await(t, who.Client, runID, final)
	if o.fees[runID] = fee; fmt.Sprint(a.At("run.usage.cost_usd")) != fmt.Sprint(fee) {
		t.Errorf("the run should cost %v: %s", fee, a.Body)
	}
	return a
}

func (o *outsideTrade) say(t *testing.T, who customer, agentID, text string, more ...string) string {
	t.Helper()
	return o.ended(t, who, who.Ask(t, agentID, text, more...), 0.02).Str("run.output.text")
}

// converse holds two conversations with the same id and user, while each side's node is killed.
func (o *outsideTrade) converse(t *testing.T) {
	const conversation = `"conversation":{"id":"one"}`
	notes := map[string][]string{}
	for turn := range 3 {
		for _, who := range o.buyers {
			notes[who.name] = append(notes[who.name], fmt.Sprint(who.name, turn))
			want := strings.Join(notes[who.name], ",") + " in 1 part"
			if got := o.say(t, who, "agt_rpc", fmt.Sprint("note ", who.name, turn), conversation, asAnn); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		if turn == 0 {
			crash(t, o.globex, o.seller)
		} else if turn == 1 {
			crash(t, o.buyers[0].cluster, o.buyers[0].Tenant)
		}
	}
	acme := o.buyers[0]
	acme.Want(t, 204, "DELETE", "/v1/conversations/one", nil)
	if got := o.say(t, acme, "agt_rpc", "note afresh", conversation, asAnn); got != "afresh in 1 part" {
		t.Errorf("after the conversation was forgotten: %q", got)
	}
	o.say(t, acme, "agt_rest", "note elsewhere", conversation, asAnn)
	if got := o.say(t, acme, "agt_rpc", "note back", conversation, asAnn); got != "back in 2 part" {
		t.Errorf("after another agent's turn: %q", got)
	}
	chat := acme.Want(t, 200, "POST", "/v1/chat/completions", `{"model":"agent/agt_rpc","messages":[
		{"role":"user","content":"I am Ann"},{"role":"assistant","content":"Hello"},{"role":"user","content":"echo"}]}`)
	mentions(t, chat.Str("choices.0.message.content"), `{"text":"echo"}`, `user: I am Ann\n\nassistant: Hello`)
	o.fees[acme.Want(t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")] = 0.02
}

func (o *outsideTrade) identify(t *testing.T) {
	acme := o.buyers[0]
	for _, agentID := range []string{"agt_rpc", "agt_old"} {
		mentions(t, o.say(t, acme, agentID, "echo", asAnn), `"organization":"acme"`, acme.ID, `"user_id":"ann"`, `"agentos/run_id":"run_`, `"traceparent":"00-`)
	}

	anonymous := regexp.MustCompile(`^\{"parts":\[\{"text":"echo"\}\],"metadata":\{"resourceId":"[0-9a-f]{32}"\}\}$`)
	if got := o.say(t, acme, "agt_rest", "echo", asAnn); !anonymous.MatchString(got) {
		t.Errorf("without --send-caller, the agent gets %s", got)
	}
	total := o.ended(t, acme, acme.Ask(t, "agt_rpc", "total", `"output_schema":{"type":"object","required":["total"]}`), 0.02)
	if fmt.Sprint(total.At("run.output.value.total")) != "12.5" {
		t.Errorf("%s", total.Body)
	}
}

func (o *outsideTrade) exchangeFiles(t *testing.T) {
	acme := o.buyers[0]
	send := func(agentID, text, name string, content []byte) string {
		fileID := acme.Want(t, 201, "POST", "/v1/files?name="+name, string(content)).Str("file.file_id")
		return acme.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", harness.JSON(`{"input":{"type":"messages","messages":[
			{"role":"user","content":[{"type":"text","text":%q},{"type":"file","file_id":%q}]}]}}`, text, fileID)).Str("run.run_id")
	}
	for i, agentID := range []string{"agt_rpc", "agt_rest", "agt_old"} {
		pdf := make([]byte, []int{8 << 20, 1000, 1000}[i])
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(pdf)
		copy(pdf, "%PDF-1.7\n")
		runID := send(agentID, "sign "+[]string{"2", "0", "0"}[i], "order.pdf", pdf)
		if i == 0 {
			await(t, acme.Client, runID, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
			crash(t, o.globex, o.seller)
		}
		out := o.ended(t, acme, runID, 0.02)
		fileID := out.Str("run.output.artifacts.0.file_id")
		if out.Str("run.output.text") != "Signed." || out.Str("run.output.artifacts.0.name") != "signed-order.pdf" ||
			!bytes.Equal(acme.Want(t, 200, "GET", "/v1/files/"+fileID+"/content", nil).Body, append(pdf, "signed"...)) {
			t.Errorf("the file hasn't come back: %s", out.Body)
		}
		o.buyers[1].Want(t, 404, "GET", "/v1/files/"+fileID, nil)
	}
	if long := o.ended(t, acme, send("agt_rpc", "sign 0 at-length", "long.pdf", []byte("%PDF-1")), 0.02); long.At("run.output.truncated") != true ||
		long.At("run.output.artifacts.0") == nil {
		t.Errorf("a long answer with a file: %.300s", long.Body)
	}
	mentions(t, commandAs(t, acme.cluster, acme.Key, true, "offers", "get", "globex/agt_rpc"), "application/pdf", "in_use")
	refused := o.ended(t, acme, send("agt_rpc", "sign 0", "order.csv", []byte("a,b")), 0)
	mentions(t, refused.Str("run.error.message"), `"order.csv" has type`, "only application/pdf")
}

func (o *outsideTrade) fail(t *testing.T) {
	acme := o.buyers[0]
	if a := o.ended(t, acme, acme.Ask(t, "agt_rpc", "fail"), 0); a.Str("run.error.code") != "dependency_unavailable" ||
		strings.Contains(string(a.Body), "No such currency") {
		t.Errorf("%s", a.Body)
	}
	if a := o.ended(t, acme, acme.Ask(t, "agt_rpc", "crash"), 0); a.Str("run.error.code") != "dependency_unavailable" ||
		strings.Contains(string(a.Body), "hunter2") {
		t.Errorf("%s", a.Body)
	}
}

// wait lets the agent block, and work on tasks. Only the long form, which runs alone, measures the delay.
func (o *outsideTrade) wait(t *testing.T) {
	acme, seconds := o.buyers[0], []int{1}
	if form.Long() {
		seconds = []int{17, 35, 65, 300}
	}
	before := o.messages(t)
	runIDs := []string{acme.Ask(t, "agt_old", fmt.Sprint("block ", form.Pick(3, 90)))}
	if !harness.Poll(bound, 10*time.Millisecond, func() bool { return o.messages(t) > before }) {
		t.Fatal("the agent never gets the message")
	}
	crash(t, o.globex, o.seller) // the agent is declared idempotent, so the message is sent again
	for _, s := range seconds {
		runIDs = append(runIDs, acme.Ask(t, "agt_rpc", fmt.Sprint("work ", s)))
	}
	for i, runID := range runIDs {
		harness.Poll(6*time.Minute, 100*time.Millisecond, func() bool { return final(acme.Want(t, 200, "GET", "/v1/runs/"+runID, nil)) })
		a := o.ended(t, acme, runID, 0.02)
		doneMS, _ := strconv.ParseInt(a.Str("run.output.text"), 10, 64)
		arrived, _ := time.Parse(time.RFC3339, a.Str("run.completed_at"))
		late := arrived.Sub(time.UnixMilli(doneMS))
		slow := form.Long() && i > 0 && late > 3*time.Second
		if a.Str("run.status") != "completed" || slow {
			t.Errorf("%v late: %s", late, a.Body)
		} else if i > 0 {
			t.Logf("the result of a task of %d s has arrived after %v", seconds[i-1], late)
		}
	}
}

// wantNoResults checks that the seller's copies of the results go once the buyers have them.
func (o *outsideTrade) wantNoResults(t *testing.T) {
	files := func() harness.Answer { return o.seller.Want(t, 200, "GET", "/v1/files", nil) }
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return files().At("files.0") == nil }) {
		t.Errorf("got %s, want no files", files().Body)
	}
}
