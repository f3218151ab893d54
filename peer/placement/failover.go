package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// Values of Route.OnFailure, which says what happens when a target accepts runs and fails them.
const (
	OnFailureNone    = "none"
	OnFailureAvoid   = "avoid"
	OnFailureReplace = "replace"
)

// Values of Route.Sticky, which says which runs stay with one target.
const (
	StickyPrincipal = "principal"
	StickySession   = "session"
	StickyUser      = "user"
)

const minSlowAfterMS = 100

// Avoids reports whether the route ranks a failing target after the others.
func (r *Route) Avoids() bool {
	return r.OnFailure == OnFailureAvoid || r.OnFailure == OnFailureReplace
}

// obeysCircuits reports whether Avoids has an effect. With one target, there is no other to prefer.
func (r *Route) obeysCircuits() bool {
	hasChoice := r.OnFailure == OnFailureAvoid && len(r.Targets) > 1
	return hasChoice || r.OnFailure == OnFailureReplace
}

// splits reports whether the route draws a run without a key by its id, and keeps conversations at
// their executors.
func (r *Route) splits() bool { return r.Sticky == StickySession || r.Sticky == StickyUser }

// slowAfter returns after how long a run counts as a failure of its target; 0 means never.
func (r *Route) slowAfter() time.Duration {
	if r.SlowAfterMS == nil {
		return 0
	}
	return time.Duration(*r.SlowAfterMS) * time.Millisecond
}

// ValidOnFailure returns an error unless value is one of Route.OnFailure, or "".
func ValidOnFailure(field, value string) error {
	if !slices.Contains([]string{"", OnFailureNone, OnFailureAvoid, OnFailureReplace}, value) {
		return fault.Invalid(field, `on_failure must be "none", "avoid" or "replace".`)
	}
	return nil
}

// validateFailover checks the values of the options in this file, each by itself.
func (r *Route) validateFailover() error {
	if !slices.Contains([]string{"", StickyPrincipal, StickySession, StickyUser}, r.Sticky) {
		return fault.Invalid("route.sticky", `sticky must be "principal", "session" or "user".`)
	}

	if ms := r.SlowAfterMS; ms != nil && *ms != 0 {
		if *ms < minSlowAfterMS || *ms > agent.MaxTimeoutMS {
			return fault.Invalid("route.slow_after_ms",
				"slow_after_ms must be between %d and %d, or 0 for no limit.", minSlowAfterMS, agent.MaxTimeoutMS)
		}
	}

	return ValidOnFailure("route.on_failure", r.OnFailure)
}

// keepFailover gives a route the options of the stored one that it omits, so that a client that
// doesn't know them can't drop them. It then checks that they fit together.
func keepFailover(route, old *Route) error {
	route.OnFailure = cmp.Or(route.OnFailure, old.OnFailure)
	route.Sticky = cmp.Or(route.Sticky, old.Sticky)

	if route.Avoids() {
		route.Sticky = cmp.Or(route.Sticky, StickySession) // or avoiding would move conversations back and forth
		route.SlowAfterMS = cmp.Or(route.SlowAfterMS, old.SlowAfterMS)
	} else if route.slowAfter() > 0 {
		return fault.Invalid("route.slow_after_ms",
			`on_failure (--on-failure) must be "avoid" or "replace" when slow_after_ms is set.`)
	}

	if route.OnFailure == OnFailureReplace {
		return route.requireRepeatable("on_failure", OnFailureAvoid)
	}
	return nil
}
