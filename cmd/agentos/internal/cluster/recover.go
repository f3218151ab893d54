package cluster

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tenancy/drill"
)

// drillFlags adds the flags that restore and recover share.
func drillFlags(flags *pflag.FlagSet, o *node.DrillOptions) {
	flags.BoolVar(&o.Enabled, "drill", false, "create a new cluster that makes no outside calls and expires nothing")
	flags.StringSliceVar(&o.Allow, "allow", nil, "what the drill may use: "+strings.Join(drill.Permissions(), ", "))
}

func clusterRecoverCommand(a *cli.App) *cobra.Command {
	var o node.Options
	var sure bool
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR --yes-really",
		Short: "Recover a cluster from one node after permanent loss of quorum",
		Long: `Make the node in a data directory the only member of its cluster. Use this when more than half of the
voters are permanently lost. The node must be stopped. Writes that only the lost nodes had acknowledged are lost. Never
start those nodes on their old data again; they can rejoin with empty data directories.

The cluster keeps its id, so the old cluster must be gone. To rehearse while it runs, use --drill on a copy of the
directory. That directory can never rejoin production. Repeat the command to change what a drill may use.`,
		Example: "  agentos cluster recover --data-dir data --yes-really && agentos node run --data-dir data --config node.yaml\n" +
			"  agentos cluster recover --data-dir copy --yes-really --drill --allow models",
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("data-dir"),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			const gone = "the old cluster must be gone; to rehearse while it runs, use --drill on a copy"
			if !sure && o.Drill.Enabled {
				return cli.UsageError("%s must be a copy, because a drill can never rejoin production; "+
					"add --yes-really to confirm", o.DataDir)
			} else if !sure {
				return cli.WithHint(cli.UsageError("recovery permanently removes all other members from the cluster; add "+
					"--yes-really to confirm"), gone)
			}
			if o.StoreVersion, err = a.StoreVersion(); err != nil {
				return err
			}
			stackID, err := node.Recover(o)
			if err != nil {
				return fmt.Errorf("recover: %w", err)
			}
			if notice := node.DrillNotice(o.DataDir); notice != "" {
				a.Say("%s", notice)
			} else {
				a.Say("warning: this node acts as production, so %s", gone)
			}
			a.Say("start the node with: %s", startCommand(cmd.Flags(), o.DataDir))
			return a.PrintDone("recovered", stackID)
		},
	}
	cmd.Flags().StringVar(&o.DataDir, "data-dir", "", "data directory of the node to continue with")
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm")
	drillFlags(cmd.Flags(), &o.Drill)
	return cmd
}
