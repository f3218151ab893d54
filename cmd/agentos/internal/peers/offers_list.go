package peers

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func offersListCommand(a *cli.App) *cobra.Command {
	var p cli.Paging
	var own bool
	var agentName string
	cmd := &cobra.Command{
		Use: "list", Short: "List what peers offer to the tenant, or with --own what you offer",
		Long: `List what peers offer to the tenant. The state says whether you have accepted an offer. It also names what keeps your
route's runs from the peer, such as unreachable or budget_exhausted, or says unavailable if the peer expects runs to fail.

With --agent, the table compares all offers of one agent: healthy offers come first, and among them the lowest price per run.`,
		Example: "  agentos offers list\n  agentos offers list --agent agt_translate\n  agentos offers list --own",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			agent, err := cli.ParseAgentName(agentName)
			if err != nil {
				return err
			}
			if own && agent.Organization != "" {
				return cli.UsageError("invalid --agent %q: must be an agent's id when used with --own", agentName)
			}

			paged := cmd.Flags().Changed("limit") || cmd.Flags().Changed("cursor")
			if agent.ID != "" && !paged { // the cheapest seller may be on any page
				p.FetchAll()
			}

			if own {
				return ownOffers(agent.ID).Show(cmd.Context(), a, p)
			}
			return catalogOffers(a, agent).Show(cmd.Context(), a, p)
		},
	}
	p.AddFlags(cmd)
	cmd.Flags().BoolVar(&own, "own", false, "list the offers that this organisation makes")
	cmd.Flags().StringVar(&agentName, "agent", "", "list only the offers of this agent")
	return cmd
}

// catalogOffers lists the partners' offers of an agent, or all of them for the zero name.
func catalogOffers(a *cli.App, agent cli.AgentName) cli.Listing[client.CatalogEntry] {
	empty := true
	list := cli.Listing[client.CatalogEntry]{
		Role: cli.RoleUser, Plural: "entries",
		From:   func(c *client.Client) *client.List[client.CatalogEntry] { return c.CatalogOf(agent.ID) },
		Heads:  []string{"offer", "kind", "state", "price", "description"},
		Layout: cli.Layout{Optional: []string{"kind"}, Below: []string{"description", "price"}, MaxLines: 2},
		Footer: func() {
			if empty {
				a.Say("only offers from active peerings are listed; use --own to list your own offers")
			}
		},
		Row: func(t *cli.Table, e client.CatalogEntry) {
			empty = false
			d := cmp.Or(e.Details, &client.OfferDetails{Description: staleNote(&e)})
			t.Row(e.Organization+"/"+e.AgentID, d.Kind, entryState(&e), prices(e.Terms, e.Announced), cmp.Or(d.Description, d.Name))
		},
	}
	if agent.ID == "" {
		return list
	}

	list.Keep = func(e *client.CatalogEntry) bool {
		return cmp.Or(agent.Organization, e.Organization) == e.Organization
	}
	list.Compare = peerstate.CompareOffers
	return list
}

// ownOffers lists this organisation's offers of an agent, or all of them for "".
func ownOffers(agentID string) cli.Listing[client.Offer] {
	return cli.Listing[client.Offer]{
		Role: cli.RolePlatformAdmin, Plural: "offers",
		From:   func(c *client.Client) *client.List[client.Offer] { return c.OffersWithHealth("") },
		Keep:   func(o *client.Offer) bool { return agentID == "" || o.AgentID == agentID },
		Heads:  []string{"offer", "tenant", "agent", "to", "journal", "granted", "price"},
		Layout: cli.Layout{Optional: []string{"offer", "journal"}, Below: []string{"price"}},
		Row: func(t *cli.Table, o client.Offer) {
			granted := cli.YesNo(o.Granted, "")
			if o.Unavailable != nil && *o.Unavailable {
				granted += ", unavailable"
			}

			t.Row(o.ID, o.TenantID, o.AgentID, partner(&o), o.Journal, granted, prices(o.Terms, o.Announced))
		},
	}
}
