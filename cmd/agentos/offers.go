package main

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) offersCommand() *cobra.Command {
	return group(
		&cobra.Command{
			Use: "offers", Short: "Share agents, tools and models with partners, and use theirs",
			Long: `Share an agent, a tool or a model with a tenant of a paired organisation, free or at a price, and find and use what
partners offer to you.`,
			Example: "  agentos offers add agt_summarizer --tenant tnt_partner --to acme/tnt_sales --per-run 0.02\n" +
				"  agentos offers list\n  agentos offers use globex/agt_summarizer",
		},
		a.offersAddCommand(), a.offersListCommand(), a.offersShowCommand(), a.offersUseCommand(), a.offersRemoveCommand(),
	)
}

func (a *app) offersListCommand() *cobra.Command {
	empty := true
	catalog := listing[client.CatalogEntry]{
		role: roleUser, plural: "entries", from: (*client.Client).Catalog,
		heads:  []string{"offer", "kind", "state", "price", "description"},
		narrow: narrow{leave: []string{"kind"}, below: []string{"description", "price"}, lines: 2},
		end: func() {
			if empty {
				a.say("only partners with an active peering are listed, not suspended or revoked ones; --own lists your own offers")
			}
		},
		row: func(t *table, e client.CatalogEntry) {
			empty = false
			d := cmp.Or(e.Details, &client.OfferDetails{Description: staleNote(&e)})
			t.row(e.Organization+"/"+e.AgentID, d.Kind, e.State, prices(e.Terms, e.Announced), cmp.Or(d.Description, d.Name))
		},
	}
	ours := listing[client.Offer]{
		role: rolePlatformAdmin, plural: "offers", from: (*client.Client).Offers,
		heads:  []string{"offer", "tenant", "agent", "to", "journal", "granted", "price"},
		narrow: narrow{leave: []string{"offer", "journal"}, below: []string{"price"}},
		row: func(t *table, o client.Offer) {
			t.row(o.ID, o.TenantID, o.AgentID, partner(&o), o.Journal, yes(o.Granted, ""), prices(o.Terms, o.Announced))
		},
	}
	var p page
	var own bool
	cmd := &cobra.Command{
		Use: "list", Short: "List what partners offer to the tenant, or with --own what you offer",
		Example: "  agentos offers list\n  agentos offers list --own", Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !own {
				return catalog.show(cmd.Context(), a, p)
			}
			return ours.show(cmd.Context(), a, p)
		},
	}
	p.flags(cmd)
	cmd.Flags().BoolVar(&own, "own", false, "list the offers that this organisation makes")
	return cmd
}

func (a *app) offersShowCommand() *cobra.Command {
	return &cobra.Command{
		Use: "show ORGANISATION/AGENT", Short: "Show a partner's offer with its terms and schemas, or one of yours by its id",
		Example: "  agentos offers show globex/agt_summarizer", Args: exactly(1, "one offer, as ORGANISATION/AGENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isOfferID(args[0]) {
				return fetch(a, rolePlatformAdmin, offerRows, func(c *conn) (*client.Offer, error) {
					return c.GetOffer(cmd.Context(), args[0])
				})
			}
			organization, agentID, err := offerName(args[0])
			if err != nil {
				return err
			}
			return fetch(a, roleUser, entryRows, func(c *conn) (*client.CatalogEntry, error) {
				return c.GetCatalogEntry(cmd.Context(), organization, agentID)
			})
		},
	}
}

func (a *app) offersUseCommand() *cobra.Command {
	var u client.OfferUse
	cmd := &cobra.Command{
		Use: "use ORGANISATION/AGENT", Short: "Accept a partner's offer, and route its agent's runs to the partner",
		Long: `Accept a partner's offer: write a route with its current price, and pin its description and schemas. A higher price is
refused until you use the offer again. Personal data is redacted before it is sent, unless you pass --no-redact.`,
		Example: "  agentos offers use globex/agt_summarizer\n  agentos offers use globex/agt_summarizer --as-tool tool.summarize",
		Args:    exactly(1, "one offer, as ORGANISATION/AGENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			organization, agentID, err := offerName(args[0])
			if err != nil {
				return err
			}
			return a.with(roleTenantAdmin, func(c *conn) error {
				used, err := c.UseOffer(cmd.Context(), organization, agentID, u)
				if err != nil {
					return err
				}
				return a.print(c, func(t *table) {
					entryRows(t, &used.Entry)
					t.row("redacts by", cmp.Or(used.Route.RedactionFor(used.Entry.Organization), "nothing: inputs are sent as they are"))
					if used.Tool != nil {
						t.row("tool", used.Tool.ID)
					}
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&u.AsTool, "as-tool", "", "also create a tool with this id, with which your agents call the offered one")
	flags.BoolVar(&u.NoFiles, "no-files", false, "with --as-tool: don't send the calling run's files")
	flags.BoolVar(&u.History, "history", false, "with --as-tool: make the calls of one run a conversation")
	flags.BoolVar(&u.Also, "also", false, "split the runs between the partner and your existing agent or route with this id")
	flags.BoolVar(&u.Announced, "announced", false, "also accept the price that the partner has announced, from its date on")
	flags.StringVar(&u.PolicyID, "policy", "", "ruleset that redacts what is sent; pol_default when left out")
	flags.BoolVar(&u.NoRedact, "no-redact", false, "send inputs to this partner without redacting them")
	return cmd
}

func isOfferID(name string) bool {
	return strings.HasPrefix(name, "ofr_") && !strings.Contains(name, "/")
}

// offerName parses ORGANISATION/AGENT.
func offerName(name string) (organization, agentID string, err error) {
	if organization, agentID, _ = strings.Cut(name, "/"); organization == "" || agentID == "" {
		err = usage("%q is not ORGANISATION/AGENT, as agentos offers list prints it", name)
	}
	return organization, agentID, err
}

func partner(o *client.Offer) string { return o.Organization + "/" + o.PartnerTenantID }

// prices describes the current price, and the announced one if there is any.
func prices(current client.Terms, announced *client.AnnouncedTerms) string {
	switch {
	case announced == nil:
		return price(current)
	case !time.Now().Before(announced.From):
		return price(announced.Terms)
	}
	return price(current) + "; from " + announced.From.UTC().Format(time.DateOnly) + ": " + price(announced.Terms)
}

// staleNote says how old an entry is whose seller did not answer.
func staleNote(e *client.CatalogEntry) string {
	return "(" + e.Organization + " doesn't answer; last seen " + ago(e.SeenAt, time.Now()) + ")"
}

func termsRows(t *table, terms client.Terms, announced *client.AnnouncedTerms, journal string) {
	t.row("price", price(terms))
	if announced != nil {
		t.row("announced", price(announced.Terms)+", from "+cell(announced.From))
	}
	t.row("subcontracts", yes(terms.Subcontracts, ""))
	t.row("repeatable", yes(terms.Repeatable, ""))
	if journal == "full" {
		t.row("journal", "full: the buyer sees the tool calls, intermediate answers, models and costs")
	} else {
		t.row("journal", "withheld: the buyer sees results and token counts, not the seller's work")
	}
}

func offerRows(t *table, o *client.Offer) {
	t.row("offer", o.ID)
	t.row("agent", o.AgentID)
	t.row("tenant", o.TenantID)
	t.row("to", partner(o))
	termsRows(t, o.Terms, o.Announced, o.Journal)
	if o.Listed {
		t.row("listed", "yes: its name is on your card")
	}
	if !o.Granted {
		t.row("granted", "no: the partner has no grant for the agent; add the offer again to restore it")
	}
}

// entryRows prints a partner's offer. The table escapes its texts.
func entryRows(t *table, e *client.CatalogEntry) {
	t.row("offer", e.Organization+"/"+e.AgentID)
	if d := e.Details; d == nil {
		t.row("description", staleNote(e))
	} else {
		t.row("kind", d.Kind)
		t.row("name", d.Name)
		t.row("description", d.Description)
		t.row("input schema", readableJSON(string(d.InputSchema)))
		t.row("output schema", readableJSON(string(d.OutputSchema)))
	}
	termsRows(t, e.Terms, e.Announced, e.Journal)
	t.row("state", e.State)
	if e.Accepted != nil {
		t.row("accepted", price(*e.Accepted))
		t.row("route", e.RouteID)
	}
}
