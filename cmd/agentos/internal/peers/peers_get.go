package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/peer/carrier"
)

func peersGetCommand(a *cli.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "get PEER",
		Short: "Show whether runs get through to a peer, what you can run there, and the results",
		Long: `Show whether runs get through to a peer, what you can run there and at what price, and the results of your
routes' newest runs there. Its nodes and the negotiated protocol follow, with each missing feature and what that prevents.
--all lists the agreed features too, which ` + peerstate.FeaturesPage + ` explains.

The command shows the peer's last report, and contacts no peer; "peers check" tests the peering. The exit code is 0
whatever it shows.

PEER is ORG, ORG/NODE or NODE. For ORG, the table lists all nodes; the rest, and the JSON output, describe the most
available one. In the JSON output, verdict says whether runs get through; agreement.usable is only the result of the
negotiation.`,
		Example: "  agentos peers get globex\n  agentos peers get globex/stk_globex_node_01 --output json",
		Args:    cli.ExactArgs(1, "one peer"),
		RunE: a.Connected(cli.RoleAny, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			p, err := getPeer(cmd.Context(), a, c, args[0])
			if err != nil {
				return err
			}

			if a.Output == "json" {
				return a.PrintJSON(c.Body())
			}

			if p.Card != nil {
				return printFacts(a.NewTable(), cardFacts(p))
			}

			r := &peerReport{app: a, conn: c, peer: p, all: all, nodes: []client.KnownPeer{*p}}
			if args[0] == p.Organization {
				if err := r.loadNodes(cmd.Context()); err != nil {
					return err
				}
			}

			r.loadRuns(cmd.Context())
			r.loadPurchases(cmd.Context())
			return r.print()
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also show features, scopes, identifiers and limits, and shorten no list")
	return cmd
}

// peerReport prints what is known about another organisation, or about one node.
type peerReport struct {
	app  *cli.App
	conn *cli.Conn
	all  bool
	// comparing leaves out what would make equal facts of two peers differ.
	comparing bool
	// peer is the node whose agreement and capabilities are shown.
	peer  *client.KnownPeer
	nodes []client.KnownPeer
	// silent lists the organisation's addresses that don't respond, and that no known node has.
	silent []client.AwayPeer
	runs   []routedRuns
	// tenantID is the tenant whose routes are in runs.
	tenantID string
	// buys is set for a peer that only runs agents here, and lists those.
	buys []string
}

// loadPurchases finds what a peer buys that grants nothing, as far as the key may see that.
func (r *peerReport) loadPurchases(ctx context.Context) {
	if peerstate.Of(r.peer) != peerstate.NoGrant || len(r.runs) > 0 {
		return
	}

	var offers []client.Offer
	for o, err := range r.conn.OffersTo(r.peer.Organization).All(ctx) {
		if err != nil {
			break
		}
		offers = append(offers, o)
	}

	peering, err := r.conn.GetPeering(ctx, r.peer.PeeringID)
	if err != nil {
		peering = new(client.Peering)
	}
	r.buys = peerstate.Buys(offers, peering)
}

// loadNodes finds the other nodes of the peer's cluster.
func (r *peerReport) loadNodes(ctx context.Context) error {
	var unreachable []client.AwayPeer
	for page, err := range r.conn.Peers().Pages(ctx) {
		if err != nil {
			return err
		}

		if err := page.Beside("unreachable", &unreachable); err != nil {
			return err
		}

		for _, n := range page.Items {
			sameCluster := n.Source == r.peer.Source && n.PeeringID == r.peer.PeeringID
			if sameCluster && n.StackID != r.peer.StackID {
				r.nodes = append(r.nodes, n)
			}
		}
	}

	slices.SortFunc(r.nodes, func(a, b client.KnownPeer) int { return cmp.Compare(a.StackID, b.StackID) })

	for _, away := range unreachable {
		if away.PeeringID == r.peer.PeeringID && !peerstate.Listed(r.nodes, away) {
			r.silent = append(r.silent, away)
		}
	}

	return nil
}

// print prints the sections of the report, with empty lines between them.
func (r *peerReport) print() error {
	summary := slices.Concat(
		single(r.verdictFacts()), single(r.faultFacts()), r.offerTopics(), single(r.capabilityFacts()), r.grantTopics())
	if err := printFacts(r.newTable(), factsOf(summary)); err != nil {
		return err
	}

	if err := r.printRuns(); err != nil {
		return err
	}

	if err := r.printNodes(); err != nil {
		return err
	}

	details := slices.Concat(r.agreementTopics(), single(r.identityFacts()), single(r.limitFacts()))
	fmt.Fprintln(r.app.Out)
	return printFacts(r.newTable(), factsOf(details))
}

// newTable returns a table that fits the screen. With --all, programs get each value on one line.
func (r *peerReport) newTable(heads ...string) *cli.Table {
	if r.all {
		return r.app.NewTable(heads...)
	}
	return r.app.NewReportTable(heads...)
}

func factsOf(topics []topic) (list []fact) {
	for _, t := range topics {
		list = append(list, t.facts...)
	}
	return list
}

func printFacts(t *cli.Table, list []fact) error {
	for _, f := range list {
		t.Row(f.name, f.value)
	}
	return t.Flush()
}

func (r *peerReport) printNodes() error {
	t := r.newTable("node", "state", "region", "version", "last seen", "address", "reason")
	t.Layout = cli.Layout{Optional: []string{"version", "region"}, Below: []string{"reason"}}

	for _, n := range r.nodes {
		n.Idle = false // the age has its own column
		if n.StackID == r.peer.StackID && !n.Reachable {
			n.Reason = "" // it is shown above the table
		}

		t.Row(n.StackID, cli.PeerState(&n), n.Region, n.Build.Version, cli.PeerAge(&n), n.Address, n.Reason)
	}

	for _, away := range r.silent {
		t.Row(away.StackID, "unreachable", "", "", "", carrier.Describe(away.Address), away.Reason)
	}

	fmt.Fprintln(r.app.Out)
	return t.Flush()
}

// names formats a set of names in sorted order. Without --all, it shows at most limit of them.
func (r *peerReport) names(list []string, limit int) string {
	list = slices.Compact(slices.Sorted(slices.Values(list)))
	if r.all || len(list) <= limit {
		return strings.Join(list, ", ")
	}
	return strings.Join(list[:limit], ", ") + " and " + more(len(list)-limit)
}

// more says how many items were omitted.
func more(omitted int) string { return fmt.Sprintf("%d more; see --all", omitted) }
