package vendors

import (
	"net/http"
	"time"
)

// setLimitHeaders describes a limit in the headers that OpenAI has introduced.
func setLimitHeaders(h http.Header, b *bucket, reset string) {
	h.Set("X-Ratelimit-Limit-"+string(b.unit), number(b.limit))
	h.Set("X-Ratelimit-Remaining-"+string(b.unit), number(b.remaining()))
	h.Set("X-Ratelimit-Reset-"+string(b.unit), reset)
}

func openaiHeaders(h http.Header, b *bucket) {
	if b.period != day {
		setLimitHeaders(h, b, b.reset().String())
	}
}

// azureHeaders has the reset in seconds, without a unit.
func azureHeaders(h http.Header, b *bucket) {
	if b.period != day {
		setLimitHeaders(h, b, number(seconds(b.reset())))
	}
}

// groqHeaders describes requests per day and tokens per minute, whichever limit refuses a call.
func groqHeaders(h http.Header, b *bucket) {
	dailyRequests := b.unit == requestUnit && b.period == day
	minuteTokens := b.unit == tokenUnit && b.period != day
	if dailyRequests || minuteTokens {
		setLimitHeaders(h, b, b.reset().String())
	}
}

// mistralHeaders has no reset.
func mistralHeaders(h http.Header, b *bucket) {
	if b.period == day {
		return
	}

	name := "Tokens-Minute"
	if b.unit == requestUnit {
		name = "Req-Minute"
	}
	h.Set("X-Ratelimit-Limit-"+name, number(b.limit))
	h.Set("X-Ratelimit-Remaining-"+name, number(b.remaining()))
}

// togetherHeaders describes only requests.
func togetherHeaders(h http.Header, b *bucket) {
	if b.unit == requestUnit {
		h.Set("X-Ratelimit-Limit", number(b.limit))
		h.Set("X-Ratelimit-Remaining", number(b.remaining()))
		h.Set("X-Ratelimit-Reset", number(seconds(b.reset())))
	}
}

// anthropicHeaders has the reset as a date, and rounds the remaining tokens to the nearest thousand.
func anthropicHeaders(h http.Header, b *bucket) {
	names := map[unit]string{requestUnit: "Requests", tokenUnit: "Input-Tokens", outputUnit: "Output-Tokens"}
	prefix := "Anthropic-Ratelimit-" + names[b.unit]

	remaining := b.remaining()
	if b.unit != requestUnit {
		remaining = (remaining + 500) / 1000 * 1000
	}

	h.Set(prefix+"-Limit", number(b.limit))
	h.Set(prefix+"-Remaining", number(remaining))
	h.Set(prefix+"-Reset", b.updated.Add(b.reset()).UTC().Format(time.RFC3339))
}
