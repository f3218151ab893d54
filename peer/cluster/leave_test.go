package cluster_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage/replica"
)

// TestHasQuorumWithout checks that a member may only be removed while the remaining ones have a quorum, because from then on nobody
// communicates with it.
func TestHasQuorumWithout(t *testing.T) {
	t.Parallel()
	voter := func(id string) replica.Server { return replica.Server{ID: id, Voter: true} }
	nonvoter := func(id string) replica.Server { return replica.Server{ID: id} }
	three := []replica.Server{voter("a"), voter("b"), voter("c")}
	for _, c := range []struct {
		name    string
		servers []replica.Server
		leaving string
		answers []string
		want    bool
	}{
		{"one of two", []replica.Server{voter("a"), voter("b")}, "a", []string{"a", "b"}, true},
		{"the living of two", []replica.Server{voter("a"), voter("b")}, "a", []string{"a"}, false},
		{"one of three", three, "a", []string{"a", "b", "c"}, true},
		{"the dead of three", three, "a", []string{"b", "c"}, true},
		{"a living of three, one dead", three, "a", []string{"a", "b"}, false},
		{"a living of five, two dead", []replica.Server{voter("a"), voter("b"), voter("c"), voter("d"), voter("e")}, "a", []string{"a", "b", "c"}, false},
		{"without a vote", append([]replica.Server{nonvoter("d")}, three...), "d", []string{"a", "b"}, true},
		{"nobody of three, two dead", three, "", []string{"a"}, false},
		{"nobody of three, one dead", three, "", []string{"a", "b"}, true},
		{"the only voter", []replica.Server{voter("a"), nonvoter("b")}, "a", []string{"a", "b"}, false},
	} {
		responds := func(id string) bool { return slices.Contains(c.answers, id) }
		if got := cluster.HasQuorumWithout(c.servers, c.leaving, responds); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// Beside a full voter, a removal must be refused even if the leaving voter is an entry behind.
func TestRemoval_DiskSpace(t *testing.T) {
	t.Parallel()
	type status = cluster.Status
	for name, c := range map[string]struct {
		stays, leaves status
		want          bool
	}{
		"all have space":                 {status{Applied: 9}, status{Applied: 8}, true},
		"the other is full":              {status{Applied: 9, DiskFull: true}, status{Applied: 9}, false},
		"the other is full, this behind": {status{Applied: 9, DiskFull: true}, status{Applied: 8}, false},
		"the other is behind":            {status{Applied: 8}, status{Applied: 9}, false},
		"both are full":                  {status{Applied: 9, DiskFull: true}, status{Applied: 9, DiskFull: true}, true},
	} {
		c.stays.ServerID, c.leaves.ServerID = "b", "c"
		if got := cluster.CanSpare(9, status{ServerID: "a", Applied: 9}, c.stays, c.leaves); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
