package vendors

import (
	"cmp"
	"net/http"
	"strings"
	"time"
)

// metering is how a service counts calls against the limits of an account.
type metering struct {
	// limits are those of an entry-level account for each model that isn't in byModel.
	limits  Limits
	byModel map[string]Limits

	// reserves returns the tokens that count when a call arrives, and settles those that count in
	// their place when it has ended.
	reserves func(arrival) int64
	settles  func(m Model, reserved int64, u Usage) int64

	fixedWindows   bool          // counts are reset after each period, instead of falling continuously
	requestWindow  time.Duration // the part of a minute over which requests are counted; 0 means all of it
	countsRefusals bool          // a refused call counts as a request
	overdraws      bool          // a call above the whole limit is served while none of the limit is used

	headers func(http.Header, *bucket) // nil if the service sends none
	refusal func(http.Header, denial) *refusal
}

func (m metering) entryLimits(model string) Limits { return cmp.Or(m.byModel[model], m.limits) }

// meteringOf returns the rules of a service, with defaults for what its row leaves out.
func meteringOf(service string) metering {
	m := meterings()[service]
	if m.reserves == nil {
		m.reserves = func(c arrival) int64 { return c.input }
	}
	if m.settles == nil {
		m.settles = func(_ Model, _ int64, u Usage) int64 { return u.Input + u.Output }
	}
	if m.refusal == nil {
		m.refusal = func(http.Header, denial) *refusal { return limited("Rate limit exceeded") }
	}
	return m
}

// meterings returns the table of hosted services. It follows their documentation and their users'
// reports (OWNER/REPOSITORY#N is on GitHub); nothing in it was observed on a real account. Where the
// sources are silent, the input counts on arrival, the output at the end, and limits refill
// continuously.
func meterings() map[string]metering {
	return map[string]metering{
		// Tier 1, by developers.openai.com/api/docs/guides/rate-limits. The waits in semanser/codel#72
		// show a continuous refill; cline/cline#5437 has a call above the limit. It is assumed that every
		// name of the output limit counts like max_tokens, and that nothing is returned.
		"openai": {
			limits: Limits{RequestsPerMinute: 500, TokensPerMinute: 30_000},
			byModel: map[string]Limits{
				"gpt-5.1":                {RequestsPerMinute: 500, TokensPerMinute: 500_000},
				"text-embedding-3-small": {RequestsPerMinute: 3_000, TokensPerMinute: 1_000_000},
			},
			reserves:       func(c arrival) int64 { return max(c.input, c.bound) },
			settles:        func(_ Model, reserved int64, u Usage) int64 { return max(reserved, u.Input+u.Output) },
			countsRefusals: true,
			headers:        openaiHeaders,
			refusal:        openaiRefusal,
		},

		// Deployments of 100 units, by learn.microsoft.com/azure/ai-foundry/openai/how-to/quota. The
		// headers are in openai/openai-dotnet#838, and the wait of a day for a deployment that is too
		// small in vanderschaarlab/climb#1. Without an output limit, only the input is assumed to count.
		"azure": {
			limits:        Limits{RequestsPerMinute: 600, TokensPerMinute: 100_000},
			reserves:      inputAndBound,
			settles:       asReserved,
			fixedWindows:  true,
			requestWindow: 10 * time.Second,
			headers:       azureHeaders,
			refusal:       azureRefusal,
		},

		// Tier 1 as users quote it, since the free tier has no Pro model; the embedding model has the free
		// tier's limits. Only the input counts. The errors are in google-gemini/gemini-cli-action#36 and
		// googleapis/python-genai#2044, whose waits suggest fixed windows.
		"gemini": {
			limits: Limits{RequestsPerMinute: 25, RequestsPerDay: 250, TokensPerMinute: 2_000_000},
			byModel: map[string]Limits{
				"models/gemini-embedding-001": {RequestsPerMinute: 100, RequestsPerDay: 1_000, TokensPerMinute: 30_000},
			},
			settles:      asReserved,
			fixedWindows: true,
			refusal:      geminiRefusal,
		},

		// The free plan, by response headers that users have published. They differ between accounts.
		"mistral": {
			limits:  Limits{RequestsPerMinute: 50, TokensPerMinute: 50_000},
			headers: mistralHeaders,
		},

		// The limits are in angular/web-codegen-scorer#51, and the error is in cline/cline#4826.
		"xai": {
			limits:  Limits{RequestsPerMinute: 480, TokensPerMinute: 2_000_000},
			refusal: xaiRefusal,
		},

		// The free plan, by console.groq.com/docs/rate-limits. zeeyado/koassistant.koplugin#106 shows that
		// the output limit counts, and continuedev/continue#10920 that the daily limit refills continuously.
		"groq": {
			limits: Limits{RequestsPerMinute: 30, RequestsPerDay: 1_000, TokensPerMinute: 12_000, TokensPerDay: 100_000},
			byModel: map[string]Limits{
				"qwen/qwen3-32b": {RequestsPerMinute: 60, RequestsPerDay: 1_000, TokensPerMinute: 6_000, TokensPerDay: 500_000},
			},
			reserves: inputAndBound,
			headers:  groqHeaders,
			refusal:  groqRefusal,
		},

		// Tier 1, by docs.together.ai/docs/rate-limits before its limits became dynamic. The types of the
		// errors are the present ones.
		"together": {
			limits: Limits{RequestsPerMinute: 600, TokensPerMinute: 180_000},
			byModel: map[string]Limits{
				"BAAI/bge-large-en-v1.5": {RequestsPerMinute: 3_000, TokensPerMinute: 2_000_000},
			},
			headers: togetherHeaders,
			refusal: togetherRefusal,
		},

		// The former tier 1 of platform.claude.com/docs/en/api/rate-limits, which is lower than its
		// successor. Neither the output limit nor cached input counts. The error is in
		// OpenHands/OpenHands#9259, and PRQELT/Autonomix#8 shows a call above the limit that was served.
		"anthropic": {
			limits:    Limits{RequestsPerMinute: 50, TokensPerMinute: 30_000, OutputTokensPerMinute: 8_000},
			settles:   func(_ Model, _ int64, u Usage) int64 { return u.Input - u.Cached },
			overdraws: true,
			headers:   anthropicHeaders,
			refusal:   anthropicRefusal,
		},

		// By quotas-token-burndown.html and quotas-runtime.html in docs.aws.amazon.com/bedrock/latest/userguide.
		// Quotas differ between accounts and models; users report these for Claude.
		"bedrock": {
			limits:   Limits{RequestsPerMinute: 100, TokensPerMinute: 200_000, TokensPerDay: 200_000 * 24 * 60},
			reserves: func(c arrival) int64 { return c.input + cmp.Or(c.bound, c.model.Output) },
			settles:  burndown,
			refusal:  bedrockRefusal,
		},

		// No limit on tokens is known for these. OpenRouter's check of the balance isn't imitated.
		"deepseek":   {},
		"openrouter": {},
	}
}

func inputAndBound(c arrival) int64 { return c.input + c.bound }

func asReserved(_ Model, reserved int64, _ Usage) int64 { return reserved }

// burndown is Bedrock's final count, in which an output token of Claude weighs five.
func burndown(m Model, _ int64, u Usage) int64 {
	weight := int64(1)
	if strings.Contains(m.ID, "claude") {
		weight = 5
	}
	return u.Input - u.Cached + weight*u.Output
}
