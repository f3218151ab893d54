package trained_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// The slots of a default llama.cpp server share one context. Two calls that each need over half of it
// both fail, so runs must take turns, and lose no history.

// TestChat_ConcurrentCluster checks that on three nodes, which must take turns too.
//
// Requirements: B2.
func TestChat_ConcurrentCluster(t *testing.T) { testConcurrentAt(t, "acme", 3) }

// TestChat_ConcurrentBought checks it for bought runs on one node, whose refused calls must be free.
//
// Requirements: B2, P8.
func TestChat_ConcurrentBought(t *testing.T) { testConcurrentAt(t, "globex", 1) }

// testConcurrentAt runs the cases with the agent of host. acme has this many nodes.
func testConcurrentAt(t *testing.T, host string, nodes int) {
	form.RequireLong(t)
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	s := newSale(t, nodes)
	agentID := s.agent(t, host, "agt_reader", `"instructions":"Answer briefly."`)
	withServer := func(name string, test func(*testing.T, chatCase)) {
		t.Run(name, func(t *testing.T) {
			c := chatCase{sale: s, recorder: newRecorder(t, serveChat(t, model, "-n", "12")), host: host}
			s.connect(t, host, name, c.url) // under a new name, the nodes know nothing of its limit
			defer s.command(t, "models", "delete", name, "--org", host)

			test(t, c)
		})
	}

	withServer("three", func(t *testing.T, c chatCase) { c.testConcurrent(t, agentID, 3) })
	withServer("eight", func(t *testing.T, c chatCase) { c.testConcurrent(t, agentID, 8) })
	withServer("conversation", func(t *testing.T, c chatCase) { c.testConversationBeside(t, agentID) })
}

// story returns a text of over half of the context.
func story(n int) string {
	return fmt.Sprintf("This is story %d. ", n) + strings.Repeat("The cat sat on the mat. ", 75)
}

// testConversationBeside checks that a turn beside another long run costs a conversation no history.
func (c chatCase) testConversationBeside(t *testing.T, agentID string) {
	conversation := `"conversation":{"id":"cnv_story"},` + longTimeout
	c.await(t, c.Ask(t, agentID, story(1), conversation), "completed")

	other := c.Ask(t, agentID, story(2), longTimeout)
	turn := c.await(t, c.Ask(t, agentID, "Where did the cat sit?", conversation), "completed")
	c.await(t, other, "completed")
	if got := len(c.take(t)); got == 3 {
		t.Error("got no refusal, want runs that overlap")
	}

	next := c.await(t, c.Ask(t, agentID, "Which story was that?", conversation), "completed")
	for _, r := range []endedRun{turn, next} {
		if input, _ := r.lastUsage(); input <= chatContext/2 {
			t.Errorf("got %d input tokens, want over half of %d with the first turn", input, chatContext)
		}
	}
}

func (c chatCase) testConcurrent(t *testing.T, agentID string, runs int) {
	began := time.Now()
	var ids []string
	for n := range runs {
		ids = append(ids, c.start(t, agentID, messagesInput([]chatMessage{
			{"user", story(n)},
			{"assistant", "I have read it."},
			{"user", "Where did the cat sit?"},
		})))
	}

	var ended []endedRun
	for _, id := range ids {
		ended = append(ended, c.await(t, id, "completed"))
	}
	requests := c.take(t)
	t.Logf("%d runs took %d requests and %v", runs, len(requests), time.Since(began).Round(time.Second))

	for _, r := range ended {
		if input, _ := r.lastUsage(); input <= chatContext/2 {
			t.Errorf("got %d input tokens, want over half of %d", input, chatContext)
		}
		c.wantBillOfAnswer(t, r)
	}
	for _, request := range requests {
		if got := len(request.Messages); got != 4 {
			t.Errorf("got a request with %d messages, want the instructions and all three", got)
		}
	}
	if len(requests) == runs {
		t.Error("got no refusal, want runs that overlap")
	}
}
