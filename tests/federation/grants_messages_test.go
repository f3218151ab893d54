package federation_test

import "testing"

// A change of a grant says which agents it allows, and which offers it ends. The buyer sees the granted
// agents, although the grant of an offer doesn't disclose the seller's list.
func TestGrants_Messages(t *testing.T) {
	t.Parallel()
	m := pairOf(t, suite.Binary(t), suite.Binary(t), 1).market(t)
	m.offerPriced(t, "--per-run", "0.25")
	eventuallySays(t, "agents "+pricedAgent, func() string { return squeezed(runCLI(t, m.buyer, "peers", "get", "globex")) })

	put := func(grant string, flags ...string) string {
		args := append([]string{"grants", "put", grant, "--tenant", m.seller.ID}, flags...)
		return squeezed(commandAs(t, m.globex, m.globex.AdminKey(t), true, args...))
	}

	const ended = "of " + pricedAgent + " can't be used"
	lacks(t, put("acme/"+m.buyer.ID, "--max-runs", "5"), ended)

	paused := put("acme/"+m.buyer.ID, "--scopes", "runs:read")
	mentions(t, paused, "The buyer is paused", "grants put acme/"+m.buyer.ID+" --tenant "+m.seller.ID+" --scopes runs:create,")
	lacks(t, paused, ended)
	eventuallySays(t, "--scopes runs:read,runs:create,runs:cancel,tools:invoke",
		printed(t, m.acme.Nodes[0], m.acme.AdminKey(t), "peers check globex"))
	lacks(t, m.followAdvice(t, paused), "paused")

	mentions(t, put("acme/"+m.buyer.ID, "--agents", "agt_other"), "warning: the offer ofr_", ended)
	mentions(t, put("acme/tnt_other", "--tenant", "tnt_demo", "--agents", "*"), "may run all agents")
}
