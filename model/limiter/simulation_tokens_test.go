package limiter_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/tests/form"
)

const tokensPerMinute = 120_000

// vendor is how a server limits tokens, and what its refusals say.
type vendor struct {
	name              string
	window            bool // the tokens return at the end of each minute, and not continuously
	unit, wait, whole bool // a refusal names tokens, a wait, and the whole limit
}

var vendors = []vendor{
	{name: "openai", unit: true, wait: true, whole: true},
	{name: "azure", window: true, unit: true, wait: true, whole: true},
	{name: "xai", unit: true, whole: true},
	{name: "bedrock", unit: true},
	{name: "only a wait", wait: true},
	{name: "bare"},
}

// tokenServer is a vendor's account, and the nodes that share it. It begins with no tokens left.
type tokenServer struct {
	vendor
	nodes []*limiter.Set
	began time.Time

	mu       sync.Mutex
	left, at float64
	refused  int
}

func (s *tokenServer) take(tokens int64) limiter.Result {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Since(s.began).Minutes()
	passed := now - s.at
	if s.window {
		passed = math.Floor(now) - math.Floor(s.at)
	}
	s.left = min(s.left+passed*tokensPerMinute, tokensPerMinute)
	s.at = now

	if float64(tokens) <= s.left {
		s.left -= float64(tokens)
		return limiter.Result{Outcome: limiter.Served}
	}

	s.refused++
	minutes := (float64(tokens) - s.left) / tokensPerMinute
	if s.window {
		minutes = 1 - math.Mod(now, 1)
	}

	r := limiter.Result{Outcome: limiter.Refused}
	if s.unit {
		r.Limit.Unit = ratelimit.Tokens
	}
	if s.wait {
		r.RetryAfter = seconds(math.Ceil(60 * minutes))
	}
	if s.whole {
		r.Limit.Tokens = tokensPerMinute
	}

	return r
}

// send makes an admitted call.
func (s *tokenServer) send(ticket *limiter.Ticket, tokens int64) (limiter.Result, limiter.Advice) {
	time.Sleep(15 * time.Millisecond) // the journal
	ticket.Send(ratelimit.Size{Input: tokens})

	r := s.take(tokens)
	time.Sleep(5 * time.Millisecond)
	if r.Outcome == limiter.Served {
		time.Sleep(100 * time.Millisecond)
	}

	return r, ticket.Done(r)
}

func callOf(n int, tokens int64) limiter.Caller {
	return limiter.Caller{ID: fmt.Sprint(n), Since: time.Now(), Size: ratelimit.Size{Input: tokens}}
}

// run makes the n-th call as a run does, and reports whether it was served in time.
func (s *tokenServer) run(n int, tokens int64, timeout time.Duration) bool {
	set := s.nodes[n%len(s.nodes)]
	deadline := time.Now().Add(timeout)

	for c := callOf(n, tokens); time.Now().Before(deadline); c.Refusals++ {
		ticket := set.TryFor(c, key)
		if ticket == nil {
			ticket = set.Enqueue(c, key)
			<-ticket.Ready()
		}

		r, advice := s.send(ticket, tokens)
		if r.Outcome == limiter.Served {
			return time.Now().Before(deadline)
		}

		if c.Refusals >= 2 {
			c.Since = time.Now()
		}
		backsOff := c.Refusals >= 12 && !advice.Awaited
		if backsOff || !advice.Limited {
			r.RetryAfter = max(r.RetryAfter, time.Second)
		}
		time.Sleep(r.RetryAfter + 5*time.Millisecond)
	}

	return false
}

// direct makes the n-th call without queueing, and reports whether it was served.
func (s *tokenServer) direct(n int, tokens int64) bool {
	ticket, _ := s.nodes[n%len(s.nodes)].Direct(callOf(n, tokens), key)
	if ticket == nil {
		return false
	}

	r, _ := s.send(ticket, tokens)

	return r.Outcome == limiter.Served
}

// atEachVendor runs a test on one node and on three, with a fake clock.
func atEachVendor(t *testing.T, vendors []vendor, test func(*testing.T, *tokenServer)) {
	for _, v := range vendors {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s on %d", v.name, nodes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					test(t, &tokenServer{vendor: v, nodes: newNodes(nodes), began: time.Now()})
				})
			})
		}
	}
}

// TestSimulation_mixedSizes checks the goodput at a limit on tokens. A limiter that counts calls gives
// small ones the pace of large ones. With -v it prints the figures.
func TestSimulation_mixedSizes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	spread := make([]int64, form.Pick(150, 1000))
	for i := range spread {
		spread[i] = int64(50 * math.Pow(400, random.Float64()))
	}

	for name, sizes := range map[string][]int64{
		"large first": slices.Concat(slices.Repeat([]int64{4000}, 10), slices.Repeat([]int64{100}, 150)),
		"interleaved": slices.Repeat(append(slices.Repeat([]int64{100}, 15), 4000), 10),
		"50 to 20000": spread,
	} {
		t.Run(name, func(t *testing.T) {
			atEachVendor(t, vendors, func(t *testing.T, s *tokenServer) { wantGoodput(t, s, sizes) })
		})
		t.Run(name+", notices lost", func(t *testing.T) {
			atEachVendor(t, vendors[:1], func(t *testing.T, s *tokenServer) {
				for i := range s.nodes {
					s.nodes[i] = limiter.New(limiter.Options{})
				}
				wantGoodput(t, s, sizes)
			})
		})
	}
}

func wantGoodput(t *testing.T, s *tokenServer, sizes []int64) {
	var runs sync.WaitGroup
	var minutes float64
	for n, tokens := range sizes {
		minutes += float64(tokens) / tokensPerMinute
		runs.Go(func() { s.run(n, tokens, 24*time.Hour) })
		time.Sleep(7 * time.Millisecond)
	}
	runs.Wait()

	if s.window {
		minutes = math.Ceil(minutes)
	}
	goodput := minutes / time.Since(s.began).Minutes()
	refused := float64(s.refused) / time.Since(s.began).Seconds() / float64(len(s.nodes))

	want := 0.9
	if !s.unit { // the node can only guess that tokens are counted
		want = 0.75
	}

	t.Logf("goodput %.2f, %.1f refusals per node and second", goodput, refused)
	if goodput < want || refused > 4 {
		t.Errorf("got the goodput %.2f and %.1f refusals per node and second, want %v and 4 or better", goodput, refused, want)
	}
}

// TestSimulation_largeCall checks that a large call is served while small ones, on all nodes, ask for
// twice the limit.
func TestSimulation_largeCall(t *testing.T) {
	for name, small := range map[string]func(s *tokenServer, n int){
		"runs":         func(s *tokenServer, n int) { s.run(n, 1000, time.Minute) },
		"direct calls": func(s *tokenServer, n int) { s.direct(n, 1000) },
	} {
		t.Run(name, func(t *testing.T) {
			atEachVendor(t, vendors, func(t *testing.T, s *tokenServer) {
				var ended atomic.Bool
				var all sync.WaitGroup
				all.Go(func() {
					defer ended.Store(true)

					time.Sleep(time.Second)
					if !s.run(0, 30_000, 90*time.Second) {
						t.Error("got no answer to the large call, want one within 90s")
					}
					t.Logf("ended after %v", time.Since(s.began).Round(time.Second))
				})

				for n := 1; !ended.Load() && n < 400; n++ {
					all.Go(func() { small(s, n) })
					time.Sleep(250 * time.Millisecond)
				}
				all.Wait()
			})
		})
	}
}

// TestSimulation_oversizedRun checks that a run which never fits, and keeps trying, stops no small call.
func TestSimulation_oversizedRun(t *testing.T) {
	atEachVendor(t, vendors, func(t *testing.T, s *tokenServer) {
		const calls = 100
		s.left = tokensPerMinute

		var all sync.WaitGroup
		all.Go(func() { s.run(0, 150_000, 2*time.Minute) })

		served := 0
		for n := 1; n <= calls; n++ {
			time.Sleep(time.Second)
			if s.direct(n, 500) && s.run(n, 500, 10*time.Second) {
				served++
			}
		}
		all.Wait()

		if served != calls {
			t.Errorf("got %d served pairs of a direct call and a run, want %d", served, calls)
		}
	})
}
