package peers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/offer"
)

// offerFlags are the flags of offers put.
type offerFlags struct {
	offer                        client.NewOffer
	to, from, keyOut             string
	perRun, perIn, perOut, limit string
	listed, fixedSchema, stream  bool
	subcontracts, repeatable     bool
	pseudonymous                 bool
	followRetention              bool
	budget                       budgetFlags
}

func offersAddCommand(a *cli.App) *cobra.Command {
	var f offerFlags
	cmd := &cobra.Command{
		Use:   "put (AGENT | --tool TOOL | --model MODEL) (--to ORGANISATION[/TENANT] | --to-customer ID)",
		Short: "Offer an agent, a tool or a model to a peer or a customer",
		Long: `Offer an agent of --tenant, or of the context's tenant, to a tenant of a paired organisation, and grant
that tenant what it needs to run it. Other grants stay as they are. --tool and --model create an agent that wraps the
tool or the model; AGENT is then its id. An offer to a peer is free without a price. A new price must name all
parts of the present one, except that --per-run 0 makes the offer free.

--to-customer sells to somebody without a node, and needs a price; --per-run 0 makes the offer free. The first offer
creates the customer's tenant and key. With your own organisation's name, --to offers to an existing tenant of this
cluster.`,
		Example: `  agentos offers put agt_summarizer --tenant tnt_partner --to acme/tnt_sales --per-run 0.02 --budget 500/month
  agentos offers put agt_legal --to-customer tnt_smith --per-run 0.25 --budget 100/month --key-out smith.key
  agentos offers put --tool tool.crm.find --tenant tnt_partner --to acme/tnt_sales
  agentos offers put --model tier:fast --tenant tnt_partner --to acme/tnt_sales --per-million-in 3 --per-million-out 15`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.complete(a, cmd, args); err != nil {
				return err
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				if f.offer.CustomerID != "" {
					return f.putForCustomer(a, cmd, c)
				}
				o, err := f.edit(a, cmd, c, (*client.Client).AddOffer)
				if err != nil {
					return err
				}
				if f.offer.PartnerTenantID == "" {
					a.Say("warning: only the tenant %s of %s sees this offer; if the buyer's tenant has another id, "+
						"use --to %[2]s/TENANT", cli.Escape(o.PartnerTenantID), cli.Escape(f.offer.Organization))
				}
				limits := offerLimits(cmd.Context(), a, c, o)
				return a.PrintResponse(c, func(t *cli.Table) {
					offerRows(t, o)
					limitRows(t, limits)
				})
			})
		},
	}
	f.add(cmd.Flags())
	return edit.Command(cmd)
}

func limitRows(t *cli.Table, limits *client.GrantQuotas) {
	if terms := budgetTerms(limits); len(terms) > 0 {
		t.Row("grant's limits", strings.Join(terms, " "))
	}
}

func (f *offerFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.offer.CustomerID, "to-customer", "", "the customer's tenant id; a new customer is created with a key")
	flags.StringVar(&f.keyOut, "key-out", "", "write a new customer's key to this file instead of printing it")
	flags.BoolVar(&f.stream, "stream", false, "send the model's text while it is generated, also what it writes before a tool call")
	flags.BoolVar(&f.pseudonymous, "pseudonymous", false,
		"hide the ids of a customer and its users from the peers that you buy from; the default for new customers")
	flags.StringVar(&f.to, "to", "", "the peer, ORGANISATION/TENANT; without /TENANT, its tenant with the same id as yours")
	flags.StringVar(&f.offer.ToolID, "tool", "", "offer this tool: each run calls it once, without a model")
	flags.StringVar(&f.offer.ModelRef, "model", "", "offer this model or tier: text in, text out")
	flags.StringVar(&f.perRun, "per-run", "", "price of a run, in USD")
	flags.StringVar(&f.perIn, "per-million-in", "", "price of a million input tokens, in USD")
	flags.StringVar(&f.perOut, "per-million-out", "", "price of a million output tokens, in USD")
	flags.StringVar(&f.limit, "cap", "",
		"maximum charge for one run, in USD; by default, and with 0, --per-run, plus 1 if tokens have a price")
	flags.StringVar(&f.from, "from", "", "announce the terms for this date or RFC 3339 time, and keep the current ones until then")
	flags.BoolVar(&f.subcontracts, "subcontracts", false, "declare that you may subcontract work to other organisations")
	flags.BoolVar(&f.repeatable, "repeatable", false, "declare that runs are safe to repeat, so that a buyer may replace lost runs")
	flags.StringVar(&f.offer.Journal, "journal", "", "how much of a run's journal the buyer sees: withheld (the default) or full")
	flags.BoolVar(&f.offer.ShareMemory, "share-memory", false,
		"confirm that the peer's runs may use the namespaces that the agent now shares with other runs; =false ends that")
	flags.BoolVar(&f.offer.KeepGrant, "keep-grant", false,
		"confirm that the peer keeps its grant for all agents of the tenant; =false ends that")
	flags.BoolVar(&f.listed, "listed", false, "put the agent's name on your card, which introduced organisations see")
	flags.BoolVar(&f.fixedSchema, "fixed-schema", true,
		"require that answers also fit the agent's output_schema if the buyer sends its own; =false ends that")
	flags.BoolVar(&f.followRetention, "follow-retention", false,
		"apply your retention period to a customer's runs of the agent, old runs included (chat calls and runs with "+
			"an idempotency key stay at least 24 hours); the default for a new customer, and =false ends that")
	f.budget.add(flags)
}

// complete fills in f.offer, except for its terms and limits.
func (f *offerFlags) complete(a *cli.App, cmd *cobra.Command, args []string) error {
	if err := cli.RefuseEmpty(cmd, "per-run", "per-million-in", "per-million-out", "cap"); err != nil {
		return err
	}

	o := &f.offer
	o.Explicit.KeepGrant = edit.Given(cmd, "keep-grant")
	o.Organization, o.PartnerTenantID, _ = strings.Cut(f.to, "/")
	switch {
	case len(args) > 1 || len(args) == 0 && o.ToolID == "" && o.ModelRef == "":
		return cli.UsageError("%s requires exactly one of an agent id, --tool or --model", cmd.CommandPath())
	case o.CustomerID != "" && f.to != "":
		return cli.UsageError("--to and --to-customer must not both be set")
	case o.CustomerID == "" && f.keyOut != "":
		return cli.UsageError("--key-out requires --to-customer")
	case o.Organization == "" && o.CustomerID == "":
		return cli.UsageError("%s requires --to ORGANISATION/TENANT or --to-customer ID", cmd.CommandPath())
	case len(args) == 1:
		o.AgentID = args[0]
	}
	o.EndSharing = cmd.Flags().Changed("share-memory") && !o.ShareMemory
	if cmd.Flags().Changed("fixed-schema") {
		o.FixedSchema = &f.fixedSchema
	}
	if cmd.Flags().Changed("stream") {
		o.Stream = &f.stream
	}
	if cmd.Flags().Changed("pseudonymous") {
		o.Pseudonymous = &f.pseudonymous
	}
	if cmd.Flags().Changed("follow-retention") {
		o.FollowRetention = &f.followRetention
	}
	if cmd.Flags().Changed("listed") {
		o.Listed = &f.listed
	}
	var err error
	if o.TenantID, err = a.DefaultTenant(cmd.Context()); err != nil {
		return err
	}
	if o.TenantID == "" {
		return cli.UsageError("%s requires --tenant: specify the local tenant that makes the offer", cmd.CommandPath())
	}
	if f.from != "" {
		if o.From, err = time.Parse(time.DateOnly, f.from); err != nil {
			o.From, err = time.Parse(time.RFC3339, f.from)
		}
		if err != nil {
			return cli.UsageError("invalid --from %q: must be a date such as 2027-01-31, or an RFC 3339 time", f.from)
		}
	}
	if edit.Emptied(cmd, "journal") {
		o.Journal = "withheld"
	}
	return f.budget.read()
}

// hintAtMissing adds the list to look at to an error that says what a new offer names and doesn't exist.
func hintAtMissing(err error, tenantID string) error {
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || e.Code != fault.NotFound || e.Details["listener"] != nil {
		return err
	}
	list := "peerings list"
	switch e.Details["field"] {
	case "offer.tenant_id", "offer.partner_tenant_id":
		list = "tenants list"
	case "offer.agent_id":
		list = "agents list --tenant " + cli.ShellQuote(tenantID)
	case "offer.tool_id":
		list = "tools list --tenant " + cli.ShellQuote(tenantID)
	}
	return cli.Fail(cli.ExitNotFound, err, "agentos "+list+" shows the available ids")
}

// offerLimits returns the quotas of an offer's grant, or nil, and warns if its budget is below the fee.
func offerLimits(ctx context.Context, a *cli.App, c *cli.Conn, o *client.Offer) *client.GrantQuotas {
	p, err := c.BaseClient().GetPeering(ctx, o.PeeringID)
	if err != nil {
		return nil // the offer is stored all the same
	}
	i := grantOf(p.Exports, o.PartnerTenantID)
	if i < 0 {
		return nil
	}
	q := p.Exports[i].Quotas
	if q != nil && q.Budget != nil && o.Terms.PerRunUSD > q.Budget.MaxCostUSD {
		a.Say("warning: each run is charged %s USD, more than the grant's whole budget of %s USD per %s; lower --per-run or raise --budget",
			cli.FormatDollars(o.Terms.PerRunUSD), cli.FormatDollars(q.Budget.MaxCostUSD), cli.Escape(q.Budget.Window))
	}
	return q
}

// findOffers returns this cluster's offers of an agent. tenantID and to, as ORGANISATION[/TENANT], narrow
// them unless they are "".
func findOffers(ctx context.Context, c *cli.Conn, tenantID, agentID, to string) (found []client.Offer, err error) {
	organization, theirs, _ := strings.Cut(to, "/")
	for o, err := range c.Offers().All(ctx) {
		if err != nil {
			return nil, err
		}
		if o.AgentID == agentID && cmp.Or(tenantID, o.TenantID) == o.TenantID && cmp.Or(theirs, o.PartnerTenantID) == o.PartnerTenantID &&
			(slices.Contains([]string{"", o.Organization, o.PeeringID}, organization) ||
				organization == id.LocalPeerings && o.Local()) {
			found = append(found, o)
		}
	}
	return found, nil
}

func offersRemoveCommand(a *cli.App) *cobra.Command {
	var to, customerID, toolID, modelRef string
	cmd := &cobra.Command{
		Use:   "delete (AGENT | --tool TOOL | --model MODEL)",
		Short: "Withdraw an offer, and remove its agent from the peer's grant",
		Long: `Withdraw an offer, named by its agent or by its id, and remove the agent from the peer's grant. Runs
in progress keep their terms, but a waiting run fails when it resumes if the grant no longer has the agent.
If the agent is offered more than once, --to and --tenant say which offer is meant.`,
		Example: "  agentos offers delete agt_summarizer --to acme/tnt_sales",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(slices.DeleteFunc(append([]string{toolID, modelRef}, args...), func(s string) bool { return s == "" })) != 1 {
				return cli.UsageError("%s requires exactly one of an agent id, an offer id, --tool or --model", cmd.CommandPath())
			}
			return nil
		},
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			if source := cmp.Or(toolID, modelRef); source != "" {
				args = []string{offer.DerivedAgentID(source)}
			}
			if customerID != "" {
				to = id.LocalPeerings + "/" + customerID
			}
			offerID := args[0]
			if !isOfferID(offerID) {
				found, err := findOffers(cmd.Context(), c, a.Tenant, args[0], to)
				switch {
				case err != nil:
					return err
				case len(found) == 0:
					return fault.New(fault.NotFound, "There is no matching offer for %s; see 'agentos offers list --own'.", args[0])
				case len(found) > 1:
					return cli.UsageError("%s matches %d offers; select an offer, for example with --tenant %s --to %s",
						args[0], len(found), found[0].TenantID, partner(&found[0]))
				}
				offerID = found[0].ID
			}
			if err := c.RemoveOffer(cmd.Context(), offerID); err != nil {
				return err
			}
			return a.PrintDone("removed", offerID)
		}),
	}
	cmd.Flags().StringVar(&to, "to", "", "the peer, ORGANISATION or ORGANISATION/TENANT")
	cmd.Flags().StringVar(&customerID, "to-customer", "", "the customer's tenant id, instead of --to")
	cmd.Flags().StringVar(&toolID, "tool", "", "the offered tool, unless its agent was given another id")
	cmd.Flags().StringVar(&modelRef, "model", "", "the offered model or tier, unless its agent was given another id")
	return cmd
}
