package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/install"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		nodeCommand(a), clusterCommand(a), adminCommand(a), backupCommand(a), restoreCommand(a),
	}
}

func clusterCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "cluster", Short: "Create a production cluster, inspect it and manage its members",
			Long: `Create a production cluster, inspect it and manage its members.

One command on each machine starts a cluster: "create" on the first, and "join" on the others. Later, "add" on a member
and "join" on the new machine add or replace a node. The other commands can call any node.`,
			Example: "  sudo agentos cluster create --organization acme a.acme.internal b.acme.internal c.acme.internal\n" +
				"  sudo agentos cluster join\n  agentos cluster status\n  agentos cluster remove stk_old --yes-really",
		},
		install.CreateCommand(a), install.AddCommand(a), install.JoinCommand(a), install.RekeyCommand(a),
		clusterInitCommand(a), clusterStatusCommand(a),
		&cobra.Command{
			Use: "members", Short: "List the members", Example: "  agentos cluster members", Args: cli.NoArgs,
			RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
				return showCluster(cmd.Context(), a, c, printMembers)
			}),
		},
		clusterSecretCommand(a),
		cli.Group(&cobra.Command{Use: "token", Short: "Create tokens that let nodes join", Example: "  agentos cluster token create --uses 2"}, clusterTokenCreateCommand(a)),
		clusterTransferCommand(a), clusterDrainCommand(a), clusterRemoveCommand(a), clusterRecoverCommand(a),
		clusterChange(a, &cobra.Command{
			Use:   "rotate-gossip-key",
			Short: "Rotate the gossip encryption key without interruption",
			Long: `Rotate the gossip encryption key: all members receive the new key, then all use it, then all delete the
old one. A member that is down receives it when it is back. An interrupted rotation is resumed.`,
			Example: "  agentos cluster rotate-gossip-key",
		}, "rotated the gossip key of", (*client.Client).RotateGossipKey),
		clusterRotateCACommand(a),
		fileBucketCommand(a),
		postgresCommand(a),
		clusterChange(a, &cobra.Command{
			Use:   "retire-ca",
			Short: "Retire the old CA now, without waiting for members and peers",
			Long: `Stop trusting the CA that "cluster rotate-ca" replaced, without waiting for members and peers to switch
to the new one. Use this if the old CA's key has leaked. Members that are down get a new certificate when they return.
Compare the new fingerprint with your peers over another channel: a peer accepts the leaked key until it has switched.`,
			Example: "  agentos cluster retire-ca",
		}, "no former CA is trusted any more by", (*client.Client).RetireCA),
		clusterChange(a, &cobra.Command{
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
func clusterChange(a *cli.App, cmd *cobra.Command, done string, change func(*client.Client, context.Context) (*client.Cluster, error)) *cobra.Command {
	cmd.Args = cli.NoArgs
	cmd.RunE = a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
		now, err := change(c.Client, cmd.Context())
		if err != nil {
			return err
		}
		return a.PrintDone(done, now.ID)
	})
	return cmd
}

func clusterStatusCommand(a *cli.App) *cobra.Command {
	var dir, config string
	var secrets bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the leader, the voters and how far each member has applied the log",
		Long: `Show the leader, the voters, how far each member has applied the log, and whether an upgrade can still
be rolled back, as the called node sees it. This works without a leader. The exit code is 7 while there is none. With
--data-dir, it reaches the node through its data directory, and needs neither a key nor a certificate. So does
"sudo agentos cluster status" on a node's machine, if root has no context. --config names the settings of a node that
is not the package's, and AGENTOS_CONFIG does so if there is no context.

--secrets lists instead the secrets that "cluster rekey" can't replace, and says how to replace each. A secret is
exposed if whoever had the machines before the last "cluster rekey" may know it.`,
		Example: "  agentos cluster status\n  agentos cluster status --data-dir data\n  agentos cluster status --org globex --output json",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			show := func(c *cli.Conn) error { return showCluster(cmd.Context(), a, c, printCluster) }
			if secrets {
				show = func(c *cli.Conn) error { return showSecrets(cmd.Context(), a, c) }
			}
			if dir != "" {
				return withSocket(a, cmd, dir, show)
			}

			keyless := a.BorrowsContext() && install.HasNode(a) // root has no context of its own
			if config != "" || keyless {
				return install.WithNode(cmd.Context(), a, config, show)
			}

			err := a.WithConn(cli.RolePlatformAdmin, show)
			if errors.Is(err, fleet.ErrNoDeployment) && !a.NamesCluster() && install.HasNode(a) {
				return install.WithNode(cmd.Context(), a, "", show)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of a running node to call, instead of the deployment's")
	cmd.Flags().StringVar(&config, "config", "", "settings of a running node on this machine, to call it without a key")
	cmd.Flags().BoolVar(&secrets, "secrets", false, "list the secrets that have to be replaced at their sources")
	cmd.MarkFlagsMutuallyExclusive("data-dir", "config")
	return cmd
}

func printCluster(a *cli.App, c *client.Cluster) {
	leader := "none"
	if c.Leader != nil {
		leader = *c.Leader
	} else if c.ReportedLeader != "" {
		leader = c.ReportedLeader + " (unreachable from this node)"
	}
	t := a.NewTable()
	if c.Organization != "" {
		t.Row("organisation", c.Organization)
	}
	t.Row("cluster", c.ID)
	if c.Drill != nil {
		t.Row("drill", "yes")
	}
	t.Row("release", releases(c))
	t.Row("store version", c.StoreVersion)
	t.Row("upgrade", upgradeState(c))
	t.Row("leader", leader)
	t.Row("term", c.Term)
	t.Row("applied", c.AppliedIndex)
	t.Row("can sign certificates", c.CanSign)
	postgresRows(t, c.PostgresCopy)
	caRows(t, c.CA)
	sealKeyRows(t, c.SealKey)
	_ = t.Flush()
	fmt.Fprintln(a.Out)
	printMembers(a, c)
	sayUpgrade(a, c)
	if c.RunStorage != nil {
		SayRunStorage(a, "runs", c.RunStorage, "")
	}
}

// releases lists the versions of the members, which a narrow terminal hides in their table.
func releases(c *client.Cluster) string {
	var versions []string
	for _, m := range c.Members {
		if m.Version != "" && !slices.Contains(versions, m.Version) {
			versions = append(versions, m.Version)
		}
	}
	return strings.Join(versions, ", ")
}

// printMembers prints one line per member.
func printMembers(a *cli.App, c *client.Cluster) {
	t := a.NewTable("node", "role", "status", "state", "region", "applied", "lag", "last contact", "free disk", "version", "store", "cluster", "api")
	t.Layout.Optional = []string{"store", "version", "region", "cluster", "applied", "last contact", "lag", "free disk"}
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
		t.Row(name, m.Role, m.Status, m.State, m.Region, applied, lag, contact, free, m.Version, m.StoreVersion, m.ClusterAddr, m.APIURL)
	}
	_ = t.Flush()
	for _, m := range c.Members {
		if m.Problem != "" {
			fmt.Fprintf(a.Out, "\nnot ready: %s. %s\n", cli.Escape(m.StackID), cli.Escape(m.Problem))
		}
		if p := m.Transfer; p != nil && p.TotalBytes > 0 && m.Status == "alive" {
			fmt.Fprintf(a.Out, "\nsnapshot transfer to %s: %s of %s sent (%d%%)\n",
				m.StackID, fleet.Rounded(p.SentBytes), fleet.Rounded(p.TotalBytes), 100*p.SentBytes/p.TotalBytes)
		}
	}
}

func showCluster(ctx context.Context, a *cli.App, c *cli.Conn, table func(*cli.App, *client.Cluster)) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	return reportCluster(a, c, cluster, table)
}

// reportCluster prints the cluster in c's last response, and fails if it has no leader.
func reportCluster(a *cli.App, c *cli.Conn, cluster *client.Cluster, table func(*cli.App, *client.Cluster)) (err error) {
	if a.Output == "json" {
		err = a.PrintJSON(c.Body())
	} else {
		table(a, cluster)
	}
	for _, w := range cluster.Warnings {
		a.Say("warning: %s", w)
	}
	if err == nil && cluster.ReportedLeader != "" {
		return cli.Fail(cli.ExitUnreachable, fmt.Errorf("this node can't reach the leader %s", cluster.ReportedLeader),
			"reads still work here; send writes to another member")
	}
	if err == nil && cluster.Leader == nil {
		err = cli.Fail(cli.ExitUnreachable, errNoLeader,
			"reads still work; writes are blocked until a majority of voters is available")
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
		return "rollback possible until " + cli.Cell(u.ReversibleUntil)
	default:
		return "rollback possible; not upgraded yet: " + strings.Join(u.Behind, ", ")
	}
}

// sayUpgrade says how to complete an upgrade that isn't final.
func sayUpgrade(a *cli.App, c *client.Cluster) {
	u := c.Upgrade
	if u == nil || u.Final {
		return
	}
	if len(u.Behind) > 0 {
		a.Say("next: upgrade %s, whose release doesn't support store version %d", cli.Escape(strings.Join(u.Behind, ", ")), u.StoreVersion)
		return
	}
	a.Say("next: once you no longer need to roll back, switch to store version %d: agentos cluster finalize", u.StoreVersion)
}

// errNoLeader means that nothing can be written at the moment.
var errNoLeader = errors.New("the cluster has no leader")

// worthSaying is how much disk the runs of an organisation take at least before status speaks of it.
const worthSaying = 100 << 20

// SayRunStorage says how much disk a cluster's runs take, and how to limit that. flags select the cluster.
func SayRunStorage(a *cli.App, runs string, s *client.RunStorage, flags string) {
	if s.Bytes < worthSaying {
		return
	}
	text := fmt.Sprintf("%s use %s on each node", runs, fleet.Rounded(s.Bytes))
	if ever := s.KeptForEver; len(ever) > 0 && ever[0].Bytes > 0 {
		text += fmt.Sprintf(", and the runs of %s are kept forever; to delete them 30 days after they finish: agentos "+
			"tenants update %s --run-retention 720h%s",
			cli.Escape(ever[0].TenantID), cli.Escape(ever[0].TenantID), flags)
	}
	a.Say("%s", text)
}

func clusterRotateCACommand(a *cli.App) *cobra.Command {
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
		Args:    cli.NoArgs,
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
			before, err := c.Cluster(cmd.Context())
			if err != nil {
				return err
			}
			now, err := c.RotateCA(cmd.Context(), force)
			if err != nil {
				return err
			}
			if before.CA != nil && now.CA != nil && before.CA.Fingerprint == now.CA.Fingerprint {
				a.Say("the CA was not rotated because the previous CA is still trusted; retry after it is retired")
			}
			if now.CA != nil && now.CA.WaitsFor != nil {
				a.Say("the previous CA stays trusted until all members and peers have switched; see: agentos cluster status")
			}
			return a.PrintResponse(c, func(t *cli.Table) {
				if now.CA != nil {
					t.Row("fingerprint", now.CA.Fingerprint)
				}
				caRows(t, now.CA)
			})
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "rotate even if a peer doesn't support CA rotation")
	return cmd
}

// caRows prints until when the CA of a cluster is valid, and how far its replacement is.
func caRows(t *cli.Table, ca *client.ClusterCA) {
	if ca == nil {
		return
	}
	t.Row("CA expires", ca.ExpiresAt)
	if w := ca.WaitsFor; w != nil {
		var missing []string
		for _, m := range w.Members {
			missing = append(missing, "member "+m)
		}
		for _, p := range w.Peerings {
			missing = append(missing, "peering "+p)
		}
		waits := "all members and peers have switched"
		if len(missing) > 0 {
			waits = "waiting for " + strings.Join(missing, ", ")
		}
		t.Row("previous CA", fmt.Sprintf("trusted until %s at the latest; %s", cli.Cell(ca.RetiresAt), waits))
	}
}
