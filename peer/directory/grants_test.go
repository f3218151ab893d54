package directory_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// grant makes a node report a grant of one agent.
func (s *stub) grant(agentID string) {
	const format = `%s,"grants":[{"tenant_id":"tnt_a","local_tenant_id":"tnt_g","scopes":["runs:create"],"agents":[%q]}]}`
	s.change(func() {
		others, _, _ := strings.Cut(strings.TrimSuffix(s.caps, "}"), `,"grants"`)
		s.caps = fmt.Sprintf(format, others, agentID)
	})
}

func (w *world) grantedAgent() string {
	p, _ := w.peerings.ByID("prg_1")
	return p.Imports[0].Agents[0]
}

// TestDirectory_outdatedGrants checks that a current node corrects the grants although its own report
// hasn't changed, and that a node which is marked as stale can't change them.
func TestDirectory_outdatedGrants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		current, outdated := memberOf("g", "g", "other"), memberOf("other", "g", "other")
		current.grant("agt_new")
		outdated.grant("agt_old") // it hasn't noticed yet that it is cut off
		w := meet(t, current, outdated)

		outdated.markStale()
		pass(2 * time.Minute)
		if got := w.grantedAgent(); got != "agt_new" {
			t.Errorf("got a grant of %s, want agt_new", got)
		}

		outdated.grant("agt_older")
		w.wantLasting("g", "other")
	})
}
