package route

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// ClusterOutcome is what the members of a cluster have seen of one backend.
type ClusterOutcome struct {
	// Outcome has the latest call and the most important limit.
	Outcome
	// Member has made that call.
	Member string
	// Answered is when a member's last call last succeeded.
	Answered time.Time
	// CutOff are the members that can't reach the backend, in order.
	CutOff []string
	// Circuits are those that are open for one tenant, and whose model has answered nobody since. The newest is first.
	Circuits []ModelOutcome
}

// MergeOutcomes combines the Outcomes of the members, whose stack ids are the keys, by backend.
func MergeOutcomes(members map[string]map[string]Outcome) map[string]ClusterOutcome {
	merged := make(map[string]ClusterOutcome)
	for _, member := range slices.Sorted(maps.Keys(members)) {
		for backend, o := range members[member] {
			c := merged[backend]
			c.add(member, o)
			merged[backend] = c
		}
	}

	for backend, c := range merged {
		c.Circuits = openCircuits(c.Circuits)
		merged[backend] = c
	}
	return merged
}

func (c *ClusterOutcome) add(member string, o Outcome) {
	if o.At.After(c.At) {
		c.At = o.At
		c.Failure = o.Failure
		c.Member = member
	}
	if o.Failure == "" && o.At.After(c.Answered) {
		c.Answered = o.At
	}
	if o.Limit.supersedes(c.Limit) {
		c.Limit = o.Limit
	}

	if o.Unreachable {
		c.CutOff = append(c.CutOff, member)
	}
	c.Circuits = append(c.Circuits, o.Models...)
}

// openCircuits returns the failures that no answer of their model has followed, newest first.
func openCircuits(outcomes []ModelOutcome) (open []ModelOutcome) {
	slices.SortFunc(outcomes, func(a, b ModelOutcome) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Model, b.Model)) })

	answered := make(map[string]bool)
	for _, o := range outcomes {
		if o.Failure == "" {
			answered[o.Model] = true
		} else if !answered[o.Model] {
			open = append(open, o)
		}
	}
	return open
}

// ForgetBefore leaves out the failures before a change of the backend, which may have been their repair.
func (c *ClusterOutcome) ForgetBefore(changed time.Time) {
	if changed.After(c.At) {
		c.Failure = ""
	}
	c.Circuits = slices.DeleteFunc(c.Circuits, func(o ModelOutcome) bool { return changed.After(o.At) })
}

// answerCounts is how long an answer at one member shows that the lack of a connection is another's own.
const answerCounts = time.Minute

// FailsRuns reports whether the last call has failed in a way that runs don't escape by moving to another member.
func (c *ClusterOutcome) FailsRuns() bool {
	onlyThere := slices.Contains(c.CutOff, c.Member) && c.At.Sub(c.Answered) < answerCounts
	return c.Failure != "" && !onlyThere
}
