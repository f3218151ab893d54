package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

var starter harness.Starter

// nodeName is what every company calls its only node.
const nodeName = "agentos-0"

// company is an organisation with one tenant, whose administrator the client is.
type company struct {
	*harness.Tenant
	name string
}

// partners are acme, whose console is tested, and two companies that it is paired with.
type partners struct{ acme, globex, initech company }

func newCompany(t *testing.T, name, tenantID, principalID string) company {
	t.Helper()
	cluster := harness.NewOrganization(t, suite.Binary(t), &starter, name)
	cluster.AddNode(t, nodeName)
	return companyOf(t, cluster, tenantID, principalID)
}

// companyOf creates a tenant and its administrator in a cluster.
func companyOf(t *testing.T, cluster *harness.Cluster, tenantID, principalID string) company {
	t.Helper()
	name := cluster.Organization
	c := company{&harness.Tenant{ID: tenantID, Root: cluster.Admin(t, 0)}, name}
	c.Root.Want(t, 201, "POST", "/v1/admin/tenants",
		harness.JSON(`{"tenant_create":{"tenant_id":%q,"name":%q,"plan_tier":"enterprise"}}`, tenantID, name))
	c.Client = c.Root
	c.Client = c.Issue(t, principalID, []string{"tenant_admin"}, nil)
	return c
}

// agent creates an agent. members are further members of its definition, as JSON.
func (c company) agent(t *testing.T, agentID, members string) {
	t.Helper()
	c.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"model_ref":"tier:fast","instructions":"Help.",%s}}`, members))
}

// offer offers an agent to a partner, or changes the terms of that offer.
func (c company) offer(t *testing.T, agentID string, to company, terms string) {
	t.Helper()
	a := c.Root.Do(t, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":%q,"partner_tenant_id":%q,"terms":%s}}`,
		c.ID, agentID, to.name, to.ID, terms))
	if a.Status/100 != 2 {
		t.Fatalf("offering %s: %d %s", agentID, a.Status, a.Body)
	}
}

// await waits until the answer to a GET contains a text.
func (c company) await(t *testing.T, path, text string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		last = c.Do(t, "GET", path, nil)
		return strings.Contains(string(last.Body), text)
	}) {
		t.Fatalf("%s at %s lacks %s: %s", path, c.name, text, last.Body)
	}
}

// markup is a partner's text that must not take effect, as part of a JSON string.
const markup = `<img src=x onerror=\"window.hacked=1\"></pre><script>window.hacked=1</script>\u202egnp.exe `

// newPartners pairs the companies. Both partners make offers to acme, and get one from it.
func newPartners(t *testing.T) *partners {
	t.Helper()
	harness.Needs(t, "chromium")
	p := &partners{
		acme:    newCompany(t, "acme", "tnt_claims", "usr_ann"),
		globex:  newCompany(t, "globex", "tnt_repairs", "usr_bob"),
		initech: newCompany(t, "initech", "tnt_parts", "usr_ida"),
	}
	p.acme.agent(t, "agt_refund", `"name":"Refunds","tool_ids":["tool.echo"]`)
	for _, c := range []company{p.globex, p.initech} {
		invited := p.acme.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"ttl_seconds":600}`))
		c.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"token":%q}`, invited.Str("token")))
	}
	p.acme.Root.Want(t, 200, "PUT", "/v1/federation/peerings/globex/exports", harness.JSON(`{"exports":[{
		"tenant_id":"tnt_repairs","local_tenant_id":"tnt_claims","agents":["agt_refund"],"journal":"withheld",
		"scopes":["runs:create","runs:read","runs:cancel","runs:forward","events:read","tools:invoke"],
		"quotas":{"max_concurrent_runs":5,"budget":{"max_cost_usd":500,"window":"month"}}}]}`))
	p.acme.offer(t, "agt_refund", p.globex, `{"per_run_usd":0.05}`)
	p.acme.offer(t, "agt_refund", p.initech, `{}`)

	p.globex.agent(t, "agt_estimate", `"name":"Repair estimate",
		"description":"Estimates the cost of a car repair from a description of the damage, with parts and labour.",
		"input_schema":{"type":"object","required":["damage"],"properties":{"damage":{"type":"string"}}}`)
	p.globex.offer(t, "agt_estimate", p.acme, `{"per_run_usd":0.125,"per_million_output_usd":15,"cap_usd":0.5}`)
	p.initech.agent(t, "agt_stock", `"name":"Parts in stock","description":"Says whether a part is in stock, and when it can arrive.",
		"output_schema":{"type":"object","properties":{"days":{"type":"integer"}}}`)
	p.initech.offer(t, "agt_stock", p.acme, `{}`)
	p.acme.await(t, "/v1/federation/catalog", "Repair estimate")
	p.acme.await(t, "/v1/federation/catalog", "Parts in stock")
	return p
}
