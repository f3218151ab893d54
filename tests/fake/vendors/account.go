package vendors

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Limits are an account's limits for one model. A field that is 0 sets no limit.
type Limits struct {
	RequestsPerMinute, RequestsPerDay int64
	// TokensPerMinute and TokensPerDay limit the tokens that the service counts, which at some is only
	// the input.
	TokensPerMinute, TokensPerDay int64
	OutputTokensPerMinute         int64
}

// account enforces the limits of a server. Its maps are by model.
type account struct {
	metering

	mu      sync.Mutex
	entry   bool // models without limits of their own have those of an entry-level account
	buckets map[string][]*bucket
	others  map[string]int64 // tokens that Use has announced
	refused int
}

func newAccount(service string) *account {
	return &account{metering: meteringOf(service), buckets: map[string][]*bucket{}, others: map[string]int64{}}
}

// Hosted reports whether the service is sold by a vendor, and not run by its users.
func (s Service) Hosted() bool {
	_, hosted := meterings()[s.Name]
	return hosted
}

// EntryLimits returns the limits of an entry-level account for a model.
func (s Service) EntryLimits(model string) Limits { return meteringOf(s.Name).entryLimits(model) }

// LimitAsEntryAccount gives all models the limits of an unused entry-level account. A new server has
// no limits.
func (s *Server) LimitAsEntryAccount() {
	a := s.account
	a.mu.Lock()
	defer a.mu.Unlock()

	a.entry = true
	clear(a.buckets)
}

// SetLimits replaces the limits of a model by unused ones. The service's rules decide what counts
// against them.
func (s *Server) SetLimits(model string, l Limits) {
	a := s.account
	a.mu.Lock()
	defer a.mu.Unlock()

	a.buckets[model] = a.newBuckets(l)
}

// Use has another client of the account use tokens of a model. It does so just before the next call
// arrives, so what that call finds doesn't depend on the speed of a test. No limit is overdrawn.
func (s *Server) Use(model string, tokens int64) {
	a := s.account
	a.mu.Lock()
	defer a.mu.Unlock()

	a.others[model] += tokens
}

// Refusals returns how many calls the account's limits have refused.
func (s *Server) Refusals() int {
	a := s.account
	a.mu.Lock()
	defer a.mu.Unlock()

	return a.refused
}

func (a *account) newBuckets(l Limits) []*bucket {
	window := cmp.Or(a.requestWindow, time.Minute)
	windows := int64(time.Minute / window)

	all := []*bucket{
		{unit: requestUnit, limit: l.RequestsPerDay, period: day},
		{unit: tokenUnit, limit: l.TokensPerDay, period: day},
		{unit: requestUnit, limit: (l.RequestsPerMinute + windows - 1) / windows, period: window},
		{unit: tokenUnit, limit: l.TokensPerMinute, period: time.Minute},
		{unit: outputUnit, limit: l.OutputTokensPerMinute, period: time.Minute},
	}
	for _, b := range all {
		b.fixed = a.fixedWindows
	}
	return slices.DeleteFunc(all, func(b *bucket) bool { return b.limit == 0 })
}

// arrival is what a service knows of a call before the model works on it.
type arrival struct {
	model        Model
	input, bound int64
}

// denial is a call that a limit has no room for.
type denial struct {
	*bucket
	model Model
	asked int64
}

// oversized reports whether the call exceeds the whole limit, so that waiting doesn't help.
func (d denial) oversized() bool { return d.asked > d.limit }

// admit charges a call or refuses it, and writes the state of the limits into h. An admitted call
// must be settled when it ends.
func (a *account) admit(h http.Header, call arrival) (settle func(Usage), bad *refusal) {
	a.mu.Lock()
	defer a.mu.Unlock()

	buckets := a.current(call.model.ID)
	reserved := a.reserves(call)

	if d, denied := a.deny(buckets, call.model, reserved); denied {
		bad = a.refusal(h, d)
		a.refused++
	} else {
		charge(buckets, tokenUnit, reserved)
	}
	if bad == nil || a.countsRefusals {
		exhaust(buckets, requestUnit, 1)
	}
	if a.headers != nil {
		for _, b := range buckets {
			a.headers(h, b)
		}
	}
	if bad != nil {
		return nil, bad
	}

	return func(u Usage) {
		a.mu.Lock()
		defer a.mu.Unlock()

		advance(buckets)
		charge(buckets, tokenUnit, a.settles(call.model, reserved, u)-reserved)
		charge(buckets, outputUnit, u.Output)
	}, nil
}

// current returns the buckets of a model as a call finds them now.
func (a *account) current(model string) []*bucket {
	buckets, ok := a.buckets[model]
	if !ok && a.entry {
		buckets = a.newBuckets(a.entryLimits(model))
		a.buckets[model] = buckets
	}

	advance(buckets)
	exhaust(buckets, tokenUnit, a.others[model])
	delete(a.others, model)
	return buckets
}

// deny returns a limit that the call exceeds by itself, or else the first that has no room for it.
func (a *account) deny(buckets []*bucket, m Model, tokens int64) (first denial, denied bool) {
	for _, b := range buckets {
		d := denial{bucket: b, model: m, asked: 1}
		if b.unit == tokenUnit {
			d.asked = tokens
		}
		if a.overdraws {
			d.asked = min(d.asked, b.limit)
		}

		if d.oversized() {
			return d, true
		}
		if !denied && d.asked > b.remaining() {
			first, denied = d, true
		}
	}
	return first, denied
}

func advance(buckets []*bucket) {
	now := time.Now()
	for _, b := range buckets {
		b.advance(now)
	}
}

// charge adds n to the buckets of a unit, even beyond their limits.
func charge(buckets []*bucket, u unit, n int64) {
	for _, b := range buckets {
		if b.unit == u {
			b.add(float64(n))
		}
	}
}

// exhaust is like charge, but takes at most what remains.
func exhaust(buckets []*bucket, u unit, n int64) {
	for _, b := range buckets {
		if b.unit == u {
			b.add(float64(min(n, b.remaining())))
		}
	}
}
