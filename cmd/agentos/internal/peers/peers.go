package peers

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/carrier"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		peeringCommand(a), peersCommand(a), offersCommand(a), grantsCommand(a), routesCommand(a), receiptsCommand(a),
	}
}

func peersCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "peers", Short: "Inspect other organisations' nodes and what was negotiated with them",
			Long: `Inspect the known nodes: those of paired organisations, and those of the cluster itself. The commands show what the called
node knows; only ping and check contact the peer.

A peer is named ORG/NODE, ORG for that organisation's most available node, or NODE if no other organisation has a node of that name.`,
			Example: "  agentos peers list\n  agentos peers get globex\n  agentos peers compare globex/agentos-0 initech/agentos-0",
		},
		peersListCommand(a), peersGetCommand(a), peersCompareCommand(a), peersPingCommand(a), peersCheckCommand(a),
	)
}

func peersListCommand(a *cli.App) *cobra.Command {
	away := []client.AwayPeer{}
	list := cli.Listing[client.KnownPeer]{
		Role: cli.RoleAny, Plural: "peers", From: (*client.Client).Peers, Members: map[string]any{"unreachable": &away},
		Heads: []string{"node", "organisation", "region", "source", "state", "reachable", "usable", "free", "last seen", "address", "capabilities"},
		Row: func(t *cli.Table, k client.KnownPeer) {
			t.Row(k.StackID, k.Organization, k.Region, k.Source, k.State, k.Reachable, usable(&k), k.FreeSlots, cli.PeerAge(&k), k.Address, abilities(&k))
		},
		Terminal: &cli.View[client.KnownPeer]{
			Heads:  []string{"node", "organisation", "region", "state", "free", "address", "capabilities"},
			Layout: cli.Layout{Optional: []string{"region"}, Below: []string{"capabilities"}},
			Row: func(t *cli.Table, k client.KnownPeer) {
				t.Row(k.StackID, k.Organization, k.Region, cli.PeerState(&k), k.FreeSlots, k.Address, abilities(&k))
			},
		},
		Footer: func() {
			for _, w := range away {
				a.Say("unreachable: %s of %s at %s: %s", cli.Cell(w.StackID), cli.Escape(w.Organization), cli.Escape(carrier.Describe(w.Address)), cli.Escape(w.Reason))
			}
		},
	}
	return list.Command(a, &cobra.Command{
		Use: "list", Short: "List known nodes, and addresses that don't respond",
		Long: `List the known nodes: those of this cluster and of paired organisations, with their states and
capabilities. Runs can go to a node that is usable: otherwise its state says what is in the way.
Organisations that a peer introduces come last, in the state seen; "peerings request" asks one of them for a peering.
Addresses that don't respond are named below.`,
		Example: "  agentos peers list\n  agentos peers list --output json",
	})
}

func peersPingCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "ping PEER",
		Short: "Ping a peer from the node",
		Long: `Ping a peer from the node, over the connection that runs would use, and show the round-trip time. If the
peer doesn't respond, the error contains its address and the reason.`,
		Example: "  agentos peers ping globex\n  agentos peers ping globex/stk_globex_node_01",
		Args:    cli.ExactArgs(1, "one peer"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a.ExpectPeer(args[0])
			return a.WithConn(cli.RoleAny, func(c *cli.Conn) error {
				pong, err := c.PingPeer(cmd.Context(), args[0])
				if err != nil {
					return notInForce(cmd.Context(), c, args[0], err)
				}
				if a.Output == "json" {
					return a.PrintJSON(c.Body())
				}
				text := fmt.Sprintf("%s of %s responded at %s in %.2f ms (ready: %s, free slots: %d)",
					cli.Escape(pong.StackID), cli.Escape(pong.Organization), cli.Escape(carrier.Describe(pong.Address)), pong.TookMS, cli.YesNo(pong.Ready, ""), pong.FreeSlots)
				if columns := terminal.Width(a.Out); columns > 0 {
					text = strings.Join(terminal.Wrap(text, columns), "\n")
				}
				_, err = fmt.Fprintln(a.Out, text)
				return err
			})
		},
	}
}

// notInForce returns err, or a clearer error if there is nothing to wait for, because the peering was suspended or revoked here.
func notInForce(ctx context.Context, c *cli.Conn, stackID string, err error) error {
	if !fault.Is(err, fault.Unavailable) {
		return err
	}
	p, lookErr := c.GetPeer(ctx, stackID)
	if lookErr != nil {
		return err
	}
	hint := ""
	switch p.State {
	case "suspended":
		hint = "agentos peerings resume " + p.PeeringID
	case "revoked":
		hint = "to pair again, both organisations must delete the old peering; then run agentos peerings create"
	default:
		return err
	}
	return cli.Fail(cli.ExitUnreachable, fmt.Errorf("node %s was not contacted because the peering with %s is %s",
		cli.Escape(stackID), cli.Escape(p.Organization), p.State), hint)
}

// getPeer returns the peer that an argument names, and warns if the name also applies to others.
func getPeer(ctx context.Context, a *cli.App, c *cli.Conn, name string) (*client.KnownPeer, error) {
	p, err := c.GetPeer(ctx, name)
	if err == nil && len(p.Namesakes) > 0 {
		a.Say("warning: the name %s is ambiguous; using %s in this cluster; other matches: %s",
			cli.Escape(name), cli.Escape(p.FullName()), cli.Escape(fault.Enumerate(p.Namesakes)))
	}
	return p, err
}
