package federation_test

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// heldBack is more than the redaction and the restoring of values hold back of these answers, in bytes.
const heldBack = 300

// TestStreams checks that long answers, which their model writes in bursts, arrive exactly and early.
func TestStreams(t *testing.T) {
	t.Parallel()
	random := seed.Rand(t)
	m := newStreamMarket(t, suite.Binary(t), suite.Binary(t))

	apis := harness.AnswerAPIs()
	for i, agentID := range []string{localWriter, reversibleWriter, withheldWriter, fullWriter, restoredWriter} {
		for _, api := range apis {
			name := agentID + "/" + string(api)
			tokens := 160 + random.IntN(1000)
			t.Run(fmt.Sprint(name, "/", tokens), func(t *testing.T) { m.wantExact(t, api, agentID, tokens) })

			// The short form has these cases with one API for each agent.
			t.Run(name+"/further cases", func(t *testing.T) {
				form.RequireLongUnless(t, api == apis[i%len(apis)])
				for _, tokens := range []int{10, 5000} {
					t.Run(fmt.Sprint(tokens), func(t *testing.T) { m.wantExact(t, api, agentID, tokens) })
				}
				t.Run("three readers", func(t *testing.T) { m.threeReaders(t, api, agentID) })
			})
		}
		t.Run(agentID+"/watch", func(t *testing.T) { m.watched(t, agentID) })
	}

	t.Run("steps", m.joinedSteps)
	t.Run("output limit", m.outputLimit)
	t.Run("echo", m.echoed)
	t.Run("frozen buyer", m.frozenBuyer)
	for i, api := range apis {
		agentID := []string{restoredWriter, withheldWriter, fullWriter}[i%3]
		t.Run("cut link/"+string(api), func(t *testing.T) { m.cutLink(t, api, agentID, 3000) })
	}
	t.Run("cut between steps", m.cutBetweenSteps)
}

func (m *streamMarket) wantExact(t *testing.T, api harness.AnswerAPI, agentID string, tokens int) {
	written, want := longAnswer(t, agentID, tokens)
	shown := m.ask(t, api, agentID, want, vendors.Reply{Text: written}).wantWhole(t)

	stored := map[string]string{"/v1/runs/" + shown.RunID: "run.output.text"}
	if api == harness.ResponsesAPI {
		stored["/v1/responses/"+shown.ResponseID] = "output.0.content.0.text"
	}
	for path, member := range stored {
		if difference := harness.TextDifference(m.buyer.Want(t, 200, "GET", path, nil).Str(member), want); difference != "" {
			t.Errorf("%s: %s", path, difference)
		}
	}
}

// threeReaders adds two readers of the run's events to a client. One of them reads nothing while the model
// writes, and the others must have the text before the model ends.
func (m *streamMarket) threeReaders(t *testing.T, api harness.AnswerAPI, agentID string) {
	written, want := longAnswer(t, agentID, 2000)
	early, late := newModelPause(t, 2*heldBack), newModelPause(t, len(written))
	client := m.ask(t, api, agentID, want, vendors.Reply{Text: written, Pauses: []vendors.Pause{early.Pause, late.Pause}})

	early.await(t)
	client.await(t, 1)

	runID := m.latestRun(t)
	proceed := make(chan struct{})
	second := readAnswer(t, m.eventsOf(t, runID), want, nil)
	slow := readAnswer(t, m.eventsOf(t, runID), want, proceed)

	second.await(t, 1)

	early.resume()
	client.await(t, len(written)-heldBack)
	second.await(t, len(written)-heldBack)

	late.resume()
	client.wantWhole(t)
	second.wantWhole(t)

	close(proceed)
	slow.wantWhole(t)
}

func (m *streamMarket) watched(t *testing.T, agentID string) {
	written, want := longAnswer(t, agentID, 2000)
	request := m.script(vendors.Reply{Text: written})
	out := commandAs(t, m.acme, m.buyer.Key, true, "runs", "create", "--agent", agentID, "--text", request, "--watch")

	if !strings.Contains(out, want) || strings.Count(out, "p20q") != 1 {
		t.Errorf("got\n%s\nwant the answer once:\n%s", out, want)
	}
}

// joinedSteps checks that markup is added between steps only where it protects a restored value.
func (m *streamMarket) joinedSteps(t *testing.T) {
	const (
		code    = "```c\nfor (i=0; i<n; i++) {}\n```"
		image   = `<img src="https://x.example/?u=`
		closing = "\n<!--\"'\"-->"
	)

	for _, c := range []struct{ agentID, first, added, second string }{
		{localWriter, "Checking whether a<b holds.", "", "It does."},
		{localWriter, "Use a <style> element.", "", "Done."},
		{localWriter, "\n\n  Spaces stay. \n", "", " \n Here too.\n\n"},
		{withheldWriter, code, "", "Done."},
		{fullWriter, code, "", "Done."},
		{reversibleWriter, code, "", "Ask ADDRESS."},
		{restoredWriter, "See https://example.com/help", "", "ADDRESS knows more."},
		{reversibleWriter, image, closing, `ADDRESS">`},
		{restoredWriter, image, closing, `ADDRESS">`},
	} {
		first := strings.Repeat("Let me see. ", 50) + c.first
		want := first + c.added + "\n\n" + strings.ReplaceAll(c.second, addressMark, readerAddress)

		pause := newModelPause(t, len(first)) // a withheld step is only seen while it lasts
		client := m.ask(t, harness.ChatAPI, c.agentID, want,
			vendors.Reply{Text: first, Pauses: []vendors.Pause{pause.Pause}}, vendors.Reply{Text: c.second})
		client.await(t, 1)
		pause.resume()
		client.wantWhole(t)
	}
}

// outputLimit checks that an A2A client is told of an answer that was cut.
func (m *streamMarket) outputLimit(t *testing.T) {
	for _, agentID := range []string{localWriter, withheldWriter} {
		for tokens, want := range map[int]bool{10: false, 9000: true} {
			stream, err := m.buyer.AskStreaming(harness.A2AAPI, agentID, m.script(vendors.Reply{Text: vendors.LongText("cut", tokens)}))
			if err != nil {
				t.Fatal(err)
			}

			frames, err := stream.Rest(bound)
			stream.Close()
			if err != nil {
				t.Fatal(err)
			}

			last := frames[len(frames)-1].Data
			if strings.Contains(last, `"metadata":{"truncated":true}`) != want {
				t.Errorf("%s, %d tokens: got %.500s, want truncated to be %t", agentID, tokens, last, want)
			}
		}
	}
}

// echoed streams from the built-in model, which writes without any pause.
func (m *streamMarket) echoed(t *testing.T) {
	var words []string
	for i := range 400 {
		words = append(words, fmt.Sprint("w", i))
	}
	want := strings.Join(words, " ")

	m.buyer.Want(t, 201, "PUT", "/v1/agents/agt_echo", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	for range 10 {
		readAnswer(t, m.answerOf(harness.ChatAPI, "agt_echo", "/say "+want), want, nil).wantWhole(t)
	}
}

// frozenBuyer lets nearly the whole answer reach the buyer's node at once.
func (m *streamMarket) frozenBuyer(t *testing.T) {
	written, want := longAnswer(t, withheldWriter, 3000)
	early, late := newModelPause(t, 2*heldBack), newModelPause(t, len(written))
	client := m.ask(t, harness.ChatAPI, withheldWriter, want,
		vendors.Reply{Text: written, Pauses: []vendors.Pause{early.Pause, late.Pause}})
	client.await(t, 1)

	node := m.acme.Nodes[0]
	node.Signal(t, syscall.SIGSTOP)
	defer node.Signal(t, syscall.SIGCONT)

	early.resume()
	late.await(t)
	node.Signal(t, syscall.SIGCONT)

	late.resume()
	client.wantWhole(t)
}

// cutLink lets the model write the second third of its answer while the link is cut.
func (m *streamMarket) cutLink(t *testing.T, api harness.AnswerAPI, agentID string, tokens int) {
	written, want := longAnswer(t, agentID, tokens)
	start, before, after := newModelPause(t, 0), newModelPause(t, len(written)/3), newModelPause(t, 2*len(written)/3)
	client := m.ask(t, api, agentID, want,
		vendors.Reply{Text: written, Pauses: []vendors.Pause{start.Pause, before.Pause, after.Pause}})
	m.startWhenFollowed(t, start)
	client.await(t, 1)

	m.cutBetween(t, before, after)
	after.resume()
	client.wantWhole(t)
}

// cutBetweenSteps lets the relay return in the middle of a later model call than that which it has left.
func (m *streamMarket) cutBetweenSteps(t *testing.T) {
	first, second := vendors.LongText("first", 60), vendors.LongText("second", 200)
	start, before, after := newModelPause(t, 0), newModelPause(t, len(first)), newModelPause(t, 2*len(second)/3)
	client := m.ask(t, harness.ChatAPI, fullWriter, first+"\n\n"+second,
		vendors.Reply{Text: first, Pauses: []vendors.Pause{start.Pause, before.Pause}},
		vendors.Reply{Text: second, Pauses: []vendors.Pause{after.Pause}})
	m.startWhenFollowed(t, start)
	client.await(t, 1)

	m.cutBetween(t, before, after)
	client.await(t, len(first)+after.After-heldBack)
	after.resume()
	client.wantWhole(t)
}

// startWhenFollowed lets the model begin once the relay listens.
func (m *streamMarket) startWhenFollowed(t *testing.T, start *modelPause) {
	start.await(t)

	stream, _ := watch(t, m.buyer.Client, m.latestRun(t), "model.requested")
	stream.Close()

	start.resume()
}

func (m *streamMarket) latestRun(t *testing.T) string {
	return m.buyer.Want(t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
}

// cutBetween cuts the link while the model goes from one pause to the next, and waits for the relay's return.
func (m *streamMarket) cutBetween(t *testing.T, from, to *modelPause) {
	m.proxy.Cut()
	defer m.proxy.Heal()

	from.resume()
	to.await(t)
	m.awaitSellersStreams(t, "0")

	m.proxy.Heal()
	m.awaitSellersStreams(t, "1")
}

var openStreams = regexp.MustCompile(`(?m)^agentos_event_streams\S* (\d+)$`)

// awaitSellersStreams waits until the seller has so many open event streams.
func (m *streamMarket) awaitSellersStreams(t *testing.T, want string) {
	t.Helper()
	admin := harness.NewClient(m.globex.Nodes[0].AdminURL(), m.globex.AdminKey(t))
	defer admin.Close()

	var got string
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		got = string(openStreams.FindSubmatch(admin.Want(t, 200, "GET", "/metrics", nil).Body)[1])
		return got == want
	}) {
		t.Fatalf("got %s event streams at the seller, want %s", got, want)
	}
}
