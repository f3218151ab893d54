package peers

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

func offersCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "offers", Short: "Share agents, tools and models with peers, and use theirs",
			Long: `Share an agent, a tool or a model with a tenant of a paired organisation, free or at a price, and find and use what
peers offer to you.`,
			Example: "  agentos offers put agt_summarizer --tenant tnt_partner --to acme/tnt_sales --per-run 0.02\n" +
				"  agentos offers list\n  agentos offers use globex/agt_summarizer",
		},
		offersAddCommand(a), offersListCommand(a), offersShowCommand(a), offersUseCommand(a), offersRemoveCommand(a),
		offersStatementCommand(a),
	)
}

func offersShowCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "get ORGANISATION/AGENT", Short: "Show a peer's offer with its terms and schemas, or one of yours by its id",
		Example: "  agentos offers get globex/agt_summarizer", Args: cli.ExactArgs(1, "one offer, as ORGANISATION/AGENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isOfferID(args[0]) {
				return cli.Fetch(a, cli.RolePlatformAdmin, offerRows, func(c *cli.Conn) (*client.Offer, error) {
					return c.GetOffer(cmd.Context(), args[0])
				})
			}
			organization, agentID, err := offerName(args[0])
			if err != nil {
				return err
			}
			return cli.Fetch(a, cli.RoleUser, entryRows, func(c *cli.Conn) (*client.CatalogEntry, error) {
				return c.GetCatalogEntry(cmd.Context(), organization, agentID)
			})
		},
	}
}

func offersUseCommand(a *cli.App) *cobra.Command {
	var u client.OfferUse
	cmd := &cobra.Command{
		Use: "use ORGANISATION/AGENT", Short: "Accept a peer's offer, and route its agent's runs to the peer",
		Long: `Accept a peer's offer: write a route with its current price, and pin its description and schemas. A higher price is
refused until you use the offer again without a setting. With settings, the command changes those and keeps the terms.

The peer gets runs up to the class internal. What is sent is redacted, and the answers get the redacted values back.
` + cli.RedactionHelp + `

The peer's agent doesn't get the tools that a chat client sends with a run. Pass --client-tools for an agent that needs
them, such as a coding agent.`,
		Example: "  agentos offers use globex/agt_summarizer\n" +
			"  agentos offers use globex/agt_summarizer --as-tool tool.summarize",
		Args: cli.ExactArgs(1, "one offer, as ORGANISATION/AGENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			organization, agentID, err := offerName(args[0])
			if err != nil {
				return err
			}
			if err := readSwitches(cmd, &u); err != nil {
				return err
			}
			return cli.Fetch(a, cli.RoleTenantAdmin, usedOfferRows, func(c *cli.Conn) (*client.UsedOffer, error) {
				if err := keepTerms(cmd, c.Aside(), organization, agentID, &u); err != nil {
					return nil, err
				}

				used, err := c.UseOffer(cmd.Context(), organization, agentID, u)
				if err == nil && edit.Given(cmd, "require-receipts") && !u.RequireReceipts {
					err = waiveReceipts(cmd.Context(), c.Aside(), used.Route.ID)
				}
				return used, err
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&u.AsTool, "as-tool", "", "also create a tool with this id, with which your agents call the offered one")
	cli.SwitchFlags(cmd, "files", "with --as-tool: send the calling run's files",
		"with --as-tool: don't send the calling run's files; the default for another organisation")
	flags.BoolVar(&u.History, "history", false, "with --as-tool: make the calls of one run a conversation")
	flags.BoolVar(&u.Also, "also", false, "split the runs between the peer and your existing agent or route with this id")
	flags.StringVar(&u.OnFailure, "on-failure", "", cli.OnFailureUsage)
	flags.BoolVar(&u.Announced, "announced", false, "also accept the price that the peer has announced, from its date on")
	flags.StringVar(&u.PolicyID, "ruleset", "", "ruleset that redacts what is sent; pol_default for a new route")
	cli.AliasFlag(flags, "ruleset", "policy")
	flags.StringVar(&u.MaxDataClassification, "max-class", "", cli.MaxClassUsage)
	flags.BoolVar(&u.RequireReceipts, "require-receipts", false, "send no priced run to a peer that issues no receipts")
	cli.ClientToolsFlags(cmd)
	flags.BoolVar(&u.RestoreValues, "restore-values", false, cli.RestoreValuesUsage)
	flags.BoolVar(&u.NoRedact, "no-redact", false, "send inputs to this peer without redacting them")
	return edit.Command(cmd)
}

// keepTerms makes u name a setting if the flags only turn off settings that a request can't name. The
// node would otherwise take u for the acceptance of a changed offer.
func keepTerms(cmd *cobra.Command, c *cli.Conn, organization, agentID string, u *client.OfferUse) error {
	if u.OnFailure != "" || !edit.Given(cmd, "require-receipts", "as-tool", "files", "no-files", "history", "also", "no-redact") {
		return nil
	}

	entry, err := c.GetCatalogEntry(cmd.Context(), organization, agentID)
	if err != nil || entry.RouteID == "" { // the use reports a missing offer
		return nil
	}

	route, err := c.GetRoute(cmd.Context(), entry.RouteID)
	if err == nil {
		u.OnFailure = route.OnFailure
	}
	return err
}

// waiveReceipts turns off a route's require_receipts, which the use of an offer can only turn on.
func waiveReceipts(ctx context.Context, c *cli.Conn, routeID string) error {
	read := func() (*client.Route, error) { return c.GetRoute(ctx, routeID) }

	_, err := edit.Object(c, read, func(conditional *client.Client, route *client.Route) (*client.Route, error) {
		if route == nil || !route.RequireReceipts {
			return route, nil
		}

		route.RequireReceipts = false
		return conditional.PutRoute(ctx, routeID, *route)
	})
	return err
}

// readSwitches completes u with the settings that a flag can turn off or remove.
func readSwitches(cmd *cobra.Command, u *client.OfferUse) (err error) {
	u.NoRestoreValues = cmd.Flags().Changed("restore-values") && !u.RestoreValues
	u.NoHistory = edit.Given(cmd, "history") && !u.History
	u.NoRedact = u.NoRedact || edit.Emptied(cmd, "ruleset")
	if edit.Emptied(cmd, "max-class") {
		u.MaxDataClassification = "restricted"
	}
	if edit.Emptied(cmd, "on-failure") {
		u.OnFailure = "none"
	}

	if u.ClientTools, u.NoClientTools, err = cli.Switch(cmd, "client-tools"); err != nil {
		return err
	}
	if u.Files, u.NoFiles, err = cli.Switch(cmd, "files"); err != nil {
		return err
	}

	if cmd.Flags().Changed("files") && u.AsTool == "" {
		return cli.UsageError("--files requires --as-tool")
	}
	return nil
}

func usedOfferRows(t *cli.Table, used *client.UsedOffer) {
	entryRows(t, &used.Entry)
	ruleset := t.Redaction(used.Route.RedactionFor(used.Entry.Organization))
	t.Row("redaction", cmp.Or(ruleset, "none: inputs are sent unredacted"))
	if ruleset != "" {
		t.Row("removes", cli.FormatRedacted(ruleset))
		t.Row("not detected", cli.NotDetected)
		t.Row("values", cli.FormatRestoring(used.Route.RestoreValues))
	}
	if class := used.Route.MaxClassFor(used.Entry.Organization); class != "" {
		t.Row("max class", class)
	}
	t.Row("client tools", cli.FormatClientTools(used.Route.NoClientTools))
	if !used.Route.AdoptTimeout && used.Entry.TimeoutMS > run.DefaultTimeoutMS {
		t.Row("your timeout", "3m0s by default; accept the time limit with 'agentos routes set "+used.Route.ID+" --adopt-timeout'")
	}
	if used.Tool != nil {
		t.Row("tool", used.Tool.ID)
	}
}

func isOfferID(name string) bool {
	return strings.HasPrefix(name, "ofr_") && !strings.Contains(name, "/")
}

// offerName parses ORGANISATION/AGENT.
func offerName(name string) (organization, agentID string, err error) {
	if organization, agentID, _ = strings.Cut(name, "/"); organization == "" || agentID == "" {
		err = cli.UsageError("invalid offer %q: must be ORGANISATION/AGENT, as shown by agentos offers list", name)
	}
	return organization, agentID, err
}

func partner(o *client.Offer) string { return o.Organization + "/" + o.PartnerTenantID }

// prices describes the current price, and the announced one if there is any.
func prices(current client.Terms, announced *client.AnnouncedTerms) string {
	switch {
	case announced == nil:
		return cli.FormatPrice(current)
	case !time.Now().Before(announced.From):
		return cli.FormatPrice(announced.Terms)
	}
	return cli.FormatPrice(current) + "; from " + announced.From.UTC().Format(time.DateOnly) + " (UTC): " + cli.FormatPrice(announced.Terms)
}

// entryState combines what the tenant has accepted with the offer's health. Only an offer that may work is
// called available.
func entryState(e *client.CatalogEntry) string {
	health := peerstate.EntryHealth(e)

	switch {
	case health == peerstate.Healthy, string(health) == e.State:
		return e.State
	case health.Bad() && e.State == "available":
		return string(health)
	}
	return e.State + ", " + string(health)
}

// staleNote says how old an entry is whose seller did not answer.
func staleNote(e *client.CatalogEntry) string {
	return "(" + e.Organization + " is unreachable; last seen " + terminal.Ago(e.SeenAt, time.Now()) + ")"
}

func termsRows(t *cli.Table, terms client.Terms, announced *client.AnnouncedTerms, journal string) {
	t.Row("price", cli.FormatPrice(terms))
	if announced != nil {
		t.Row("announced", cli.FormatPrice(announced.Terms)+", from "+cli.Cell(announced.From))
	}
	t.Row("subcontracts", cli.YesNo(terms.Subcontracts, ""))
	t.Row("repeatable", cli.YesNo(terms.Repeatable, ""))
	if journal == "full" {
		t.Row("journal", "full: the buyer sees the tool calls, intermediate answers, models and costs")
	} else {
		t.Row("journal", "withheld: the buyer sees results and token counts, not the seller's work")
	}
}

func offerRows(t *cli.Table, o *client.Offer) {
	t.Row("offer", o.ID)
	t.Row("agent", o.AgentID)
	t.Row("tenant", o.TenantID)
	t.Row("to", partner(o))
	if o.Description != "" {
		t.Row("buyer reads", o.Description)
	}
	termsRows(t, o.Terms, o.Announced, o.Journal)
	if o.SharesAnyNamespace() {
		t.Row("shared memory", "any namespace; put the offer again to limit it to those that the agent shares")
	} else {
		t.Row("shared memory", cmp.Or(strings.Join(o.SharedNamespaces, ", "), "none"))
	}
	if o.BoundPartner != "" {
		t.Row("bound partner", o.BoundPartner)
	}
	if o.FixedSchema {
		t.Row("fixed schema", "yes: answers must also match the agent's output schema, if it has one")
	} else {
		t.Row("fixed schema", "no: a buyer's output schema replaces the agent's")
	}
	if o.Stream {
		t.Row("stream", "yes: the buyer gets the model's text while it is generated")
	}
	if o.Pseudonymous {
		t.Row("pseudonymous", "yes: your suppliers don't see who the buyer is")
	}
	if o.FollowRetention {
		t.Row("follow retention", "yes: the customer's runs get your retention period, but stay at least 24 hours "+
			"if they have an idempotency key, as chat calls and 'runs create' do")
	}
	if o.Listed {
		t.Row("listed", "yes: its name is on your card")
	}
	if o.Unavailable != nil && *o.Unavailable {
		t.Row("health", "unavailable: the buyer is told that runs will probably fail")
	}
	if !o.Granted {
		t.Row("granted", "no: the buyer is paused (see agentos grants get), or has no grant for the agent (put the offer again)")
	}
}

// entryRows prints a peer's offer. The table escapes its texts.
func entryRows(t *cli.Table, e *client.CatalogEntry) {
	t.Row("offer", e.Organization+"/"+e.AgentID)
	if d := e.Details; d == nil {
		t.Row("description", staleNote(e))
	} else {
		t.Row("kind", d.Kind)
		t.Row("name", d.Name)
		t.Row("description", d.Description)
		t.Row("input schema", cli.ReadableJSON(string(d.InputSchema)))
		t.Row("output schema", cli.ReadableJSON(string(d.OutputSchema)))
		if d.Outside != nil {
			t.Row("file types", cmp.Or(strings.Join(d.Outside.FileTypes, ", "), "none"))
			t.Row("limits", "external agent: it doesn't stream, call your tools or read your output schema")
		}
	}
	termsRows(t, e.Terms, e.Announced, e.Journal)
	if e.DeleteOnRequest {
		t.Row("deletion", "the seller has promised to delete your users' data on request")
	}
	if e.TimeoutMS > 0 {
		t.Row("time limit", (time.Duration(e.TimeoutMS)*time.Millisecond).String()+" for each run")
	} else {
		t.Row("time limit", "not stated by the seller")
	}
	t.Row("state", entryState(e))
	if e.Verdict.Blocks() {
		for _, f := range reasonFacts(e.Verdict) {
			t.Row(f.name, f.value)
		}
	} else if health := peerstate.EntryHealth(e); health != peerstate.Healthy {
		t.Row("health", health.Explain(e.Organization))
	}
	if e.Accepted != nil {
		t.Row("accepted", cli.FormatPrice(*e.Accepted))
		t.Row("route", e.RouteID)
	}
}
