package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	getNote     = `/call tool.kv.get {"key":"note"}`
	keeperAgent = `{"agent":{"tool_ids":["tool.kv.get","tool.kv.put"],"memory_owner":"partner"}}`
)

// A supplier keeps the customers of a broker apart. A broker puts no memory scopes that the run lacks
// into its token, because a supplier may ignore the request for separate memory, as globex does.
//
// Requirements: N5, P5.
func TestBrokers_Released(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	today := suite.Binary(t)
	acme, hooli, initech := newCompany(t, today, "acme"), newCompany(t, today, "hooli"), newCompany(t, today, "initech")
	globex := newCompany(t, harness.StampedRelease(t, 14), "globex")
	fromAcme, fromHooli, out := newBorder(t, acme, globex), newBorder(t, hooli, globex), newBorder(t, globex, initech)

	c := newChain(t, fromAcme, out, nil, nil)
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, keeperAgent)
	other := harness.NewTenant(t, hooli.Admin(t, 0), nil)
	fromHooli.route(t, other, c.last.Agent)
	fromHooli.grant(t, other, c.middle, allScopes...)
	awaitTarget(t, other, c.last.Agent)
	customers := []*harness.Tenant{c.first, other, c.middle}
	for _, who := range customers {
		completes(t, who, who.Ask(t, c.last.Agent, fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, who.ID)), "ok")
	}
	for _, who := range customers {
		completes(t, who, who.Ask(t, c.last.Agent, getNote), who.ID)
	}

	c = newChain(t, newBorder(t, acme, initech), out.reversed(), nil, nil)
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, keeperAgent)
	noMemory := []string{"runs:create", "runs:read", "runs:cancel", "tools:invoke"}
	c.in.put(t, export{TenantID: c.first.ID, LocalTenantID: c.middle.ID, Scopes: noMemory, Agents: []string{c.middle.Agent}})
	succeeds(t, c.middle.Root.Do(t, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":%q,"organization":"acme","partner_tenant_id":%q}}`, c.middle.ID, c.middle.Agent, c.first.ID)))
	completes(t, c.first, c.first.Ask(t, c.middle.Agent, supplier(getNote), consent), "memory:read")
	choosesFirstOrigin(t, c.in)
}

// choosesFirstOrigin checks that a first origin's name only divides its sender's own memory.
func choosesFirstOrigin(t *testing.T, b *border) {
	host := harness.NewTenant(t, b.to.Admin(t, 0), nil)
	host.Want(t, 200, "PUT", "/v1/agents/"+host.Agent, keeperAgent)
	for _, sender := range []string{"tnt_one", "tnt_two"} {
		b.put(t, export{TenantID: sender, LocalTenantID: host.ID, Scopes: allScopes})
	}
	f := forge(t, b.from.Cluster, b.to.Cluster)
	f.tenant, f.agent = host.ID, host.Agent
	for _, step := range []struct {
		sender, firstOrigin, text string
		status                    int
		answer                    string
	}{
		{"tnt_one", "same", `/call tool.kv.put {"key":"note","value":"mine"}`, 200, "ok"},
		{"tnt_one", "same", getNote, 200, "mine"},
		{"tnt_one", "", getNote, 200, "null"},
		{"tnt_two", "same", getNote, 200, "null"},
		{"tnt_two", "x@acme.agentos.internal/tnt_one", getNote, 400, ""},
	} {
		f.origin = step.sender
		runID := newRun()
		body := f.forwarded(runID, step.text)
		body["forward"].(map[string]any)["origin"].(map[string]any)["first_origin"] = step.firstOrigin
		token := f.token(set("caller_tenant_id", step.sender), set("scope", strings.Join(allScopes, " ")))
		a, err := f.call("POST", "/v1/federation/runs:forward", token, body, "corr_origin")
		if err != nil || a.Status != step.status {
			t.Fatalf("%+v: got %d %s, %v, want the status %d", step, a.Status, a.Body, err, step.status)
		}
		if a.Status == 200 {
			mentions(t, await(t, host.Client, runID, final).Str("run.output.text"), step.answer)
		}
	}
}
