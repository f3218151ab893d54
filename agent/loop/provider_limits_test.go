package loop_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// denial is a provider's refusal. wait is its Retry-After in seconds, or 0.
type denial struct {
	status, wait int
	body         string
}

func saying(message string) string { return fmt.Sprintf(`{"error":{"message":%q}}`, message) }

func ofTokens(n int) string { return strings.Repeat(" the", n) }

// hosted is a provider in OpenAI's format, with the nodes that call it. Their loops, gateways, limiters
// and adapters are the real ones.
type hosted struct {
	t       *testing.T
	decide  func(tokens int) *denial // nil serves the call
	refused atomic.Int64
	ended   atomic.Bool // what the store says of runs that have no worker
	nodes   []*fakeNode
	gateway *model.Gateway // of the last node
	limiter *limiter.Set   // of the last node
}

func newHosted(t *testing.T, nodes int, decide func(tokens int) *denial) *hosted {
	h := &hosted{t: t, decide: decide}
	provider, err := openai.New(openai.Options{
		Options: transport.Options{Name: "far", BaseURL: "http://127.0.0.1/v1", Transport: h},
		Dialect: "groq",
		Models:  []model.Info{{ID: "far/m", Backend: "far", Model: "m", Capabilities: []string{"chat"}, Tiers: []string{"fast"}}},
	})
	if err != nil {
		t.Fatal(err)
	}

	sets := make([]*limiter.Set, nodes)
	for i := range sets {
		sets[i] = limiter.New(limiter.Options{Notify: func(notice limiter.Notice) {
			for j, other := range sets {
				if j != i {
					time.AfterFunc(5*time.Millisecond, func() { other.Receive(notice) })
				}
			}
		}})
		h.limiter = sets[i]
		h.gateway = modeltest.MustGateway(t, model.Options{Providers: []model.Provider{provider}, Limiter: sets[i]})

		n := newFakeNode(t)
		n.scopes = nil
		n.start(t, func(o *loop.Options) {
			o.Gateway = h.gateway
			o.Limiter = sets[i]
			o.Workers = 200
			o.Ended = func(context.Context, string, string) bool { return h.ended.Load() }
		})
		h.nodes = append(h.nodes, n)
	}

	return h
}

func (h *hosted) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
		return w.Result(), nil
	}

	body, _ := io.ReadAll(r.Body)
	time.Sleep(5 * time.Millisecond)

	no := h.decide(strings.Count(string(body), ofTokens(1)))
	if no == nil {
		fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"ok"},"finish_reason":"stop"}],`+
			`"usage":{"prompt_tokens":1,"completion_tokens":1,"total_tokens":2}}`)
		return w.Result(), nil
	}

	h.refused.Add(1)
	if no.wait > 0 {
		w.Header().Set("Retry-After", fmt.Sprint(no.wait))
	}
	w.WriteHeader(no.status)
	fmt.Fprint(w, no.body)

	return w.Result(), nil
}

// chat makes a direct call, for another tenant than that of the runs.
func (h *hosted) chat(tokens int) error {
	_, err := h.gateway.Chat(h.t.Context(), modeltest.Caller(), modeltest.Say(ofTokens(tokens)), nil)
	return err
}

// submit creates runs, spread over the nodes.
func (h *hosted) submit(count, tokens int) (runs []*record) {
	for i := range count {
		runs = append(runs, h.nodes[i%len(h.nodes)].create(ofTokens(tokens), run.RunOptions{}))
		time.Sleep(time.Millisecond)
	}

	return runs
}

func (h *hosted) wantCompleted(within time.Duration, runs ...*record) {
	h.t.Helper()

	for _, rec := range runs {
		<-rec.final
		if rec.err != nil {
			h.t.Fatalf("got %+v, want a completed run", rec.err)
		}
	}

	took := time.Since(runs[0].work.CreatedAt)
	h.t.Logf("%d runs took %v, with %d refusals", len(runs), took, h.refused.Load())
	if took > within {
		h.t.Errorf("got %d runs in %v, want at most %v", len(runs), took, within)
	}
}

func (h *hosted) wantFailed(within time.Duration, text string, runs ...*record) {
	h.t.Helper()

	for _, rec := range runs {
		<-rec.final
		got := fmt.Sprintf("%+v", rec.err)
		took := time.Since(rec.work.CreatedAt)

		if !strings.Contains(got, text) || strings.Contains(got, "timeout_ms") || took > within {
			h.t.Fatalf("got %s after %v, want %q within %v, and no advice to wait longer", got, took, text, within)
		}
	}
}

// tokenBucket refills 120,000 tokens a minute, of which some are left at first.
func tokenBucket(left int) func(int) *denial {
	const perSecond = 2000
	var mu sync.Mutex
	began := time.Now()

	return func(tokens int) *denial {
		mu.Lock()
		defer mu.Unlock()

		wait := float64(tokens-left)/perSecond - time.Since(began).Seconds()
		if wait > 0 {
			message := fmt.Sprintf("Rate limit reached on tokens per min (TPM): Limit 120000, Requested %d.", tokens)
			return &denial{429, int(math.Ceil(wait)), saying(message)}
		}
		left -= tokens

		return nil
	}
}

func onOneAndThreeNodes(t *testing.T, name string, test func(t *testing.T, nodes int)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("%s on %d", name, nodes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, nodes) })
		})
	}
}

// TestProviderLimits_longPause checks that the wait of a large call stops its equals, and no small call.
//
// Requirements: B3, T2.
func TestProviderLimits_longPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosted(t, 1, func(tokens int) *denial {
			if tokens <= 4000 {
				return nil
			}
			return &denial{429, 868, saying("Rate limit reached on tokens per day (TPD): Limit 100000, Used 96000, Requested 6000.")}
		})

		for range 2 {
			if err := h.chat(6000); !fault.Is(err, fault.RateLimited) || fault.Of(err).RetryAfter < 9*time.Minute {
				t.Errorf("got %v, want a rate limit with a long wait", err)
			}
		}
		h.wantFailed(time.Second, "daily limit on tokens", h.submit(1, 6000)...)

		h.wantCompleted(time.Second, h.submit(1, 1)...)
		if err := h.chat(1); err != nil || h.refused.Load() != 1 {
			t.Errorf("got %v and %d refusals by the provider, want an answer and 1", err, h.refused.Load())
		}
	})
}

// A run that is canceled while it has no worker stops holding back smaller calls on all nodes.
func TestProviderLimits_canceledWhileParked(t *testing.T) {
	onOneAndThreeNodes(t, "cancel", func(t *testing.T, nodes int) {
		var refusals atomic.Int64
		h := newHosted(t, nodes, func(tokens int) *denial {
			if tokens < 6000 {
				return nil
			}

			no := &denial{429, 50, saying("Rate limit reached on tokens per min (TPM): Limit 10000, Requested 6000.")}
			if refusals.Add(1) == 1 {
				no.wait = 2
			}
			return no
		})
		if err := h.chat(2000); err != nil {
			t.Fatal(err)
		}

		h.nodes[0].create(ofTokens(6000), run.RunOptions{MaxParallelCalls: 1, TimeoutMS: 600_000})
		time.Sleep(10 * time.Second)
		if err := h.chat(2000); !fault.Is(err, fault.RateLimited) {
			t.Fatalf("got %v while the run waits, want rate_limited", err)
		}

		h.ended.Store(true)
		time.Sleep(time.Second)
		if err := h.chat(2000); err != nil {
			t.Errorf("got %v after the run's end, want an answer", err)
		}
	})
}

// TestProviderLimits_oversized checks that a run above the whole limit fails at once, and pauses nothing.
func TestProviderLimits_oversized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosted(t, 1, func(tokens int) *denial {
			if tokens < 14_000 {
				return nil
			}
			return &denial{status: 429, body: `[{"error":{"code":429,"message":"The quota is used up.","details":[` +
				`{"violations":[{"quotaId":"GenerateContentInputTokensPerModelPerMinute","quotaValue":"15000"}]},` +
				`{"retryDelay":"8s"}]}}]`}
		})

		h.wantFailed(time.Second, "too long for the rate limit on tokens", h.submit(1, 25_000)...)
		for _, tokens := range []int{1, 13_000} {
			if err := h.chat(tokens); err != nil {
				t.Errorf("%d tokens: got %v, want an answer", tokens, err)
			}
		}

		if err := h.chat(14_500); !fault.Is(err, fault.RateLimited) {
			t.Errorf("got %v, want a rate limit for a call that only the node's estimate puts above the limit", err)
		}
	})
}

// TestProviderLimits_sporadic checks that the node adds no refusals to those of every twentieth call.
func TestProviderLimits_sporadic(t *testing.T) {
	for _, no := range []denial{{status: 429}, {status: 429, wait: 1}, {status: 429, body: saying("Too many tokens.")}} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int64
			h := newHosted(t, 1, func(int) *denial {
				if calls.Add(1)%20 == 0 {
					return &no
				}
				return nil
			})

			failed := 0
			for n := range 200 {
				if h.chat(1+n%7) != nil {
					failed++
				}
				time.Sleep(50 * time.Millisecond)
			}

			if failed != 10 {
				t.Errorf("%+v: got %d failed calls, want the provider's 10", no, failed)
			}
		})
	}
}

const noQuota = `{"error":{"message":"You exceeded your current quota.","code":"insufficient_quota"}}`

// TestProviderLimits_disguised checks that runs queue at four slots, whichever error guards them.
func TestProviderLimits_disguised(t *testing.T) {
	for name, no := range map[string]denial{
		"rate limit":       {status: 429},
		"no credit":        {status: 429, body: noQuota},
		"overload":         {status: 503},
		"within an answer": {status: 200, body: saying("The model is overloaded.")},
	} {
		onOneAndThreeNodes(t, name, func(t *testing.T, nodes int) {
			var active atomic.Int64
			h := newHosted(t, nodes, func(int) *denial {
				defer active.Add(-1)
				if active.Add(1) > 4 {
					return &no
				}

				time.Sleep(time.Second)
				return nil
			})

			h.wantCompleted(time.Duration(15+nodes)*time.Second, h.submit(60, 1)...)
			if got := h.refused.Load(); got > 90 {
				t.Errorf("got %d refusals, want at most 90", got)
			}
		})
	}
}

// TestProviderLimits_emptyAccount checks that calls which fail together don't count as being served.
func TestProviderLimits_emptyAccount(t *testing.T) {
	onOneAndThreeNodes(t, "60 runs", func(t *testing.T, nodes int) {
		h := newHosted(t, nodes, func(int) *denial { return &denial{status: 429, body: noQuota} })
		h.wantFailed(5*time.Second, "no credit left", h.submit(60, 1)...)
	})
}

// TestProviderLimits_smallRunPasses checks that a small run doesn't wait for the tokens of a large one.
func TestProviderLimits_smallRunPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosted(t, 1, tokenBucket(5000))
		large := h.submit(1, 50_000)
		time.Sleep(time.Second)

		h.wantCompleted(100*time.Millisecond, h.nodes[0].create("hello", run.RunOptions{Priority: "high"}))
		h.wantCompleted(24*time.Second, large...)
	})
}

// TestProviderLimits_daily checks that runs name the limit, also those that never leave the queue.
func TestProviderLimits_daily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosted(t, 1, func(int) *denial {
			return &denial{status: 429, body: saying("Too many tokens per day, please wait before trying again.")}
		})
		h.wantFailed(61*time.Second, "daily limit on tokens", h.submit(40, 1)...)
	})
}

// TestProviderLimits_newAccount checks that all callers are told the provider's wait, and that a waiting
// run leaves the provider alone, but notices another account.
func TestProviderLimits_newAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = 23 * time.Hour
		var replaced atomic.Bool
		h := newHosted(t, 1, func(int) *denial {
			if replaced.Load() {
				return nil
			}
			return &denial{429, int(wait.Seconds()), saying("Rate limit reached on requests per day (RPD).")}
		})

		for range 2 {
			if got := fault.Of(h.chat(1)).RetryAfter; got != wait {
				t.Errorf("got a wait of %v, want %v", got, wait)
			}
		}

		waiting := h.nodes[0].create("hello", run.RunOptions{TimeoutMS: 2 * wait.Milliseconds(), MaxSteps: 1})
		<-time.After(25 * time.Minute)
		if got := h.refused.Load(); got != 3 {
			t.Errorf("got %d calls at the provider, want 3, which is one in ten minutes", got)
		}

		<-time.After(22 * time.Hour) // the checks use up neither steps nor attempts
		replaced.Store(true)
		h.limiter.Forget("far")
		h.wantCompleted(22*time.Hour+27*time.Minute, waiting)
	})
}

// TestProviderLimits_mixedSizes checks that runs take little more than the 27.5 s that their tokens need.
func TestProviderLimits_mixedSizes(t *testing.T) {
	onOneAndThreeNodes(t, "large first", func(t *testing.T, nodes int) {
		h := newHosted(t, nodes, tokenBucket(0))
		h.wantCompleted(30500*time.Millisecond, append(h.submit(10, 4000), h.submit(150, 100)...)...)
	})
}

// TestProviderLimits_recovery checks that Retry-After leaves no low rate behind.
func TestProviderLimits_recovery(t *testing.T) {
	onOneAndThreeNodes(t, "8 s of refusals", func(t *testing.T, nodes int) {
		back := time.Now().Add(8 * time.Second)
		h := newHosted(t, nodes, func(int) *denial {
			if time.Now().Before(back) {
				return &denial{status: 429, wait: 2}
			}

			time.Sleep(time.Second)
			return nil
		})

		var runs []*record
		for range 100 / nodes { // at the same moment, so that all are refused
			for _, n := range h.nodes {
				runs = append(runs, n.create("hello", run.RunOptions{}))
			}
		}
		h.wantCompleted(18*time.Second, runs...)
	})
}
