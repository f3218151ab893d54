package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) clusterRotateCACommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "rotate-ca",
		Short: "Replace the CA that signs the nodes' certificates, without interruption",
		Long: `Replace the CA that signs the certificates of the organisation's nodes, before it expires or because its
key has leaked. All members get new certificates, and peers switch to the new CA automatically. The old CA stays trusted
until all have switched, for at most 90 days; during that time another rotation has no effect. "cluster status" shows
who has not switched, and "cluster retire-ca" stops waiting for them.

The command is refused if a peer hasn't announced support for CA rotation: its release may be too old, or it was never
reached. --force rotates anyway; that peer then refuses this cluster's nodes until it is upgraded.`,
		Example: "  agentos cluster rotate-ca\n  agentos cluster status",
		Args:    none,
		RunE: a.connected(rolePlatformAdmin, func(cmd *cobra.Command, c *conn, _ []string) error {
			before, err := c.Cluster(cmd.Context())
			if err != nil {
				return err
			}
			now, err := c.RotateCA(cmd.Context(), force)
			if err != nil {
				return err
			}
			if before.CA != nil && now.CA != nil && before.CA.Fingerprint == now.CA.Fingerprint {
				a.say("nothing has changed, because the former CA was still trusted; once it isn't, run this again for another one")
			}
			if now.CA != nil && now.CA.WaitsFor != nil {
				a.say("the former CA is trusted until all have followed; see: agentos cluster status")
			}
			return a.print(c, func(t *table) {
				if now.CA != nil {
					t.row("fingerprint", now.CA.Fingerprint)
				}
				caRows(t, now.CA)
			})
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "rotate even if a peer doesn't support CA rotation")
	return cmd
}

// caRows prints until when the CA of a cluster is valid, and how far its replacement is.
func caRows(t *table, ca *client.ClusterCA) {
	if ca == nil {
		return
	}
	t.row("CA expires", ca.ExpiresAt)
	if w := ca.WaitsFor; w != nil {
		var missing []string
		for _, m := range w.Members {
			missing = append(missing, "member "+m)
		}
		for _, p := range w.Peerings {
			missing = append(missing, "peering "+p)
		}
		waits := "all have followed"
		if len(missing) > 0 {
			waits = "waits for " + strings.Join(missing, ", ")
		}
		t.row("former CA", fmt.Sprintf("trusted until %s at the latest; %s", cell(ca.RetiresAt), waits))
	}
}
