package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/retry"
)

var errInjected = errors.New("injected failure")

// failStart starts a node whose start fails at the end of one of its steps.
func failStart(t *testing.T, o Options, step int) {
	t.Helper()
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}

	fail := func(context.Context) error { return errInjected }
	if err := n.start(t.Context(), slices.Insert(n.parts(), step+1, fail)); !errors.Is(err, errInjected) {
		t.Fatalf("step %d: got %v, want the injected failure", step, err)
	}

	// A session gets runs a moment after it has begun, so a quick failure would harm them only sometimes.
	if n.w.sessions != nil {
		select {
		case <-n.w.sessions.Leases(): // closed at the end of a session that has begun
			t.Fatalf("step %d: the node has asked for runs before its start was complete", step)
		default:
		}
	}
}

// TestStart_failingSteps makes each step of a start fail ten times, while runs are queued, waiting and
// in calls. A failed start must not count as a crash that these runs have caused.
//
// Requirements: N5.
func TestStart_failingSteps(t *testing.T) {
	t.Parallel()

	var payments atomic.Int64
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewDecoder(r.Body).Decode(new(json.RawMessage)) // only then is the client's end noticed
		payments.Add(1)
		<-r.Context().Done()
	}))
	defer shop.Close()

	const anyPort = "127.0.0.1:0"
	o := Options{
		DataDir: filepath.Join(t.TempDir(), "data"), Init: true, Timing: "fast", DrainTimeout: time.Second, Workers: 2,
		APIListen: anyPort, AdminListen: anyPort, ClusterListen: anyPort, GossipListen: anyPort, FederationListen: anyPort,
		ToolNetworks: []string{shop.Listener.Addr().String()}, Logger: zap.NewNop(),
	}
	n := mustNode(t, o)
	putPayer(t, n, shop.URL)

	await := func(what string, done func() bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		if retry.Poll(ctx, 5*time.Millisecond, done) != nil {
			t.Fatalf("timed out waiting for %s", what)
		}
	}

	waiting := createPayer(t, n, `/call tool.ask {"question":"Go on?"}`)
	await("the question", func() bool { return getRun(t, n, waiting).Waiting != nil })

	inToolCall := createPayer(t, n, "/call tool.pay {}\n/say done")
	await("the payment", func() bool { return payments.Load() == 1 })

	inModelCall := createPayer(t, n, "/wait 3s\n/say done")
	await("the model call", func() bool { return getRun(t, n, inModelCall).Summary.Steps == 1 })

	queued := createPayer(t, n, "/say done")
	stop(t, n)

	for step := range n.parts() {
		for range 10 {
			failStart(t, o, step)
		}
	}

	n = mustNode(t, o)
	answerQuestion(t, n, waiting)

	for name, runID := range map[string]string{
		"waiting": waiting, "in a tool call": inToolCall, "in a model call": inModelCall, "queued": queued,
	} {
		follow(t, n, runID)
		if got := getRun(t, n, runID); got.Status != run.Completed {
			t.Errorf("the run that was %s: got %s with %+v, want it completed", name, got.Status, got.Error)
		}
	}
	if got := payments.Load(); got != 1 {
		t.Errorf("got %d payments, want 1", got)
	}
}

const payerID = "agt_payer"

func putPayer(t *testing.T, n *Node, shopURL string) {
	t.Helper()
	pay := agent.Tool{ID: "tool.pay", Kind: "http", Config: fmt.Appendf(nil, `{"url":%q}`, shopURL)}
	if _, _, _, err := n.w.catalog.PutTool(t.Context(), seeder(), pay); err != nil {
		t.Fatal(err)
	}

	payer := agent.Agent{ID: payerID, ModelRef: "tier:fast", ToolIDs: []string{"tool.pay", "tool.ask"}}
	if _, _, _, err := n.w.catalog.PutAgent(t.Context(), seeder(), payer); err != nil {
		t.Fatal(err)
	}
}

func createPayer(t *testing.T, n *Node, text string) string {
	t.Helper()
	request := run.Request{Input: run.Input{Type: "text", Text: text}}
	request.Options.TimeoutMS = (30 * time.Minute).Milliseconds()

	r, _, _, err := n.w.runs.Service.Create(t.Context(), seeder(), payerID, request, run.Meta{})
	if err != nil {
		t.Fatal(err)
	}
	return r.ID
}

func getRun(t *testing.T, n *Node, runID string) *run.Run {
	t.Helper()
	r, _, err := n.w.runs.Query.Get(t.Context(), readLatest, DefaultTenantID, runID)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func answerQuestion(t *testing.T, n *Node, runID string) {
	t.Helper()
	r := getRun(t, n, runID)
	if r.Waiting == nil {
		t.Fatalf("got %s with %+v, want a waiting run", r.Status, r.Error)
	}

	answer := run.Resolve{Output: json.RawMessage(`"yes"`)}
	if _, _, err := n.w.runs.Service.ResolveCall(t.Context(), seeder(), runID, r.Waiting.Calls[0].ID, answer); err != nil {
		t.Fatal(err)
	}
}
