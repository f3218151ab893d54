// Package clock decides whether a member may trust its own clock, by comparing the clock with those of
// the voters. A wrong clock is a fault of that member alone. See DESIGN.md in package cluster.
package clock

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Limit is the largest difference between two clocks that agree. A reading is uncertain by half of
// its request's time, which is far less.
const Limit = 10 * time.Second

// State says how a member's clock relates to the majority's.
type State int

const (
	// Unchecked means that the node has started or its clock has stepped, and the voters are being asked.
	Unchecked State = iota
	// Agreed means that a majority of the voters agrees with the clock.
	Agreed
	// Undecided means that no majority is known to agree on any time.
	Undecided
	// Doubted means that the clock has stepped away from the majority's, and no voter has answered
	// since. The machine may only have been suspended, so the member is not blamed, but does no work.
	Doubted
	// Wrong means that a majority of the voters agrees on another time.
	Wrong
)

// Verdict is the result of comparing a member's clock with those of the voters.
type Verdict struct {
	State State
	// Ahead is how far a Wrong or Doubted clock is ahead of the majority's.
	Ahead time.Duration
}

// Contradicted reports whether the member must neither lead nor work on runs.
func (v Verdict) Contradicted() bool { return v.State == Wrong || v.State == Doubted }

// Err returns why the member must not serve, or nil.
func (v Verdict) Err() error {
	if v.State != Wrong {
		return nil
	}
	return fault.New(fault.Unavailable, "This node has a wrong clock: %s the cluster's. Use another node until the clock is set.",
		Describe(v.Ahead)).With("service", "clock").After(time.Second)
}

// Agree reports whether two clocks with that difference agree.
func Agree(difference time.Duration) bool { return difference.Abs() <= Limit }

// Describe returns the words that compare a clock with another one, such as "2 h ahead of".
func Describe(ahead time.Duration) string {
	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}

	switch d := ahead.Abs(); {
	case d >= 3*day:
		return fmt.Sprintf("%d days %s", d.Round(day)/day, direction)
	case d >= 90*time.Minute:
		return fmt.Sprintf("%.3g h %s", d.Round(time.Hour/10).Hours(), direction)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d min %s", d.Round(time.Minute)/time.Minute, direction)
	default:
		return fmt.Sprintf("%d s %s", d.Round(time.Second)/time.Second, direction)
	}
}

const day = 24 * time.Hour

// witness is a voter's clock as this member knows it.
type witness struct {
	// ahead is how far the voter's clock is ahead of this member's now.
	ahead time.Duration
	// fresh says that this member's clock has not stepped since the reading. An older reading alone
	// proves no fault: the resumption of a suspended machine looks like a step too.
	fresh bool
}

// judge returns the verdict of the witnesses, who are some of that many voters.
func judge(witnesses []witness, voters int) Verdict {
	quorum := voters/2 + 1

	disagrees := func(w witness) bool { return !Agree(w.ahead) }
	if len(slices.DeleteFunc(slices.Clone(witnesses), disagrees)) >= quorum {
		return Verdict{State: Agreed}
	}

	// All pairs of the majority have to agree. Each of its members then has the verdict Agreed, so
	// only a minority can be Wrong.
	verdict := Verdict{State: Undecided}
	for _, earliest := range witnesses {
		outside := func(w witness) bool { return w.ahead < earliest.ahead || w.ahead-earliest.ahead > Limit }
		majority := slices.DeleteFunc(slices.Clone(witnesses), outside)
		if len(majority) < quorum {
			continue
		}

		if i := slices.IndexFunc(majority, func(w witness) bool { return w.fresh && disagrees(w) }); i >= 0 {
			return Verdict{State: Wrong, Ahead: -majority[i].ahead}
		}
		verdict = Verdict{State: Doubted, Ahead: -earliest.ahead}
	}

	return verdict
}
