package nodetest_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
)

// What streamingModel sends.
const (
	streamedText   = "one two three"
	streamedTokens = 3
	reportedInput  = 700
	reportedOutput = 5
)

// streamingModel is a backend that streams streamedText. Words in the prompt change what it does:
//
//	REPORT  reports its usage
//	BREAK   breaks off its first answer to this prompt, without usage
//	HANG    signals hanging after the text, and ends its answer only when proceed is closed
type streamingModel struct {
	model.Provider // nil: nothing is embedded
	hanging        chan struct{}
	proceed        chan struct{}
	answered       sync.Map // by prompt
}

func (*streamingModel) Name() string { return "openai" } // which the plan allows

func (*streamingModel) Health(context.Context) error { return nil }

// Models returns one whose vocabulary the node knows, so that its counts are not marked as estimates.
func (*streamingModel) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: "openai/gpt-4o", Backend: "openai", Model: "gpt-4o", Capabilities: []string{model.OpChat}}}, nil
}

func (s *streamingModel) Chat(
	ctx context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	prompt := req.Messages[len(req.Messages)-1].Content
	resp := &model.ChatResponse{Message: model.Message{Role: "assistant", Content: streamedText}}
	if err := sink(model.Delta{Text: streamedText}); err != nil {
		return resp, err
	}
	if _, repeated := s.answered.LoadOrStore(prompt, true); strings.Contains(prompt, "BREAK") && !repeated {
		return resp, fault.New(fault.Unavailable, "The answer broke off.")
	}
	if strings.Contains(prompt, "REPORT") {
		resp.Usage = &model.Usage{InputTokens: reportedInput, OutputTokens: reportedOutput}
	}
	if strings.Contains(prompt, "HANG") {
		s.hanging <- struct{}{}
		select {
		case <-s.proceed:
		case <-ctx.Done():
			return resp, ctx.Err()
		}
	}
	resp.FinishReason = "stop"
	return resp, nil
}

func (s *streamingModel) awaitHanging(t *testing.T) {
	t.Helper()
	select {
	case <-s.hanging:
	case <-time.After(time.Minute):
		t.Fatal("the model was not called")
	}
}

// newModelMarket returns a market whose seller has a streamingModel as openai/gpt-4o.
func newModelMarket(t *testing.T) (*market, *streamingModel) {
	t.Helper()
	backend := &streamingModel{hanging: make(chan struct{}, 1), proceed: make(chan struct{})}
	return newMarket(t, func(o *node.Options) { o.Providers = []model.Provider{backend} }), backend
}

// A bill has the tokens that the backend reported, and the output that the node received in an
// attempt that didn't break off. Otherwise a buyer would pay for estimates that nobody can check.
//
// Requirements: P8, P11.
func TestBilledTokens(t *testing.T) {
	t.Parallel()
	const (
		agentID                      = "agt_sold"
		fee, inputPrice, outputPrice = 10_000_000, 3000, 15_000 // in nano-dollars
		words                        = 500
	)
	m, backend := newModelMarket(t)
	m.sell(t, client.NewOffer{
		AgentID: agentID, ModelRef: "openai/gpt-4o", Budget: &client.GrantBudget{MaxCostUSD: 100, Window: "month"},
		Terms: &client.Terms{PerRunUSD: 0.01, PerMillionInputUSD: 3, PerMillionOutputUSD: 15},
	})
	cases := []struct {
		prompt, status string
		input, output  int64
		runID          string
	}{
		{prompt: "REPORT", status: "completed", input: reportedInput, output: reportedOutput},
		{prompt: "silent", status: "completed", output: streamedTokens},
		{prompt: "BREAK REPORT", status: "completed", input: reportedInput, output: reportedOutput},
		{prompt: "BREAK", status: "completed", output: streamedTokens},
		{prompt: "HANG REPORT", status: "canceled", input: reportedInput, output: reportedOutput},
		{prompt: "HANG", status: "canceled", output: streamedTokens},
	}
	for i, c := range cases {
		cases[i].runID = m.order(t, agentID, input(c.prompt+strings.Repeat(" word", words)))
		if c.status == "canceled" {
			backend.awaitHanging(t)
			result(m.buyer.CancelRun(t.Context(), cases[i].runID))(t)
		}
	}
	var owed int64
	for _, c := range cases {
		line, want := m.signedLine(t, c.runID), fee+c.input*inputPrice+c.output*outputPrice
		owed += want
		if line.State != "agreed" || line.Status != c.status {
			t.Errorf("%s: got a line that is %s and %s, want agreed and %s", c.prompt, line.State, line.Status, c.status)
		}
		if got := line.Usage; got.InputTokens != c.input || got.OutputTokens != c.output {
			t.Errorf("%s: got the tokens %+v, want %d in and %d out", c.prompt, got, c.input, c.output)
		}
		if got := nanoDollars(line.CostUSD); got != want {
			t.Errorf("%s: got an amount of %d, want %d", c.prompt, got, want)
		}
	}
	// Otherwise a buyer could have any amount of input read for free, by canceling.
	spent := nanoDollars(result(m.seller.GetPeering(t.Context(), m.peeringID))(t).Budgets[0].Spent)
	if want := owed + words*inputPrice; spent < want {
		t.Errorf("got %d spent in the grant's budget, want at least %d with the canceled input", spent, want)
	}
}
