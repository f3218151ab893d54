package federation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const localOffers = "/v1/federation/offers"

// storefront is a cluster in which one tenant sells to customers.
type storefront struct {
	*harness.Cluster
	root   *harness.Client
	seller *harness.Tenant
}

func openStorefront(t *testing.T, c *harness.Cluster) *storefront {
	t.Helper()
	root := c.Admin(t, 0)
	return &storefront{c, root, harness.NewSeller(t, root, nil)}
}

// cli runs a command as the operator.
func (s *storefront) cli(t *testing.T, code int, args ...string) string {
	t.Helper()
	return operate(t, s.Nodes[0], s.root.Key, code, args...)
}

// sell runs "offers put" for the seller's agent.
func (s *storefront) sell(t *testing.T, code int, args ...string) string {
	t.Helper()
	return s.cli(t, code, append([]string{"offers", "put", s.seller.Agent, "--tenant", s.seller.ID}, args...)...)
}

func wantTexts(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("got %s\nwant it to contain %q", got, text)
		}
	}
}

func wantNoTexts(t *testing.T, got string, unwanted ...string) {
	t.Helper()
	for _, text := range unwanted {
		if strings.Contains(got, text) {
			t.Errorf("got %s\nwant it without %q", got, text)
		}
	}
}

// buys completes a run, whose record must contain the wanted texts, and returns its id.
func buys(t *testing.T, c *harness.Tenant, text string, want ...string) string {
	t.Helper()
	run, _ := c.Complete(t, text, nil)
	wantTexts(t, string(run.Body), want...)
	return run.Str("run.run_id")
}

func bodyAt(t *testing.T, c *harness.Client, path string) string {
	t.Helper()
	return string(c.Want(t, 200, "GET", path, nil).Body)
}

// awaitTextAt waits until the response for a path contains a text.
func awaitTextAt(t *testing.T, c *harness.Client, path, want string) {
	t.Helper()
	var got string
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		got = string(c.Do(t, "GET", path, nil).Body)
		return strings.Contains(got, want)
	}) {
		t.Fatalf("%s: got %s\nwant it to contain %q", path, got, want)
	}
}

// TestCustomers sells within a cluster that also has a peer.
//
// Requirements: P11.
func TestCustomers(t *testing.T) {
	t.Parallel()
	m := pairUp(t, 1)
	for name, check := range map[string]func(*storefront, *testing.T){
		"one command": (*storefront).oneCommand, "bad input": (*storefront).badInput, "privacy": (*storefront).privacy,
		"limits": (*storefront).limits, "departments": (*storefront).departments, "deletion": (*storefront).deletion,
		"ids":   (*storefront).customerIDs,
		"lists": (*storefront).listsByCustomer, "advice": (*storefront).advice,
		"resale": func(s *storefront, t *testing.T) { s.resale(t, m) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(openStorefront(t, m.acme), t)
		})
	}
}

func (s *storefront) oneCommand(t *testing.T) {
	dir := t.TempDir()
	keyFile, receiptFile := filepath.Join(dir, "key"), filepath.Join(dir, "receipt")
	first := s.sell(t, 0, "--to-customer", "tnt_smith", "--per-run", "0.25", "--budget", "100/month", "--key-out", keyFile)
	wantTexts(t, s.sell(t, 0, "--to-customer", "tnt_smith", "--per-run", "0.5", "--key-out", keyFile), "key unchanged", "are refused until")
	key, _ := os.ReadFile(keyFile)
	smith := &harness.Tenant{Client: s.root.As(strings.TrimSpace(string(key))), Agent: s.seller.Agent}
	wantNoTexts(t, first, smith.Key)
	if keys := s.root.Want(t, 200, "GET", "/v1/admin/tenants/tnt_smith/keys", nil); keys.At("keys.1") != nil {
		t.Errorf("got %s, want one key", keys.Body)
	}
	as := func(args ...string) string { return operate(t, s.Nodes[0], smith.Key, 0, args...) }
	buys(t, smith, "hi", "price_changed")

	// Withdrawing the offer is no way around the customer's consent.
	s.cli(t, 0, "offers", "delete", smith.Agent, "--to-customer", "tnt_smith")
	wantNoTexts(t, as("offers", "list"), smith.Agent)
	smith.Want(t, 404, "POST", "/v1/agents/agt_legal/runs", harness.Question("hi"))
	s.sell(t, 0, "--to-customer", "tnt_smith", "--per-run", "0.5")
	wantTexts(t, as("offers", "list"), "acme/agt_legal agent price_changed")
	as("offers", "use", "acme/agt_legal")
	runID := buys(t, smith, "ann@example.com", `"completed"`)
	wantTexts(t, bodyAt(t, s.seller.Client, "/v1/runs/"+runID), "ann@example.com") // the route redacts nothing
	awaitReceipt(t, smith.Client, runID, "agreed")
	wantTexts(t, as("usage"), "0.500000", "usd per month at "+s.seller.ID+" 100 0.5 0")
	wantTexts(t, as("offers", "statement"), "runs that tnt_smith bought", "agreed $0.50 for 1 run")
	wantTexts(t, as("receipts", "list"), runID)
	as("receipts", "get", runID, "--out", receiptFile, "--content")
	wantTexts(t, as("receipts", "verify", receiptFile), "only acme.agentos.internal has signed")
	signed, _ := os.ReadFile(receiptFile)
	if err := os.WriteFile(receiptFile, []byte(strings.Replace(string(signed), `"single_signer": true`, `"single_signer": false`, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	wantTexts(t, s.cli(t, 1, "receipts", "verify", receiptFile), "single_signer does not match")
}

func (s *storefront) badInput(t *testing.T) {
	c, department := s.seller.Customer(t, "tnt_bad"), harness.NewSeller(t, s.root, nil)
	for members, status := range map[string]int{
		`"customer_id":"` + s.seller.ID + `"`:                                              400,
		`"organization":"acme"`:                                                            400,
		`"organization":"acme","partner_tenant_id":"tnt_none"`:                             404,
		`"organization":"acme","customer_id":"tnt_none"`:                                   400,
		`"customer_id":"a/b"`:                                                              400,
		`"customer_id":"platform"`:                                                         400,
		`"customer_id":"` + strings.Repeat("x", 101) + `"`:                                 400,
		`"customer_id":"` + department.ID + `"`:                                            409,
		`"customer_id":"tnt_none","terms":{"per_run_usd":0},"from":"2999-01-01T00:00:00Z"`: 400,
	} {
		s.root.Want(t, status, "POST", localOffers, harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":"agt_legal",%s}}`, s.seller.ID, members))
	}
	s.root.Want(t, 404, "GET", "/v1/admin/tenants/tnt_none", nil) // a refused offer creates no customer
	s.root.Want(t, 409, "POST", localOffers,
		harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":"agt_legal","customer_id":"tnt_bad"}}`, department.ID))

	const peerings = "/v1/federation/peerings"
	peeringID := s.seller.Want(t, 200, "GET", localOffers, nil).Str("offers.0.peering_id")
	for _, name := range []string{"/prg_local", "/" + peeringID} {
		s.root.Want(t, 409, "DELETE", peerings+name, nil)
		for _, verb := range []string{":suspend", ":check", ":introduce"} {
			s.root.Want(t, 409, "POST", peerings+name+verb, harness.JSON("{}"))
		}
	}
	wantTexts(t, string(s.root.Do(t, "POST", peerings, harness.JSON(`{"peering_id":"prg_local_%024d"}`, 0)).Body), "must not be")
	s.root.Want(t, 400, "PUT", peerings+"/"+peeringID+"/exports",
		harness.JSON(`{"exports":[{"tenant_id":"tnt_other","local_tenant_id":%q,"scopes":[]}]}`, s.seller.ID))
	for _, model := range []string{"builtin/echo-1", "echo-1", "builtin/none", "none/none", "tier:fast", "agent/agt_none"} {
		a := c.Do(t, "POST", "/v1/chat/completions", harness.JSON(`{"model":%q,"messages":[{"role":"user","content":"hi"}]}`, model))
		if a.Code() != "not_found" {
			t.Errorf("%s: got %s, want not_found", model, a.Body)
		}
	}
	s.seller.Want(t, 201, "PUT", "/v1/agents/agt_unoffered", harness.JSON(`{"agent":{"name":"x","model_ref":"tier:fast"}}`))
	c.Want(t, 404, "POST", "/v1/agents/agt_unoffered/runs", harness.Question("hi"))
	c.Want(t, 404, "GET", "/a2a/agt_unoffered/.well-known/agent-card.json", nil)
	c.Want(t, 403, "POST", "/v1/federation/catalog/acme/agt_legal:use", harness.JSON(`{"use":{"as_tool":"tool.x"}}`))
	buys(t, c, "hi", "echo: hi")
}

func (s *storefront) privacy(t *testing.T) {
	ann := s.seller.Customer(t, "tnt_ann", `"stream":true`)
	annsPeering := s.seller.Want(t, 200, "GET", localOffers, nil).Str("offers.0.peering_id")
	bob := s.seller.Customer(t, "tnt_bob")
	annsRun := buys(t, ann, `/call tool.kv.put {"key":"k","value":"annsnote"}`+"\n"+`/call tool.kv.get {"key":"k"}`, `"completed"`)
	bobsRun := buys(t, bob, `/call tool.kv.get {"key":"k"}`, `"completed"`)
	secrets := []string{"globex", "Trade secret", "builtin", "tier:fast", "annsnote", "tnt_ann"}
	for path, status := range map[string]int{
		"runs": 200, "runs/" + bobsRun: 200, "runs/" + bobsRun + "/events": 200, "agents": 200, "agents/agt_legal": 200,
		"models": 200, "usage?group_by=organization,model": 200, "federation/catalog": 200, "federation/receipts": 200,
		"federation/peerings/prg_local/statements": 200,
		"runs/" + annsRun:                          404, "runs/" + annsRun + "/receipt": 404, "federation/peerings/" + annsPeering + "/statements": 404,
		"federation/peerings/tnt_ann/statements": 403, "federation/peerings/globex/statements": 403, "federation/statements": 403,
		"federation/receipts?tenant_id=tnt_ann": 403, "federation/peers": 403, "federation/offers": 403, "tools": 403,
	} {
		wantNoTexts(t, string(bob.Want(t, status, "GET", "/v1/"+path, nil).Body), secrets...)
	}
	for _, name := range []string{"globex", "nobody"} {
		wantTexts(t, string(bob.Want(t, 404, "GET", "/v1/federation/catalog/"+name+"/agt_x", nil).Body), "doesn't offer")
	}
	for _, member := range []string{`"run_options":{"dry_run":true}`, `"run_options":{"max_hops":0}`, `"policy_context":{"region":"mars"}`} {
		wantNoTexts(t, string(bob.Do(t, "POST", "/v1/agents/agt_legal/runs", harness.Question("hi", member)).Body), secrets...)
	}
	events := func(members ...string) string {
		return bodyAt(t, ann.Client, "/v1/runs/"+ann.Ask(t, ann.Agent, "/call tool.echo {}\n/wait 200ms\n/tokens 3", members...)+"/events")
	}
	var streamed string // deltas reach only those who already follow the run
	harness.Poll(time.Minute, time.Millisecond, func() bool { streamed = events(); return strings.Contains(streamed, "model.delta") })
	wantTexts(t, streamed, "model.delta")
	wantNoTexts(t, streamed, "builtin", "tier:fast", "tool.echo")
	wantNoTexts(t, events(`"output_schema":{"type":"object"}`), "w1")

	s.seller.Issue(t, "usr_stray", []string{"tenant_customer"}, nil).Want(t, 403, "GET", "/v1/agents/agt_legal", nil)
	bob.Issue(t, "usr_boss", []string{"tenant_admin"}, nil).Want(t, 403, "GET", "/v1/federation/peers", nil)

	// A customer's staff can be members, each with its own runs and budget.
	mia := bob.Member(t, "usr_mia", bob.Agent)
	bob.Issue(t, "usr_admin", []string{"tenant_admin"}, nil).PutBudget(t, "mia", "principal", "usr_mia", 0.3)
	buys(t, mia, "hi", "echo: hi")
	buys(t, mia, "hi", "quota_exceeded")
	mia.Want(t, 404, "GET", "/v1/runs/"+bobsRun, nil)
	mia.Want(t, 403, "GET", "/v1/usage", nil)

	wantTexts(t, bodyAt(t, s.seller.Client, "/v1/usage?group_by=principal"), "svc_customer@tnt_ann.", "svc_customer@tnt_bob.")
	for _, list := range []string{"peers", "peerings"} { // the console shows these
		wantNoTexts(t, bodyAt(t, s.root, "/v1/federation/"+list), "prg_local")
	}
}

func (s *storefront) limits(t *testing.T) {
	quotas := harness.UnlimitedQuotas()
	quotas["runs"] = harness.JSON(`{"max_concurrent_runs":4}`)
	seller := harness.NewSeller(t, s.root, quotas)
	poor := seller.Customer(t, "tnt_poor", `"budget":{"max_cost_usd":0.25,"window":"month"}`)
	buys(t, poor, "hi", "echo: hi")
	buys(t, poor, "hi", "quota_exceeded")
	wantTexts(t, bodyAt(t, poor.Client, "/v1/usage"), `"cost_usd":0.25`, `"spent":0.25`)
	flood := seller.Customer(t, "tnt_flood")
	for i := range 20 {
		flood.Want(t, map[bool]int{true: 201, false: 429}[i < 2], "POST", "/v1/agents/agt_legal/runs", harness.Question("/wait 10m"))
	}
	buys(t, seller.Customer(t, "tnt_calm"), "hi", "echo: hi")
	peering := "/v1/federation/peerings/" + seller.Want(t, 200, "GET", localOffers, nil).Str("offers.0.peering_id")
	wantTexts(t, bodyAt(t, s.root, peering), `"max_concurrent_runs":2`) // the grant's limit counts child runs

	// The seller's step limit waives the fee if the customer got no text, streamed or not.
	endless := strings.Repeat("/call tool.echo {}\n", 16)
	buys(t, seller.Customer(t, "tnt_reader", `"stream":true`), endless, "step_limit", `"cost_usd":0}`)
	buys(t, seller.Customer(t, "tnt_blind"), endless, "step_limit", `"cost_usd":0}`)

	// After a free run, the budget's spending would reveal the seller's cost.
	trial := seller.Customer(t, "tnt_trial", `"budget":{"max_cost_usd":100,"window":"month"}`)
	const offer = `{"offer":{"tenant_id":%q,"agent_id":"agt_legal","customer_id":"tnt_trial","terms":{"per_run_usd":%v}}}`
	s.root.Want(t, 200, "POST", localOffers, harness.JSON(offer, seller.ID, 0))
	buys(t, trial, "hi", "echo: hi")
	s.root.Want(t, 200, "POST", localOffers, harness.JSON(offer, seller.ID, 0.25))
	wantNoTexts(t, bodyAt(t, trial.Client, "/v1/usage"), `"grant"`)
}

// departments pass a run through three local hops with max_hops 1, and refuse a fourth and a loop.
func (s *storefront) departments(t *testing.T) {
	chain := []*harness.Tenant{s.seller}
	offer := func(from, to *harness.Tenant, agentID, toolID string) {
		s.cli(t, 0, "offers", "put", agentID, "--tenant", from.ID, "--to", "acme/"+to.ID, "--per-run", "0.1", "--subcontracts")
		to.Want(t, 200, "POST", "/v1/federation/catalog/acme/"+agentID+":use", harness.JSON(`{"use":{"as_tool":%q}}`, toolID))
	}
	for i := range 4 {
		next := harness.NewTenant(t, s.root, nil)
		offer(chain[i], next, "agt_legal", "")
		// Its own agent of that name is only offered: the route decides where runs go.
		next.Agent, chain = "agt_legal", append(chain, next)
		next.Want(t, 201, "PUT", "/v1/agents/agt_legal", harness.JSON(`{"agent":{"name":"Resold","model_ref":"tier:fast"}}`))
	}
	runID := chain[3].Ask(t, "agt_legal", "hi", `"run_options":{"max_hops":1}`)
	chain[3].Journal(t, runID)
	for _, tenant := range chain[:4] {
		wantTexts(t, bodyAt(t, tenant.Client, "/v1/runs/"+runID), "echo: hi")
		awaitReceipt(t, tenant.Client, runID, "agreed")
	}
	receiptOf := func(c *harness.Tenant) string {
		return c.Want(t, 200, "GET", "/v1/runs/"+runID+"/receipt", nil).Str("receipt.receipt_id")
	}
	wantTexts(t, bodyAt(t, chain[3].Client, "/v1/runs/"+runID), receiptOf(chain[3]))
	wantNoTexts(t, receiptOf(chain[2]), receiptOf(chain[3]))
	buys(t, chain[4], "hi", "loop_detected")

	// A customer buys from two tenants, one of which subcontracts to the other.
	desk, c := harness.NewTenant(t, s.root, nil), s.seller.Customer(t, "tnt_both")
	offer(s.seller, desk, "agt_legal", "tool.legal")
	desk.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"name":"Desk","model_ref":"tier:fast","tool_ids":["tool.legal"]}}`))
	s.cli(t, 0, "offers", "put", "agt_desk", "--tenant", desk.ID, "--to-customer", c.ID, "--per-run", "1", "--subcontracts")
	buys(t, c, "hi", "echo: hi")
	c.Agent = "agt_desk"
	buys(t, c, `/call tool.legal {"text":"below"}`, "echo: below")
}

// resale passes a customer's run on to a peer, which the customer doesn't learn of.
func (s *storefront) resale(t *testing.T, m *couple) {
	supplier, broker := harness.NewSeller(t, m.globex.Admin(t, 0), nil), harness.NewTenant(t, s.root, nil)
	operate(t, m.globex.Nodes[0], supplier.Root.Key, 0,
		"offers", "put", "agt_legal", "--tenant", supplier.ID, "--to", "acme/"+broker.ID, "--per-run", "0.1")
	broker.Want(t, 200, "POST", "/v1/federation/catalog/globex/agt_legal:use", nil)
	broker.Want(t, 201, "PUT", "/v1/agents/agt_legal", harness.JSON(`{"agent":{"name":"Resold","model_ref":"tier:fast"}}`))
	c := s.root.As(s.root.Want(t, 201, "POST", localOffers, harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":"agt_legal",
"customer_id":"tnt_far","terms":{"per_run_usd":1,"subcontracts":true}}}`, broker.ID)).Str("customer.secret"))
	runID := c.Ask(t, "agt_legal", "hi", `"run_options":{"max_hops":1}`)
	seen := fmt.Sprint(c.Journal(t, runID), bodyAt(t, c, "/v1/runs/"+runID))
	wantTexts(t, seen, "echo: hi")
	wantNoTexts(t, seen, "globex")
	awaitReceipt(t, supplier.Client, runID, "agreed")
	awaitReceipt(t, c, runID, "agreed")
}

func (s *storefront) listsByCustomer(t *testing.T) {
	listed := buys(t, s.seller.Customer(t, "tnt_listed"), "hi")
	other := buys(t, s.seller.Customer(t, "tnt_unlisted"), "hi")
	awaitTextAt(t, s.seller.Client, "/v1/federation/receipts", listed)
	awaitTextAt(t, s.seller.Client, "/v1/federation/receipts", other)

	for _, noun := range []string{"runs", "receipts"} {
		got := operate(t, s.Nodes[0], s.seller.Key, 0, noun, "list", "--partner", "tnt_listed")
		wantTexts(t, got, listed, "tnt_listed")
		wantNoTexts(t, got, other)
	}
}

// advice checks that warnings and errors fit sales within the cluster.
func (s *storefront) advice(t *testing.T) {
	desk := harness.NewTenant(t, s.root, nil)
	s.sell(t, 0, "--to", "acme/"+desk.ID)
	desk.Want(t, 200, "POST", "/v1/federation/catalog/acme/agt_legal:use", harness.JSON(`{"use":{"as_tool":"tool.legal"}}`))
	desk.Want(t, 201, "PUT", "/v1/agents/agt_desk",
		harness.JSON(`{"agent":{"name":"Desk","model_ref":"tier:fast","tool_ids":["tool.legal"]}}`))
	wantTexts(t, s.cli(t, 0, "offers", "put", "agt_desk", "--tenant", desk.ID, "--to-customer", "tnt_desk", "--per-run", "0"),
		"--subcontracts")

	c := s.seller.Customer(t, "tnt_advised")
	failed := operate(t, s.Nodes[0], c.Key, 8, "runs", "create", "--agent", c.Agent, "--watch", "--max-steps", "2",
		"--text", strings.Repeat(`/call tool.echo {"text":"hi"}`+"\n", 3))
	wantNoTexts(t, failed, "runs resume")

	put := operate(t, s.Nodes[0], s.seller.Key, 0, "budgets", "put", "--per", "buyer", "--id", "acme/"+c.ID, "--max-runs", "0")
	wantNoTexts(t, put, "There is no buyer")

	runID := c.Ask(t, c.Agent, "hi", `"run_options":{"timeout_ms":1000}`)
	awaitTextAt(t, c.Client, "/v1/runs/"+runID, "The seller did not accept the run")
}

func (s *storefront) deletion(t *testing.T) {
	gone, stays := s.seller.Customer(t, "tnt_gone"), s.seller.Customer(t, "tnt_stays")
	remove := func(tenantID string) {
		s.root.Want(t, 200, "POST", "/v1/admin/tenants/"+tenantID+":disable", nil)
		s.root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+tenantID, nil)
		awaitTextAt(t, s.root, "/v1/admin/tenants/"+tenantID, "not_found")
	}
	runID := buys(t, stays, "hi", "echo: hi")
	awaitTextAt(t, gone.Client, "/v1/runs/"+gone.Ask(t, gone.Agent, askingText), `"needs":"answer"`)
	credited := buys(t, gone, "hi", "echo: hi")
	awaitReceipt(t, s.seller.Client, credited, "agreed")
	wantTexts(t, s.cli(t, 0, "peerings", "adjust", gone.ID, credited, "--amount", "0.10"), "credited $0.15")
	wantTexts(t, bodyAt(t, gone.Client, "/v1/runs/"+credited+"/receipt"), `"adjusted":true`)
	wantTexts(t, s.sell(t, 0, "--to-customer", gone.ID, "--follow-retention"), "follow retention yes")

	remove(gone.ID)
	s.seller.Want(t, 200, "GET", "/v1/runs/"+credited, nil)
	s.root.Want(t, 400, "DELETE", "/v1/admin/tenants/"+gone.ID+"?erase=yes", nil)
	wantTexts(t, s.cli(t, 0, "tenants", "delete", gone.ID, "--erase", "--yes-really"), "with erasure")
	awaitTextAt(t, s.seller.Client, "/v1/runs/"+credited, "not_found")
	s.seller.Want(t, 200, "GET", "/v1/runs/"+runID, nil)

	wantNoTexts(t, bodyAt(t, s.seller.Client, localOffers), gone.ID)
	export := filepath.Join(t.TempDir(), "export")
	s.cli(t, 0, "peerings", "statement", gone.ID, "--export", export)
	wantTexts(t, s.cli(t, 0, "receipts", "verify", export), "agreed: only acme has signed", "agreed $0.35 for 2 runs")

	awaitReceipt(t, s.seller.Client, runID, "agreed")
	remove(s.seller.ID)
	wantTexts(t, operate(t, s.Nodes[0], stays.Key, 0, "offers", "statement"), "agreed: only acme has signed", "$0.25 for 1 run")
	stays.Want(t, 404, "POST", "/v1/agents/agt_legal/runs", harness.Question("hi"))
}

// TestTutorial_SellToACustomer follows the tutorial from one command to the signed statement.
func TestTutorial_SellToACustomer(t *testing.T) {
	t.Parallel()
	followTutorial(t, "sell-to-a-customer.md")
}

// Without it, a peering within the cluster's own trust domain and its local sales could exclude each other.
func TestCustomers_PeerOfTheSameName(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t, "acme.agentos.internal")
	var cells [2]*cell
	for i := range cells {
		cells[i] = &cell{company: &company{harness.NewOrganization(t, suite.Binary(t), &starter, "acme"), "acme"}}
		cells[i].AddNode(t, fmt.Sprint("stk_", i), "--ca-cert-file="+ca.CertFile, "--ca-key-file="+ca.KeyFile)
		cells[i].AwaitVoters(t, 1)
	}
	s := openStorefront(t, cells[0].Cluster)
	before := s.seller.Customer(t, "tnt_before")
	if out := cells[0].pairWith(t, cells[1]); out.Code != 0 {
		t.Fatalf("pairing: got %+v, want exit code 0", out)
	}
	buys(t, before, "hi", "echo: hi", `"stack_id":"stk_0"`)
	buys(t, s.seller.Customer(t, "tnt_after"), "hi", "echo: hi", `"stack_id":"stk_0"`)
	wantNoTexts(t, s.sell(t, 0, "--to", "acme/tnt_demo", "--output", "json"), "prg_local")
	wantTexts(t, s.sell(t, 0, "--to", "prg_local/tnt_demo", "--output", "json"), "prg_local_")
}
