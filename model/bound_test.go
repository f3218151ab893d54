package model_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/tenancy"
)

// The reservation is never less than what can be spent, and the output limit reaches the backend.
func TestGateway_Reservation(t *testing.T) {
	t.Parallel()
	limit := func(n int64) *int64 { return &n }
	var asked *int64
	far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		asked = req.MaxOutputTokens
		return &model.ChatResponse{Message: model.Message{Content: "x"}}, nil
	}}
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{builtin.New(), far}})
	for name, c := range map[string]struct {
		ref, text       string
		maxOut, perCall *int64
		tokens          int64 // reserved for the answer
		bound           *int64
		code            fault.Code
	}{
		"nothing bounds it":      {ref: "far/m", text: "a b", tokens: 4096},
		"the request":            {ref: "far/m", text: "a b", maxOut: limit(7), tokens: 7, bound: limit(7)},
		"the quota":              {ref: "far/m", text: "a b", perCall: limit(100), tokens: 100 - 8},
		"both":                   {ref: "far/m", text: "a b", maxOut: limit(50), perCall: limit(40), code: fault.QuotaExceeded},
		"both, in sum":           {ref: "far/m", text: "a b", maxOut: limit(39), perCall: limit(40), tokens: 32, bound: limit(32)},
		"no room for an answer":  {ref: "far/m", text: "a b", perCall: limit(8), code: fault.QuotaExceeded},
		"no tokens at all":       {ref: "tier:fast", text: "a", perCall: limit(0), code: fault.QuotaExceeded},
		"known beforehand":       {ref: "builtin/echo-1", text: "/tokens 12", tokens: 12},
		"known, and bounded":     {ref: "builtin/echo-1", text: "/tokens 12", maxOut: limit(5), tokens: 5},
		"a call has a size too":  {ref: "builtin/echo-1", text: "/call x {}", tokens: 2},
		"an error costs nothing": {ref: "builtin/echo-1", text: "/error timeout", tokens: 0},
	} {
		asked = nil
		caller := modeltest.Caller()
		caller.Tenant.Quotas.Models.MaxTokensPerRequest = c.perCall
		req := modeltest.Say(c.text)
		req.ModelRef, req.MaxOutputTokens = c.ref, c.maxOut
		call, err := g.Prepare(t.Context(), caller, req)
		if fault.CodeOf(err) != c.code {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil {
			if d := fault.Of(err).Details; d["limit"] != *c.perCall || d["tenant_id"] != "tnt_test" {
				t.Errorf("%s: details %v", name, d)
			}
			continue
		}
		input := int64(8) // three bytes per token, plus framing
		if strings.HasPrefix(c.ref, "builtin") {
			input = int64(len(strings.Fields(c.text)))
		}
		if got := call.Reservation(); got.Tokens != c.tokens+input || got.CostNUSD <= 0 && got.Tokens > 0 {
			t.Errorf("%s: reserved %+v, want %d + %d tokens", name, got, input, c.tokens)
		}
		if _, err := call.Do(t.Context(), nil); err != nil && name != "an error costs nothing" {
			t.Errorf("%s: %v", name, err)
		}
		if c.ref == "far/m" && fmt.Sprint(deref(asked)) != fmt.Sprint(deref(c.bound)) {
			t.Errorf("%s: the backend was bounded to %v, want %v", name, deref(asked), deref(c.bound))
		}
	}
}

// A service refuses a bound that is above what its model can write. So the lowest of the bounds is sent only if it lies below the model's
// limit; if the limit isn't known, only the caller's own. An answer that is longer than a bound that wasn't sent is cut.
//
// Requirements: B2, B4.
func TestGateway_Bound(t *testing.T) {
	t.Parallel()
	const big = 127_992
	for name, c := range map[string]struct {
		known, context int64 // the model's limits
		quota, asked   int64
		policy         int64
		sent           int64
	}{
		"nothing":                        {known: 16_384},
		"a quota above the limit":        {known: 16_384, quota: big + 8},
		"a quota below":                  {known: 16_384, quota: 1008, sent: 1000},
		"a quota just below":             {known: 128_000, quota: big + 8},
		"a quota of half":                {known: 128_000, quota: 64_008, sent: 64_000},
		"a small quota just below":       {known: 8192, quota: 8008, sent: 8000},
		"policy just below":              {known: 128_000, policy: 100_000, quota: big + 8, sent: 100_000},
		"the caller just below":          {known: 128_000, asked: 100_000, quota: big + 8, sent: 100_000},
		"the caller above the limit":     {known: 16_384, asked: 20_000},
		"the caller below":               {known: 16_384, asked: 200, policy: 300, quota: 1000, sent: 200},
		"policy below":                   {known: 16_384, asked: 200, policy: 100, sent: 100},
		"unknown limit, quota":           {quota: 1000},
		"unknown limit, policy":          {policy: 1000},
		"unknown limit, caller":          {asked: 200, sent: 200},
		"unknown limit, caller and more": {asked: 200, policy: 100, sent: 100},
		"more than the context":          {context: 4096, asked: 4090},
		"less than the context":          {context: 4096, asked: 1000, sent: 1000},
	} {
		var sent int64
		words := strings.Repeat("word ", 4000)
		far := sized{&fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
			if req.MaxOutputTokens != nil {
				sent = *req.MaxOutputTokens
			}
			for rest := words; sink != nil && rest != ""; rest = rest[5:] {
				if err := sink(model.Delta{Text: rest[:5]}); err != nil {
					return nil, err
				}
			}
			return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: words}, FinishReason: "stop"}, nil
		}}, c.known, c.context}
		rules, err := policy.Compile(policy.Ruleset{ID: "pol_a", Limits: policy.Limits{MaxOutputTokens: c.policy}})
		if err != nil {
			t.Fatal(err)
		}
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}, Policy: policy.New(policy.Options{
			Lookup: func(context.Context, string, string) (*policy.Rules, bool, error) { return rules, true, nil },
		})})
		caller := modeltest.Caller()
		caller.PolicyID = "pol_a"
		if c.quota > 0 {
			caller.Tenant.Quotas.Models.MaxTokensPerRequest = &c.quota
		}
		for _, streamed := range []bool{false, true} {
			sent = 0
			req := modeltest.Say("a b")
			req.ModelRef = "far/m"
			if c.asked > 0 {
				req.MaxOutputTokens = &c.asked
			}
			var got strings.Builder
			var sink func(model.Delta) error
			if streamed {
				sink = func(d model.Delta) error { got.WriteString(d.Text); return nil }
			}
			said, err := g.Chat(t.Context(), caller, req, sink)
			if err != nil || sent != c.sent {
				t.Errorf("%s: sent %d, want %d, %v", name, sent, c.sent, err)
				continue
			}
			cut := said.FinishReason == "length"
			if want := c.known == 0 && c.sent == 0 && c.quota+c.policy+c.asked > 0; cut != want || cut != (len(said.Message.Content) < len(words)) {
				t.Errorf("%s: cut %v to %d bytes, want %v", name, cut, len(said.Message.Content), want)
			}
			if most := int(4*(c.quota+c.policy+c.asked)) + 100; cut && (len(said.Message.Content) < most/2 || len(said.Message.Content) > most) { // four bytes are a token here
				t.Errorf("%s: cut to %d bytes", name, len(said.Message.Content))
			}
			if streamed && got.String() != said.Message.Content {
				t.Errorf("%s: streamed %d bytes, returned %d", name, got.Len(), len(said.Message.Content))
			}
		}
	}
}

// sized is a backend whose model has these limits.
type sized struct {
	*fake
	output, context int64
}

func (s sized) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: "far/m", Backend: "far", Model: "m", Capabilities: []string{"chat"}, MaxOutputTokens: s.output, ContextWindowTokens: s.context}}, nil
}

func deref(n *int64) any {
	if n == nil {
		return nil
	}
	return *n
}

// counting is a meter that notes how often it has counted a request.
type counting struct {
	*meter.Meter
	counted, approximated int
}

func (c *counting) For(model.Counting) model.Meter { return c }

func (c *counting) CountRequest(backend, name string, req *model.ChatRequest) (int64, bool) {
	c.counted++
	return c.Meter.CountRequest(backend, name, req)
}

func (c *counting) ApproximateRequest(backend, name string, req *model.ChatRequest) int64 {
	c.approximated++
	return c.Meter.ApproximateRequest(backend, name, req)
}

// Counting a long input takes longer than everything else that the gateway does, so it's only done if a limit depends on the result.
//
// Requirements: B5.
func TestGateway_CountsOnlyForLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		quotas  tenancy.ModelQuotas
		require float64 // max_cost_usd
		counts  bool
	}{
		"no limit":              {},
		"limits far away":       {quotas: tenancy.ModelQuotas{MaxTokensPerRequest: limit(128_000), TokenBudget: &tenancy.TokenBudget{Window: "day", MaxTokens: limit(1e6)}}},
		"a limit that may bind": {quotas: tenancy.ModelQuotas{MaxTokensPerRequest: limit(4100)}, counts: true},
		"a budget that may":     {quotas: daily(4100), counts: true},
		"a bound on the cost":   {require: 1, counts: true},
	} {
		m, err := meter.New(meter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		counts := &counting{Meter: m}
		answers := says("far", "x")
		h := newWorld(t, c.quotas)
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{sized{answers, 16_384, 128_000}}, Meter: counts, Budget: h.ledger})
		req := modeltest.Say("one two three four five six seven eight nine ten")
		req.ModelRef, req.Requirements.MaxCostUSD = "far/m", c.require
		if _, err := g.Prepare(t.Context(), h.caller(), req); err != nil || (counts.counted > 0) != c.counts {
			t.Errorf("%s: counted %d times, %v", name, counts.counted, err)
		}
	}
}

// Each turn of a long conversation nearly fills the context. Tokenizing it again is only worthwhile
// if the result decides whether the backend is told a bound.
func TestGateway_FullContextIsTokenizedOnlyForABound(t *testing.T) {
	t.Parallel()
	for _, bound := range []*int64{nil, limit(4096)} {
		m, err := meter.New(meter.Options{})
		if err != nil {
			t.Fatal(err)
		}
		counts, h := &counting{Meter: m}, newWorld(t, tenancy.ModelQuotas{})
		small := sized{says("far", "x"), 8000, 16_000}
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{small}, Meter: counts, Budget: h.ledger})
		req := modeltest.Say(strings.Repeat("talk ", 9000))
		req.ModelRef, req.MaxOutputTokens = "far/m", bound
		if _, err := g.Prepare(t.Context(), h.caller(), req); err != nil || (counts.approximated > 0) != (bound != nil) {
			t.Errorf("bound %v: tokenized %d times, %v", deref(bound), counts.approximated, err)
		}
	}
}
