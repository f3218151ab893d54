package limiter

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

// Outcome says how an admitted call has ended.
type Outcome uint8

// The outcomes.
const (
	Unsent  Outcome = iota
	Failed          // for another reason than a limit
	Served          // the server took the call
	Refused         // because of a limit
)

// Result is what a call has revealed about its server.
type Result struct {
	Outcome Outcome
	// RetryAfter is the pause that a refusal or a failure asks for.
	RetryAfter time.Duration
	// Limit is what a refusal says about its limit.
	Limit ratelimit.Limit
	// Concurrent says that a refusal names a limit on concurrent calls.
	Concurrent bool
	// Header is that of the response, or nil.
	Header http.Header
}

// allowance is what rate-limit headers say.
type allowance struct {
	known bool
	reset time.Duration // of an exhausted limit on requests; 0 if unknown
	left  float64       // the smallest share that remains of any limit
	rate  float64       // requests per second that refill the limit by its reset; 0 if unknown
}

// allowanceOf reads the headers of OpenAI and Anthropic. Some servers send -1, 0 or stale values,
// so the result is only a hint.
func allowanceOf(h http.Header, now time.Time) allowance {
	a := allowance{left: 1}
	if len(h) == 0 {
		return a
	}
	for _, unit := range [...]string{"requests", "tokens", "input-tokens", "output-tokens"} {
		get := func(field string) string {
			return cmp.Or(h.Get("x-ratelimit-"+field+"-"+unit), h.Get("anthropic-ratelimit-"+unit+"-"+field))
		}
		limit, _ := strconv.ParseUint(get("limit"), 10, 64)
		if limit == 0 {
			continue
		}
		left, err := strconv.ParseUint(get("remaining"), 10, 64)
		if err != nil || left > limit {
			continue
		}
		a.known, a.left = true, min(a.left, float64(left)/float64(limit))
		reset, _ := time.ParseDuration(get("reset"))
		if at, err := time.Parse(time.RFC3339, get("reset")); err == nil {
			reset = at.Sub(now).Truncate(time.Second) // it was rounded up
		}
		if unit == "requests" && left == 0 && reset > 0 {
			a.reset, a.rate = reset, float64(limit)/reset.Seconds()
		}
	}
	return a
}
