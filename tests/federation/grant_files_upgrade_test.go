package federation_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The grants that Preview 9 has stored can be exported, compared and applied after the upgrade.
//
// Requirements: P11.
func TestGrantFiles_Upgrade(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.NinthRelease)
	s := &salesFiles{market: pairOf(t, suite.Binary(t), released, 1).market(t), dir: t.TempDir()}
	node := s.globex.Nodes[0]

	putAgent(t, s.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	s.seller.Want(t, 201, "PUT", "/v1/agents/agt_shared", harness.JSON(sharingAgent, "agent"))
	for _, line := range []string{
		"offers put agt_shared --to acme/tnt_b --per-run 1 --share-memory",
		"offers put agt_x --per-run 0.02 --budget 5/day --to " + s.id(),
	} {
		commandOf(t, released, s.globex, s.globex.AdminKey(t), true, append(strings.Fields(line), "--tenant", s.seller.ID)...)
	}

	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	s.seller.Close()

	s.job = jobKey(t, s.seller)
	operate(t, node, s.job.Key, 0, "export", s.dir)
	operate(t, node, s.job.Key, 0, "diff", "-f", s.dir, "--exit-code")
	mentions(t, s.run(t, 0, "apply"), "updated grant "+s.id())
}
