package partners

import (
	"cmp"

	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

func amount(name, label, placeholder, hint string) form.Field {
	return form.Field{Name: name, Label: label, Placeholder: placeholder, Hint: hint, Kind: form.Number, Half: true}
}

func advancedFlag(name, label, hint string) form.Field {
	return form.Field{Name: name, Label: label, Hint: hint, Kind: form.Flag, Advanced: true}
}

// termsFields returns the fields of an offer with these terms, which are nil for a new offer. A part
// of the price that is in use is required, because an empty field must not make it free.
func termsFields(stored *terms) form.Fields {
	perRun := amount("terms.per_run_usd", "Price per run (USD)", "0",
		"The fixed fee for each run. Enter 0 if runs are free, or if you charge only for tokens.")
	if stored == nil || stored.PerRunUSD > 0 {
		perRun.Required = true
		perRun.Placeholder = "for example, 0.25"
	}

	input := amount("terms.per_million_input_usd", "Price per million input tokens (USD)", "0", "")
	input.Required = stored != nil && stored.PerMillionInputUSD > 0
	output := amount("terms.per_million_output_usd", "Price per million output tokens (USD)", "0", "")
	output.Required = stored != nil && stored.PerMillionOutputUSD > 0

	return form.Fields{
		perRun,
		input.Folded(""),
		output.Folded(""),
		amount("terms.cap_usd", "Maximum charge per run (USD)", "",
			"Default: the run price, plus $1 if you charge for tokens.").Folded(""),
		{
			Name: "journal", Label: "Run details that the buyer can see", Kind: form.Select,
			Half: true, Advanced: true, Default: "withheld",
			Options: []form.Option{
				{Value: "withheld", Label: "results only"},
				{Value: "full", Label: "full journal, with tool calls and cost"},
			},
		},
		advancedFlag("stream", "Stream the model’s text to the buyer while it is generated",
			"The buyer then also sees any text that the model writes before a tool call."),
		advancedFlag("terms.subcontracts", "Allow subcontracting",
			"The terms then state that you may pass the buyer’s work and data on to other organisations."),
		advancedFlag("terms.repeatable", "Declare that runs are safe to repeat",
			"If the buyer loses contact with your cluster during a run, the buyer may start the run again elsewhere."),
		advancedFlag("share_memory", "Let the buyer’s runs use the agent’s shared memory and documents",
			"This confirmation is required if the agent shares memory between runs. "+
				"It covers only the namespaces (collections of data) that the agent uses now."),
		advancedFlag("keep_grant", "Keep the existing grant that lets the buyer run all agents",
			"This confirmation is required only if the buyer may already run every agent of the selling tenant."),
	}
}

// retentionField is only for offers to customers.
func retentionField() form.Field {
	return advancedFlag("follow_retention", "Delete the customer’s runs of this agent after your own retention period",
		"Existing runs that are older than the retention period are deleted too. "+
			"Chat calls and runs with an idempotency key are kept for at least 24 hours.")
}

// sellerFields returns the fields that name the agent, and fills in the tenant that is most likely meant.
func sellerFields(q *ui.Request, d *draft) form.Fields {
	agent := form.Field{Name: "agent_id", Label: "Agent to sell", Placeholder: "agent ID", Required: true}
	tenant := form.Field{Name: "tenant_id", Label: "Selling tenant", Hint: "The ID of the tenant that owns the agent.", Required: true}

	tenants, likely := q.Tenants()
	for _, t := range tenants {
		tenant.Options = append(tenant.Options, form.Option{Value: t.ID, Label: t.Name})
	}

	d.TenantID = cmp.Or(d.TenantID, likely)
	if likely != "" && d.TenantID == likely {
		tenant = tenant.Folded(likely)
	}

	if d.TenantID == q.TenantID { // an operator can't list the agents of others
		for _, a := range ui.Choices(q.Context(), q.API.Agents()) {
			agent.Options = append(agent.Options, form.Option{Value: a.ID, Label: a.Name})
		}
	}

	return form.Fields{agent, tenant}
}

func partnerFields(q *ui.Request, d *draft) form.Fields {
	partner := form.Field{
		Name: "organization", Label: "Peer", Hint: "The paired organisation that receives the offer.", Required: true, Half: true,
	}
	for _, p := range ui.Choices(q.Context(), q.API.Peerings()) {
		if p.State == "active" {
			partner.Options = append(partner.Options, form.Option{Value: p.Organization})
		}
	}
	if len(partner.Options) == 1 {
		d.Organization = cmp.Or(d.Organization, partner.Options[0].Value)
	}

	return form.Fields{partner, {
		Name: "partner_tenant_id", Label: "Buying tenant", Placeholder: "for example, tnt_main", Required: true, Half: true,
		Hint: "Only this tenant of the peer sees the offer. Ask the peer for the tenant’s ID.",
	}}
}

func newCustomerFields(q *ui.Request) form.Fields {
	name := form.Field{Name: "customer_name", Label: "Customer name", Placeholder: "for example, Smith & Sons", Required: true}
	if !q.AdminAPI {
		name.Hint = "The name is used only to derive the customer’s ID. To store the name too, use the console on the node’s admin listener."
	}

	return form.Fields{name, {
		Name: "customer_id", Label: "Customer ID", Advanced: true,
		Hint: "By default, the ID is derived from the name: Smith & Sons becomes tnt_smith_sons. The ID can’t be changed later.",
	}}
}

// budgetFields returns the fields of a new offer that set the buyer's budget.
func budgetFields() form.Fields {
	return form.Fields{
		amount("budget.max_cost_usd", "Buyer’s budget (USD)", "optional",
			"The most that the buyer may spend on all of the selling tenant’s offers, by default per month. "+
				"If you leave this empty, an existing budget stays, and a new buyer has no limit."),
		form.Window("budget.window").Folded("month"),
		form.LowerCap("budget.lower_cap").Folded("true"),
	}
}
