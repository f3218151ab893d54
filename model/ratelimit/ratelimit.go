// Package ratelimit describes the limit of a provider's account that has refused a model call. The
// transport attaches the description to its error, and the gateway reads it.
package ratelimit

import (
	"errors"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Unit is what a limit counts. It is empty if the refusal doesn't say.
type Unit string

// The units.
const (
	Requests Unit = "requests"
	Tokens   Unit = "tokens"
	// Capacity is the unit of a server that says it is overloaded.
	Capacity Unit = "capacity"
	// Credit is the unit of a server that says the account is empty. Some throttle with that error.
	Credit Unit = "credit"
)

// Limit is what a refusal says about the limit that was hit.
type Limit struct {
	Unit Unit
	// Daily says that the limit's period is a day.
	Daily bool
	// Tokens is the whole limit on tokens, or 0 if it is unknown.
	Tokens int64
	// Used is the part of Tokens that other calls have taken, or 0 if it is unknown.
	Used int64
	// InputOnly says that the limit doesn't count a call's output limit.
	InputOnly bool
	// Oversized says that the call exceeds the whole limit, so that waiting doesn't help.
	Oversized bool
	// MayFit says that the call may be within Tokens even if the node counts more.
	MayFit bool
	// Shared says that the calls in progress share the capacity, and all fail if it is exceeded.
	Shared bool
	// Wait is how long the server asks to wait, or 0 if it doesn't say.
	Wait time.Duration
}

// MaxTokens is more than any limit allows. Counts are capped at it, so that sums don't overflow.
const MaxTokens = 1 << 50

// Size is what a call may count against a limit on tokens when it arrives.
type Size struct {
	// Input is the estimated number of input tokens, and Output the output limit that is sent, or 0.
	Input, Output int64
}

// Total returns the sum of input and output.
func (s Size) Total() int64 { return min(s.Input, MaxTokens) + min(s.Output, MaxTokens) }

// Count returns how many tokens the limit counts for a call.
func (l Limit) Count(s Size) int64 {
	if l.InputOnly {
		s.Output = 0
	}

	return s.Total()
}

// Refusal returns the error for a call that has to wait because of the limit.
func (l Limit) Refusal(backend string, wait time.Duration) error {
	err := fault.New(fault.RateLimited, "The model backend %q has reached its %s; retry later or use another model.", backend, l)

	return Wrap(err.With("service", backend).After(max(wait, time.Second)), l)
}

// String returns a fixed phrase for the limit. It has no text of the server, so every tenant may read it.
func (l Limit) String() string {
	switch {
	case l.Daily && l.Unit != "":
		return "daily limit on " + string(l.Unit)
	case l.Daily:
		return "daily limit"
	case l.Unit == Requests, l.Unit == Tokens:
		return "rate limit on " + string(l.Unit)
	case l.Unit == Capacity:
		return "capacity limit"
	}

	return "rate limit"
}

// MayCountTokens reports whether the size of a call may be why it was refused.
func (l Limit) MayCountTokens() bool { return l.Unit == Tokens || l.Unit == "" }

type refusal struct {
	error
	limit Limit
}

func (r *refusal) Unwrap() error { return r.error }

// Wrap attaches a limit to err, which must not be nil. It hides a limit that err already has.
func Wrap(err error, l Limit) error { return &refusal{err, l} }

// Of returns the limit that is attached to err, if there is one.
func Of(err error) (Limit, bool) {
	var r *refusal
	if !errors.As(err, &r) {
		return Limit{}, false
	}

	return r.limit, true
}
