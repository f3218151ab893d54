package federation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// routeTo leads a tenant's runs of an agent to globex, without an offer.
func routeTo(t *testing.T, from *harness.Tenant, agentID string) {
	t.Helper()
	succeed(t, from.Client, "PUT", "/v1/federation/routes/rte_"+agentID,
		harness.JSON(`{"route":{"match":{"agent_id":%q},"targets":[{"organization":"globex"}]}}`, agentID))
}

// largeSeller returns a hub whose seller globex has 520 agents. It grants three agents to the hub's buyer, one of
// which doesn't exist, and all agents to the tenant that is returned too.
func largeSeller(t *testing.T) (h *hub, unlimited *harness.Tenant) {
	h = newHub(t, suite.Binary(t))
	globex := h.addSeller(t, suite.Binary(t), "globex")
	globex.defineMany(t, 0, 520)
	unlimited = harness.NewTenant(t, h.buyer.Root, nil)

	named := globex.grantFor(h.buyer.ID, numbered(1), numbered(519), "agt_missing")
	lacks(t, string(globex.export(t, named).Body), "omitted")
	routeTo(t, h.buyer, "agt_missing")

	h.awaitReport(t, globex, numbered(519))
	mentions(t, h.command(t, "peers get globex"), "agents agt_n0001, agt_n0519 tools tool.echo")
	mentions(t, printed(t, h.Nodes[0], h.AdminKey(t), "peers check globex")(), "FAILED", "does not host the agent agt_missing")

	warned := string(globex.export(t, named, globex.grantFor(unlimited.ID)).Body)
	mentions(t, warned, "omitted from the report to hub for "+unlimited.ID)

	routeTo(t, unlimited, numbered(518))
	eventuallySays(t, "all agents", func() string { return outputAt(t, h.Cluster, unlimited.Key, "peers get globex") })
	await(t, unlimited.Client, unlimited.Ask(t, numbered(518), "/say hello"), status("completed"))
	return h, unlimited
}

// TestLargeSeller checks that the limit on a list of agents affects only the grant for all agents, and that
// both sides say so.
//
// Requirements: P3.
func TestLargeSeller(t *testing.T) {
	t.Parallel()
	h, unlimited := largeSeller(t)
	globex := h.sellers[0]

	got := h.command(t, "peers get globex")
	mentions(t, got, "agents agt_n0001, agt_n0519 tools")
	lacks(t, got, unlimited.ID)

	got = outputAt(t, h.Cluster, unlimited.Key, "peers get globex")
	mentions(t, got, "agents list omitted for "+unlimited.ID+": more than 500 agents")
	lacks(t, got, numbered(1))

	mentions(t, outputAt(t, h.Cluster, unlimited.Key, "agents list"), numbered(518))
	mentions(t, outputAt(t, h.Cluster, unlimited.Key, "routes explain --output json --agent "+numbered(518)), "omitted its list")
	mentions(t, printed(t, h.Nodes[0], h.AdminKey(t), "peers check globex")(),
		"does not host the agent agt_missing", "its agent was not checked")

	for _, line := range []string{"peerings get hub", "grants get hub/" + unlimited.ID} {
		mentions(t, outputAt(t, globex.Cluster, globex.AdminKey(t), line), "warning: The list of agents is omitted")
	}
	mentions(t, outputAt(t, globex.Cluster, globex.tenant.Key, "peers get globex"), "only the first 500 agents")
}

// TestLargeSeller_IdleCPU checks that 200 grants cost a seller with 480 agents less than three times the CPU
// time of one grant. The sellers run side by side, so that the machine's load affects them alike.
func TestLargeSeller_IdleCPU(t *testing.T) {
	form.RequireLong(t)
	const agents, grants, period = 480, 200, 40 * time.Second

	h := newHub(t, suite.Binary(t))
	for _, name := range []string{"one-all", "many-all", "one-named", "many-named"} {
		s := h.addSeller(t, suite.Binary(t), name, "--timing=standard")
		s.defineMany(t, 0, agents-1) // the tenant has one already

		list := make([]exportedGrant, 1)
		if strings.HasPrefix(name, "many") {
			list = make([]exportedGrant, grants)
		}
		for i := range list {
			list[i] = s.grantFor(fmt.Sprintf("tnt_%03d", i))
			if strings.HasSuffix(name, "named") {
				list[i].Agents = []string{numbered(2 * i), numbered(2*i + 1)}
			}
		}

		s.export(t, list...)
		says(t, h.Cluster, "peers get "+name, numbered(1))
	}

	cpu := func() (all []time.Duration) {
		for _, s := range h.sellers {
			used, err := harness.CPU(s.Nodes[0].Pid())
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, used)
		}
		return all
	}

	before := cpu()
	<-time.After(period)
	after := cpu()

	for i := 0; i < len(h.sellers); i += 2 {
		one, many := after[i]-before[i], after[i+1]-before[i+1]
		t.Logf("%s: %v in %v, against %v with one grant: %.2f times",
			h.sellers[i+1].Organization, many, period, one, many.Seconds()/one.Seconds())
		if many >= 3*one {
			t.Errorf("%s: got %v of CPU time, want less than three times %v", h.sellers[i+1].Organization, many, one)
		}
	}
}
