package model_test

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/tenancy"
)

// expensive is a backend without a price whose calls take a second, and report a cost of 0.90 USD.
type expensive struct{ fake }

func (*expensive) bill() model.Billing {
	<-time.After(time.Second)
	return model.Billing{CostNUSD: new(int64(9e8))}
}

func (e *expensive) Chat(ctx context.Context, _ string, _ *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
	model.TraceOf(ctx).Billing = e.bill()
	usage := &model.Usage{InputTokens: 8, OutputTokens: 1}

	return &model.ChatResponse{Message: model.Message{Content: "x"}, FinishReason: "stop", Usage: usage}, nil
}

func (e *expensive) Embed(context.Context, string, *model.EmbedRequest) (*model.EmbedResponse, error) {
	return &model.EmbedResponse{Vectors: [][]float32{{1}}, Usage: &model.Usage{InputTokens: 1}, Billing: e.bill()}, nil
}

// Concurrent calls at two nodes that cost more than the default price are charged in full as far as
// the budget reaches, and no further. Nothing stays reserved.
//
// Requirements: B6.
func TestLedger_Surcharge(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		calls               int
		embeds              bool
		budget, least, most float64
	}{
		"enough":     {calls: 8, budget: 100, least: 7.2, most: 7.2},
		"too little": {calls: 8, budget: 3, least: 1.8, most: 3},
		"embeddings": {calls: 8, embeds: true, budget: 3, least: 0.9, most: 3},
		"busy":       {calls: 240, budget: 100, least: 50, most: 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				far := &expensive{fake{name: "far"}}
				h := newWorld(t, tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "day", MaxCostUSD: &c.budget}}, far)
				other := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}, Budget: h.ledger})

				var reported atomic.Int64
				var calls sync.WaitGroup
				for i := range c.calls {
					g := []*model.Gateway{h.g, other}[i%2]
					calls.Go(func() { reported.Add(costOfCall(t, g, h.caller(), c.embeds)) })
					<-time.After(time.Millisecond)
				}
				calls.Wait()
				h.g.Close()
				other.Close()

				charged := money.USD(reported.Load())
				if charged < c.least || charged > c.most {
					t.Errorf("got charges of %v USD, want %v to %v", charged, c.least, c.most)
				}
				_, free, err := h.ledger.Remaining(t.Context(), h.tenant)
				if want := c.budget - charged; err != nil || math.Abs(money.USD(free)-want) > 1e-6 {
					t.Errorf("got %v USD free and %v, want %v", money.USD(free), err, want)
				}
			})
		})
	}
}

func costOfCall(t *testing.T, g *model.Gateway, caller model.Caller, embeds bool) int64 {
	if embeds {
		result, err := g.Embed(t.Context(), caller, &model.EmbedRequest{ModelRef: "far/m", Texts: []string{"a"}})
		if err != nil {
			t.Errorf("got %v, want a vector", err)
			return 0
		}
		return result.Usage.CostNUSD
	}

	req := farGreeting()
	req.RequestID = "" // or the calls would be billed as one

	result, err := g.Chat(t.Context(), caller, req, nil)
	if err != nil {
		t.Errorf("got %v, want an answer", err)
		return 0
	}
	return result.Usage.CostNUSD
}
