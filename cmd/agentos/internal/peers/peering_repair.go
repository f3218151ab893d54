package peers

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/peer/trust"
)

func peeringAddressesCommand(a *cli.App) *cobra.Command {
	var addresses []string
	return peeringCall(a, &cobra.Command{
		Use:   "addresses PEERING HOST:PORT|URL...",
		Short: "Set the addresses of the other organisation's nodes",
		Long: `Set the addresses of the other organisation's federation listeners: those of its nodes, one of a load
balancer in front of them, or the URL of its ingress. Use it when the organisation has moved and can't report that
itself. The nodes at these addresses must still present a certificate of that organisation.`,
		Example: "  agentos peerings addresses globex federation.globex.example:8421",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < 2 {
				return cli.UsageError("%s requires a peer (organisation or peering id) followed by at least one address "+
					"(HOST:PORT or URL)", cmd.CommandPath())
			}
			addresses = args[1:]
			return nil
		},
	}, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		return c.PutAddresses(ctx, name, addresses)
	})
}

func peeringTrustCommand(a *cli.App) *cobra.Command {
	var file, fingerprint string
	var raw []byte
	cmd := &cobra.Command{
		Use:   "trust PEERING --ca FILE",
		Short: "Trust another CA of the other organisation",
		Long: `Replace the other organisation's trusted CA certificates with those in a file (PEM, the signing CA
first). An organisation that rotates its CA notifies its peers automatically. Use this if its key has leaked and you
can't wait, or if its cluster was restored from a backup with an earlier CA. Request the file trust/ca.crt from a data
directory there, and compare the fingerprint over another channel. Grants and runs stay.`,
		Example: "  agentos peerings trust globex --ca globex-ca.crt --expect-fingerprint 3f9a…",
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if file == "" {
				return cli.UsageError("%s requires --ca FILE with the CA certificates", cmd.CommandPath())
			}
			if raw, err = a.ReadRequestFile(file); err != nil {
				return err
			}
			authorities, _, err := trust.ParseBundle(raw)
			if err != nil {
				return err
			}
			if fingerprint != "" && !trust.ValidFingerprint(trust.PlainFingerprint(fingerprint)) {
				return cli.UsageError("--expect-fingerprint must have all 64 hexadecimal digits; nothing was changed")
			}
			if shown := trust.Fingerprint(authorities[0]); fingerprint != "" && trust.PlainFingerprint(fingerprint) != shown {
				return cli.UsageError("CA fingerprint mismatch: the first certificate in %s has the unexpected fingerprint %s; "+
					"nothing was changed", file, shown)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&file, "ca", "", "file with the CA certificates; - for standard input")
	cmd.Flags().StringVar(&fingerprint, "expect-fingerprint", "", "change nothing unless this is the fingerprint of the first; colons and case are ignored")
	return peeringCall(a, cmd, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		p, err := c.PutPeeringCA(ctx, name, string(raw))
		if err == nil && fingerprint == "" {
			a.Say("confirm fingerprint %s with the other organisation; to stop traffic until then: agentos peerings suspend %s",
				p.Fingerprints.Theirs, p.ID)
		}
		return p, err
	})
}

func peeringReattachCommand(a *cli.App) *cobra.Command {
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
		Example: "  agentos peerings reattach globex --cluster clu_01M88ES9KKSZH2BFJ05704HH47",

		PreRunE: cli.RequireFlags("cluster"),
	}
	cmd.Flags().StringVar(&r.ClusterID, "cluster", "", `id of its cluster, as "agentos restore" or "agentos cluster status" prints it there`)
	cmd.Flags().BoolVar(&r.Unseen, "unseen", false, "accept an id that the other organisation hasn't shown to this node")
	return peeringCall(a, cmd, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		p, err := c.ReattachPeering(ctx, name, r)
		if err == nil {
			a.Say("next, test the connection: agentos peers check %s", cli.Escape(p.Organization))
		}
		return p, err
	})
}
