package federation_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bazaar is globex, which sells to acme and initech.
type bazaar struct {
	globex *harness.Cluster
	seller *harness.Tenant
	buyers []customer
}

type customer struct {
	*harness.Tenant
	name    string
	cluster *harness.Cluster
}

func newBazaar(t *testing.T) *bazaar {
	t.Helper()
	b := &bazaar{globex: harness.NewOrganization(t, suite.Binary(t), &starter, "globex")}
	b.globex.AddNode(t, "stk_globex_1", "--tool-networks=127.0.0.1")
	b.seller = harness.NewTenant(t, b.globex.Admin(t, 0), nil)
	for _, name := range []string{"acme", "initech"} {
		c := harness.NewOrganization(t, suite.Binary(t), &starter, name)
		c.AddNode(t, "stk_"+name+"_1")
		invite(t, c.Admin(t, 0), b.globex.Admin(t, 0))
		b.buyers = append(b.buyers, customer{harness.NewTenant(t, c.Admin(t, 0), nil), name, c})
	}
	return b
}

// offer offers an agent to a buyer.
func (b *bazaar) offer(t *testing.T, succeeds bool, to customer, agentID string, flags ...string) string {
	t.Helper()
	args := []string{"offers", "put", agentID, "--tenant", b.seller.ID, "--to", to.name + "/" + to.ID}
	return commandAs(t, b.globex, b.globex.AdminKey(t), succeeds, slices.Concat(args, flags)...)
}

// sell offers an agent to both buyers, who accept it.
func (b *bazaar) sell(t *testing.T, agentID string, flags ...string) {
	t.Helper()
	for _, to := range b.buyers {
		b.offer(t, true, to, agentID, flags...)
		explain := harness.JSON(`{"run_request":{"agent_id":%q}}`, agentID)
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			return to.Do(t, "GET", "/v1/federation/catalog/globex/"+agentID, nil).Status == 200
		}) {
			t.Fatalf("%s never sees %s", to.name, agentID)
		}
		commandAs(t, to.cluster, to.Key, true, "offers", "use", "globex/"+agentID, "--no-redact")
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			return to.Do(t, "POST", "/v1/federation/routes:explain", explain).At("decision.target") != nil
		}) {
			t.Fatalf("%s has no route to %s", to.name, agentID)
		}
	}
}

// crash kills an organisation's node, and starts it again.
func crash(t *testing.T, c *harness.Cluster, tenant *harness.Tenant) {
	t.Helper()
	c.Nodes[0].Kill(t)
	c.Nodes[0].Launch(t)
	c.Nodes[0].AwaitReady(t)
	tenant.Close()
	tenant.Root.Close()
}

const asAnn = `"context":{"user_id":"ann"}`
