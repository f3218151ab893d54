package trained_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestChat_Streams checks that long answers of a real server, which writes several at once, are streamed
// as they are stored.
func TestChat_Streams(t *testing.T) {
	const clients, answersEach, leastTokens = 4, 5, 400

	form.RequireLong(t)
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 30*time.Minute) {
		return
	}

	s := newSale(t, 1)
	server := serve(t, model, "--alias", "smol", "-c", "4096", "-np", fmt.Sprint(clients),
		"-n", fmt.Sprint(leastTokens), "--ignore-eos", "--repeat-penalty", "1.1")

	var agents []string
	for _, host := range []string{"acme", "globex"} {
		s.connect(t, host, "local", server.url)
		agents = append(agents, s.agent(t, host, "agt_writer"))
	}
	s.command(t, "offers", "put", agents[1], "--org", "globex", "--to", "acme/tnt_demo", "--keep-grant", "--stream")

	var shown [clients][answersEach]harness.Shown
	var asking sync.WaitGroup
	for client := range shown {
		asking.Go(func() {
			for i := range shown[client] {
				request := fmt.Sprintf("Write part %d of lesson %d on Python, with code and lists.", i+1, client+1)
				shown[client][i] = s.streamAnswer(t, agents[client%len(agents)], request)
			}
		})
	}
	asking.Wait()

	for _, answers := range shown {
		for _, answer := range answers {
			r := s.await(t, answer.RunID, "completed")
			if _, tokens := r.lastUsage(); tokens < leastTokens {
				t.Errorf("%s: got %d tokens, want at least %d", r.id, tokens, leastTokens)
			}
			if difference := harness.TextDifference(answer.Text, r.Str("run.output.text")); difference != "" {
				t.Errorf("%s: %s", r.id, difference)
			}
		}
	}
}

// streamAnswer returns what a chat client shows, and checks that it came in many parts.
func (s *sale) streamAnswer(t *testing.T, agentID, request string) harness.Shown {
	stream, err := s.AskStreaming(harness.ChatAPI, agentID, request)
	if err != nil {
		t.Error(err)
		return harness.Shown{}
	}

	frames := 0
	shown, err := stream.ReadAnswer(15*time.Minute, func(harness.Shown) { frames++ })
	if err != nil || frames < 20 {
		t.Errorf("%s: got %d frames and the error %v, want a streamed answer", shown.RunID, frames, err)
	}
	return shown
}
