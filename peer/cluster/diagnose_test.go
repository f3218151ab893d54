package cluster_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/cluster"
)

// reported returns the status of a member that follows leader, and whose named dependencies fail.
func reported(name, leader string, unmet ...string) cluster.Status {
	st := cluster.Status{StackID: name, Leader: leader, Ready: true, Unmet: map[string]string{}}
	for _, dependency := range unmet {
		st.Unmet[dependency] = "It fails."
	}
	return st
}

// TestDiagnose checks the warnings for partitions, and that none gives harmful advice.
func TestDiagnose(t *testing.T) {
	t.Parallel()
	relaying := reported("a", "a")
	relaying.Followers = map[string]string{"c": "It has no seal key."}

	for name, c := range map[string]struct {
		answers []cluster.Status
		want    []string
	}{
		"healthy": {[]cluster.Status{reported("a", "a"), reported("b", "a"), reported("c", "a")}, nil},
		"the leader's port is blocked": {
			[]cluster.Status{reported("a", "a"), reported("b", "a", "session"), reported("c", "a", "session")},
			[]string{"b is not ready. It can't register with the leader a", "c is not ready. It can't register"},
		},
		"the same, at a follower": {
			[]cluster.Status{reported("b", "a", "session"), reported("c", "a", "session")},
			[]string{"can't reach the leader a, which c follows", "b is not ready", "c is not ready"},
		},
		"cut off from the leader": {
			[]cluster.Status{reported("b", ""), reported("c", "a")},
			[]string{"can't reach the leader a, which c follows", "b is not ready. It can't reach the leader a"},
		},
		"cut off from a follower": {
			[]cluster.Status{reported("b", "a"), relaying},
			[]string{"c is not ready. It has no seal key", "can't reach c at c:1"},
		},
		"a frozen member": {
			[]cluster.Status{reported("a", "a"), reported("b", "a")},
			[]string{"c is not ready. It doesn't respond", "1 of 3 voters down"},
		},
		"an election": {
			[]cluster.Status{reported("b", ""), reported("c", "")},
			[]string{"a is not ready", "b is not ready", "c is not ready", "although a majority of voters responds"},
		},
		"no quorum": {
			[]cluster.Status{reported("b", "")},
			[]string{"a is not ready", "b is not ready", "c is not ready", "cluster recover"},
		},
	} {
		got := cluster.Diagnose(c.answers...).Warnings

		matches := len(got) == len(c.want)
		for i := 0; matches && i < len(got); i++ {
			matches = strings.Contains(got[i], c.want[i])
		}
		if !matches {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
