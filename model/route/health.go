package route

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/circuit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

const (
	// latencyMemory is how long a measured latency counts, so that a model that was slow gets another chance.
	latencyMemory = time.Minute
	// maxRetryAfter limits how long a failing backend's Retry-After keeps its circuit open.
	maxRetryAfter = 10 * time.Minute
	// maxSeen limits the number of models whose latency, or whose failures, are remembered.
	maxSeen = 1024
)

// health is what calls have revealed about the backends and their models.
type health struct {
	policy circuit.Policy
	now    func() time.Time

	mu       sync.Mutex
	circuits map[string]*breaker // by backend, and by "backend/model"
	seen     map[string]seen
	outcomes map[string]Outcome // by backend
	limits   map[string]Limit   // by backend
}

type seen struct {
	latency time.Duration
	at      time.Time
}

func newHealth(o Options) *health {
	h := &health{
		policy: circuit.Policy{Threshold: o.Threshold, Pause: o.Cooldown, MaxPause: o.MaxCooldown}, now: o.Now,
		circuits: make(map[string]*breaker), seen: make(map[string]seen), outcomes: make(map[string]Outcome),
		limits: make(map[string]Limit),
	}
	if h.policy.Threshold <= 0 {
		h.policy.Threshold = 5
	}
	if h.policy.Pause <= 0 {
		h.policy.Pause = circuit.DefaultPause
	}
	if h.policy.MaxPause < h.policy.Pause {
		h.policy.MaxPause = max(circuit.DefaultMaxPause, h.policy.Pause)
	}
	if h.now == nil {
		h.now = time.Now
	}
	return h
}

// subject is a backend or one of its models, as messages name it.
type subject struct{ key, kind, backend string }

// name describes s in a message.
func (s subject) name() string { return fmt.Sprintf("%s %q", s.kind, s.key) }

// subjects returns what a call depends on. Without a model, that is the backend alone.
func subjects(t model.Target) []subject {
	backend := subject{t.Backend, "model backend", t.Backend}
	if t.Model == "" {
		return []subject{backend}
	}
	return []subject{backend, {t.Backend + "/" + t.Model, "model", t.Backend}}
}

// reason reports whether a model may be called, without changing any state.
func (h *health) reason(t model.Target) model.Reason {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	for _, s := range subjects(t) {
		switch c := h.circuits[s.key]; {
		case c == nil:
		case c.openFor(callerOf(t)) && c.Pause(now) > 0:
			return model.Reason{Check: "health", Detail: fmt.Sprintf("the circuit breaker of the %s is open for %s after %d "+
				"consecutive failures: %s", s.name(), c.Pause(now).Round(time.Second), c.Failures(), c.cause)}
		}
	}
	return model.Reason{Check: "health", OK: true, Detail: "the backend is healthy"}
}

// begin returns an error if the backend or the model is spared at the moment.
func (h *health) begin(t model.Target) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, all := h.now(), subjects(t)
	for _, s := range all {
		c := h.circuits[s.key]
		if c == nil {
			continue
		}
		if wait := c.wait(callerOf(t), now, h.policy.Pause); wait > 0 {
			return c.refusal(s, wait)
		}
	}
	for _, s := range all {
		if c := h.circuits[s.key]; c != nil && c.IsOpen() && c.openFor(callerOf(t)) {
			c.trying = now
		}
	}
	return nil
}

func (h *health) unusable(t model.Target) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.circuits) == 0 {
		return false
	}
	now := h.now()
	return slices.ContainsFunc(subjects(t), func(s subject) bool {
		c := h.circuits[s.key]
		return c != nil && c.wait(callerOf(t), now, h.policy.Pause) > 0
	})
}

// answers notes that an answer has begun: what it depends on works.
func (h *health) answers(t model.Target) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range subjects(t) {
		h.works(s.key)
	}
}

// end evaluates the result of a call. A failure counts for what it is about: the model, or the whole backend. Then the backend, or the
// rest of it, has answered.
func (h *health) end(t model.Target, rep model.Report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := subjects(t)
	for _, s := range all {
		if c := h.circuits[s.key]; c != nil {
			c.trying = time.Time{}
		}
	}
	backend, id := all[0].key, all[len(all)-1].key
	if rep.Err == nil {
		h.measure(id, rep.Latency, h.now())
		h.outcomes[backend] = Outcome{At: h.now()}
		h.served(t)
	}
	retryable := fault.CodeOf(rep.Err).Retryable()
	switch scope := model.ScopeOf(rep.Err); {
	case rep.Err == nil:
		h.works(backend)
		h.works(id)
	case rep.Left: // the caller went away, which says nothing about the backend
	case fault.Is(rep.Err, fault.RateLimited): // which is the limiter's matter
		h.works(backend)
		h.limited(t, rep.Err)
	case scope == model.ScopeBackend:
		h.failed(backend, suspectOf(t, rep.Err), rep.Err)
		h.circuits[backend].OpenFor(h.now(), min(fault.Of(rep.Err).RetryAfter, maxRetryAfter))
	case !retryable: // the model responded, if only to reject the request
		h.works(backend)
		h.works(id)
	case scope == model.ScopeModel:
		h.works(backend)
		h.failed(id, callerOf(t), rep.Err)
	default:
		h.works(backend)
	}
}

// works closes a circuit.
func (h *health) works(key string) { delete(h.circuits, key) }

func (h *health) forget(backend string) {
	h.mu.Lock()
	defer h.mu.Unlock()

	delete(h.outcomes, backend)
	delete(h.limits, backend)
	maps.DeleteFunc(h.circuits, func(key string, _ *breaker) bool {
		return key == backend || strings.HasPrefix(key, backend+"/")
	})
}

// failed counts a failure of a backend or a model. by is zero if the failure has nothing to do with who called.
func (h *health) failed(key string, by caller, err error) {
	now, c := h.now(), h.circuits[key]
	if c == nil {
		if len(h.circuits) >= maxSeen {
			clear(h.circuits)
		}
		c = &breaker{}
		h.circuits[key] = c
	}
	c.fail(by, now, h.policy)
	c.cause, c.reason = causeOf(err)

	backend, _, ofModel := strings.Cut(key, "/")
	if !ofModel && c.reach == oneTenant { // a backend has dropped the calls of two buyers
		c.reach = everybody
	}

	openForAll := c.reach == everybody && c.IsOpen()
	lasting := by == caller{} && c.reason != ""
	if openForAll || lasting { // not what one caller's requests can cause
		h.outcomes[backend] = Outcome{At: now, Failure: c.cause}
	}
}

func (h *health) measure(id string, latency time.Duration, now time.Time) {
	s, ok := h.seen[id]
	if !ok && len(h.seen) >= maxSeen {
		clear(h.seen)
	}
	if !ok || now.Sub(s.at) > latencyMemory {
		s.latency = latency
	} else {
		s.latency += (latency - s.latency) / 4
	}
	h.seen[id] = seen{latency: s.latency, at: now}
}

// latency returns a model's recent average latency.
func (h *health) latency(id string) (time.Duration, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, ok := h.seen[id]
	if !ok || h.now().Sub(s.at) > latencyMemory {
		return 0, false
	}
	return s.latency, true
}

// open returns how many circuits of a backend and its models are open for everybody.
func (h *health) open(backend string) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, c := range h.circuits {
		ofBackend := key == backend || strings.HasPrefix(key, backend+"/")
		if ofBackend && c.IsOpen() && c.reach == everybody {
			n++
		}
	}
	return n
}

// maxTrial is how long a trial call keeps others waiting. An answer in one piece can take minutes; what fails does so sooner.
const maxTrial = 10 * time.Second

// breaker spares a backend or a model that fails. While closed, it lets all calls through; after some failures in a row it is open for
// some time. Then it lets one trial call through, whose result closes or reopens it.
//
// The circuit is open only for those who have seen the failures, because their requests may be what the model fails at: for a sold run,
// its user, its buyer or the tenant, whichever is the smallest that has all of them. A failure of another tenant opens it for all.
type breaker struct {
	circuit.Circuit
	trying time.Time // start of the current trial call; zero if there is none
	last   caller    // who has seen the last failure
	reach  reach     // who else, seen from last, has seen one

	failedAt      time.Time
	cause, reason string // of the last failure; see causeOf
}

func (c *breaker) openFor(by caller) bool { return c.last.reachTo(by) <= c.reach }

// wait returns how long a caller's calls are refused.
func (c *breaker) wait(by caller, now time.Time, cooldown time.Duration) time.Duration {
	switch {
	case !c.openFor(by) || !c.IsOpen():
		return 0
	case c.Pause(now) > 0:
		return c.Pause(now)
	case !c.trying.IsZero() && now.Sub(c.trying) < maxTrial:
		return cooldown
	}
	return 0
}

// fail counts a failure that a caller has seen. by is zero if it has nothing to do with who called.
func (c *breaker) fail(by caller, now time.Time, p circuit.Policy) {
	switch {
	case by.tenantID == "":
		c.reach = everybody
	case c.Failures() > 0:
		c.reach = max(c.reach, c.last.reachTo(by))
	}

	c.last = by
	c.failedAt = now
	c.Fail(now, p)
}
