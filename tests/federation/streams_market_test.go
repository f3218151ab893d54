package federation_test

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// The agents of a streamMarket, as its buyer calls them.
const (
	localWriter      = "agt_local"
	reversibleWriter = "agt_reversible" // local, with pol_reversible
	withheldWriter   = "agt_withheld"
	fullWriter       = "agt_full"     // with a full journal
	restoredWriter   = "agt_restored" // its route restores values
)

// readerAddress is in every request to a streamMarket. Its model writes what it has got for it in place
// of addressMark.
const readerAddress, addressMark = "zqann@example.com", "ADDRESS"

// streamMarket has local and bought agents whose model writes what a test tells it to.
type streamMarket struct {
	*market
	scripts sync.Map // []vendors.Reply, one for each step, by the first word of the request
}

func newStreamMarket(t *testing.T, buyerBinary, sellerBinary string) *streamMarket {
	m := &streamMarket{market: pairOf(t, buyerBinary, sellerBinary, 1).market(t)}
	model := vendors.Start(t, "vllm")
	model.Add(vendors.Model{ID: "writer", Context: 100_000, Output: 8000})
	model.Play(m.reply)

	for _, tn := range []*harness.Tenant{m.buyer, m.seller} {
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/fake",
			harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q},"tenants":[%q]}`, model.URL, model.Key, tn.ID))
	}
	define := func(in *harness.Tenant, agentID, policyID string) {
		in.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"model_ref":"fake/writer","policy_id":%q,`+
			`"description":"Writes.","a2a":"tenant","tool_ids":["tool.echo"]}}`, policyID))
	}

	define(m.buyer, localWriter, "pol_default")
	define(m.buyer, reversibleWriter, "pol_reversible")
	for agentID, journal := range map[string]string{withheldWriter: "withheld", fullWriter: "full", restoredWriter: "withheld"} {
		define(m.seller, agentID, "")
		m.add(t, true, agentID, "--per-run", "0.001", "--stream", "--journal", journal)
	}

	m.offers(t, true, "use", "globex/"+withheldWriter, "--restore-values=false")
	m.offers(t, true, "use", "globex/"+fullWriter, "--restore-values=false")
	m.offers(t, true, "use", "globex/"+restoredWriter)
	return m
}

// script returns the request to which the model answers with these steps.
func (m *streamMarket) script(steps ...vendors.Reply) string {
	name := strings.ToLower(rand.Text())
	m.scripts.Store(name, steps)
	return name + " " + readerAddress
}

func (m *streamMarket) reply(conversation []vendors.Message, tools []string) vendors.Reply {
	var name, address string
	step := 0
	for _, message := range conversation {
		switch message.Role {
		case "user":
			name, address, _ = strings.Cut(message.Text, " ")
		case "assistant":
			step++
		}
	}

	script, known := m.scripts.Load(name)
	if !known {
		return vendors.Reply{Text: "There is no such script."}
	}

	steps := script.([]vendors.Reply)
	reply := steps[step]
	reply.Text = strings.ReplaceAll(reply.Text, addressMark, address)
	if step < len(steps)-1 {
		reply.Calls = []vendors.ToolCall{{Name: tools[0], Arguments: struct{}{}}}
	}
	return reply
}

// longAnswer returns what an agent's model is to write, and what the agent's user should get.
func longAnswer(t *testing.T, agentID string, tokens int) (written, want string) {
	written = vendors.LongText(t.Name(), tokens)
	if agentID == restoredWriter || agentID == reversibleWriter {
		written = strings.ReplaceAll(written, "nobody", addressMark)
	}
	return written, strings.ReplaceAll(written, addressMark, readerAddress)
}

// modelPause stops a model in the middle of its answer.
type modelPause struct {
	vendors.Pause
	reached chan struct{}
	resume  func()
}

func newModelPause(t *testing.T, after int) *modelPause {
	resumed := make(chan struct{})
	p := &modelPause{reached: make(chan struct{}), resume: sync.OnceFunc(func() { close(resumed) })}
	t.Cleanup(p.resume)

	p.After = after
	p.Wait = sync.OnceFunc(func() {
		close(p.reached)
		<-resumed
	})
	return p
}

func (p *modelPause) await(t *testing.T) {
	t.Helper()
	select {
	case <-p.reached:
	case <-time.After(bound):
		t.Fatalf("the model hasn't written %d bytes", p.After)
	}
}

// answerReader reads a stream in the background.
type answerReader struct {
	want string
	// onlyAtEnd is set for a bought agent over A2A, whose answer comes in one piece.
	onlyAtEnd bool
	done      chan struct{}
	err       error

	mu    sync.Mutex
	shown harness.Shown
	wrong string // the first text that was no prefix of want
}

// opener opens a stream. That can take until the model writes.
type opener func() (*harness.Stream, error)

func (m *streamMarket) answerOf(api harness.AnswerAPI, agentID, request string) opener {
	return func() (*harness.Stream, error) { return m.buyer.AskStreaming(api, agentID, request) }
}

// eventsOf begins to follow a run at once.
func (m *streamMarket) eventsOf(t *testing.T, runID string) opener {
	stream := m.buyer.Follow(t, runID, "")
	return func() (*harness.Stream, error) { return stream, nil }
}

// readAnswer starts to read a stream. A slow reader stops at its first text until proceed is closed.
func readAnswer(t *testing.T, open opener, want string, proceed <-chan struct{}) *answerReader {
	r := &answerReader{want: want, done: make(chan struct{})}
	t.Cleanup(func() { <-r.done })

	go func() {
		defer close(r.done)
		stream, err := open()
		if err != nil {
			r.err = err
			return
		}

		context.AfterFunc(t.Context(), stream.Close)
		_, r.err = stream.ReadAnswer(bound, func(shown harness.Shown) {
			r.note(shown)
			if proceed != nil && shown.Text != "" {
				select {
				case <-proceed:
				case <-t.Context().Done():
				}
			}
		})
	}()
	return r
}

func (r *answerReader) note(shown harness.Shown) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.shown = shown
	if r.wrong == "" && !strings.HasPrefix(r.want, shown.Text) {
		r.wrong = shown.Text
	}
}

// await waits until the reader shows at least so many bytes, and checks that all it has shown was right.
func (r *answerReader) await(t *testing.T, size int) harness.Shown {
	t.Helper()
	if r.onlyAtEnd {
		size = 0
	}

	var shown harness.Shown
	var wrong string
	harness.Poll(bound, 2*time.Millisecond, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()

		shown, wrong = r.shown, r.wrong
		return len(shown.Text) >= size || wrong != ""
	})

	if wrong != "" {
		t.Fatalf("the reader showed what isn't a beginning of the answer: %s", harness.TextDifference(wrong, r.want))
	}
	if len(shown.Text) < size {
		t.Fatalf("the reader shows %d bytes, want %d by now", len(shown.Text), size)
	}
	return shown
}

// wantWhole waits for the end of the stream, and compares the whole text.
func (r *answerReader) wantWhole(t *testing.T) harness.Shown {
	t.Helper()
	<-r.done

	shown := r.await(t, 0)
	if difference := harness.TextDifference(shown.Text, r.want); difference != "" || r.err != nil {
		t.Fatalf("the stream ended with the error %v: %s", r.err, difference)
	}
	return shown
}

// ask streams the answer of an agent whose model takes these steps.
func (m *streamMarket) ask(t *testing.T, api harness.AnswerAPI, agentID, want string, steps ...vendors.Reply) *answerReader {
	r := readAnswer(t, m.answerOf(api, agentID, m.script(steps...)), want, nil)

	local := agentID == localWriter || agentID == reversibleWriter
	r.onlyAtEnd = api == harness.A2AAPI && !local
	return r
}
