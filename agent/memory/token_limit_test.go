package memory_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/storage"
)

// meteredProvider embeds a limited number of words per minute.
type meteredProvider struct {
	model.Provider
	words   *rate.Limiter
	limit   ratelimit.Limit
	vectors *clever
}

func (*meteredProvider) Name() string { return "far" }

func (*meteredProvider) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: "far/m", Backend: "far", Model: "m", Capabilities: []string{model.OpEmbed}}}, nil
}

func (p *meteredProvider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	if !p.words.AllowN(time.Now(), len(strings.Fields(strings.Join(req.Texts, " ")))) {
		return nil, p.limit.Refusal("far", p.limit.Wait)
	}

	vectors, err := p.vectors.Embed(ctx, memory.EmbedRequest{Model: name, Texts: req.Texts})

	return &model.EmbedResponse{Vectors: vectors}, err
}

// throughGateway embeds as a node does.
type throughGateway struct {
	*clever
	gateway *model.Gateway
	// samples counts the values that are embedded again to check the model. The leader does that if the
	// first batch has left no tokens for the probe.
	samples *atomic.Int64
}

func (g throughGateway) Embed(ctx context.Context, req memory.EmbedRequest) ([][]float32, error) {
	r, err := g.gateway.Embed(ctx, modeltest.Caller(), &model.EmbedRequest{ModelRef: req.Model, Texts: req.Texts})
	if err != nil {
		return nil, err
	}

	if !req.Deferrable && strings.HasPrefix(req.Texts[0], "car") {
		g.samples.Add(1)
	}
	return r.Vectors, nil
}

// TestStore_Connected_tokenLimit loads ten minutes' worth of tokens, of which one batch exceeds the
// whole limit. Each value must be paid for once, and the queries of searches must be served meanwhile.
func TestStore_Connected_tokenLimit(t *testing.T) {
	const values, wordsPerValue, perMinute = 200, 50, 1000

	for name, limit := range map[string]ratelimit.Limit{
		"known limit":   {Unit: ratelimit.Tokens, Tokens: perMinute, Wait: 20 * time.Second},
		"unknown limit": {Unit: ratelimit.Tokens},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &clever{model: "far/m"}
				provider := &meteredProvider{words: rate.NewLimiter(perMinute/60.0, perMinute), limit: limit, vectors: c}
				gateway := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{provider}})
				embedder := throughGateway{c, gateway, new(atomic.Int64)}
				w := newConnected(t, &letters{model: "letters"}, embedder, 1<<24)
				w.store.Start()

				for i := range values {
					w.mustPut(t, "n", fmt.Sprint(i), `"`+strings.Repeat("car ", wordsPerValue)+`"`, ``)
				}

				const queries = 72
				time.Sleep(time.Second / 2) // not at the moment when a batch has taken the last token
				for range queries {
					time.Sleep(10 * time.Second)
					if _, err := embedder.Embed(t.Context(), memory.EmbedRequest{Model: "far/m", Texts: []string{"dog"}}); err != nil {
						t.Fatalf("got %v for a query, want its vector", err)
					}
				}

				samples := int(embedder.samples.Load())
				if samples > 1 {
					t.Errorf("got %d checks of the model with a value, want at most one", samples)
				}

				status, _, err := w.memory.Status(t.Context(), storage.Read{}, "tnt_a", "n")
				if paid := c.embedded() - queries - samples; status.Embedded != values || paid != values {
					t.Errorf("after 12 minutes: got %+v (%v) and %d paid texts, want %d embedded and paid", status, err, paid, values)
				}
			})
		})
	}
}
