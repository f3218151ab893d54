package vendors

import (
	"fmt"
	"net/http"
	"strings"
	"time"
)

// These identify the operator's account in the services' errors.
const (
	openaiOrganization = "org-Fk3aB7cD1eF5gH9iJ2kL6mN0"
	groqOrganization   = "org_01fk3ab7cd1ef5gh9ij2kl6mn0"
	accountUUID        = "0f0e0d0c-1b1a-4c2d-8e3f-5a5b5c5d5e5f"
)

// limited returns a refusal by one of the account's limits.
func limited(format string, args ...any) *refusal {
	message := fmt.Sprintf(format, args...)
	return &refusal{class: RateLimit, status: http.StatusTooManyRequests, message: message, byAccount: true}
}

func setRetryAfter(h http.Header, wait time.Duration) { h.Set("Retry-After", number(seconds(wait))) }

// per returns the one of a service's words that names the period of the limit.
func (d denial) per(minuteWord, dayWord string) string {
	if d.period == day {
		return dayWord
	}
	return minuteWord
}

// name returns a name such as "tokens per day (TPD)".
func (d denial) name(minuteWord string) string {
	initial := strings.ToUpper(string(d.unit[:1]))
	return fmt.Sprintf("%s per %s (%sP%s)", d.unit, d.per(minuteWord, "day"), initial, d.per("M", "D"))
}

// reached is the refusal of OpenAI and Groq for a call that fits later.
func reached(h http.Header, d denial, subject, advice string) *refusal {
	wait := d.wait(d.asked)
	setRetryAfter(h, wait)

	bad := limited("Rate limit reached for %s: Limit %d, Used %d, Requested %d. Please try again in %s. %s",
		subject, d.limit, d.spent(), d.asked, wait, advice)
	bad.errorType = string(d.unit)
	return bad
}

func openaiRefusal(h http.Header, d denial) *refusal {
	const advice = "Visit https://platform.openai.com/account/rate-limits to learn more."
	subject := fmt.Sprintf("%s in organization %s on %s", d.model.ID, openaiOrganization, d.name("min"))

	if !d.oversized() {
		h.Set("Retry-After-Ms", number(d.wait(d.asked).Milliseconds()))
		return reached(h, d, subject, advice)
	}

	bad := limited("Request too large for %s: Limit %d, Requested %d. "+
		"The input or output tokens must be reduced in order to run successfully. %s", subject, d.limit, d.asked, advice)
	bad.errorType = string(d.unit)
	return bad
}

func groqRefusal(h http.Header, d denial) *refusal {
	const advice = "Need more tokens? Upgrade to Dev Tier today at https://console.groq.com/settings/billing"
	subject := fmt.Sprintf("model `%s` in organization `%s` service tier `on_demand` on %s",
		d.model.ID, groqOrganization, d.name("minute"))

	if !d.oversized() {
		return reached(h, d, subject, advice)
	}

	bad := limited("Request too large for %s: Limit %d, Requested %d, please reduce your message size and try again. %s",
		subject, d.limit, d.asked, advice)
	bad.status = http.StatusRequestEntityTooLarge
	return bad
}

// azureRefusal has the same words for a call that never fits, and asks it to wait for a day.
func azureRefusal(h http.Header, d denial) *refusal {
	wait := d.wait(d.asked)
	if d.oversized() {
		wait = day
	}
	setRetryAfter(h, wait)

	operation := "ChatCompletions_Create"
	if d.model.Embeds {
		operation = "Embeddings_Create"
	}
	counted := "token"
	if d.unit == requestUnit {
		counted = "call"
	}

	return limited("Requests to the %s Operation under Azure OpenAI API version v1 have exceeded %s rate limit "+
		"of your current OpenAI S0 pricing tier. Please retry after %d seconds. Please go here: "+
		"https://aka.ms/oai/quotaincrease if you would like to further increase the default rate limit.",
		operation, counted, seconds(wait))
}

// quotaFailure is the detail of Google's errors that names the exceeded quotas.
type quotaFailure struct {
	Type       string           `json:"@type"`
	Violations []quotaViolation `json:"violations"`
}

type quotaViolation struct {
	ID    string `json:"quotaId"`
	Value int64  `json:"quotaValue,string"`
}

// geminiRefusal asks to wait for the end of the minute, even if the call won't fit then.
func geminiRefusal(_ http.Header, d denial) *refusal {
	period := d.per("Minute", "Day")
	id := "GenerateContentInputTokensPerModelPer" + period
	if d.unit == requestUnit {
		id = "GenerateRequestsPer" + period + "PerProjectPerModel"
	}

	bad := limited("You exceeded your current quota, please check your plan and billing details. " +
		"For more information on this error, head to: https://ai.google.dev/gemini-api/docs/rate-limits.")
	bad.wait = int(seconds(d.wait(d.asked))-1)%60 + 1
	bad.quota = &quotaFailure{
		Type:       "type.googleapis.com/google.rpc.QuotaFailure",
		Violations: []quotaViolation{{ID: id, Value: d.limit}},
	}
	return bad
}

func xaiRefusal(_ http.Header, d denial) *refusal {
	counted := "Tokens"
	if d.unit == requestUnit {
		counted = "Requests"
	}
	return limited("Too many %s for team %s and model %s. Your team's rate limit is — %s per %s (actual/limit): %d/%d.",
		d.unit, accountUUID, d.model.ID, counted, d.per("Minute", "Day"), d.spent()+d.asked, d.limit)
}

func togetherRefusal(_ http.Header, d denial) *refusal {
	bad := limited("Rate limit exceeded")
	bad.errorType = "dynamic_token_limited"
	if d.unit == requestUnit {
		bad.errorType = "dynamic_request_limited"
	}
	return bad
}

func anthropicRefusal(h http.Header, d denial) *refusal {
	setRetryAfter(h, d.wait(d.asked))

	counted := string(d.unit)
	if d.unit == tokenUnit {
		counted = "input tokens"
	}
	return limited("This request would exceed the rate limit for your organization (%s) of %s %s per %s. "+
		"Please reduce the prompt length or the maximum tokens requested, or try again later.",
		accountUUID, withCommas(d.limit), counted, d.per("minute", "day"))
}

func withCommas(n int64) string {
	if n < 1000 {
		return number(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

// bedrockRefusal says neither how large the limit is nor how long to wait.
func bedrockRefusal(_ http.Header, d denial) *refusal {
	return limited("Too many %s%s, please wait before trying again.", d.unit, d.per("", " per day"))
}
