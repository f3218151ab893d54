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

func (d *draft) request() client.NewOffer {
	return client.NewOffer{
		TenantID: d.TenantID, AgentID: d.AgentID, Organization: d.Organization, PartnerTenantID: d.PartnerTenantID,
		CustomerID: d.CustomerID, Terms: new(client.Terms(d.Terms)), Budget: d.Budget.ofGrant(), Journal: d.Journal,
		Stream: &d.Stream, ShareMemory: d.ShareMemory, KeepGrant: d.KeepGrant, FollowRetention: &d.FollowRetention,
		Explicit: client.OfferFields{Terms: true, KeepGrant: true},
	}
}

func newOffer(q *ui.Request, toCustomer bool) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	blank := draft{TenantID: q.Query("tenant"), AgentID: q.Query("agent"), Journal: "withheld", Budget: newBudget()}
	p := &ui.FormPage{Title: "Make an offer", Button: "Offer", Parent: "Offers", ParentPath: ui.Path("offers")}
	addsCustomer := toCustomer && q.Query("to") == ""
	retention := retentionField()

	switch {
	case addsCustomer:
		p = &ui.FormPage{Title: "Add a customer", Button: "Add", Parent: "Customers", ParentPath: ui.Path("customers")}
		p.Intro = "The customer gets an API key, and calls your agent with an OpenAI, MCP or A2A client."
		p.Fields = newCustomerFields(q)
		blank.FollowRetention = true
		retention = retention.Folded("true")
	case toCustomer:
		blank.CustomerID = q.Query("to")
		p.Fields = form.Fields{{Name: "customer_id", Label: "Customer ID", Required: true}}
	default:
		blank.Organization = q.Query("to")
		blank.PartnerTenantID = q.Query("their_tenant")
		p.Intro = "The offer appears in the peer’s catalog, where the peer can accept it."
		p.Fields = partnerFields(q, &blank)
	}

	p.Fields = slices.Concat(p.Fields, sellerFields(q, &blank), termsFields(nil), budgetFields())
	if toCustomer {
		p.Fields = append(p.Fields, retention)
	}

	return ui.Form(q, p, blank, func(d draft) error {
		if addsCustomer && d.CustomerID == "" {
			if d.CustomerName == "" {
				return fault.Invalid("customer_name", "The customer name must not be empty.")
			}
			d.CustomerID = freeCustomerID(q, d.CustomerName)
		}

		if err := d.checkNew(q, blank.CustomerID); err != nil {
			return err
		}
		return saveOffer(q, d.request(), d.CustomerName)
	})
}

// checkNew refuses what the API would take for a change: a second offer of an agent, and the id of an
// existing customer other than the chosen one.
func (d *draft) checkNew(q *ui.Request, chosenCustomer string) error {
	if err := d.checkNewCustomer(q, chosenCustomer); err != nil {
		return err
	}

	tenantID, buyers := cmp.Or(d.CustomerID, d.PartnerTenantID), []string{}
	if d.CustomerID == "" {
		buyers = append(buyers, d.Organization)
	}
	if d.CustomerID != "" || d.Organization == q.Organization {
		buyers = append(buyers, localPrefix+tenantID)
	}
	for _, buyer := range buyers {
		offers, err := readOffers(q, q.API.OffersTo(buyer))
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
	return nil
}

func (d *draft) checkNewCustomer(q *ui.Request, chosenCustomer string) error {
	if d.CustomerID == chosenCustomer || !id.Valid(d.CustomerID) {
		return nil
	}
	// Every buyer has statements, also without offers. Unlike tenants, both listeners serve them.
	_, err := q.API.GetStatements(q.Probe(), d.CustomerID, client.StatementQuery{})
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return cmp.Or[error](err, fault.New(fault.Conflict,
		"The customer ID must be new, but %s already exists. Enter another ID, or choose “Make an offer” on that customer’s page.",
		d.CustomerID).With("field", "customer_id"))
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
	stored := draft{
		TenantID: o.TenantID, AgentID: o.AgentID, Terms: termsOf(o.Terms), Journal: o.Journal, Stream: o.Stream,
		KeepGrant: o.KeepGrant,
	}
	if peering.Local != nil && peering.Local.Customer {
		stored.CustomerID = o.PartnerTenantID
		stored.FollowRetention = o.FollowRetention
	} else {
		stored.Organization, stored.PartnerTenantID = o.PeeringID, o.PartnerTenantID
	}
	intro := "If you raise the price, the buyer’s runs fail until the buyer accepts the new price. " +
		"To give the buyer time to accept, choose a later start date."
	if a := o.Announced; a != nil {
		stored.Terms, stored.From = termsOf(a.Terms), a.From.UTC().Format(time.DateOnly)
		intro = "This form shows the new terms that you have announced. The current terms apply until the start date."
	}
	buyer := offer{Offer: *o}.Buyer()
	p := &ui.FormPage{
		Title: "Offer of " + o.AgentID, Button: "Save", Parent: Name(buyer), ParentPath: Path(buyer), Edits: true,
		Intro: intro,
		Fields: append(termsFields(&stored.Terms), form.Field{
			Name: "from", Label: "Start date of the new terms", Kind: form.Date, Half: true,
			Hint: "The terms change at 00:00 UTC on this date. Leave the date empty to change them now.",
		}),
	}
	if stored.CustomerID != "" {
		p.Fields = append(p.Fields, retentionField())
	}
	// Saving doesn't end a pause, which only a change of the grant's scopes does.
	regrants := !o.Granted && !slices.ContainsFunc(peering.Exports, func(g client.Grant) bool {
		hasAgent := g.Agents == nil || slices.Contains(g.Agents, o.AgentID)
		return g.TenantID == o.PartnerTenantID && g.LocalTenantID == o.TenantID && hasAgent
	})
	if regrants {
		p.Fields = append(p.Fields, form.Field{
			Name: "regrant", Label: "Let the buyer run this agent again", Kind: form.Flag, Required: true,
			Hint: "Saving this offer restores the buyer’s access. " +
				"If the buyer’s grant was deleted, the new grant has no budget and no other limits.",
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
			return fault.New(fault.Conflict, "The offer’s announced terms have changed while you were editing; you must reload this page.")
		case regrants && !d.Regrant:
			return fault.Invalid("regrant", "The buyer’s access was withdrawn; you must confirm that you want to restore it.")
		case d.From == stored.From && d.Terms == stored.Terms:
			r.Terms = nil
		case d.From == stored.From && o.Announced != nil:
			r.From = o.Announced.From
		case d.From != "":
			if r.From, err = time.Parse(time.DateOnly, d.From); err != nil {
				return fault.Invalid("from", "The start date must have the form 2027-01-31.")
			}
		}
		return saveOffer(q, r, "")
	})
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
		return fault.Invalid("share_memory", "You must confirm this setting, because the agent shares memory. "+
			"The buyer can read everything that the agent’s tools can find, "+
			"and overwrite anything that the tools can write. "+
			"To separate the data of different buyers, set the agent’s memory_owner and bind its search tools.")
	} else if err != nil {
		return err
	}
	notes := answer.Warnings()
	if o.Description != "" {
		notes = append(notes, "The buyer reads this description: "+o.Description)
	}
	if r.Budget != nil && o.Terms.PerRunUSD > r.Budget.MaxCostUSD {
		notes = append(notes, "The price of a single run is higher than the buyer’s whole budget.")
	}
	if access.Secret == "" {
		return q.Open(Path(offer{Offer: *o}.Buyer()), append([]string{"The offer was saved."}, notes...)...)
	}
	if customerName != "" && q.AdminAPI {
		if _, err := q.API.UpdateTenant(q.Context(), access.TenantID, client.TenantUpdate{Name: client.Some(customerName)}); err != nil {
			notes = append(notes, "The name was not saved: "+fault.Of(err).Message)
		}
	}
	return q.Show(ui.Page{Template: "access.html", Title: "Customer added", View: accessView{access, o.AgentID, o.BoundPartner, notes}})
}
