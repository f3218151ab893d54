package browser_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// compareSellers searches the catalog for an agent that two partners sell. The cheaper one can't serve it.
func (p *partners) compareSellers(t *testing.T, c *console) {
	for seller, terms := range map[company]string{p.globex: `{"per_run_usd":0.01}`, p.initech: `{"per_run_usd":0.04}`} {
		seller.agent(t, "agt_translate", fmt.Sprintf(`"name":"Translator","description":"Translates letters, by %s."`, seller.name))
		seller.offer(t, "agt_translate", p.acme, terms)
	}
	p.globex.Want(t, 200, "PUT", "/v1/agents/agt_translate", harness.JSON(`{"agent":{"name":"Translator","model_ref":"gone/model"}}`))
	p.acme.Want(t, 200, "POST", "/v1/federation/catalog/globex/agt_translate:use", `{"use":{}}`)
	p.acme.await(t, "/v1/federation/peers/globex", `"unavailable":true`)

	c.switchTo(p.acme.Key)
	c.open("catalog")
	c.has(".offers", "unavailable", "globex can't serve this offer")

	c.fill(`input[name="agent"]`, "agt_translate")
	c.click(`form[role="search"] button`)
	c.has("#sellers tbody tr:nth-child(1)", "initech", "available", "$0.04")
	c.has("#sellers tbody tr:nth-child(2)", "globex", "in use", "unavailable", "$0.01")
	c.lacks("#sellers", "Parts in stock")

	c.open("partners/globex")
	c.has("#bought", "unavailable")
	c.open("catalog/globex/agt_translate")
	c.has("h1", "in use", "unavailable")
	c.open("routes/rte_globex_agt_translate")
	c.has("main", "globex/agt_translate, which is unavailable")
	c.open("catalog?agent=no+such+agent")
	c.has(".empty", "No seller offers")

	c.visit([]view{
		{"catalog-unavailable", "/console/catalog", false},
		{"catalog-sellers", "/console/catalog?agent=agt_translate", false},
		{"entry-unavailable", "/console/catalog/globex/agt_translate", false},
		{"partner-unavailable", "/console/partners/globex", false},
	})
}
