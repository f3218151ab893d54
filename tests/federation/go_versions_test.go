package federation_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestGoVersions lets Preview 9, which is built with Go 1.26, trade with today's build, and
// then upgrades it. Each has to verify what the other has signed and hashed, although their JSON
// encoders differ.
//
// Requirements: P8.
func TestGoVersions(t *testing.T) {
	form.RequireLong(t)

	// untidy has what encoders escape in different ways.
	const untidy = "<b>R&D</b> \u2028\u2029 \x7f \b\f \ufffd é 😀 1.0E+2 \\ud800"

	oldest, newest := harness.ReleasedBinary(t, harness.NinthRelease), suite.Binary(t)
	m := pairOf(t, oldest, newest, 1).market(t)
	s := &settlement{market: m, dir: t.TempDir(), month: thisMonth(), expect: m.fingerprints(t)}
	m.offerPriced(t, "--per-run", "0.25")

	sides := map[*harness.Cluster]*harness.Tenant{m.acme: m.buyer, m.globex: m.seller}
	for round := range 2 {
		for c, tenant := range sides { // the audit log records names that aren't UTF-8 too
			tenant.Do(t, "DELETE", "/v1/memory/kv/%FF%3C%E2%80%A8", nil)
			tenant.Do(t, "POST", "/v1/admin/tenants/%FF%3C%E2%80%A8", nil)
			c.Admin(t, 0).Want(t, 200, "PATCH", "/v1/admin/tenants/"+tenant.ID,
				`{"tenant_update":{"name":"<R&D> é \ud800"}}`)
		}
		s.runs = append(s.runs, m.order(t, "completed", untidy))
		m.agreed(t, s.runs...)

		for c := range sides {
			n := c.Nodes[0]
			n.Stop(t)
			n.Binary = newest
			n.Launch(t)
			n.AwaitReady(t)
		}

		for c, tenant := range sides {
			s.verifyWithBoth(t, fmt.Sprint(c.Organization, round), c, tenant, oldest, newest)
		}
	}
}

// verifyWithBoth saves the receipts and the statement of one side, and has each binary verify these
// files and that side's audit logs.
func (s *settlement) verifyWithBoth(t *testing.T, name string, c *harness.Cluster, tenant *harness.Tenant, binaries ...string) {
	t.Helper()
	own := c.Nodes[0].Binary
	partner := map[string]string{"acme": "globex", "globex": "acme"}[c.Organization]

	commandOf(t, own, c, c.AdminKey(t), true, "peerings", "statement", partner, "--month", s.month, "--export", s.path(name))
	want := map[string]string{name: fmt.Sprintf("for %d run", len(s.runs))}
	for _, runID := range s.runs {
		file := name + runID + ".json"
		commandOf(t, own, c, tenant.Key, true, "receipts", "get", runID, "--content", "--out", s.path(file))
		want[file] = "input and output as signed"
	}

	for _, binary := range binaries {
		commandOf(t, binary, c, c.AdminKey(t), true, "audit", "verify")

		for file, text := range want {
			verify := append([]string{"receipts", "verify", s.path(file)}, s.expect...)
			mentions(t, commandOf(t, binary, c, tenant.Key, true, verify...), text)
		}
	}
}
