package known_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/model/meter"
)

// Services call a model by several names, and gateways by more. All have to find its limits and its price, or an operator has to look them
// up.
//
// Requirements: B2, B5.
func TestKnown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind, name      string
		context, output int64
		input           float64 // USD per million tokens
	}{
		{"openai", "gpt-4o", 128_000, 16_384, 2.5},
		{"openai", "gpt-4o-2031-01-01", 128_000, 16_384, 2.5},
		{"openai", "ft:gpt-4o-2024-08-06:acme::8XyZ", 128_000, 16_384, 3.75},
		{"openai", "claude-sonnet-4-5", 200_000, 64_000, 3}, // at a gateway
		{"openai", "anthropic/claude-sonnet-4.5", 200_000, 64_000, 3},
		{"azure", "gpt-4o", 128_000, 16_384, 2.5},
		{"anthropic", "claude-sonnet-4-5-20250929", 200_000, 64_000, 3},
		{"gemini", "models/gemini-2.5-pro", 1_048_576, 65_536, 1.5},
		{"gemini", "gemini-3.1-pro", 1_048_576, 65_536, 2},
		{"mistral", "mistral-medium-2099", 262_144, 0, 1.5},
		{"openrouter", "x-ai/grok-3", 131_072, 0, 3},
		{"bedrock", "eu.anthropic.claude-sonnet-4-5-20250929-v1:0", 200_000, 64_000, 3.3},
		{"bedrock", "sa.anthropic.claude-sonnet-4-5-20250929-v1:0", 200_000, 64_000, 3},
		{"bedrock", "arn:aws:bedrock:eu-west-1:1:inference-profile/eu.anthropic.claude-sonnet-4-5-20250929-v1:0", 200_000, 64_000, 3.3},
		{"anthropic", "claude-sonnet-5-5", 1_000_000, 128_000, 2},
		{"bedrock", "eu.anthropic.claude-sonnet-5-5", 1_000_000, 128_000, 2.2},
		{"bedrock", "global.anthropic.claude-sonnet-5", 1_000_000, 128_000, 2},
		{"openrouter", "anthropic/claude-sonnet-5.5", 1_000_000, 128_000, 2},
		{"azure", "gpt-5.5", 922_000, 128_000, 5},
		{"openai", "gpt-6-luna", 922_000, 128_000, 0.1},
		{"dashscope", "qwen3-max", 258_048, 65_536, 1.2},
		{"anthropic", "claude-sonnet-5-6", 1_000_000, 128_000, 2},
		{"bedrock", "us.anthropic.claude-opus-5-6", 1_000_000, 128_000, 4.4},
		{"azure", "gpt-6.2-sol", 922_000, 128_000, 2},
	} {
		m, ok := known.Info(c.kind, c.name)
		if !ok || m.ContextWindowTokens != c.context || m.MaxOutputTokens != c.output || !slices.Equal(m.Capabilities, []string{"chat"}) {
			t.Errorf("%s %s: %v %+v", c.kind, c.name, ok, m)
		}
		if p, ok := known.Price(c.kind, c.name); !ok || p.InputNUSD != int64(c.input*1e9) {
			t.Errorf("%s %s: %v, %d", c.kind, c.name, ok, p.InputNUSD)
		}
	}
	if m, ok := known.Info("openai", "gpt-5-codex"); !ok || m.Capabilities == nil || len(m.Capabilities) > 0 {
		t.Errorf("a model that takes no chat completions: %v %+v", ok, m)
	}
	if m, _ := known.Info("openai", "text-embedding-3-small"); !slices.Equal(m.Capabilities, []string{"embed"}) {
		t.Errorf("an embedding model: %+v", m)
	}
	for _, kind := range []string{"groq", "openai", "nonsense"} {
		if _, ok := known.Price(kind, "our-own"); ok {
			t.Errorf("%s: a model that nobody knows has a price", kind)
		}
	}
}

// The nodes mark Claude's requests for the cache, so each service needs its prices for reads and writes.
//
// Requirements: B5.
func TestKnown_CachePrices(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"claude-opus-4-6", "claude-opus-5", "claude-sonnet-4-6", "claude-sonnet-5", "claude-haiku-5-5"} {
		for kind, prefix := range map[string]string{"anthropic": "", "bedrock": "us.anthropic.", "openrouter": "anthropic/"} {
			p, ok := known.Price(kind, prefix+name)
			if !ok || p.CachedInputNUSD*10 != p.InputNUSD || p.CacheWriteNUSD == nil || *p.CacheWriteNUSD*4 != p.InputNUSD*5 {
				t.Errorf("%s at %s: %+v, %v", name, kind, p, ok)
			}
		}
	}
}

// What runs on one's own machine costs nothing, and has the limits that it was started with, whatever the model is called.
func TestKnown_Own(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"vllm", "ollama", "llamacpp", "lmstudio", "tgi"} {
		p, ok := known.Price(kind, "gpt-4o")
		if _, limits := known.Info(kind, "gpt-4o"); !ok || p.InputNUSD != 0 || p.OutputNUSD != 0 || limits {
			t.Errorf("%s: %+v %v %v", kind, p, ok, limits)
		}
	}
}

// The price list that a new cluster shows names a few models of OpenAI. A newer copy of the public list must not leave them behind.
func TestKnown_DefaultTable(t *testing.T) {
	t.Parallel()
	for name, shown := range meter.DefaultTable().Prices {
		kind, name, _ := strings.Cut(name, "/")
		if kind == "builtin" {
			continue
		}
		p, ok := known.Price(kind, name)
		if !ok || p.InputNUSD != shown.InputNUSD || p.OutputNUSD != shown.OutputNUSD {
			t.Errorf("%s/%s: shown %+v, public %+v", kind, name, shown, p)
		}
	}
}

// An older list's row must not hide a newer one whose name differs by a suffix. Claude 4.6 takes a
// million tokens, without a surcharge for long inputs.
func TestKnown_NoStaleRows(t *testing.T) {
	t.Parallel()
	prices, err := meter.New(meter.Options{Known: known.Price})
	if err != nil {
		t.Fatal(err)
	}

	for id, want := range map[string]int64{
		"bedrock/global.anthropic.claude-opus-4-6-v1": 1_525_000_000,
		"bedrock/us.anthropic.claude-opus-4-6-v1":     1_677_500_000,
		"bedrock/global.anthropic.claude-sonnet-4-6":  915_000_000,
		"bedrock/eu.anthropic.claude-sonnet-4-6":      1_006_500_000,
		"bedrock/jp.anthropic.claude-sonnet-4-6":      1_006_500_000,
		"anthropic/claude-sonnet-4-6":                 915_000_000,
		"openrouter/anthropic/claude-sonnet-4.6":      915_000_000,
	} {
		kind, name, _ := strings.Cut(id, "/")
		if m, _ := known.Info(kind, name); m.ContextWindowTokens != 1_000_000 {
			t.Errorf("%s: got a context of %d tokens, want a million", id, m.ContextWindowTokens)
		}
		if got, _ := prices.Cost(kind, name, model.Usage{InputTokens: 300_000, OutputTokens: 1000}); got != want {
			t.Errorf("%s: got %d nano-dollars, want %d", id, got, want)
		}
	}
}

// TestPrice_Dated checks that a price whose start date has passed wins over an undated one. LiteLLM still
// has the introductory price of gemini-3.7-flash.
func TestPrice_Dated(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"gemini-flash-latest", "gemini-3.8-flash", "gemini-3.7-flash"} {
		p, _ := known.Price("gemini", name)
		got := [3]int64{p.InputNUSD, p.CachedInputNUSD, p.OutputNUSD}
		if want := [3]int64{1_500_000_000, 150_000_000, 7_500_000_000}; got != want {
			t.Errorf("%s: got %v nano-dollars per million tokens, want %v", name, got, want)
		}
	}
}
