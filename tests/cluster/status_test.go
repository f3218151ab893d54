package cluster_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// exitNoLeader is the exit code of `cluster status` and `admin status` while there is no leader.
const exitNoLeader = 7

// statusOutput returns what `agentos GROUP status` prints while the cluster has a leader.
func statusOutput(t *testing.T, group string, flags ...string) string {
	t.Helper()
	argv := append([]string{suite.Binary(t), group, "status"}, flags...)

	return statusWithLeader(t, func() harness.Outcome { return harness.Command(t, bound, t.TempDir(), nil, argv...) })
}

// statusWithLeader repeats a status command while it finds no leader, and then requires its success.
// With the fast timing, a leader steps down after 300 ms without a quorum, so a busy machine can cause
// an election at any time. Writes wait for its end, but the status doesn't.
func statusWithLeader(t *testing.T, run func() harness.Outcome) string {
	t.Helper()

	var out harness.Outcome
	harness.Poll(bound, 100*time.Millisecond, func() bool {
		out = run()
		return out.Code != exitNoLeader
	})
	if out.Code != 0 {
		t.Fatalf("status: got exit code %d, want 0\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}

	return out.Stdout
}
