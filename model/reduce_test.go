package model_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/tenancy"
)

// meteredAccount is a backend that reserves a call's output limit until the call ends.
type meteredAccount struct {
	sized
	implied int64 // the limit of a request without one
	answer  int64 // tokens
	refusal ratelimit.Limit
	refill  int64 // tokens per second, if refusals name a wait

	mu      sync.Mutex
	free    int64
	limits  []int64 // of all requests
	written int64
}

// newMeteredAccount returns an account whose model can write 128,000 tokens. Like Bedrock, it needs a
// limit, and its refusals have no numbers.
func newMeteredAccount(tokens, answer int64) *meteredAccount {
	return &meteredAccount{
		sized: sized{fake: &fake{name: "far"}, output: 128_000}, implied: 128_000,
		free: tokens, answer: answer, refusal: ratelimit.Limit{Unit: ratelimit.Tokens},
	}
}

func (a *meteredAccount) DefaultOutput(string) int64 { return a.implied }

func (a *meteredAccount) Chat(
	_ context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	most := *cmp.Or(req.MaxOutputTokens, &a.implied)
	if err := a.reserve(most); err != nil {
		return nil, err
	}
	<-time.After(time.Second)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.free += most

	n := min(a.answer, cmp.Or(most, a.answer))
	for range n {
		a.written++
		if sink == nil {
			continue
		}
		if err := sink(model.Delta{Text: "the "}); err != nil {
			return nil, err
		}
	}

	resp := &model.ChatResponse{
		Message:      model.Message{Role: "assistant", Content: strings.Repeat("the ", int(n))},
		FinishReason: "stop", Usage: &model.Usage{InputTokens: 8, OutputTokens: n},
	}
	if n < a.answer {
		resp.FinishReason = "length"
	}
	return resp, nil
}

func (a *meteredAccount) reserve(tokens int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.limits = append(a.limits, tokens)
	switch {
	case tokens <= a.free:
		a.free -= tokens
		return nil
	case a.refill > 0:
		refusal := a.refusal
		refusal.Wait = time.Duration(tokens-a.free) * time.Second / time.Duration(a.refill)
		return refusal.Refusal(a.name, refusal.Wait)
	case a.refusal.Oversized:
		return ratelimit.Wrap(model.TooLong(fault.New(fault.InvalidRequest, "Request too large.")), a.refusal)
	}
	return ratelimit.Wrap(fault.New(fault.RateLimited, "Too many tokens."), a.refusal)
}

func (a *meteredAccount) wantLimits(t *testing.T, want ...int64) {
	t.Helper()
	if !slices.Equal(a.limits, want) {
		t.Errorf("got requests with the output limits %v, want %v", a.limits, want)
	}
}

func farGreeting() *model.ChatRequest {
	req := modeltest.Say("a b")
	req.ModelRef = "far/m"
	return req
}

func aboveAccount(tokens int64) ratelimit.Limit {
	return ratelimit.Limit{Unit: ratelimit.Tokens, Tokens: tokens, Oversized: true}
}

func limitedRun(tokens int64) model.Caller {
	caller := modeltest.Caller()
	caller.RunID = "run_a"
	caller.Tenant.Quotas.Models.MaxTokensPerRequest = limit(128_000)
	caller.Limits = &model.RunLimits{Allowances: []model.Allowance{{
		Left: tokens, Free: tokens, Share: tokens, Measure: func(u model.Usage) int64 { return u.TotalTokens },
	}}}
	return caller
}

// A direct call gets its whole answer once, or else an error and no text. The tenant is charged for
// all that the model has written.
//
// Requirements: B2, B6.
func TestGateway_ReducedLimit(t *testing.T) {
	t.Parallel()
	const full = 128_000

	for name, c := range map[string]struct {
		account, answer, budget int64
		asked                   *int64
		refusal                 ratelimit.Limit
		limits                  []int64
		code                    fault.Code
	}{
		"a large account":     {account: full, answer: 9000, limits: []int64{full}},
		"a short answer":      {account: 50_000, answer: 3, limits: []int64{full, 8192}},
		"a long answer":       {account: 50_000, answer: 9000, limits: []int64{full, 8192, full, 32_768}},
		"a small account":     {account: 8000, answer: 3, refusal: aboveAccount(8000), limits: []int64{full, 2000}},
		"one of unknown size": {account: 8000, answer: 3, refusal: aboveAccount(0), limits: []int64{full, 8192, 2048}},
		"the caller's number": {account: 50_000, asked: limit(60_000), limits: []int64{60_000}, code: fault.RateLimited},
		"a tight budget":      {account: 50_000, budget: 10_000, limits: []int64{full}, code: fault.RateLimited},
		"a limit on requests": {refusal: ratelimit.Limit{Unit: ratelimit.Requests}, limits: []int64{full}, code: fault.RateLimited},
		"a limit on input": {
			refusal: ratelimit.Limit{Unit: ratelimit.Tokens, InputOnly: true}, limits: []int64{full}, code: fault.RateLimited,
		},
		"an answer above the account": {
			account: 8000, answer: 9000, refusal: aboveAccount(8000), limits: []int64{full, 2000, full, 7494}, code: fault.InvalidRequest,
		},
	} {
		for form, streams := range map[string]bool{"whole": false, "streamed": true} {
			t.Run(name+", "+form, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					a := newMeteredAccount(c.account, c.answer)
					a.refusal = cmp.Or(c.refusal, a.refusal)
					h := newWorld(t, daily(cmp.Or(c.budget, 1e6)), a)

					var streamed strings.Builder
					var sink func(model.Delta) error
					if streams {
						sink = func(d model.Delta) error {
							streamed.WriteString(d.Text)
							return nil
						}
					}

					req := farGreeting()
					req.MaxOutputTokens = c.asked
					got, err := h.g.Chat(t.Context(), h.caller(), req, sink)
					a.wantLimits(t, c.limits...)
					if fault.CodeOf(err) != c.code {
						t.Fatalf("got %v, want the code %q", err, c.code)
					}

					var want string
					if err == nil {
						want = strings.Repeat("the ", int(c.answer))
					}
					if got.Message.Content != want {
						t.Errorf("got an answer of %d bytes, want %d", len(got.Message.Content), len(want))
					}
					if streams && streamed.String() != want {
						t.Errorf("got a stream of %d bytes, want %d", streamed.Len(), len(want))
					}
					if got.Usage.OutputTokens != a.written {
						t.Errorf("got a usage of %d output tokens, want %d", got.Usage.OutputTokens, a.written)
					}
					h.g.Close()
					h.want(t, "after the call", got.Usage.TotalTokens)
				})
			})
		}
	}
}

// The first calls of a burst occupy the account. The others must be served all the same, and the full
// limit must return after a minute.
func TestGateway_BurstAtTokenLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newMeteredAccount(400_000, 3)
		h := newWorld(t, tenancy.ModelQuotas{}, a)
		greet := func() {
			if _, err := h.g.Chat(t.Context(), h.caller(), farGreeting(), nil); err != nil {
				t.Errorf("got %v, want an answer", err)
			}
		}

		var calls sync.WaitGroup
		for range 20 {
			calls.Go(greet)
		}
		calls.Wait()

		a.limits = nil
		greet()
		<-time.After(time.Minute)
		greet()
		a.wantLimits(t, 8192, 128_000)
	})
}

// A run's limit is sent only if it binds, and no answer exceeds it or the reservation.
//
// Requirements: B6.
func TestGateway_RunLimitAtTokenLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run, maxOutput, answer int64
		limits                 []int64
		finish                 string
	}{
		"it doesn't bind":          {run: 1e6, maxOutput: 128_000, answer: 3, limits: []int64{0}, finish: "stop"},
		"it exceeds the account":   {run: 100_008, maxOutput: 128_000, answer: 3, limits: []int64{100_000, 2000}, finish: "stop"},
		"it is only a few answers": {run: 9008, maxOutput: 128_000, answer: 3, limits: []int64{9000, 2000}, finish: "stop"},
		"it fits the account":      {run: 5008, maxOutput: 128_000, answer: 9000, limits: []int64{5000}, finish: "length"},
		"the maximum is not known": {run: 5008, answer: 9000, limits: []int64{5000}, finish: "length"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newMeteredAccount(8000, c.answer)
				a.implied = 0
				a.output = c.maxOutput
				a.refusal = aboveAccount(8000)
				g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{a}})

				call, err := g.Prepare(t.Context(), limitedRun(c.run), farGreeting())
				if err != nil {
					t.Fatal(err)
				}
				got, err := call.Do(t.Context(), nil)
				if err != nil || got.FinishReason != c.finish {
					t.Errorf("got the finish reason %q and %v, want %q", got.FinishReason, err, c.finish)
				}

				a.wantLimits(t, c.limits...)
				want := min(c.run, 128_008)
				if reserved := call.Reservation().MaxTokens; reserved != want || a.written > want {
					t.Errorf("got %d tokens reserved and %d written, want %d and no more", reserved, a.written, want)
				}
			})
		})
	}
}

// Cutting the answer afterwards would not keep the budget.
//
// Requirements: B6.
func TestGateway_BudgetBindsUnknownModel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newMeteredAccount(100_000, 9000)
		a.implied = 0
		a.output = 0
		h := newWorld(t, daily(1008), a)

		if _, err := h.g.Chat(t.Context(), h.caller(), farGreeting(), nil); err != nil {
			t.Fatal(err)
		}
		h.want(t, "after the call", 1008)
	})
}

// A direct call has paid for its discarded answer, so it waits for room, and doesn't invite a retry.
func TestGateway_RepetitionWaits(t *testing.T) {
	t.Parallel()
	for refill, want := range map[time.Duration]fault.Code{30 * time.Second: "", time.Hour: fault.InvalidRequest} {
		synctest.Test(t, func(t *testing.T) {
			a := newMeteredAccount(10_000, 9000)
			a.implied = 64_000
			h := newWorld(t, tenancy.ModelQuotas{}, a)

			timer := time.AfterFunc(refill, func() {
				a.mu.Lock()
				defer a.mu.Unlock()
				a.free = 50_000
			})
			defer timer.Stop()

			if _, err := h.g.Chat(t.Context(), h.caller(), farGreeting(), nil); fault.CodeOf(err) != want {
				t.Errorf("room after %v: got %v, want the code %q", refill, err, want)
			}
		})
	}
}

// A caller that is told the wait of the reduced call must not return with the full limit.
func TestGateway_ReductionOutlastsWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newMeteredAccount(0, 3)
		a.refusal.Tokens = 30_000
		a.refill = 500
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{a}})

		_, err := g.Chat(t.Context(), limitedRun(15_008), farGreeting(), nil)
		if !fault.Is(err, fault.RateLimited) {
			t.Fatalf("got %v, want a rate limit", err)
		}

		<-time.After(fault.Of(err).RetryAfter)
		a.free = 3750
		if _, err := g.Chat(t.Context(), limitedRun(15_008), farGreeting(), nil); err != nil {
			t.Errorf("after the announced wait: got %v, want an answer", err)
		}
		a.wantLimits(t, 15_000, 3750, 3750)
	})
}

// Another key may be that of a larger account.
func TestGateway_ReductionEndsWithBackend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var connected atomic.Pointer[model.Connected]
		g := modeltest.MustGateway(t, model.Options{Connected: connected.Load})

		small := newMeteredAccount(8000, 3)
		small.refusal = aboveAccount(8000)
		large := newMeteredAccount(400_000, 3)

		for _, a := range []*meteredAccount{small, large} {
			connected.Store(&model.Connected{Backends: []model.ConnectedBackend{{Provider: a}}})
			if _, err := g.Chat(t.Context(), modeltest.Caller(), farGreeting(), nil); err != nil {
				t.Fatal(err)
			}
		}
		large.wantLimits(t, 128_000)
	})
}
