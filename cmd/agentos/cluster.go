package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

// clusterCommands returns the top-level commands of this group.
func clusterCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		a.nodeCommand(), a.clusterCommand(), a.adminCommand(), a.backupCommand(), a.restoreCommand(),
	}
}

func (a *app) clusterCommand() *cobra.Command {
	return group(
		&cobra.Command{
			Use: "cluster", Short: "Inspect a cluster and manage its members",
			Long:    `Inspect a cluster and manage its members. Any node of the cluster can be called.`,
			Example: "  agentos cluster status\n  agentos cluster token create\n  agentos cluster remove stk_old --yes-really",
		},
		a.clusterInitCommand(), a.clusterStatusCommand(),
		&cobra.Command{
			Use: "members", Short: "List the members", Example: "  agentos cluster members", Args: none,
			RunE: a.connected(rolePlatformAdmin, func(cmd *cobra.Command, c *conn, _ []string) error {
				return a.showCluster(cmd.Context(), c, (*app).members)
			}),
		},
		a.clusterSecretCommand(),
		group(&cobra.Command{Use: "token", Short: "Create tokens that let nodes join", Example: "  agentos cluster token create --uses 2"}, a.clusterTokenCreateCommand()),
		a.clusterTransferCommand(), a.clusterDrainCommand(), a.clusterRemoveCommand(), a.clusterRecoverCommand(),
		a.clusterChange(&cobra.Command{
			Use:   "rotate-gossip-key",
			Short: "Rotate the gossip encryption key without interruption",
			Long: `Rotate the gossip encryption key: all members receive the new key, then all use it, then all delete the
old one. A member that is down receives it when it is back. An interrupted rotation is resumed.`,
			Example: "  agentos cluster rotate-gossip-key",
		}, "rotated the gossip key of", (*client.Client).RotateGossipKey),
		a.clusterRotateCACommand(),
		a.clusterChange(&cobra.Command{
			Use:   "retire-ca",
			Short: "Retire the old CA now, without waiting for members and peers",
			Long: `Stop trusting the CA that "cluster rotate-ca" replaced, without waiting for members and peers to switch
to the new one. Use this if the old CA's key has leaked. Members that are down get a new certificate when they return.
Compare the new fingerprint with your peers over another channel: a peer accepts the leaked key until it has switched.`,
			Example: "  agentos cluster retire-ca",
		}, "no former CA is trusted any more by", (*client.Client).RetireCA),
		a.clusterChange(&cobra.Command{
			Use:   "finalize",
			Short: "Finalise an upgrade, after which members can't be rolled back",
			Long: `Raise the cluster's store version to the one that the upgraded members support. This enables the
features that need it, and no member can be rolled back afterwards. The command is refused until every member is
upgraded, including members that are down.

By default the cluster finalises an upgrade by itself a day after the last member was upgraded (node setting
--finalize-after). "agentos cluster status" shows when.`,
			Example: "  agentos cluster finalize",
		}, "finalised the upgrade of", (*client.Client).FinalizeUpgrade),
	)
}

// clusterChange completes a command that changes the whole cluster, and then says what was done.
func (a *app) clusterChange(cmd *cobra.Command, done string, change func(*client.Client, context.Context) (*client.Cluster, error)) *cobra.Command {
	cmd.Args = none
	cmd.RunE = a.connected(rolePlatformAdmin, func(cmd *cobra.Command, c *conn, _ []string) error {
		now, err := change(c.Client, cmd.Context())
		if err != nil {
			return err
		}
		return a.done(done, now.ID)
	})
	return cmd
}

func (a *app) clusterStatusCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the leader, the voters and how far each member has applied the log",
		Long: `Show the leader, the voters, how far each member has applied the log, and whether an upgrade can still
be rolled back, as the called node sees it. This works without a leader. The exit code is 7 while there is none. With
--data-dir, it reaches the node through its data directory, and needs neither a key nor a certificate.`,
		Example: "  agentos cluster status\n  agentos cluster status --data-dir data\n  agentos cluster status --org globex --output json",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			show := func(c *conn) error { return a.showCluster(cmd.Context(), c, (*app).printCluster) }
			if dir != "" {
				return a.withSocket(cmd, dir, show)
			}
			return a.with(rolePlatformAdmin, show)
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of a running node to call, instead of the deployment's")
	return cmd
}

func (a *app) printCluster(c *client.Cluster) {
	leader := "none"
	if c.Leader != nil {
		leader = *c.Leader
	}
	t := a.newTable()
	t.row("cluster", c.ID)
	t.row("store version", c.StoreVersion)
	t.row("upgrade", upgradeState(c))
	t.row("leader", leader)
	t.row("term", c.Term)
	t.row("applied", c.AppliedIndex)
	t.row("can sign certificates", c.CanSign)
	caRows(t, c.CA)
	_ = t.flush()
	fmt.Fprintln(a.out)
	a.members(c)
	a.sayUpgrade(c)
	if c.RunStorage != nil {
		a.sayStorageOf("runs", c.RunStorage, "")
	}
}

// members prints one line per member.
func (a *app) members(c *client.Cluster) {
	t := a.newTable("stack", "role", "status", "state", "region", "applied", "lag", "last contact", "free disk", "version", "store", "cluster", "api")
	if t.narrow.leave = []string{"store", "version", "region", "cluster", "applied", "last contact", "lag", "free disk"}; t.onTerminal() {
		t.heads[0] = "NODE"
	}
	for _, m := range c.Members {
		contact := "never"
		if m.LastContactMS != nil {
			contact = (time.Duration(*m.LastContactMS) * time.Millisecond).String()
		}
		name := m.StackID
		if c.Leader != nil && *c.Leader == m.StackID {
			name += " (leader)"
		}
		var applied, lag any // unknown for a member that doesn't respond
		if m.Status == "alive" {
			applied, lag = m.AppliedIndex, m.Lag
		}
		var free any
		if m.DiskFreeBytes > 0 {
			free = fleet.Rounded(m.DiskFreeBytes)
		}
		if m.Diverged {
			m.Status = "diverged"
		}
		t.row(name, m.Role, m.Status, m.State, m.Region, applied, lag, contact, free, m.Version, m.StoreVersion, m.ClusterAddr, m.APIURL)
	}
	_ = t.flush()
	for _, m := range c.Members {
		if p := m.Transfer; p != nil && p.TotalBytes > 0 && m.Status == "alive" {
			fmt.Fprintf(a.out, "\ncopy of the store for %s: %s of %s sent (%d%%)\n",
				m.StackID, fleet.Rounded(p.SentBytes), fleet.Rounded(p.TotalBytes), 100*p.SentBytes/p.TotalBytes)
		}
	}
}

func (a *app) showCluster(ctx context.Context, c *conn, table func(*app, *client.Cluster)) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	if a.output == "json" {
		err = a.json(c.body())
	} else {
		table(a, cluster)
	}
	for _, w := range cluster.Warnings {
		a.say("warning: %s", w)
	}
	if err == nil && cluster.Leader == nil {
		err = failure(exitUnreachable, errNoLeader, "reads go on; writes wait until more than half of the voters are back")
	}
	return err
}

// upgradeState says in a few words whether the members can return to their earlier release.
func upgradeState(c *client.Cluster) string {
	switch u := c.Upgrade; {
	case u == nil:
		return ""
	case u.Final:
		return "final"
	case u.ReversibleUntil != nil:
		return "can still go back until " + cell(u.ReversibleUntil)
	default:
		return "can still go back; behind: " + strings.Join(u.Behind, ", ")
	}
}

// sayUpgrade says how to complete an upgrade that isn't final.
func (a *app) sayUpgrade(c *client.Cluster) {
	u := c.Upgrade
	if u == nil || u.Final {
		return
	}
	if len(u.Behind) > 0 {
		a.say("next: upgrade %s, whose release doesn't support store version %d", plain(strings.Join(u.Behind, ", ")), u.StoreVersion)
		return
	}
	a.say("next: once the new release has proved itself, end the way back and use store version %d: agentos cluster finalize", u.StoreVersion)
}

// errNoLeader means that nothing can be written at the moment.
var errNoLeader = errors.New("the cluster has no leader")

// worthSaying is how much disk the runs of an organisation take at least before status speaks of it.
const worthSaying = 100 << 20

// sayStorageOf is sayRunStorage for the runs of one cluster, with the flags that name it.
func (a *app) sayStorageOf(runs string, s *client.RunStorage, flags string) {
	if s.Bytes < worthSaying {
		return
	}
	text := fmt.Sprintf("%s take %s on each node", runs, fleet.Rounded(s.Bytes))
	if ever := s.KeptForEver; len(ever) > 0 && ever[0].Bytes > 0 {
		text += fmt.Sprintf(", and those of %s are kept for ever; to delete them 30 days after their end: agentos tenants update %s --run-retention 720h%s",
			plain(ever[0].TenantID), plain(ever[0].TenantID), flags)
	}
	a.say("%s", text)
}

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
