package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/registry"
)

func (a *app) peeringReattachCommand() *cobra.Command {
	var r client.Reattachment
	cmd := &cobra.Command{
		Use:   "reattach PEERING --cluster ID",
		Short: "Confirm the other organisation's cluster after its restore",
		Long: `Confirm the cluster that the other organisation has restored from a backup. Get its id from that organisation's
operator, not from the network: a drill has the same CA. Grants, offers and routes stay. Open runs between the two
organisations fail with peer_restored, the former cluster is refused, and new ledgers begin.

An id is refused unless a node of that organisation has presented it in the last 10 minutes. Add --unseen if its cluster
can't connect yet, for example while the peering is suspended. A wrong id then locks out the right cluster.

With the peering's current cluster id, the command only replaces a stopped ledger with a new one. Both sides must run
it.`,
		Example: "  agentos peering reattach globex --cluster clu_01M88ES9KKSZH2BFJ05704HH47",

		PreRunE: needs("cluster"),
	}
	cmd.Flags().StringVar(&r.ClusterID, "cluster", "", `id of its cluster, as "agentos restore" or "agentos cluster status" prints it there`)
	cmd.Flags().BoolVar(&r.Unseen, "unseen", false, "accept an id that the other organisation hasn't shown to this node")
	return a.peeringCall(cmd, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		p, err := c.ReattachPeering(ctx, name, r)
		if err == nil {
			a.say("next, test it: agentos peers check %s", plain(p.Organization))
		}
		return p, err
	})
}

// partnerRows prints what the operator of a restored cluster has to send its partners.
func partnerRows(t *table, r *node.Restored) {
	if len(r.Reattach) > 0 {
		t.row("partners", fault.Enumerate(r.Reattach))
		t.row("send them", registry.ReattachCommand(r.Organization, r.ClusterID))
		t.row("CA fingerprint", r.CAFingerprint)
		t.row("if they show another", "send trust/ca.crt too, for: agentos peering trust "+r.Organization+" --ca ca.crt")
	}
	if len(r.PairAgain) > 0 {
		t.row("revoke and pair again", fault.Enumerate(r.PairAgain)+" (no reattachment in that release)")
	}
}
