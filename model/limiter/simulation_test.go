package limiter_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/tests/form"
)

// scenario is a batch of runs with two calls each at a server with a limit. Times are in seconds.
type scenario struct {
	kind          string // bucket, tokens, fixed, sliding, slots or noise
	limit, period float64
	headers       string // "", retry, openai, anthropic, or peer, whose runs make one call
	call          float64
	mixed         bool // calls take 0.1 to 1.9 times as long
	doubles       bool // the limit doubles after 20 s
	runs          int
	lag           float64 // of the journal, at most, beyond the usual
}

type server struct {
	scenario
	mu             sync.Mutex
	random         *rand.Rand
	began          time.Time
	used, at, work float64
	starts         []float64
	refused        int // after the first wave
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// take decides on a call, and returns how long it takes.
func (s *server) take(size float64) (limiter.Result, float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, limit, cost, unit := time.Since(s.began).Seconds(), s.limit, 1.0, "requests"
	if s.doubles && now > 20 {
		limit *= 2
	}
	var wait, reset float64
	switch s.kind {
	case "tokens":
		cost, unit = size, "tokens"
		fallthrough
	case "bucket":
		s.used = max(s.used-(now-s.at)*limit/s.period, 0)
		wait, reset = (s.used+cost-limit)*s.period/limit, s.used*s.period/limit
	case "fixed":
		if int(now/s.period) != int(s.at/s.period) {
			s.used = 0
		}
		wait = s.period - math.Mod(now, s.period)
		reset = wait
	case "sliding":
		s.used = 0
		for i := len(s.starts) - 1; i >= 0 && s.starts[i] > now-s.period; i-- {
			s.used, wait = s.used+1, s.starts[i]+s.period-now
		}
		reset = wait
	}
	s.at = now
	r, took := limiter.Result{Outcome: limiter.Served, Header: http.Header{}}, s.call
	if s.mixed {
		took *= size
	}
	if s.kind == "noise" && s.random.Float64() < limit || s.kind != "noise" && s.used+cost > limit {
		if r.Outcome, took = limiter.Refused, 0.003; s.headers == "peer" {
			r.Concurrent = true
		} else if s.headers != "" {
			r.RetryAfter = seconds(max(math.Ceil(wait), 1))
		}
		if now > 1 {
			s.refused++
		}
	} else {
		s.used, s.starts, s.work = s.used+cost, append(s.starts, now), s.work+took
	}
	name, until := "x-ratelimit-%s-"+unit, seconds(reset).String()
	if s.headers == "anthropic" {
		name, until = "anthropic-ratelimit-"+unit+"-%s", time.Now().Add(seconds(reset+1)).Format(time.RFC3339)
	}
	if s.headers == "openai" || s.headers == "anthropic" {
		r.Header.Set(fmt.Sprintf(name, "limit"), strconv.Itoa(int(limit)))
		r.Header.Set(fmt.Sprintf(name, "remaining"), strconv.Itoa(int(limit-s.used)))
		r.Header.Set(fmt.Sprintf(name, "reset"), until)
	}
	return r, took
}

// complete makes one call as a run does.
func (s *server) complete(set *limiter.Set, c limiter.Caller, random *rand.Rand) {
	for size := 0.1 + 1.8*random.Float64(); ; {
		ticket := set.Try(key)
		if ticket == nil {
			ticket = set.Enqueue(c, key)
			<-ticket.Ready()
		}
		time.Sleep(seconds(0.003 + (0.015+s.lag)*random.Float64())) // the journal
		r, took := s.take(size)
		time.Sleep(seconds(took))
		if r.Outcome == limiter.Served && s.kind == "slots" {
			s.mu.Lock()
			s.used--
			s.mu.Unlock()
		}
		advice := ticket.Done(r)
		time.Sleep(seconds(0.002 * random.Float64()))
		if r.Outcome == limiter.Served {
			return
		}
		if !advice.Limited {
			r.RetryAfter = max(r.RetryAfter, time.Second)
		}
		time.Sleep(r.RetryAfter)
	}
}

// newNodes returns the limiters of nodes that exchange notices.
func newNodes(nodes int) []*limiter.Set {
	sets := make([]*limiter.Set, nodes)
	for i := range sets {
		sets[i] = limiter.New(limiter.Options{Notify: func(n limiter.Notice) {
			for j, other := range sets {
				if j != i {
					time.AfterFunc(5*time.Millisecond, func() { other.Receive(n) })
				}
			}
		}})
	}

	return sets
}

// simulate returns the goodput, the refusals for each served call, and an urgent run's duration.
func simulate(t *testing.T, sc scenario, nodes int, seed uint64) (goodput, refused, urgent float64) {
	synctest.Test(t, func(*testing.T) {
		s := &server{scenario: sc, random: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
		var runs sync.WaitGroup
		for node, set := range newNodes(nodes) {
			for i := node; i < sc.runs; i += nodes {
				runs.Go(func() {
					random := rand.New(rand.NewPCG(seed, uint64(i+1)))
					time.Sleep(seconds(0.4 * random.Float64()))
					if i == 0 && sc.kind == "slots" {
						time.Sleep(10 * time.Second)
					}
					c := limiter.Caller{Since: time.Now(), Priority: min(i, 1)}
					if s.complete(set, c, random); sc.headers != "peer" {
						s.complete(set, c, random)
					}
					if i == 0 {
						urgent = time.Since(c.Since).Seconds()
					}
				})
			}
		}
		runs.Wait()
		goodput, refused = s.goodput(), float64(s.refused)/float64(len(s.starts))
	})
	return goodput, refused, urgent
}

func (s *server) goodput() float64 {
	took, rate := time.Since(s.began).Seconds(), s.limit/s.period
	if s.kind == "slots" {
		rate = s.limit * float64(len(s.starts)) / s.work
	}
	switch {
	case s.kind == "noise": // without a limiter, the unluckiest run is refused about this often
		return (2*s.call + 1 - math.Log(float64(len(s.starts)))/math.Log(s.limit)) / took
	case s.doubles:
		n := 0.0
		for _, at := range s.starts {
			if at >= 40 && at < 50 {
				n++
			}
		}
		return n / (20 * rate)
	}
	return ((float64(len(s.starts))-s.limit)/rate + s.call) / took
}

func scenarios() (all []scenario) {
	for _, headers := range []string{"", "retry", "openai", "anthropic"} {
		for _, kind := range []string{"bucket", "fixed", "sliding"} {
			all = append(all,
				scenario{kind: kind, limit: 8, period: 1, headers: headers, call: 0.02, runs: 200},
				scenario{kind: kind, limit: 8, period: 1, headers: headers, call: 1, mixed: true, runs: 200},
				scenario{kind: kind, limit: 8, period: 1, headers: headers, call: 0.2, doubles: true, runs: 750},
				scenario{kind: kind, limit: 100, period: 60, headers: headers, call: 2, mixed: true, runs: 300})
		}
		all = append(all,
			scenario{kind: "tokens", limit: 40, period: 10, headers: headers, call: 1, mixed: true, runs: 200},
			scenario{kind: "bucket", limit: 30, period: 1, headers: headers, call: 0.3, runs: 600},
			scenario{kind: "bucket", limit: 2, period: 1, headers: headers, call: 10, runs: 200})
	}
	for _, headers := range []string{"", "retry"} {
		all = append(all,
			scenario{kind: "slots", limit: 6, headers: headers, call: 1, runs: 150},
			scenario{kind: "slots", limit: 6, headers: headers, call: 1, mixed: true, runs: 150},
			scenario{kind: "slots", limit: 6, headers: headers, call: 1, doubles: true, runs: 600},
			scenario{kind: "slots", limit: 2, headers: headers, call: 1, runs: 100},
			scenario{kind: "slots", limit: 20, headers: headers, call: 10, mixed: true, runs: 400})
	}
	for _, share := range []float64{0.02, 0.1, 0.2, 0.3} {
		all = append(all, scenario{kind: "noise", limit: share, call: 1, runs: 300})
	}
	return all
}

var key = limiter.Key{Server: "backend", Resource: "model"}

// TestSimulation checks that no kind of limit makes the goodput collapse or the refusals explode.
// With -v it prints the figures.
func TestSimulation(t *testing.T) {
	for i, sc := range scenarios() {
		if i%form.Pick(5, 1) != 0 && sc.kind != "noise" {
			continue
		}
		for _, want := range []struct {
			nodes            int
			goodput, refused float64
		}{{1, 0.75, 0.25}, {3, 0.6, 0.45}} {
			goodput, refused, _ := simulate(t, sc, want.nodes, 1)
			t.Logf("%v on %d: goodput %.2f, refused %.2f", sc, want.nodes, goodput, refused)
			if goodput < want.goodput || refused > want.refused && sc.kind != "noise" {
				t.Errorf("%+v: got the goodput %.2f and %.2f refused, want %+v or better", sc, goodput, refused, want)
			}
		}
	}
}

// TestSharedSlots checks that three nodes fill a few slots, and that none of them is left without.
func TestSharedSlots(t *testing.T) {
	for _, sc := range []scenario{
		{kind: "slots", limit: 6, call: 1, runs: 150},
		{kind: "slots", limit: 4, call: 1, runs: 160, headers: "peer"},
		{kind: "slots", limit: 4, call: 1, runs: 160, headers: "peer", lag: 0.07},
	} {
		for seed := range uint64(5) {
			if goodput, refused, urgent := simulate(t, sc, 3, seed); goodput < 0.9 || refused > 0.15 || urgent > 5 {
				t.Errorf("%+v, seed %d: got the goodput %.2f, %.2f refused and %.1f s for an urgent run, want 0.9, 0.15 and 5 or better",
					sc, seed, goodput, refused, urgent)
			}
		}
	}
}
