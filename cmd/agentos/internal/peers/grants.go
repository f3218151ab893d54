package peers

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// grantArgument says how commands name a grant: by the peer, and by its tenant.
const grantArgument = "one grant, as ORGANISATION/TENANT or a customer's id"

// peerGrant is a grant with the peering that it belongs to.
type peerGrant struct {
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	client.Grant
}

func (g *peerGrant) name() string { return cmp.Or(g.Organization, g.PeeringID) + "/" + g.TenantID }

func grantsCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "grants", Short: "Manage what the tenants of peers may do here",
			Long: `A grant lets a peer's tenant, named ORGANISATION/TENANT, act as one of yours. "agentos offers put" creates
the grant that an offer needs. "agentos peerings exports" changes several grants of a peer at once.
A customer's grant is named by the customer's id, or by prg_local/ID.`,
			Example: "  agentos grants list\n  agentos grants put globex/tnt_sales --tenant tnt_partner --agents agt_quote",
		},
		grantsListCommand(a), grantsPutCommand(a),
		grantCommand(a, &cobra.Command{
			Use: "get ORGANISATION/TENANT", Short: "Show one grant", Example: "  agentos grants get globex/tnt_sales",
		}, func(ctx context.Context, c *cli.Conn, p *client.Peering, theirs string) error {
			return showGrant(ctx, a, c, p, theirs)
		}),
		grantCommand(a, &cobra.Command{
			Use: "delete ORGANISATION/TENANT", Short: "Delete a grant", Example: "  agentos grants delete globex/tnt_sales",
		}, func(ctx context.Context, c *cli.Conn, p *client.Peering, theirs string) error {
			if _, err := changeGrants(ctx, a, c, p.ID, removeGrants(theirs)); err != nil {
				return err
			}
			return a.PrintDone("deleted", cli.Escape(cmp.Or(p.Organization, p.ID)+"/"+theirs))
		}),
	)
}

// grantCommand completes a command whose argument names a grant.
func grantCommand(
	a *cli.App, cmd *cobra.Command, do func(ctx context.Context, c *cli.Conn, p *client.Peering, theirs string) error,
) *cobra.Command {
	cmd.Args = cli.ExactArgs(1, grantArgument)
	cmd.RunE = a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
		p, theirs, err := findGrant(a, cmd, c, args[0])
		if err != nil {
			return err
		}
		return do(cmd.Context(), c, p, theirs)
	})
	return cmd
}

// findGrant returns the peering and the buying tenant that a command's argument names.
func findGrant(a *cli.App, cmd *cobra.Command, c *cli.Conn, name string) (p *client.Peering, theirs string, err error) {
	ctx := cmd.Context()
	malformed := cli.UsageError("%s requires %s, not %q", cmd.CommandPath(), grantArgument, name)

	if id.Valid(name) {
		p, err = localPeering(ctx, a, c, name)
		if fault.Is(err, fault.NotFound) {
			err = malformed
		}
		return p, name, err
	}

	peer, theirs, _ := strings.Cut(name, "/")
	if peer == "" || theirs == "" || strings.Contains(theirs, "=") {
		return nil, "", malformed
	}

	p, unknown := c.GetPeering(ctx, peer)
	if !fault.Is(unknown, fault.NotFound) {
		return p, theirs, unknown
	}

	p, err = localPeering(ctx, a, c, theirs)
	ownOrganization := err == nil && p.Organization == peer
	if peer == id.LocalPeerings || ownOrganization {
		return p, theirs, err
	}
	return nil, "", unknown
}

// localPeering returns the peering in which a tenant of this cluster buys. --tenant is the seller.
func localPeering(ctx context.Context, a *cli.App, c *cli.Conn, buyerID string) (*client.Peering, error) {
	name := buyerID
	if a.Tenant != "" {
		name = id.OfLocalPeering(a.Tenant, buyerID)
	}

	p, err := c.GetPeering(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	if err != nil || p.Local == nil || p.Local.BuyerTenantID != buyerID { // a peer may have the same name
		return nil, fault.New(fault.NotFound, "There is no grant for the tenant %q; check its id, and name its seller with --tenant.", buyerID)
	}
	return p, nil
}

func showGrant(ctx context.Context, a *cli.App, c *cli.Conn, p *client.Peering, theirs string) error {
	i := grantOf(p.Exports, theirs)
	if i < 0 || p.State == "revoked" {
		return errNoGrant(theirs)
	}
	a.SayWarnings(c)
	offers, err := peeringOffers(ctx, c, p)
	if err != nil {
		return err
	}
	g := peerGrant{p.ID, p.Organization, p.Exports[i]}
	return a.PrintResult(map[string]peerGrant{"grant": g}, func(t *cli.Table) {
		t.Row("grant", g.name())
		t.Row("acts as", g.LocalTenantID)
		t.Row("may run", runnableAgents(&g.Grant))
		t.Row("access", grantTerms(&g.Grant))
		t.Row("visibility", exportExposure(&g.Grant, offers))
		budgetRows(t, slices.DeleteFunc(p.Budgets, func(b client.GrantBudgetStatus) bool { return b.TenantID != theirs }))
	})
}

// runnableAgents says which agents a grant allows to be run.
func runnableAgents(g *client.Grant) string {
	if !peerstate.AllowsRuns(*g) {
		return "no agents"
	}
	return cmp.Or(strings.Join(g.Agents, ", "), "all agents")
}

// wideTerms names the settings that grantTerms omits, if they allow more than a new grant's.
func wideTerms(g *client.Grant) (terms string) {
	if g.Agents == nil {
		terms += " agents=*"
	}
	if g.Journal != "withheld" {
		terms += " journal=full"
	}
	return terms
}

func grantsListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the grants of all peers", Example: "  agentos grants list", Args: cli.NoArgs,
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
			grants := []peerGrant{}
			for p, err := range c.Peerings().All(cmd.Context()) {
				if err != nil {
					return err
				}
				for _, g := range p.Exports {
					if p.State != "revoked" && (a.Tenant == "" || a.Tenant == g.LocalTenantID) {
						grants = append(grants, peerGrant{p.ID, p.Organization, g})
					}
				}
			}
			return a.PrintResult(map[string][]peerGrant{"grants": grants}, func(t *cli.Table) {
				t.Layout = cli.Layout{Below: []string{"access"}}
				for _, g := range grants {
					t.Row(g.name(), g.LocalTenantID, grantTerms(&g.Grant)+wideTerms(&g.Grant))
				}
			}, "grant", "acts as", "access")
		}),
	}
}

func grantsPutCommand(a *cli.App) *cobra.Command {
	var f grantFlags
	cmd := &cobra.Command{
		Use: "put ORGANISATION/TENANT", Short: "Create or change a grant",
		Long: `Create or change a grant. A new grant needs
--agents, and --tenant: the tenant of yours that theirs acts as. The peer gets the results of those agents, but neither
their tool calls nor your tenant's memory.`,
		Example: "  agentos grants put globex/tnt_sales --tenant tnt_partner --agents agt_quote --max-runs 5\n" +
			"  agentos grants put globex/tnt_sales --budget 500/month",
	}
	f.addSettings(cmd.Flags())
	return grantCommand(a, edit.Command(cmd), func(ctx context.Context, c *cli.Conn, p *client.Peering, theirs string) error {
		if f.tenants = []string{theirs}; a.Tenant != "" {
			f.tenants[0] += "=" + a.Tenant
		} else if grantOf(p.Exports, theirs) < 0 {
			return cli.UsageError("a new grant requires --tenant: specify the local tenant in which the peer's runs execute")
		}
		change, err := f.editGrants(cmd)
		if err != nil {
			return err
		}
		p, err = changeGrants(ctx, a, c, p.ID, change)
		if err != nil {
			return err
		}
		defer warnOfSharedMemory(ctx, a, c, p)
		return showGrant(ctx, a, c, p, theirs)
	})
}
