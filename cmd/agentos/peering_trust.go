package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/peer/trust"
)

func (a *app) peeringTrustCommand() *cobra.Command {
	var file, fingerprint string
	var raw []byte
	cmd := &cobra.Command{
		Use:   "trust PEERING --ca FILE",
		Short: "Trust another CA of the other organisation",
		Long: `Replace the other organisation's trusted CA certificates with those in a file (PEM, the signing CA
first). An organisation that rotates its CA notifies its peers automatically. Use this if its key has leaked and you
can't wait, or if its cluster was restored from a backup with an earlier CA. Request the file trust/ca.crt from a data
directory there, and compare the fingerprint over another channel. Grants and runs stay.`,
		Example: "  agentos peering trust globex --ca globex-ca.crt --expect-fingerprint 3f9a…",
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if file == "" {
				return usage("%s needs the certificates: --ca FILE", cmd.CommandPath())
			}
			if raw, err = a.readBounded(file); err != nil {
				return err
			}
			authorities, _, err := trust.ParseBundle(raw)
			if err != nil {
				return err
			}
			if shown := trust.Fingerprint(authorities[0]); fingerprint != "" && trust.PlainFingerprint(fingerprint) != shown {
				return usage("the first certificate in %s has the fingerprint %s, which is not the expected one: nothing has changed", file, shown)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&file, "ca", "", "file with the CA certificates; - for standard input")
	cmd.Flags().StringVar(&fingerprint, "expect-fingerprint", "", "change nothing unless this is the fingerprint of the first; colons and case are ignored")
	return a.peeringCall(cmd, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		p, err := c.PutPeeringCA(ctx, name, string(raw))
		if err == nil && fingerprint == "" {
			a.say("compare %s with the fingerprint that the other organisation tells you; until then, stop the traffic: agentos peering suspend %s", p.Fingerprints.Theirs, p.ID)
		}
		return p, err
	})
}
