package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

// readyPatience is how long "cluster init" waits until the new cluster answers.
const readyPatience = time.Minute

func clusterInitCommand(a *cli.App) *cobra.Command {
	var join, without []string
	var secretFile, out string
	cmd := &cobra.Command{
		Use:   "init --join HOST:PORT,... --join-secret-file FILE",
		Short: "Create a cluster from uninitialised nodes",
		Long: `Create a cluster from uninitialised nodes, and print the first platform administrator's key. Start all
nodes with the same --join and --join-secret-file first, and give both here too. One node creates the cluster and the
others join it. Nothing happens if any of them belongs to a cluster already, or can't be reached.

It can run anywhere in the nodes' network. If its response was lost, run it again: it then prints the same key.`,
		Example: "  agentos cluster init --join a:8422,b:8422,c:8422 --join-secret-file join.secret --out admin.key",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("join") {
				join = strings.FieldsFunc(a.Getenv(node.EnvName("join"), ""), func(c rune) bool { return c == ',' || c == ' ' })
			}
			if secretFile == "" {
				secretFile = a.Getenv(node.EnvName("join-secret-file"), "")
			}
			if len(join) == 0 || secretFile == "" {
				return cli.UsageError("%s requires --join and --join-secret-file; use the values that the nodes were started with",
					cmd.CommandPath())
			}
			if err := trust.ValidAddresses(append(without, join...)); err != nil {
				return cli.UsageError("--join and --without must be comma-separated lists of HOST:PORT")
			}
			text, err := secret.ReadKey(secretFile)
			if err != nil {
				return err
			}
			secret, err := trust.ParseJoinSecret(text)
			if err != nil {
				return err
			}
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			addr, made, err := Init(cmd.Context(), secret, join, without)
			if err != nil {
				return cli.WithHint(err, withoutHint(err))
			}
			if err := printInit(a, made, file); err != nil {
				return err
			}
			return ConfirmInit(cmd.Context(), a, secret, addr)
		},
	}
	cmd.Flags().StringSliceVar(&join, "join", nil, "cluster addresses of all nodes (AGENTOS_JOIN)")
	cmd.Flags().StringVar(&secretFile, "join-secret-file", "", "file that holds the nodes' join secret (AGENTOS_JOIN_SECRET_FILE)")
	cmd.Flags().StringSliceVar(&without, "without", nil, "addresses of permanently lost nodes, which need not respond")
	cmd.Flags().StringVar(&out, "out", "", "write the first key to this new file (mode 0600) instead of printing it")
	return cmd
}

// Init calls the nodes in turn until one has created the cluster, and returns its address. A node that created it earlier
// answers again if its answer was lost, so all are called. The error is that of a node which gave a reason, if any did.
func Init(ctx context.Context, secret trust.JoinSecret, join, without []string) (addr string, made *cluster.InitResponse, err error) {
	req := cluster.InitRequest{Addresses: join, Without: without}
	var reason, unreachable error
	var all []string
	for _, configured := range req.Addresses {
		all = append(all, cluster.Resolve(ctx, net.DefaultResolver.LookupHost, configured)...)
	}
	for _, addr := range all {
		made, err := cluster.Dial(nil).RequestInit(ctx, addr, secret, req)
		switch {
		case err == nil:
			return addr, made, nil
		case ctx.Err() != nil:
			return "", nil, err
		case !cluster.IsResponse(err):
			unreachable = errors.Join(unreachable, err)
		case cluster.OtherClusterAt(err) != "": // explains why the other nodes refuse
			reason = err
		case reason == nil || fault.Is(err, fault.Conflict) && !fault.Is(reason, fault.Conflict):
			reason = err
		}
	}
	if reason != nil {
		return "", nil, reason
	}
	return "", nil, unreachable
}

func printInit(a *cli.App, made *cluster.InitResponse, file *cli.OutFile) error {
	key, unwritten := file.PutSecret(made.AdminKey)
	if key == "" {
		key = "not found on " + made.StackID + ": the file " + node.PlatformKeyName + " is no longer in the " +
			"node's data directory"
	}
	result := map[string]any{
		"cluster_id": made.ClusterID, "organization": made.Organization, "stack_id": made.StackID, "ca_fingerprint": made.CAFingerprint, "admin_key": key,
	}
	return errors.Join(unwritten, a.PrintResult(result, func(t *cli.Table) {
		t.Row("cluster", made.ClusterID)
		t.Row("organisation", made.Organization)
		t.Row("created by", made.StackID)
		t.Row("CA fingerprint", made.CAFingerprint)
		t.Row("admin key", key)
	}))
}

// ConfirmInit confirms to the node that the key has arrived, so that it gives it to nobody else. That succeeds when the cluster works.
func ConfirmInit(ctx context.Context, a *cli.App, secret trust.JoinSecret, addr string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, readyPatience, fmt.Errorf("the cluster was created but did not respond "+
		"within %v; see the log of the node at %s", readyPatience, addr))
	defer cancel()
	confirmed := func() bool {
		_, err := cluster.Dial(nil).RequestInit(ctx, addr, secret, cluster.InitRequest{Received: true})
		return err == nil || fault.Is(err, fault.Conflict) // an earlier confirmation, whose answer was lost
	}
	if retry.Poll(ctx, 500*time.Millisecond, confirmed) != nil {
		return cli.Fail(cli.ExitUnreachable, context.Cause(ctx), "keep the admin key: it will work as soon as the node is ready")
	}
	return nil
}

// withoutHint returns how to do without a node that hasn't responded. Other errors say themselves what to do.
func withoutHint(err error) string {
	address, _ := fault.Of(err).Details["address"].(string)
	if address == "" || !fault.Is(err, fault.Unavailable) {
		return ""
	}
	return "if that node is permanently lost, add --without " + cli.ShellQuote(address)
}
