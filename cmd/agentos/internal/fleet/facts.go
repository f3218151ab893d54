package fleet

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
)

// Facts are what users of a deployment want to know about it: where it is reached and with which keys, what it was seeded with, and what
// to do next.
type Facts struct {
	Seeded   *node.Seeded   `json:"seeded"`
	Alerts   Alerts         `json:"alerts"`
	Access   *Access        `json:"access"`
	Tenants  []TenantFacts  `json:"tenants"`
	Agents   []AgentFacts   `json:"agents"`
	Peerings []PeeringFacts `json:"peerings"`
	Routes   []RouteFacts   `json:"routes"`
	Advice   []Advice       `json:"advice"`
}

// Alerts is the state of alerting.
type Alerts struct {
	Configured bool   `json:"configured"`
	Detail     string `json:"detail"`
	HowToTest  string `json:"how_to_test"`
}

// TenantFacts describes a tenant and its quotas.
type TenantFacts struct {
	Organization string        `json:"organization"`
	TenantID     string        `json:"tenant_id"`
	Name         string        `json:"name"`
	Status       string        `json:"status"`
	Quotas       client.Quotas `json:"quotas"`
}

// AgentFacts describes a seeded agent.
type AgentFacts struct {
	Organization string `json:"organization"`
	TenantID     string `json:"tenant_id"`
	AgentID      string `json:"agent_id"`
	ModelRef     string `json:"model_ref"`
}

// PeeringFacts describes a peering as one of its two organisations sees it.
type PeeringFacts struct {
	At      string         `json:"at"` // the organisation that sees it this way
	Peering client.Peering `json:"peering"`
}

// RouteFacts describes a route of an organisation's default tenant.
type RouteFacts struct {
	Organization string   `json:"organization"`
	ID           string   `json:"route_id"`
	AgentID      string   `json:"agent_id"` // "" for any
	To           []string `json:"to"`
}

// Advice suggests a command for something that users commonly do next.
type Advice struct {
	What    string `json:"what"` // such as "create a run"
	Command string `json:"command"`
	First   bool   `json:"-"` // whether it is among the first things to do after "up"
}

func noFacts() Facts {
	return Facts{
		Tenants: []TenantFacts{}, Agents: []AgentFacts{}, Peerings: []PeeringFacts{}, Routes: []RouteFacts{}, Advice: []Advice{},
		Alerts: Alerts{Detail: "not included in this deployment; the monitoring directory has Prometheus rules and " +
			"Alertmanager settings", HowToTest: "run agentos test-alert once both are running"},
	}
}

// facts returns what is known about the deployment.
func (f *Fleet) facts(ctx context.Context) (*Facts, error) {
	access, err := f.access()
	if err != nil {
		return nil, err
	}
	s := noFacts()
	s.Access, s.Seeded = access, f.plan.Seeded
	if s.Seeded != nil {
		for _, org := range f.plan.Organizations {
			s.add(ctx, f, org)
		}
	}
	s.Advice = f.advice(ctx)
	return &s, nil
}

// add adds the tenants and their quotas, the agents, peerings and routes of an organisation, as far as they can be determined.
func (s *Facts) add(ctx context.Context, f *Fleet, org planOrg) {
	n, alive, err := f.runningNode(org)
	if err != nil || !alive {
		return
	}
	c, err := f.client(org, n, platformAdmin)
	if err != nil {
		return
	}
	for _, t := range node.SampleTenants() {
		if t, err := c.GetTenant(ctx, t.ID); err == nil {
			s.Tenants = append(s.Tenants, TenantFacts{Organization: org.Organization, TenantID: t.ID, Name: t.Name, Status: t.Status, Quotas: t.Quotas})
		}
	}
	for p, err := range c.Peerings().All(ctx) {
		if err == nil {
			s.Peerings = append(s.Peerings, PeeringFacts{At: org.Organization, Peering: p})
		}
	}
	for _, a := range f.agentsOf(org) {
		if a, err := c.GetAgent(ctx, a.ID); err == nil {
			s.Agents = append(s.Agents, AgentFacts{Organization: org.Organization, TenantID: a.TenantID, AgentID: a.ID, ModelRef: a.ModelRef})
		}
	}
	for route, err := range c.Routes().All(ctx) {
		if err == nil {
			s.Routes = append(s.Routes, RouteFacts{Organization: org.Organization, ID: route.ID, AgentID: route.Match.AgentID, To: targetsOf(route)})
		}
	}
}

// targetsOf returns the names of a route's targets.
func targetsOf(r client.Route) []string {
	names := []string{}
	for _, t := range r.Targets {
		if t.Local {
			t.Organization = "this cluster"
		}
		names = append(names, cmp.Or(t.StackID, t.Organization))
	}
	return names
}

// advice returns what users commonly do next.
func (f *Fleet) advice(ctx context.Context) []Advice {
	list := []Advice{}
	add := func(first bool, what, command string) { list = append(list, Advice{what, f.command(command), first}) }
	for _, org := range f.plan.Organizations {
		if c, err := f.cluster(ctx, org, org.Nodes[0]); err == nil && f.finalize(org, c) != "" {
			list = append(list, Advice{"finalise the upgrade of " + org.Organization + " (prevents rollback)", f.finalize(org, c), false})
		}
	}
	far := f.wantedRoutes()
	for i, route := range far {
		add(i == 0, "have "+route.Targets[0].Organization+" execute a run for "+f.plan.Organizations[0].Organization, "runs create --agent "+route.Match.AgentID+" --text hello --watch")
	}
	if f.hasEditor(f.plan.Organizations[0]) {
		add(false, "see what peers offer", "offers list")
		add(false, "accept an offer of "+summarizerOrg, "offers use "+summarizerOrg+"/"+translatorID)
	}
	if len(f.plan.Organizations) > 1 {
		add(false, "see the runs of another organisation", "runs list --org "+f.plan.Organizations[1].Organization)
	}
	add(len(far) == 0, "create a run", "runs create --agent "+node.SampleAgentID+" --text hello --watch")
	add(true, "connect a real model", "models put openai --key-file openai.key")
	add(false, "create a tenant", "tenants create tnt_mine --name Mine --plan standard")
	add(false, "change quotas", "tenants quotas "+node.DefaultTenantID+" --file quotas.json")
	list = append(list, Advice{"rotate a key", f.command("keys rotate KEY --out KEY_FILE") + " (KEY is an id from " +
		f.command("keys list") + ")", false})
	add(true, "show these details again", "status --verbose")
	return list
}
