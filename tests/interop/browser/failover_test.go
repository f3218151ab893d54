package browser_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// failover watches a run while its peer is lost: the page goes on to the replacement. It ends the
// peering with initech.
func (p *partners) failover(t *testing.T, c *console) {
	c.switchTo(p.acme.Key)
	p.acme.agent(t, "agt_slow", `"name":"Slow"`)
	p.initech.agent(t, "agt_slow", `"name":"Slow"`)
	p.initech.offer(t, "agt_slow", p.acme, `{"repeatable":true}`)
	p.acme.Want(t, 200, "POST", "/v1/federation/catalog/initech/agt_slow:use", `{"use":{"also":true}}`)
	p.acme.Want(t, 200, "PUT", "/v1/federation/routes/rte_initech_agt_slow", harness.JSON(`{"route":{
		"match":{"agent_id":"agt_slow"},"lost_after_ms":30000,"on_lost":"replace",
		"targets":[{"organization":"initech","terms":{"repeatable":true}},{"local":true,"weight":0}]}}`))
	c.open("routes/rte_initech_agt_slow")
	c.has("#route", "safe to repeat", "may be done twice")

	runID := p.acme.Ask(t, "agt_slow", "/wait 100s\n/say done")
	p.acme.await(t, "/v1/runs/"+runID, `"phase":"accepted"`)
	c.open("runs/" + runID)
	c.has("#facts", "initech")
	p.acme.Root.Want(t, 204, "DELETE", "/v1/federation/peerings/initech", nil)
	p.acme.await(t, "/v1/runs/"+runID, `"replaced_by"`)
	next := p.acme.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.replaced_by")
	c.await(fmt.Sprintf(`location.pathname === %q`, "/console/runs/"+next))
	c.await(fmt.Sprintf(`document.querySelector('#facts a[title=%q]') !== null`, runID))
	p.acme.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
}
