package partners

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// draft is an offer in a form. Its names are those of the API, whose errors name them.
type draft struct {
	TenantID        string `json:"tenant_id"`
	AgentID         string `json:"agent_id"`
	Organization    string `json:"organization"`
	PartnerTenantID string `json:"partner_tenant_id"`
	CustomerID      string `json:"customer_id"`
	CustomerName    string `json:"customer_name"`
	Terms           terms  `json:"terms"`
	From            string `json:"from"`
	Budget          budget `json:"budget"`
	Journal         string `json:"journal"`
	Stream          bool   `json:"stream"`
	FollowRetention bool   `json:"follow_retention"`
	ShareMemory     bool   `json:"share_memory"`
	KeepGrant       bool   `json:"keep_grant"`
	Regrant         bool   `json:"regrant"`
}

// terms is client.Terms, with empty fields for zero.
type terms struct {
	PerRunUSD           float64 `json:"per_run_usd,omitempty"`
	PerMillionInputUSD  float64 `json:"per_million_input_usd,omitempty"`
	PerMillionOutputUSD float64 `json:"per_million_output_usd,omitempty"`
	CapUSD              float64 `json:"cap_usd,omitempty"`
	Subcontracts        bool    `json:"subcontracts"`
	Repeatable          bool    `json:"repeatable"`
}

// termsOf leaves out a cap that is the default, so that it follows a change of the price.
func termsOf(t client.Terms) terms {
	nano := func(usd float64) negotiation.Amount { return negotiation.Amount(money.Round(usd)) }
	prices := negotiation.Terms{Fee: nano(t.PerRunUSD), Input: nano(t.PerMillionInputUSD), Output: nano(t.PerMillionOutputUSD)}
	if prices.DefaultCap() == nano(t.CapUSD) {
		t.CapUSD = 0
	}
	return terms(t)
}

func termsFields(needsPrice bool) form.Fields {
	perRun := amount("terms.per_run_usd", "Price per run (USD)", "0")
	if needsPrice { // an empty field must not make an offer free
		perRun.Required, perRun.Placeholder = true, "such as 0.25; 0 for none"
	}
	flag := func(name, label string) form.Field {
		return form.Field{Name: name, Label: label, Kind: form.Flag, Advanced: true}
	}
	return form.Fields{
		perRun, amount("terms.cap_usd", "At most, for one run (USD)", "the price; 1 more with token prices"),
		amount("terms.per_million_input_usd", "Per million input tokens (USD)", "0"),
		amount("terms.per_million_output_usd", "Per million output tokens (USD)", "0"),
		{Name: "journal", Label: "The buyer sees", Kind: form.Select, Advanced: true, Options: []form.Option{
			{Value: "withheld", Label: "results only"}, {Value: "full", Label: "the full journal, with tool calls and cost"},
		}},
		flag("stream", "Stream the model’s text, also what it writes before a tool call"),
		flag("terms.subcontracts", "We may pass the work on to other organisations"),
		flag("terms.repeatable", "Runs are safe to repeat"),
		flag("share_memory", "Confirm that the buyer’s runs may use the memory and documents that the agent shares now"),
		flag("keep_grant", "Confirm that the partner keeps its grant for all agents of the tenant"),
	}
}

// retentionField is only for offers to customers.
func retentionField() form.Field {
	return form.Field{
		Name: "follow_retention", Label: "Apply our retention period to the customer’s runs", Kind: form.Flag, Advanced: true,
		Hint: "It also deletes existing runs that are older than the agent’s retention period. " +
			"Chat calls and runs with an idempotency key stay at least 24 hours.",
	}
}

func (d *draft) request() client.NewOffer {
	return client.NewOffer{
		TenantID: d.TenantID, AgentID: d.AgentID, Organization: d.Organization, PartnerTenantID: d.PartnerTenantID,
		CustomerID: d.CustomerID, Terms: new(client.Terms(d.Terms)), Budget: d.Budget.ofGrant(), Journal: d.Journal,
		Stream: &d.Stream, ShareMemory: d.ShareMemory, KeepGrant: d.KeepGrant, FollowRetention: &d.FollowRetention,
	}
}

// sellerFields returns the fields that name the agent, and fills in the tenant that is most likely meant.
func sellerFields(q *ui.Request, d *draft) form.Fields {
	tenant := form.Field{Name: "tenant_id", Label: "Of your tenant", Required: true, Half: true}
	agent := form.Field{Name: "agent_id", Label: "Agent", Placeholder: "its id", Required: true, Half: true}
	tenants, likely := q.Tenants()
	for _, t := range tenants {
		tenant.Options = append(tenant.Options, form.Option{Value: t.ID, Label: t.Name})
	}
	if d.TenantID = cmp.Or(d.TenantID, likely); d.TenantID == q.TenantID { // an operator can't list the agents of others
		for _, a := range ui.Items(q.API.Agents().Page(q.Context(), "", client.MaxLimit)) {
			agent.Options = append(agent.Options, form.Option{Value: a.ID, Label: a.Name})
		}
	}
	return form.Fields{agent, tenant}
}

func partnerFields(q *ui.Request, d *draft) form.Fields {
	partner := form.Field{Name: "organization", Label: "Partner", Required: true, Half: true}
	for _, p := range ui.Items(q.API.Peerings().Page(q.Context(), "", client.MaxLimit)) {
		if p.State == "active" {
			partner.Options = append(partner.Options, form.Option{Value: p.Organization})
		}
	}
	if len(partner.Options) == 1 {
		d.Organization = cmp.Or(d.Organization, partner.Options[0].Value)
	}
	return form.Fields{partner, {
		Name: "partner_tenant_id", Label: "Their tenant", Placeholder: "such as tnt_main", Required: true, Half: true,
		Hint: "Only this tenant sees the offer. Ask the partner for its id.",
	}}
}

func newOffer(q *ui.Request, toCustomer bool) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	blank := draft{TenantID: q.Query("tenant"), AgentID: q.Query("agent"), Journal: "withheld", Budget: newBudget(q)}
	p := &ui.FormPage{Title: "Make an offer", Button: "Offer", Parent: "Offers", ParentPath: ui.Path("offers")}
	if !toCustomer {
		blank.Organization, blank.PartnerTenantID = q.Query("to"), q.Query("their_tenant")
		p.Intro = "The partner finds the offer in its catalogue, and accepts it there."
		p.Fields = partnerFields(q, &blank)
	} else {
		blank.CustomerID = q.Query("to")
		p.Fields = form.Fields{{
			Name: "customer_id", Label: "Customer id",
			Placeholder: "tnt_smith", Required: true, Half: q.AdminAPI && blank.CustomerID == "",
		}}
	}
	if toCustomer && blank.CustomerID == "" {
		p.Title, p.Button, p.Parent, p.ParentPath = "Add a customer", "Add", "Customers", ui.Path("customers")
		if p.Intro = "The customer gets a key, and calls your agent with an OpenAI, MCP or A2A client."; q.AdminAPI {
			p.Fields = append(p.Fields, form.Field{Name: "customer_name", Label: "Name", Half: true})
		}
	}
	limit := amount("budget.max_cost_usd", "The buyer’s budget (USD)", "no new limit")
	limit.Hint = "It covers all of this tenant’s offers to the buyer."
	p.Fields = slices.Concat(p.Fields, sellerFields(q, &blank), termsFields(true),
		form.Fields{limit, form.Window("budget.window"), form.LowerCap("budget.lower_cap")})
	if toCustomer {
		p.Fields = append(p.Fields, retentionField())
	}
	return ui.Form(q, p, blank, func(d draft) error {
		if err := d.checkNew(q, blank.CustomerID); err != nil {
			return err
		}
		return saveOffer(q, d.request(), d.CustomerName)
	})
}

// checkNew refuses what the API would take for a change: a second offer of an agent, and the id of an
// existing customer other than the chosen one.
func (d *draft) checkNew(q *ui.Request, chosenCustomer string) error {
	tenantID, buyers := cmp.Or(d.CustomerID, d.PartnerTenantID), []string{}
	if d.CustomerID == "" {
		buyers = append(buyers, d.Organization)
	}
	if d.CustomerID != "" || d.Organization == q.Organization {
		buyers = append(buyers, localPrefix+tenantID)
	}
	for _, buyer := range buyers {
		offers, err := readOffers(q, buyer)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(offers, func(o offer) bool {
			return o.TenantID == d.TenantID && o.AgentID == d.AgentID && o.PartnerTenantID == tenantID
		}) {
			return fault.New(fault.Conflict,
				"This agent is already offered to this buyer; you must edit that offer.").With("field", "agent_id")
		}
	}
	if d.CustomerID == chosenCustomer || !id.Valid(d.CustomerID) {
		return nil
	}
	// Every buyer has statements, also without offers. Unlike tenants, both listeners serve them.
	_, err := q.API.GetStatements(q.Context(), d.CustomerID, client.StatementQuery{})
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return cmp.Or[error](err, fault.New(fault.Conflict,
		"The id must be new. To sell more to %s, choose “Make an offer” on its page.", d.CustomerID).With("field", "customer_id"))
}

func editOffer(q *ui.Request) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	o, err := q.API.GetOffer(q.Context(), q.PathValue("offer_id"))
	if err != nil {
		return err
	}
	peering, err := q.API.GetPeering(q.Context(), o.PeeringID)
	if err != nil {
		return err
	}
	stored := draft{TenantID: o.TenantID, AgentID: o.AgentID, Terms: termsOf(o.Terms), Journal: o.Journal, Stream: o.Stream}
	if peering.Local != nil && peering.Local.Customer {
		stored.CustomerID = o.PartnerTenantID
		stored.FollowRetention = o.FollowRetention
	} else {
		stored.Organization, stored.PartnerTenantID = o.PeeringID, o.PartnerTenantID
	}
	intro := "After a price rise, runs fail until the buyer accepts it. Announce it for a later day to avoid that."
	if a := o.Announced; a != nil {
		stored.Terms, stored.From = termsOf(a.Terms), a.From.UTC().Format(time.DateOnly)
		intro = "These are the announced terms. The present ones apply until their day."
	}
	buyer := offer{Offer: *o}.Buyer()
	p := &ui.FormPage{
		Title: "Offer of " + o.AgentID, Button: "Save", Parent: Name(buyer), ParentPath: Path(buyer), Edits: true,
		Intro: intro,
		Fields: append(termsFields(stored.Terms.PerRunUSD > 0), form.Field{
			Name: "from", Label: "New terms apply from", Kind: form.Date, Half: true, Hint: "In UTC. Without a day, they apply now.",
		}),
	}
	if stored.CustomerID != "" {
		p.Fields = append(p.Fields, retentionField())
	}
	if !o.Granted {
		p.Fields = append(p.Fields, form.Field{
			Name: "regrant", Label: "Let the buyer run this agent again", Kind: form.Flag, Required: true,
			Hint: "Saving restores its access. If its grant was deleted, the new one has no budget and no other limits.",
		})
	}
	return ui.Form(q, p, stored, func(d draft) (err error) {
		r := d.request()
		if d.Journal == "full" && stored.Journal == "full" { // only a deliberate choice may open the grant
			r.Journal = ""
		}
		var shown draft
		switch {
		case json.Unmarshal(q.Shown(), &shown) != nil || shown.From != stored.From:
			return fault.New(fault.Conflict, "The offer’s announced terms have changed meanwhile; you must open it again.")
		case !o.Granted && !d.Regrant:
			return fault.Invalid("regrant", "The buyer’s access was withdrawn; you must confirm that it gets it back.")
		case d.From == stored.From && d.Terms == stored.Terms:
			r.Terms = nil
		case d.From == stored.From && o.Announced != nil:
			r.From = o.Announced.From
		case d.From != "":
			if r.From, err = time.Parse(time.DateOnly, d.From); err != nil {
				return fault.Invalid("from", "The day must be such as 2027-01-31.")
			}
		}
		return saveOffer(q, r, "")
	})
}

// accessView is the view of access.html.
type accessView struct {
	*client.CustomerAccess
	AgentID      string
	BoundPartner string
	Warnings     []string
}

func saveOffer(q *ui.Request, r client.NewOffer, customerName string) (err error) {
	var answer client.Answer
	var o *client.Offer
	api, access := q.API.With(client.Call{Answer: &answer}), new(client.CustomerAccess)
	if r.CustomerID == "" {
		o, err = api.AddOffer(q.Context(), r)
	} else {
		o, access, err = api.AddCustomerOffer(q.Context(), r)
	}
	if f := fault.Of(err); f != nil && f.Details["field"] == "offer.share_memory" && !r.ShareMemory {
		return fault.Invalid("share_memory", "You must confirm this. The buyer can read all that the agent’s tools can find, "+
			"and overwrite what they can write. To keep buyers apart, set the agent’s memory_owner and bind its search tools.")
	} else if err != nil {
		return err
	}
	notes := answer.Warnings()
	if r.Budget != nil && o.Terms.PerRunUSD > r.Budget.MaxCostUSD {
		notes = append(notes, "One run may cost more than the whole budget.")
	}
	if access.Secret == "" {
		return q.Open(Path(offer{Offer: *o}.Buyer()), append([]string{"The offer was saved."}, notes...)...)
	}
	if customerName != "" {
		if _, err := q.API.UpdateTenant(q.Context(), access.TenantID, client.TenantUpdate{Name: client.Some(customerName)}); err != nil {
			notes = append(notes, "The name was not saved: "+fault.Of(err).Message)
		}
	}
	return q.Show(ui.Page{Template: "access.html", Title: "Customer added", View: accessView{access, o.AgentID, o.BoundPartner, notes}})
}
