package transport_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/ratelimit"
)

func tooMany(reason string, header ...string) transport.Failure {
	f := transport.Failure{Kind: transport.Limited, Status: http.StatusTooManyRequests, Reason: reason, Header: http.Header{}}
	for i := 0; i < len(header); i += 2 {
		f.Header.Set(header[i], header[i+1])
	}

	return f
}

// TestClient_Error_limit checks which limit is read from the refusals of each service.
func TestClient_Error_limit(t *testing.T) {
	const tokens = ratelimit.Tokens
	client := MustClient(t, transport.Options{}, says(""))

	for name, c := range map[string]struct {
		failure transport.Failure
		want    ratelimit.Limit
	}{
		"bare": {tooMany("Too many requests"), ratelimit.Limit{}},
		"openai, requests": {
			tooMany("on requests per min (RPM): Limit 3, Used 3, Requested 1."),
			ratelimit.Limit{Unit: ratelimit.Requests},
		},
		"openai, oversized": {
			tooMany("Request too large on tokens per min (TPM): Limit 30000, Requested 36055."),
			ratelimit.Limit{Unit: tokens, Tokens: 30000, Oversized: true},
		},
		"groq, whose headers are per minute": {
			tooMany("on tokens per day (TPD): Limit 100000, Used 97050, Requested ~3619.", "x-ratelimit-limit-tokens", "12000"),
			ratelimit.Limit{Unit: tokens, Daily: true, Tokens: 100000, MayFit: true},
		},
		"azure": {
			tooMany("exceeded token rate limit", "x-ratelimit-limit-tokens", "1000", "x-ratelimit-remaining-tokens", "400"),
			ratelimit.Limit{Unit: tokens, Tokens: 1000, Used: 600},
		},
		"azure without numbers": {
			tooMany("exceeded token rate limit", "x-ratelimit-limit-tokens", "-1", "x-ratelimit-remaining-tokens", "-1"),
			ratelimit.Limit{Unit: tokens},
		},
		"anthropic": {
			tooMany("of 30,000 input tokens per minute",
				"anthropic-ratelimit-input-tokens-limit", "30000", "anthropic-ratelimit-input-tokens-remaining", "0"),
			ratelimit.Limit{Unit: tokens, Tokens: 30000, Used: 30000, InputOnly: true, MayFit: true},
		},
		"mistral": {
			tooMany("Rate limit exceeded", "x-ratelimit-limit-tokens-minute", "500", "x-ratelimit-remaining-tokens-minute", "0"),
			ratelimit.Limit{Tokens: 500, Used: 500, InputOnly: true, MayFit: true},
		},
		"xai": {
			tooMany("Tokens per Minute (actual/limit): 65605/16000."),
			ratelimit.Limit{Unit: tokens, Tokens: 16000, InputOnly: true},
		},
		"bedrock": {tooMany("Too many tokens per day, please wait."), ratelimit.Limit{Unit: tokens, Daily: true}},
		"alibaba": {
			transport.Failure{Codes: []string{"insufficient_quota"}, Reason: "You exceeded your current quota: error-code#token-limit"},
			ratelimit.Limit{Unit: tokens},
		},
		"in a stream": {transport.Failure{Codes: []string{"overloaded_error"}}, ratelimit.Limit{Unit: ratelimit.Capacity}},
	} {
		err := client.Error(c.failure)
		if got, ok := ratelimit.Of(err); !ok || got != c.want || model.Overflows(err) != c.want.Oversized {
			t.Errorf("%s: got %#v (%v), want %#v", name, got, err, c.want)
		}
	}

	for _, f := range []transport.Failure{{Kind: transport.TooLong, Status: 400}, {Status: 500, Header: http.Header{}}} {
		if got, ok := ratelimit.Of(client.Error(f)); ok {
			t.Errorf("status %d: got the %v, want no limit", f.Status, got)
		}
	}
}

// TestClient_Error_accountNames checks that tenants don't read which account the operator has.
func TestClient_Error_accountNames(t *testing.T) {
	const uuid = "0f0e0d0c-1b1a-4c2d-8e3f-5a5b5c5d5e5f"
	client := MustClient(t, transport.Options{}, says(""))

	for reason, want := range map[string]string{
		"in organization `org_01fk3ab7cd1ef5gh` service tier": "in organization `…` service tier",
		"in organization org-abc on tokens":                   "in organization … on tokens",
		"for proj_Fk3aB7cD1eF5 on tokens":                     "for … on tokens",
		"your organization (" + uuid + ") of":                 "your organization (…) of",
		"for team " + uuid + " and model":                     "for team … and model",
		"for consumer 'project_number:123456789012'":          "for consumer '…'",
		"the field org_name of request " + uuid:               "the field org_name of request " + uuid,
	} {
		if got := fault.Of(client.Error(tooMany(reason))).Message; !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}

// FuzzLimit checks that no refusal yields numbers with which the limiter's sums overflow.
func FuzzLimit(f *testing.F) {
	f.Add("tokens per min: Limit 999999999999999999999, Requested 1", "9223372036854775807", "-1")
	f.Add("too many tokens", "10", "9223372036854775807")
	client := MustClient(f, transport.Options{}, says(""))

	f.Fuzz(func(t *testing.T, reason, limit, remaining string) {
		err := client.Error(tooMany(reason, "x-ratelimit-limit-tokens", limit, "x-ratelimit-remaining-tokens", remaining))
		if got, _ := ratelimit.Of(err); got.Used < 0 || got.Used > got.Tokens || got.Tokens > ratelimit.MaxTokens {
			t.Errorf("got %#v, want 0 <= Used <= Tokens <= MaxTokens", got)
		}
	})
}
