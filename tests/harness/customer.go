package harness

import (
	"strings"
	"testing"
)

// Customer offers the tenant's agent to a new customer at $0.25 per run, and returns the customer as
// its key sees it. members are further members of the offer, as JSON.
func (t *Tenant) Customer(tb testing.TB, customerID string, members ...string) *Tenant {
	tb.Helper()
	members = append([]string{`"terms":{"per_run_usd":0.25}`}, members...)
	a := t.Root.Want(tb, 201, "POST", "/v1/federation/offers",
		JSON(`{"offer":{"tenant_id":%q,"agent_id":%q,"customer_id":%q,%s}}`, t.ID, t.Agent, customerID, strings.Join(members, ",")))
	return &Tenant{Client: t.As(a.Str("customer.secret")), ID: customerID, Agent: t.Agent, Root: t.Root}
}

// NewSeller returns a tenant whose agent agt_legal can ask questions, and keeps its buyers' memory apart.
func NewSeller(tb testing.TB, root *Client, quotas map[string]any) *Tenant {
	tb.Helper()
	t := NewTenant(tb, root, quotas)
	t.Agent = "agt_legal"
	t.Want(tb, 201, "PUT", "/v1/agents/"+t.Agent, JSON(`{"agent":{"name":"Legal","model_ref":"tier:fast",
"instructions":"Trade secret.","memory_owner":"partner","tool_ids":["tool.echo","tool.ask","tool.kv.put","tool.kv.get"]}}`))
	return t
}
