// Package outputlimit chooses smaller output limits for model calls. Some providers count a call's
// output limit against the account's tokens per minute on arrival, so a large one makes them refuse
// even a greeting.
package outputlimit

import (
	"cmp"

	"github.com/nexixai/agentos/model/ratelimit"
)

// ReasonDiscarded is details.reason in the error for an answer that has reached a reduced limit.
const ReasonDiscarded = "answer_discarded"

const (
	// Modest is an output limit that few answers reach, and that most accounts take many times a minute.
	Modest = 8192
	// least is the smallest limit that is worth an attempt.
	least = 256
	// growth is the factor between the limits of two attempts.
	growth = 4
)

// Reduction is what refusals have shown about the output limits that a model takes. The zero value
// reduces nothing.
type Reduction struct {
	first     int64 // the limit of a first attempt
	account   int64 // the account's whole limit on tokens, or 0 if it is unknown
	oversized bool  // a call has exceeded the whole limit
}

// After returns the reduction after l has refused a call with this input and output limit.
func (r Reduction) After(l ratelimit.Limit, input, limit int64) Reduction {
	r.first = cmp.Or(r.first, Modest)
	r.oversized = r.oversized || l.Oversized

	switch {
	case l.Daily && r.account > 0: // the limit per minute is the lower one
	case l.Tokens > 0:
		r.account = l.Tokens
		r.first = min(Modest, l.Tokens/growth)
	case l.Oversized && limit > input:
		r.first = min(r.first, limit/growth)
	}

	r.first = max(r.first, least)
	return r
}

// Limit returns the limit to try instead of full, after so many answers were discarded. It is 0 if
// no limit is small enough to be worth the risk of another one.
func (r Reduction) Limit(input, full int64, discarded int) int64 {
	largest := r.Largest(input)
	fits := !r.oversized || full <= max(largest, r.first)
	if full <= Modest && fits {
		return 0
	}

	most := min(full, cmp.Or(largest, full)) / 2
	limit := min(r.first, full/growth)
	if room := r.room(input); discarded == 0 && room >= least {
		limit = min(limit, room)
	}

	for range discarded {
		if limit >= most {
			return 0
		}
		limit *= growth
	}

	tryLargest := limit > most && 0 < largest && largest < full
	if limit < least || tryLargest {
		return 0
	}
	return min(limit, most)
}

// Largest returns the largest limit that the account takes, or 0 if it isn't known to have one. A
// long input takes away at most half: not all providers add the two, and a run can trim its input.
func (r Reduction) Largest(input int64) int64 {
	if !r.oversized {
		return 0
	}
	return max(r.room(input), r.account/2)
}

// room returns what the input leaves of the account's limit, less a margin for the provider's own count.
func (r Reduction) room(input int64) int64 { return r.account - r.account/16 - input }
