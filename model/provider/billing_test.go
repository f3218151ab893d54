package provider_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
	"github.com/nexixai/agentos/tenancy"
)

// billedServer answers each API with 100,000 tokens of input and 1,000 of output.
type billedServer struct {
	requested string // the only model that it lists
	served    string // the model that its responses name
	header    string // the model in Azure's header
	cost      string // further members of the usage
	breaksOff bool
}

func (s *billedServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var sent []byte
	if r.Body != nil {
		sent, _ = io.ReadAll(r.Body)
	}

	header := http.Header{"Content-Type": {"application/json"}, "X-Ms-Served-Model": {s.header}}
	streams := strings.Contains(string(sent), `"stream":true`)
	if streams {
		header.Set("Content-Type", "text/event-stream")
	}

	body := io.NopCloser(strings.NewReader(s.answer(r.URL.Path, streams)))
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body}, nil
}

func (s *billedServer) answer(path string, streams bool) string {
	named := fmt.Sprintf(`"model":%q,`, s.served)
	usage := `"usage":{"prompt_tokens":100000,"completion_tokens":1000,"input_tokens":100000,"output_tokens":1000` + s.cost + `}`
	response := `{` + named + usage + `,"output":[{"type":"message","content":[{"text":"hi"}]}]}`

	switch {
	case strings.HasSuffix(path, "/models"):
		return fmt.Sprintf(`{"data":[{"id":%q}]}`, s.requested)
	case path == "/embeddings":
		return `{` + named + usage + `,"data":[{"embedding":[1]}]}`
	case path == "/v1/messages":
		return event(`{"type":"message_start","message":{`+named+usage+`}}`) +
			event(`{"type":"message_delta","delta":{"stop_reason":"end_turn"},`+usage+`}`)
	case path == "/responses" && streams:
		return event(`{"type":"response.completed","response":` + response + `}`)
	case path == "/responses":
		return response
	case s.breaksOff:
		return event(`{` + named + usage + `,"choices":[{"delta":{"content":"hi"}}]}`)
	case streams:
		return event(`{"model":"","choices":[]}`) +
			event(`{`+named+`"choices":[{"delta":{"content":"hi"},"finish_reason":"stop"}]}`) + event(`{`+usage+`}`)
	}
	return `{` + named + usage + `,"choices":[{"message":{"content":"hi"},"finish_reason":"stop"}]}`
}

// twoDollarBudget has 2 USD left for tenants with a budget.
type twoDollarBudget struct{ modeltest.Books }

func (*twoDollarBudget) Remaining(context.Context, *tenancy.Tenant) (tokens, nusd int64, err error) {
	return math.MaxInt64, 2e9, nil
}

// billedGateway is a gateway with the public prices, and a backend that is named after its kind.
type billedGateway struct {
	*model.Gateway
	books twoDollarBudget
	ref   string
}

// connect returns a gateway whose price list has 1 USD per million input tokens for the model listed.
func (s *billedServer) connect(t *testing.T, kind, api, listed string) *billedGateway {
	t.Helper()
	table := meter.DefaultTable()
	table.Prices[listed] = meter.Price{InputNUSD: 1e9}
	prices, err := meter.New(meter.Options{Table: table, Known: known.Price})
	if err != nil {
		t.Fatal(err)
	}

	var p model.Provider
	o := transport.Options{Name: kind, BaseURL: "http://127.0.0.1", Transport: s}
	if kind == "anthropic" {
		p, err = anthropic.New(anthropic.Options{Options: o})
	} else {
		p, err = openai.New(openai.Options{Options: o, Dialect: kind, APIs: map[string]string{s.requested: api}})
	}
	if err != nil {
		t.Fatal(err)
	}

	g := &billedGateway{ref: kind + "/" + s.requested}
	g.Gateway = modeltest.MustGateway(t, model.Options{Providers: []model.Provider{p}, Meter: prices, Budget: &g.books})
	return g
}

func (g *billedGateway) chat(t *testing.T, streams bool) error {
	var sink func(model.Delta) error
	if streams {
		sink = func(model.Delta) error { return nil }
	}

	req := modeltest.Say("hello")
	req.ModelRef = g.ref
	_, err := g.Chat(t.Context(), modeltest.Caller(), req, sink)
	return err
}

// wantCharge checks the latest settlement.
func (g *billedGateway) wantCharge(t *testing.T, usd float64, estimated bool) {
	t.Helper()
	got := g.books.Settled[len(g.books.Settled)-1].Usage
	if got == nil || got.CostNUSD != int64(math.Round(usd*1e9)) || got.Estimated != estimated || got.Model != g.ref {
		t.Errorf("got %+v, want %v USD for %s, estimated: %v", got, usd, g.ref, estimated)
	}
}

// A model without a price is charged by its response, through each API, streamed or not.
func TestBilling(t *testing.T) {
	t.Parallel()
	const (
		mini     = "openai/gpt-5-mini" // 0.027 USD
		cost     = `,"cost":0.0105`
		upstream = `,"cost_details":{"upstream_inference_cost":0.02}`
	)

	for name, c := range map[string]struct {
		kind, requested, served, cost, listed string
		usd                                   float64
		estimated                             bool
	}{
		"reported cost":       {served: mini, cost: cost, usd: 0.0105},
		"beside an odd count": {cost: cost + `,"total_tokens":"101000"`, usd: 0.0105},
		"free":                {served: mini + ":free", cost: `,"cost":0`},
		"free, unknown model": {served: "acme/new", cost: `,"cost":0`},
		"zero for a paid one": {served: mini, cost: `,"cost":0`, usd: 0.027, estimated: true},
		"above the default":   {cost: `,"cost":15.6`, usd: 15.6},
		"no cost":             {served: mini, cost: `,"cost":null`, usd: 0.027},
		"negative cost":       {served: mini, cost: `,"cost":-1`, usd: 0.027},
		"unreadable cost":     {served: mini, cost: `,"cost":{"total":1}`, usd: 0.027},
		"absurd cost":         {served: mini, cost: `,"cost":103`, usd: 0.027, estimated: true},
		"overflowing cost":    {cost: `,"cost":1e300`, usd: 1.03, estimated: true},

		"own key":            {cost: `,"cost":0.001,"is_byok":true` + upstream, usd: 0.021},
		"own key, unmarked":  {cost: `,"cost":0` + upstream, usd: 0.02},
		"own key, only fee":  {served: mini, cost: `,"cost":0,"is_byok":true`, usd: 0.027},
		"upstream, included": {cost: `,"cost":0.02,"is_byok":false` + upstream, usd: 0.02},

		"operator's price":         {served: mini, cost: cost, listed: "openrouter/*", usd: 0.1},
		"operator's price, served": {served: mini, cost: cost, listed: "openrouter/" + mini, usd: 0.1},
		"public price":             {requested: mini, served: "openai/gpt-5", usd: 0.027},
		"cost before public price": {requested: mini, served: "openai/gpt-5", cost: cost, usd: 0.0105},

		"deployment":        {kind: "azure", requested: "our-gpt", served: "gpt-5-mini-2025-08-07", usd: 0.027},
		"Claude deployment": {kind: "anthropic", requested: "ours", served: "claude-haiku-4-5", usd: 0.105},
		"unknown currency":  {kind: "openai", requested: "ours", served: "ours", cost: cost, usd: 1.03, estimated: true},
	} {
		for _, api := range []string{openai.ChatAPI, openai.ResponsesAPI} {
			t.Run(name+"/"+api, func(t *testing.T) {
				s := billedServer{requested: cmp.Or(c.requested, "openrouter/auto"), served: c.served, cost: c.cost}
				g := s.connect(t, cmp.Or(c.kind, "openrouter"), api, cmp.Or(c.listed, "other/model"))

				for _, streams := range []bool{false, true} {
					if err := g.chat(t, streams); err != nil {
						t.Fatal(err)
					}
					g.wantCharge(t, c.usd, c.estimated)
				}
			})
		}
	}
}

// Azure's Responses API names the model only in a header.
func TestBilling_Header(t *testing.T) {
	t.Parallel()
	s := billedServer{requested: "our-gpt", served: "our-gpt", header: "gpt-5-mini-2025-08-07"}
	g := s.connect(t, "azure", openai.ResponsesAPI, "other/model")

	if err := g.chat(t, true); err != nil {
		t.Fatal(err)
	}
	g.wantCharge(t, 0.027, false)
}

// A cost from the beginning of a stream doesn't make the rest free.
func TestBilling_BrokenStream(t *testing.T) {
	t.Parallel()
	s := billedServer{requested: "openrouter/auto", served: "openai/gpt-5-mini", cost: `,"cost":0`, breaksOff: true}
	g := s.connect(t, "openrouter", openai.ChatAPI, "other/model")

	if err := g.chat(t, true); err == nil {
		t.Fatal("got an answer, want an error")
	}
	g.wantCharge(t, 0.027, true)
}

// A deployment of an embedding model costs that model's price.
func TestBilling_Embedding(t *testing.T) {
	t.Parallel()
	s := billedServer{requested: "our-embedding", served: "text-embedding-3-small"}
	g := s.connect(t, "azure", "", "other/model")

	req := &model.EmbedRequest{ModelRef: g.ref, Texts: []string{"hello"}}
	if _, err := g.Embed(t.Context(), modeltest.Caller(), req); err != nil {
		t.Fatal(err)
	}
	g.wantCharge(t, 0.0022, false)
}

// A response that costs more than the default price breaks no limit, and changes no later reservation.
func TestBilling_Limits(t *testing.T) {
	t.Parallel()
	cost := func(u model.Usage) int64 { return u.CostNUSD }
	run := &model.RunLimits{Allowances: []model.Allowance{{Left: 2e9, Free: 2e9, Share: 2e9, Measure: cost}}}

	for name, limit := range map[string]func(*model.Caller, *model.ChatRequest){
		"run": func(c *model.Caller, _ *model.ChatRequest) { c.Limits = run },
		"budget": func(c *model.Caller, _ *model.ChatRequest) {
			c.Tenant.Quotas.Models.TokenBudget = &tenancy.TokenBudget{}
		},
		"request": func(_ *model.Caller, r *model.ChatRequest) { r.Requirements.MaxCostUSD = 2 },
	} {
		s := billedServer{requested: "openrouter/auto", served: "openai/o1-pro", cost: `,"cost":15.6`}
		g := s.connect(t, "openrouter", openai.ChatAPI, "other/model")

		caller := modeltest.Caller()
		req := modeltest.Say("hello")
		req.ModelRef = g.ref
		limit(&caller, req)

		for range 2 {
			result, err := g.Chat(t.Context(), caller, req, nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := result.Usage; got.CostNUSD > 2e9 || got.CostNUSD < 1.99e9 || !got.Estimated {
				t.Errorf("%s: got %+v, want an estimate at the limit of 2 USD", name, got)
			}
		}

		if got, want := g.books.Reserved[1].CostNUSD, g.books.Reserved[0].CostNUSD; got != want {
			t.Errorf("%s: got a second reservation of %d, want %d", name, got, want)
		}
	}
}

func FuzzOpenRouterCost(f *testing.F) {
	f.Add(`{"cost":1e308,"is_byok":true,"cost_details":{"upstream_inference_cost":1e308}}`)

	f.Fuzz(func(t *testing.T, usage string) {
		if got := turns.OpenRouterCost([]byte(usage)); got != nil && *got < 0 {
			t.Errorf("got %d, want no negative cost", *got)
		}
	})
}
