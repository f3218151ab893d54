package partners

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// offer is one of this cluster's offers.
type offer struct {
	client.Offer
	// names is nil for the agents of other tenants than the reader's.
	names func(agentID string) string
}

func offersOf(q *ui.Request, list []client.Offer) (all []offer) {
	names := map[string]func(string) string{q.TenantID: q.AgentNames()}
	for _, o := range list {
		all = append(all, offer{o, names[o.TenantID]})
	}
	return all
}

// AgentName returns the agent's name, or its id.
func (o offer) AgentName() string {
	if o.names == nil {
		return o.AgentID
	}
	return o.names(o.AgentID)
}

// KnownToFail reports whether the buyer is told that the offer is unavailable.
func (o offer) KnownToFail() bool { return o.Unavailable != nil && *o.Unavailable }

// Refusal returns the badge that says why the buyer's calls are refused, or "".
func (o offer) Refusal() string {
	if !o.Verdict.Blocks() {
		return ""
	}
	return strings.ReplaceAll(o.Verdict.Code, "_", " ")
}

// Buyer returns the name by which runs and trends know the buyer.
func (o offer) Buyer() string {
	if o.Local() {
		return localPrefix + o.PartnerTenantID
	}
	return o.Organization
}

// readOffers reads a whole list of offers, which are those of the reader's tenant, or of all for an operator.
func readOffers(q *ui.Request, list *client.List[client.Offer]) ([]offer, error) {
	var found []client.Offer
	for o, err := range list.All(q.Context()) {
		if err != nil {
			return nil, err
		}
		found = append(found, o)
	}
	return offersOf(q, found), nil
}

// offersView is the view of offers.html.
type offersView struct {
	Sold []offer
	Next string
}

func listOffers(q *ui.Request) error {
	page, err := q.API.OffersWithHealth("").Page(q.Context(), q.Query("cursor"), 0)
	if err != nil {
		return err
	}
	return q.Show(ui.Page{Template: "offers.html", Title: "Offers", View: offersView{offersOf(q, page.Items), page.Next}})
}

func removeOffer(q *ui.Request) error {
	if err := q.API.RemoveOffer(q.Context(), q.PathValue("offer_id")); err != nil {
		return err
	}
	return q.Open(ui.Path("offers"), "The offer was removed.")
}

// budget is a client.GrantBudget in a form, where an empty amount means none.
type budget struct {
	MaxCostUSD *float64 `json:"max_cost_usd"`
	Window     string   `json:"window"`
	LowerCap   bool     `json:"lower_cap"`
}

func newBudget() budget { return budget{Window: "month", LowerCap: true} }

func (b budget) ofGrant() *client.GrantBudget {
	if b.MaxCostUSD == nil {
		return nil
	}
	return &client.GrantBudget{
		MaxCostUSD: *b.MaxCostUSD, Window: b.Window, LowerCap: b.LowerCap, Explicit: client.BudgetFields{LowerCap: true},
	}
}

// limits is client.GrantQuotas in a form.
type limits struct {
	Budget            budget   `json:"budget"`
	MaxRunCostUSD     *float64 `json:"max_run_cost_usd"`
	MaxConcurrentRuns *int64   `json:"max_concurrent_runs"`
}

// editBudget changes the limits of one grant.
func editBudget(q *ui.Request) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}

	var read client.Answer
	peering, err := q.API.With(client.Call{Answer: &read}).GetPeering(q.Context(), q.PathValue("peering_id"))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(peering.Exports, func(g client.Grant) bool { return g.TenantID == q.PathValue("tenant_id") })
	if i < 0 {
		return fault.New(fault.NotFound, "This tenant has no grant yet. Making an offer to the tenant creates a grant.")
	}
	grant, buyer, stored := &peering.Exports[i], peering.Organization, limits{Budget: newBudget()}
	if peering.Local != nil {
		buyer = localPrefix + grant.TenantID
	}
	if was := grant.Quotas; was != nil {
		if stored.MaxRunCostUSD, stored.MaxConcurrentRuns = was.MaxRunCostUSD, was.MaxConcurrentRuns; was.Budget != nil {
			lowersCap := was.Budget.LowerCap || !was.Budget.Explicit.LowerCap
			stored.Budget = budget{&was.Budget.MaxCostUSD, was.Budget.Window, lowersCap}
		}
	}
	p := &ui.FormPage{
		Title: "Budget of " + grant.TenantID, Button: "Save", Parent: Name(buyer), ParentPath: Path(buyer), Edits: true,
		Intro: "The budget limits what this buyer may spend on all agents of " + grant.LocalTenantID + " together.",
		Fields: form.Fields{
			amount("budget.max_cost_usd", "Budget (USD)", "no limit", ""),
			form.Window("budget.window"),
			amount("max_run_cost_usd", "Maximum cost per run (USD)", "",
				"Default: the offer’s maximum charge, or 1% of the budget for a run without a price.").Folded(""),
			amount("max_concurrent_runs", "Maximum concurrent runs", "no limit", "").Folded(""),
			form.LowerCap("budget.lower_cap").Folded("true"),
		},
	}
	return ui.Form(q, p, stored, func(l limits) error {
		grant.Quotas = &client.GrantQuotas{
			Budget: l.Budget.ofGrant(), MaxRunCostUSD: l.MaxRunCostUSD, MaxConcurrentRuns: l.MaxConcurrentRuns,
			Explicit: client.GrantQuotaFields{Budget: true, MaxRunCostUSD: true, MaxConcurrentRuns: true},
		}
		if _, err := q.API.With(client.Call{IfMatch: read.ETag()}).PutExports(q.Context(), peering.ID, peering.Exports); err != nil {
			return err
		}
		return q.Open(Path(buyer), "The budget was saved.")
	})
}
