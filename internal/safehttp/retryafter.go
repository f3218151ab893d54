package safehttp

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// MaxRetryAfter limits what RetryAfter returns, so that a wrong header can't stop a sender for good.
const MaxRetryAfter = time.Hour

// The reset of a rate limit is a Unix time from these values on, and a number of seconds below them.
const (
	minUnixSeconds      = 1e9
	minUnixMilliseconds = 1e12
)

// RetryAfter returns how long a response asks its client to wait, or 0. It takes the first of
// Retry-After-Ms, Retry-After (RFC 9110, section 10.2.3), and the reset of an exhausted rate limit.
func RetryAfter(h http.Header) time.Duration { return RetryAfterUpTo(h, MaxRetryAfter) }

// RetryAfterUpTo is RetryAfter with another maximum.
func RetryAfterUpTo(h http.Header, most time.Duration) time.Duration {
	for _, seconds := range waits(h) {
		if seconds > 0 {
			return time.Duration(min(seconds, most.Seconds()) * float64(time.Second))
		}
	}
	return 0
}

// RateLimited reports whether a rate limit has refused a request. GitHub and others say so with 403,
// which only the wait distinguishes from a missing permission.
func RateLimited(resp *http.Response) bool {
	if resp.StatusCode == http.StatusForbidden {
		return len(waits(resp.Header)) > 0
	}
	return resp.StatusCode == http.StatusTooManyRequests
}

// waits returns the waits that the headers name, in seconds and by precedence. They may be over.
func waits(h http.Header) (seconds []float64) {
	for _, name := range []string{"Retry-After-Ms", "X-Ms-Retry-After-Ms"} {
		if ms, ok := parseNumber(h.Get(name)); ok {
			seconds = append(seconds, ms/1000)
		}
	}

	if n, ok := parseNumber(h.Get("Retry-After")); ok {
		seconds = append(seconds, n)
	} else if at, ok := parseDate(h.Get("Retry-After")); ok {
		seconds = append(seconds, at.Sub(serverTime(h)).Seconds())
	}

	for _, prefix := range []string{"X-Ratelimit-", "X-Rate-Limit-", "Ratelimit-"} {
		if remaining, ok := parseNumber(h.Get(prefix + "Remaining")); !ok || remaining > 0 {
			continue
		}
		if n, ok := untilReset(h.Get(prefix+"Reset"), serverTime(h)); ok {
			seconds = append(seconds, n)
		}
	}
	return seconds
}

// untilReset reads the reset of a rate limit, for whose format there is no standard.
func untilReset(text string, now time.Time) (seconds float64, ok bool) {
	if at, ok := parseDate(text); ok {
		return at.Sub(now).Seconds(), true
	}

	n, ok := parseNumber(text)
	if n >= minUnixMilliseconds {
		n /= 1000
	}
	if n >= minUnixSeconds {
		n -= float64(now.UnixMilli()) / 1000
	}
	return n, ok
}

// serverTime returns the time of the response by the server's clock, which may differ from this one.
func serverTime(h http.Header) time.Time {
	if at, ok := parseDate(h.Get("Date")); ok {
		return at
	}
	return time.Now()
}

func parseNumber(text string) (float64, bool) {
	if text == "" { // the usual case, for which an error is too expensive
		return 0, false
	}

	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return n, err == nil && n >= 0
}

func parseDate(text string) (time.Time, bool) {
	text = strings.TrimSpace(text)
	if text == "" {
		return time.Time{}, false
	}

	at, err := http.ParseTime(text)
	if err != nil {
		at, err = time.Parse(time.RFC3339, text)
	}
	return at, err == nil
}
