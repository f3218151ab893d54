package transport

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/model/ratelimit"
)

// These expressions read a failure's quota, codes and message, in small letters.
var (
	tokenWords = anyOf(
		`tokens?[ _-]?per`, `\b[io]?tp[md]\b`, `token[ _-](rate[ _-])?(limit|quota)`, `too many tokens`, `token_count`,
	)
	requestWords  = anyOf(`requests?[ _-]?per`, `\brp[smd]\b`, `(call|request)[ _](rate )?limit`, `models-per-`)
	dailyWords    = anyOf(`per[ _-]?day`, `\b[tr]pd\b`, `\bdaily\b`)
	inputWords    = anyOf(`input[ _]?tokens?[ _]?(per|count)`)
	outputWords   = anyOf(`output[ _]?tokens?[ _]?per`)
	overloadWords = anyOf(`overload`, `capacity`, `service[ _]?unavailable`, `\bbusy\b`, `queue is full`, `\b(503|529)\b`)
	// limitAndRequested is how OpenAI and Groq give the whole limit and their count of the call.
	limitAndRequested = regexp.MustCompile(`\blimit:? (\d{1,15}),(?: used:? \d+,)? requested:? ~?(\d{1,15})`)
	// actualAndLimit is how xAI gives the whole limit.
	actualAndLimit = regexp.MustCompile(`\(actual/limit\): \d+/(\d{1,15})`)
)

// overloadStatuses are 503, and the statuses of Anthropic, Groq and TGI for being overloaded.
var overloadStatuses = []int{http.StatusServiceUnavailable, 529, 498, http.StatusFailedDependency}

// limit returns the limit that a classified failure is, or may be, due to.
func (f Failure) limit() (l ratelimit.Limit, ok bool) {
	said := f.Quota + " " + strings.Join(f.Codes, " ") + " " + f.Reason
	said = strings.ToLower(said[:min(len(said), maxClassified)])

	switch f.Kind {
	case Limited:
		if sharedContextWords.MatchString(said) {
			return ratelimit.Limit{Unit: ratelimit.Capacity, Shared: true, Wait: f.Wait}, true
		}

		return f.rateLimit(said), true
	case TooLong:
		l = f.rateLimit(said)
		l.Unit = ratelimit.Tokens
		l.Oversized = true

		return l, f.Status == http.StatusTooManyRequests || f.kindByCode() == Limited || limitAndRequested.MatchString(said)
	case NoCredit:
		return ratelimit.Limit{Unit: ratelimit.Credit, Wait: f.Wait}, !f.coversCheaperCalls()
	case Failed:
		byStatus := f.Header != nil && slices.Contains(overloadStatuses, f.Status) // in a stream, the status is a guess

		return ratelimit.Limit{Unit: ratelimit.Capacity, Wait: f.Wait}, byStatus || overloadWords.MatchString(said)
	}

	return l, false
}

// coversCheaperCalls reports whether OpenRouter says that the credit is only too low for this call.
func (f Failure) coversCheaperCalls() bool { return strings.Contains(f.Reason, "fewer max_tokens") }

func (f Failure) rateLimit(said string) ratelimit.Limit {
	if f.Quota != "" { // Google's message lists other quotas as well
		said = strings.ToLower(f.Quota)
	}

	l := ratelimit.Limit{
		Unit:      f.unit(said),
		Daily:     dailyWords.MatchString(said),
		InputOnly: inputWords.MatchString(said) || outputWords.MatchString(said), // output counts as it is produced
		Wait:      f.Wait,
	}
	if !l.MayCountTokens() {
		return l
	}

	counts := limitAndRequested.FindStringSubmatch(said)
	actual := actualAndLimit.FindStringSubmatch(said)

	switch {
	case l.Unit == ratelimit.Tokens && counts != nil:
		l.Tokens = count(counts[1])
		l.Oversized = l.Tokens > 0 && count(counts[2]) > l.Tokens
		l.MayFit = !l.Oversized
	case l.Unit == ratelimit.Tokens && actual != nil:
		l.Tokens = count(actual[1])
		l.InputOnly = true
	case l.Unit == ratelimit.Tokens && f.Quota != "":
		l.Tokens = count(f.QuotaValue)
	case !l.Daily && !outputWords.MatchString(said):
		readTokenHeaders(f.Header, &l)
	}

	return l
}

func (f Failure) unit(said string) ratelimit.Unit {
	noRequestsLeft := f.Header.Get("X-Ratelimit-Remaining-Requests") == "0" ||
		f.Header.Get("X-Ratelimit-Remaining-Req-Minute") == "0" ||
		f.Header.Get("Anthropic-Ratelimit-Requests-Remaining") == "0"

	switch {
	case tokenWords.MatchString(said):
		return ratelimit.Tokens
	case requestWords.MatchString(said), slices.Contains(f.Codes, "requests"), noRequestsLeft:
		return ratelimit.Requests
	case slices.Contains(f.Codes, "tokens"):
		return ratelimit.Tokens
	}

	return ""
}

// tokenHeaders name the limit on tokens per minute, and what remains of it.
var tokenHeaders = []struct {
	limit, remaining string
	// byUse says that the service counts what a call turns out to use, and not what it asks for.
	byUse bool
}{
	{"Anthropic-Ratelimit-Input-Tokens-Limit", "Anthropic-Ratelimit-Input-Tokens-Remaining", true},
	{"X-Ratelimit-Limit-Tokens-Minute", "X-Ratelimit-Remaining-Tokens-Minute", true}, // Mistral
	{"X-Ratelimit-Limit-Tokens", "X-Ratelimit-Remaining-Tokens", false},
}

// readTokenHeaders fills in the whole limit, and how much of it is used.
func readTokenHeaders(h http.Header, l *ratelimit.Limit) {
	for _, names := range tokenHeaders {
		l.Tokens = count(h.Get(names.limit))
		if l.Tokens == 0 {
			continue
		}

		if left, err := strconv.ParseInt(h.Get(names.remaining), 10, 64); err == nil && left >= 0 {
			l.Used = max(l.Tokens-left, 0)
		}
		if names.byUse { // cached input may be free, so only a refusal at an unused limit shows that a call is too large
			l.InputOnly = true
			l.MayFit = l.Used > l.Tokens/10
		}

		return
	}
}

// count returns a number of tokens, or 0 if text isn't a plausible one. Some servers send -1.
func count(text string) int64 {
	n, err := strconv.ParseUint(text, 10, 48)
	if err != nil {
		return 0
	}

	return int64(n)
}
