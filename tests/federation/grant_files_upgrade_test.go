package federation_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The grants that the previous release has stored can be exported and compared during the upgrade, and
// changed once it is final.
//
// Requirements: P11.
func TestGrantFiles_Upgrade(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.LatestRelease)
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
	mentions(t, operate(t, node, s.seller.Key, 0, "export", t.TempDir()), "grants and their offers are neither exported nor pruned")

	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	s.seller.Close()

	// A member of the previous release would refuse to revoke a key with the new scope.
	refusal := operate(t, node, s.globex.AdminKey(t), 5, "keys", "create", "--principal", "svc_ci", "--tenant", s.seller.ID,
		"--role", "platform_admin", "--scope", "grants:write")
	mentions(t, refusal, "cluster finalize")
	s.job = s.seller.Issue(t, "svc_operator", []string{"platform_admin"}, nil)

	operate(t, node, s.job.Key, 0, "export", s.dir)
	operate(t, node, s.job.Key, 0, "diff", "-f", s.dir, "--exit-code")
	mentions(t, s.run(t, 5, "apply"), "cluster finalize")

	s.globex.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:finalize", nil)
	s.job = jobKey(t, s.seller)
	s.dir = t.TempDir() // finalising changes what omitted settings mean
	operate(t, node, s.job.Key, 0, "export", s.dir)
	operate(t, node, s.job.Key, 0, "diff", "-f", s.dir, "--exit-code")
	mentions(t, s.run(t, 0, "apply"), "updated grant "+s.id())
}
