package cluster_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/cluster"
)

// TestDescription_TwoVoters checks that, with two voters, the warning says how to get a third one.
func TestDescription_TwoVoters(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		third []cluster.MemberDescription
		want  string
	}{
		{"two nodes", nil, "add a third node"},
		{"one drained", []cluster.MemberDescription{{StackID: "stk_c", Role: "nonvoter", Status: "alive", State: "draining"}}, "agentos cluster drain stk_c --undo"},
		{"one joining", []cluster.MemberDescription{{StackID: "stk_c", Role: "joining", Status: "alive", State: "active"}}, "stk_c will become the third voter once it has caught up"},
		{"one without a vote yet", []cluster.MemberDescription{{StackID: "stk_c", Role: "nonvoter", Status: "alive", State: "active"}}, "stk_c will become the third voter once it has caught up"},
		{"one joining and away", []cluster.MemberDescription{{StackID: "stk_c", Role: "joining", Status: "dead", State: "active"}}, "once it is reachable"},
		{"one drained, one joining", []cluster.MemberDescription{
			{StackID: "stk_c", Role: "nonvoter", Status: "alive", State: "draining"}, {StackID: "stk_d", Role: "joining", Status: "alive", State: "active"},
		}, "stk_d will become the third"},
	} {
		leader := "stk_a"
		d := &cluster.Description{Leader: &leader, CanSign: true}
		for _, id := range []string{"stk_a", "stk_b"} {
			d.Members = append(d.Members, cluster.MemberDescription{StackID: id, Role: "voter", Status: "alive", State: "active"})
		}
		d.Members = append(d.Members, c.third...)
		d.Warn(2)
		if len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], "two voters can't tolerate a failure") || !strings.Contains(d.Warnings[0], c.want) {
			t.Errorf("%s: %q, want %q", c.name, d.Warnings, c.want)
		}
	}
}

// TestDescription_DeadVoters checks that the warning of lost voters names the command that removes them.
func TestDescription_DeadVoters(t *testing.T) {
	t.Parallel()
	leader := "stk_a"
	d := &cluster.Description{Leader: &leader, CanSign: true, Members: []cluster.MemberDescription{
		{StackID: "stk_a", Role: "voter", Status: "alive", State: "active"}, {StackID: "stk_b", Role: "voter", Status: "alive", State: "active"}, {StackID: "stk_c", Role: "voter", Status: "dead", State: "active"},
	}}
	if d.Warn(3); len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], "'agentos cluster remove NODE --yes-really'") {
		t.Errorf("the warnings are %q", d.Warnings)
	}
}

// TestDescription_MostDiverged checks that the operator isn't told to recover from the odd member.
func TestDescription_MostDiverged(t *testing.T) {
	t.Parallel()
	d := &cluster.Description{CanSign: true, Members: []cluster.MemberDescription{
		{StackID: "stk_a", Role: "voter", Status: "alive"},
		{StackID: "stk_b", Role: "voter", Status: "alive", Diverged: true},
		{StackID: "stk_c", Role: "voter", Status: "alive", Diverged: true},
	}}
	d.Warn(3)
	if len(d.Warnings) != 1 || !strings.Contains(d.Warnings[0], "keep the other members' data directories") {
		t.Errorf("the warnings are %q", d.Warnings)
	}
}
