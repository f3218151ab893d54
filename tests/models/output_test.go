package models_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// TestOutputLimit_DefaultPlan checks that the plan's limit per request doesn't use up the tokens of
// a service that counts the output limit.
//
// Requirements: B2.
func TestOutputLimit_DefaultPlan(t *testing.T) {
	t.Parallel()
	for service, tokensPerMinute := range map[string]int64{"azure": 100_000, "openai": 500_000} {
		b := connect(t, service)
		b.Model = "gpt-5.1"
		b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})

		for i := range 20 {
			b.Want(t, 200, "POST", chatAPI, b.ask("hello", map[string]any{"stream": i%2 == 0}))
		}
		if got := b.Refusals(); got != 0 {
			t.Errorf("%s: got %d refusals, want none", service, got)
		}
	}
}

// TestOutputLimit_CostLimit checks that a run completes although its cost limit affords more output
// than the account takes in a minute.
//
// Requirements: B6.
func TestOutputLimit_CostLimit(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"openai", "azure"} {
		b := connect(t, service)
		b.Model = "gpt-5.1"
		b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: 30_000})
		b.agent(t)

		b.wantCompleted(t, b.Create(t, "hello", map[string]any{"run_options": map[string]any{"max_cost_usd": 0.5}}))
		if got := b.Refusals(); got != 1 {
			t.Errorf("%s: got %d refusals, want one, of the full limit", service, got)
		}
	}
}

// TestOutputLimit_RunLimitAtGroq checks that a run's limit binds although the account refuses it with 413.
//
// Requirements: B6.
func TestOutputLimit_RunLimitAtGroq(t *testing.T) {
	t.Parallel()
	const (
		tokensPerMinute = 2000
		maxTokens       = 3000
		tolerance       = 30 // the node counts a stream that it stops
	)

	for name, input := range map[string]int{"a reduced limit fits": 820, "only the input fits": 1500} {
		b := connect(t, "groq")
		b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: tokensPerMinute})
		b.agent(t)

		options := map[string]any{"run_options": map[string]any{"max_tokens": maxTokens}}
		runID := b.Create(t, "/words 5000\n"+vendors.Text(input), options)
		b.wantCompleted(t, runID)

		got := b.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Int("run.usage.total_tokens")
		if got > maxTokens+tolerance || b.Refusals() == 0 {
			t.Errorf("%s: got %d tokens and %d refusals, want at most %d after a refusal", name, got, b.Refusals(), maxTokens)
		}
	}
}

// TestOutputLimit_LimitedGreetings checks that a run's limit doesn't fail a greeting at any service,
// whether or not the node knows the model's maximum output.
//
// Requirements: B6.
func TestOutputLimit_LimitedGreetings(t *testing.T) {
	t.Parallel()
	each(t, func(vendors.Service) bool { return true }, func(t *testing.T, b *backend) {
		b.agent(t)
		b.wantCompleted(t, b.Create(t, "hello", map[string]any{"run_options": map[string]any{"max_cost_usd": 1}}))
	})
}

// TestOutputLimit_LongAnswer checks that the limit which Claude needs at Bedrock is reduced, and that
// this doesn't shorten an answer.
//
// Requirements: B2.
func TestOutputLimit_LongAnswer(t *testing.T) {
	t.Parallel()
	const words = 9000
	b := connect(t, "bedrock")
	b.Model = "anthropic.claude-sonnet-4-5-20250929-v1:0"

	b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: 50_000})
	b.Want(t, 200, "POST", chatAPI, b.ask("hello", nil))

	b.SetLimits(b.Model, vendors.Limits{TokensPerMinute: 400_000})
	answer := b.Want(t, 200, "POST", chatAPI, b.ask(fmt.Sprint("/words ", words), nil))
	if got := len(strings.Fields(answer.Str("choices.0.message.content"))); got != words {
		t.Errorf("got %d words, want %d", got, words)
	}
}
