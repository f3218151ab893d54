package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A put changes what its flags name.
func TestRouting_Put(t *testing.T) {
	t.Parallel()
	acme := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	acme.AddNode(t, "stk_acme")
	tenant := harness.NewTenant(t, acme.Admin(t, 0), nil)

	for _, step := range []struct {
		flags       string
		says, omits []string
	}{
		{flags: "--agent agt_x --to globex --max-class public --lost-after 30s --max-hold 10s", says: []string{"avoid the target", "sticky session"}},
		{
			flags: "--agent agt_x --to globex --to initech=0",
			says:  []string{"targets initech (0)\nmax class public\n", "max hold 10s", "lost after 30s"},
		},
		{
			flags: "--weight globex=95 --weight initech=5",
			says:  []string{"globex (95)", "initech (5)", "agent=agt_x", "max class public\n"},
			omits: []string{"new target"},
		},
		{flags: "--weight hooli=5", says: []string{"hooli must be local, a known peer or one of the targets of rte_x: globex (95), initech (5)"}},
		{flags: "--on-failure none --slow-after 2s", says: []string{`must be "avoid" or "replace"`}},
		{flags: "--on-failure avoid --slow-after 2s", says: []string{"avoid the target", "slow after 2s", "sticky session"}},
		{
			flags: "--to globex --to initech",
			says:  []string{"agent=agt_x", "globex (95)", "avoid the target", "slow after 2s"},
		},
		{flags: "--sticky principal --slow-after 0", says: []string{"sticky principal"}, omits: []string{"slow after"}},
		{flags: "--on-failure replace --slow-after 1s", says: []string{"replace the run", "sticky principal"}},
		{flags: "--on-failure none", says: []string{"on failure none"}, omits: []string{"slow after"}},
	} {
		got := squeezed(runCLI(t, tenant, strings.Fields("routes put rte_x "+step.flags)...))
		mentions(t, got, step.says...)

		for _, text := range step.omits {
			if strings.Contains(got, text) {
				t.Errorf("%s: got %s, want no %q", step.flags, got, text)
			}
		}
	}
}

// brokenSeller is a market whose buyer runs the agent itself only if its seller can't.
func brokenSeller(t *testing.T, buyersBinary, sellersBinary, action string) *market {
	m := pairOf(t, buyersBinary, sellersBinary, 1).market(t)
	m.offerPriced(t, "--per-run", "0.25", "--repeatable")
	putAgent(t, m.buyer, pricedAgent, offeredAgent{Description: "Stands in."})
	m.seller.Want(t, 200, "PUT", "/v1/agents/"+pricedAgent, `{"agent":{"model_ref":"retired/model"}}`)

	runCLI(t, m.buyer, "routes", "put", "rte_globex_"+pricedAgent, "--agent", pricedAgent, "--to", "globex", "--to", "local=0",
		"--on-failure", action)
	return m
}

// Avoiding and replacing need nothing of the seller.
func TestRouting_ReleasedSeller(t *testing.T) {
	t.Parallel()
	routesAroundSeller(t, suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease))
}

// A buyer of the latest release still recognises the failures of this one.
func TestRouting_ReleasedBuyer(t *testing.T) {
	t.Parallel()
	routesAroundSeller(t, harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t))
}

func routesAroundSeller(t *testing.T, buyersBinary, sellersBinary string) {
	for _, action := range []string{"avoid", "replace"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			m := brokenSeller(t, buyersBinary, sellersBinary, action)

			sent := 0
			avoided := harness.Poll(bound, 100*time.Millisecond, func() bool {
				first := await(t, m.buyer.Client, m.buyer.Ask(t, pricedAgent, "hello"), final)
				if first.Str("run.placement.organization") == "acme" {
					return sent > 0 && first.Str("run.status") == "completed" // before that, the seller was only slow
				}
				sent++

				next := first.Str("run.replaced_by")
				if (next != "") != (action == "replace") {
					t.Fatalf("got %s under %s", first.Body, action)
				}
				if next != "" {
					await(t, m.buyer.Client, next, status("completed"))
				}
				return false
			})

			if !avoided {
				t.Errorf("got %d runs at the seller, and that it is then avoided: %t", sent, avoided)
			}
			if owed := m.balanced(t); owed != 0 {
				t.Errorf("got a bill of %d for failed runs", owed)
			}
		})
	}
}

// A route with these options off chooses what the release chooses.
func TestRouting_ReleasedChoices(t *testing.T) {
	t.Parallel()
	const tenantID = "tnt_split"

	choices := func(binary string) (organizations []string) {
		c := pairOf(t, binary, suite.Binary(t), 1)
		admin := c.acme.Admin(t, 0)
		admin.Want(t, 201, "POST", "/v1/admin/tenants",
			harness.JSON(`{"tenant_create":{"tenant_id":%q,"name":"Split","plan_tier":"enterprise"}}`, tenantID))

		tenant := &harness.Tenant{Client: admin, Root: admin, ID: tenantID}
		tenant.Client = tenant.Issue(t, "usr_ann", []string{"tenant_admin"}, nil)
		m := &market{couple: c, buyer: tenant, seller: c.there}
		m.offerPriced(t, "--per-run", "0.25")
		putAgent(t, tenant, pricedAgent, offeredAgent{Description: "The same."})

		tenant.Want(t, 201, "PUT", "/v1/federation/routes/rte_split", harness.JSON(`{"route":{
			"match":{"agent_id":%q,"labels":{"split":"yes"}},"on_failure":"none","sticky":"principal",
			"targets":[{"local":true,"weight":6},{"organization":"globex","weight":4,"terms":{"per_run_usd":0.25}}]}}`, pricedAgent))

		for i := range 40 {
			key := []string{`"session_id":"s%d"`, `"user_id":"u%d"`, `"session_id":"s%d","user_id":"u"`, `"channel":"c%d"`}[i%4]
			explained := tenant.Want(t, 200, "POST", "/v1/federation/routes:explain",
				harness.JSON(`{"run_request":{"agent_id":%q,"context":{"labels":{"split":"yes"},%s}}}`, pricedAgent, fmt.Sprintf(key, i)))
			organizations = append(organizations, explained.Str("candidates.0.organization"))
		}
		return organizations
	}

	want, got := choices(harness.ReleasedBinary(t, harness.LatestRelease)), choices(suite.Binary(t))
	if !slices.Equal(got, want) || !slices.Contains(got, "acme") || !slices.Contains(got, "globex") {
		t.Errorf("got %v, want %v, with both organisations", got, want)
	}
}
