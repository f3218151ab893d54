package frameworks_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// Where the agent is served. Each test has a network namespace of its own, so the port is free.
const (
	agentPort = "3003"
	agentURL  = "http://127.0.0.1:" + agentPort
	cardPath  = "/.well-known/agent-card.json"
)

// sellersSecrets matches the markers of python/script.py, which no buyer may read.
var sellersSecrets = regexp.MustCompile(`THOUGHT|ARGUMENT|TOOLSECRET|hunter2|DOCSTRING|INSTRUCTIONS|ConnectionError`)

// sale is an agent of a framework that acme has bought. Its model follows python/script.py.
type sale struct {
	*market
	agent *harness.Process
}

// TestSell_ADK sells an agent of Google's Agent Development Kit, with the defaults of to_a2a.
//
// Requirements: P10.
func TestSell_ADK(t *testing.T) {
	t.Parallel()
	if s := startSale(t, "adk", "adk_agent.py"); s != nil {
		s.try(t, "answer", "crash", "question", "confirmation", "sent file", "returned file")
	}
}

// TestSell_Strands sells an agent of Strands, which speaks version 0.3 of the protocol.
//
// Requirements: P10.
func TestSell_Strands(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if s := startSale(t, "strands", "strands_agent.py"); s != nil {
		s.try(t, "answer", "crash", "question", "sent file")
	}
}

// TestSell_PydanticAI sells an agent of Pydantic AI, whose server has no way to ask a question.
//
// Requirements: P10.
func TestSell_PydanticAI(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if s := startSale(t, "pydantic", "pydantic_agent.py"); s != nil {
		s.try(t, "answer", "crash", "sent file")
	}
}

// TestSell_PlainSDK sells an agent that uses nothing but a2a-sdk.
//
// Requirements: P10.
func TestSell_PlainSDK(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if s := startSale(t, "adk", "sdk_agent.py"); s != nil {
		s.try(t, "answer", "crash", "question", "sent file", "returned file")
	}
}

// startSale starts an agent's program, and sells it without any option. It returns nil where openMarket does.
func startSale(t *testing.T, packages, file string) *sale {
	t.Helper()
	m := openMarket(t, packages)
	if m == nil {
		return nil
	}

	agent := serve(t, m.program(t, file, "PORT="+agentPort), agentURL+cardPath, 200)

	m.command(t, "agents connect "+soldAgent+" --org globex --max-class internal --a2a "+agentURL)
	m.sell(t)

	offer := m.command(t, "offers get globex/"+soldAgent+" --org acme")
	if strings.Contains(offer, "Sells lamps.") || sellersSecrets.MatchString(offer) {
		t.Errorf("got the offer\n%s\nwant neither the card's description nor the agent's tools", offer)
	}
	return &sale{market: m, agent: agent}
}

// try runs the named scenarios at the same time, because they mostly wait, and then a cancellation.
func (s *sale) try(t *testing.T, names ...string) {
	scenarios := map[string]func(*testing.T){
		"answer": s.answer, "crash": s.crash, "question": s.question, "confirmation": s.confirmation,
		"sent file": s.sentFile, "returned file": s.returnedFile,
		"review": s.review, "conversation": s.conversation, "transcript": s.transcript, "two buyers": s.twoBuyers,
	}

	var running sync.WaitGroup
	for _, name := range names {
		running.Go(func() { t.Run(name, scenarios[name]) })
	}
	running.Wait()

	t.Run("cancellation", s.cancellation) // last, because Pydantic AI's server works on one task at a time
}

// finish waits for the end of a run, and returns the run. It checks the status and the fee, and that
// nothing which the buyer can read has a secret of the seller.
func (s *sale) finish(t *testing.T, runID, status string, usd float64) harness.Answer {
	t.Helper()
	events, err := s.buyer.TryJournal(runID, bound)
	if err != nil {
		t.Fatal(err)
	}

	run := s.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	if run.Str("run.status") != status {
		t.Fatalf("got the status %s and the error %v, want %s", run.Str("run.status"), run.At("run.error"), status)
	}

	readable := []string{string(run.Body), string(s.wantFee(t, runID, usd).Body)}
	for _, e := range events {
		readable = append(readable, e.Raw)
	}
	for _, span := range s.spansOf(t, runID) {
		readable = append(readable, fmt.Sprint(span))
	}

	for _, text := range readable {
		if secret := sellersSecrets.FindString(text); secret != "" {
			t.Errorf("the buyer reads %s in %s", secret, text)
		}
	}
	return run
}

// wantAnswer checks that a run completes with exactly this text, for the fee.
func (s *sale) wantAnswer(t *testing.T, runID, want string) harness.Answer {
	t.Helper()
	run := s.finish(t, runID, "completed", fee)
	if got := strings.TrimSuffix(run.Str("run.output.text"), "\n"); got != want { // Strands ends it with a line break
		t.Errorf("got the answer %q, want %q", got, want)
	}
	return run
}

// reply waits until a run asks a question that contains a text, and answers it.
func (s *sale) reply(t *testing.T, runID, question, answer string) {
	t.Helper()
	calls := s.await(t, "/v1/calls?needs=answer&run_id="+runID, func(a harness.Answer) bool {
		return strings.Contains(a.Str("calls.0.input.question"), question)
	})

	path := "/v1/runs/" + runID + "/calls/" + calls.Str("calls.0.tool_call_id") + ":resolve"
	s.buyer.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"output":%q}}`, answer))
}

func (s *sale) answer(t *testing.T) {
	s.wantAnswer(t, s.buyer.Ask(t, soldAgent, "price"), "The lamp costs 10 euros.")
}

func (s *sale) crash(t *testing.T) {
	run := s.finish(t, s.buyer.Ask(t, soldAgent, "crash"), "failed", 0)
	if got := run.Str("run.error.code"); got != "dependency_unavailable" {
		t.Errorf("got the code %s, want dependency_unavailable", got)
	}
}

func (s *sale) question(t *testing.T) {
	runID := s.buyer.Ask(t, soldAgent, "ask")
	s.reply(t, runID, "Which colour?", "blue")
	s.wantAnswer(t, runID, "You chose blue.")
}

func (s *sale) confirmation(t *testing.T) {
	runID := s.buyer.Ask(t, soldAgent, "order")
	s.reply(t, runID, "Answer yes or no.", "perhaps")
	s.reply(t, runID, "not a clear yes or no", "yes")
	s.wantAnswer(t, runID, "It is ordered.")

	if got := strings.Count(s.agent.Output(), "placed an order"); got != 1 {
		t.Errorf("got %d orders, want 1", got)
	}
}

func (s *sale) sentFile(t *testing.T) {
	file := s.buyer.Want(t, 201, "POST", "/v1/files?name=wishes.txt", "two lamps", "Content-Type", "-")
	created := s.buyer.Want(t, 201, "POST", "/v1/agents/"+soldAgent+"/runs", harness.JSON(
		`{"input":{"type":"messages","messages":[{"role":"user","content":[
			{"type":"text","text":"read"},{"type":"file","file_id":%q}]}]}}`, file.Str("file.file_id")))
	s.wantAnswer(t, created.Str("run.run_id"), "The file says: two lamps")
}

func (s *sale) returnedFile(t *testing.T) {
	run := s.wantAnswer(t, s.buyer.Ask(t, soldAgent, "report"), "March is missing.")

	content := s.buyer.Want(t, 200, "GET", "/v1/files/"+run.Str("run.output.artifacts.0.file_id")+"/content", nil)
	if got, want := string(content.Body), "%PDF-1.4\n\xff\xfe report"; got != want {
		t.Errorf("got the file %q, want %q", got, want)
	}
}

// cancellation cancels a run while the model works. The buyer has caused that, and so owes the fee.
func (s *sale) cancellation(t *testing.T) {
	runID := s.buyer.Ask(t, soldAgent, "slow")
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(s.agent.Output(), "began a slow answer") }) {
		t.Fatal("the agent's model was not called")
	}

	s.buyer.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
	s.finish(t, runID, "canceled", fee)
}
