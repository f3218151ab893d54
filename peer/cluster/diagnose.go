package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/peer/registry"
)

// A diagnosis combines what the members report. The node that is asked may be the one that is cut
// off, so its own view counts no more than another's.
type diagnosis struct {
	self   string
	states states
}

// leader returns the stack id of the latest leader that any responding member follows, or "".
func (s states) leader() string {
	var latest Status
	for _, st := range s {
		if st.Leader != "" && !st.Diverged && st.Term >= latest.Term {
			latest = *st
		}
	}
	return StackOf(latest.Leader)
}

// applied returns the highest index that a responding member has applied.
func (s states) applied() (index uint64) {
	for _, st := range s {
		if !st.Diverged {
			index = max(index, st.Applied)
		}
	}
	return index
}

// viaLeader returns what the leader has last heard from a member that keeps up with it.
func (s states) viaLeader(stackID string) (problem string, reached bool) {
	if leader := s[s.leader()]; leader != nil {
		problem, reached = leader.Followers[stackID]
	}
	return problem, reached
}

// isUp reports whether a member responds, or is in contact with one that does.
func (s states) isUp(stackID string) bool {
	_, reached := s.viaLeader(stackID)
	return s[stackID] != nil || reached || stackID == s.leader()
}

// unregistered is the problem of a member that hears the leader, but whose writes don't arrive.
const unregistered = "It can't register with the leader %s, so it executes no runs; " +
	"check that it can connect to the leader's cluster port."

// problem says why a member that responds can't serve, or returns "". leader is the cluster's.
func (st *Status) problem(leader string) string {
	var causes []string
	switch {
	case st.Diverged:
		return "Its data differs from the cluster's."
	case st.Leader == "" && leader != "":
		causes = append(causes, fmt.Sprintf("It can't reach the leader %s.", leader))
	case st.Leader == "":
		causes = append(causes, "It has no leader.")
	case st.DiskFull:
		causes = append(causes, "Its disk is nearly full.")
	case st.Unmet["session"] != "" && st.StackID != leader:
		causes = append(causes, fmt.Sprintf(unregistered, leader))
	case st.Unmet["store"] != "":
		causes = append(causes, "It has not caught up with the leader.")
	case st.Unmet["session"] != "":
		causes = append(causes, st.Unmet["session"])
	}

	if cause := st.Unmet["node"]; cause != "" {
		causes = append(causes, cause)
	}

	// In a warning, "this node" is the one that is asked.
	return strings.ReplaceAll(strings.Join(causes, " "), "This node", "It")
}

// problem says why an undrained member can't serve, or returns "".
func (g *diagnosis) problem(m *MemberDescription) string {
	st, leader := g.states[m.StackID], g.states.leader()
	relayed, _ := g.states.viaLeader(m.StackID)

	switch {
	case m.State == string(registry.Draining):
		return ""
	case st == nil && g.states.isUp(m.StackID):
		return relayed
	case st == nil && m.Status == "left":
		return "It has been stopped."
	case st == nil:
		return fmt.Sprintf("It doesn't respond at %s: it is down, frozen, or cut off from this node.", m.ClusterAddr)
	}

	return st.problem(leader)
}

// apply adds the members' lag and problems to d, with a warning for each problem and broken path.
func (g *diagnosis) apply(d *Description) {
	leader, applied := g.states.leader(), g.states.applied()
	if d.Leader == nil {
		d.ReportedLeader = leader
	}

	cutOff := d.Leader == nil || g.states[leader] == nil
	if leader != "" && leader != g.self && cutOff && !g.states[g.self].Diverged {
		d.Warnings = append(d.Warnings, g.unreachableLeader(leader))
	}

	for i := range d.Members {
		m := &d.Members[i]
		st := g.states[m.StackID]
		if st != nil && st.Applied < applied {
			m.Lag = applied - st.Applied
		}

		m.Problem = g.problem(m)
		if m.Problem != "" && !m.Diverged { // storeWarnings reports a divergence
			d.Warnings = append(d.Warnings, fmt.Sprintf("Member %s is not ready. %s", m.StackID, m.Problem))
		}

		if _, reached := g.states.viaLeader(m.StackID); reached && st == nil {
			d.Warnings = append(d.Warnings, fmt.Sprintf("This node can't reach %s at %s, although the leader "+
				"has just replicated to it; check that member and the network between them.", m.StackID, m.ClusterAddr))
		}
	}
}

// unreachableLeader returns the warning that this node has no working path to the leader.
func (g *diagnosis) unreachableLeader(leader string) string {
	var followers []string
	for _, name := range slices.Sorted(maps.Keys(g.states)) {
		if name != g.self && name != leader && StackOf(g.states[name].Leader) == leader {
			followers = append(followers, name)
		}
	}

	text := "This node can't reach the leader " + leader
	switch len(followers) {
	case 0:
	case 1:
		text += ", which " + followers[0] + " follows"
	default:
		text += ", which " + strings.Join(followers, " and ") + " follow"
	}
	return text + ". Check the leader, and the network between them in both directions."
}
