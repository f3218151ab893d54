package tenants

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

func auditCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "audit", Short: "Read and verify the audit log",
			Example: "  agentos audit list --action run.create\n  agentos audit verify",
		},
		auditListCommand(a), auditVerifyCommand(a), auditRetentionCommand(a),
	)
}

func auditListCommand(a *cli.App) *cobra.Command {
	var p cli.Paging
	var f client.AuditFilter
	var from, to string
	var oneALine bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List audit records of a tenant",
		Example: `  agentos audit list --action run.create --from 2026-01-01T00:00:00Z
  agentos audit list --principal usr_ann --newest
  agentos audit list --peer globex --all
  agentos audit list --all --lines > audit.jsonl`,
		Args: cli.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			f.TenantID = a.Tenant
			return errors.Join(cli.ParseTimeFlag("--from", from, &f.From), cli.ParseTimeFlag("--to", to, &f.To))
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.UseAdminListener()
			records := cli.Listing[client.AuditRecord]{
				Role: auditRole(a), Plural: "records", From: func(c *client.Client) *client.List[client.AuditRecord] { return c.Audit(f) },
				Heads:  []string{"record", "time", "principal", "action", "resource", "outcome", "correlation", "peer", "reason"},
				Layout: cli.Layout{Optional: []string{"correlation", "peer", "record"}, Below: []string{"resource", "reason"}},
				Row: func(t *cli.Table, r client.AuditRecord) {
					peer := cmp.Or(r.Peer, r.Organization())
					t.Row(r.Sequence, cli.Cell(r.Time), r.Principal, r.Action, r.Resource, r.Outcome, r.CorrelationID, peer, reason(&r))
				},
			}
			if oneALine {
				return records.ShowLines(cmd.Context(), a, p)
			}
			return records.Show(cmd.Context(), a, p)
		},
	}
	p.AddFlags(cmd)
	cmd.Flags().StringVar(&f.Action, "action", "", "only this action, such as run.create, or all that begin with a word, such as backup")
	cmd.Flags().StringVar(&f.PrincipalID, "principal", "", "only what this principal has done")
	cmd.Flags().StringVar(&f.Peer, "peer", "",
		"only the runs that were offered to this organisation or to an A2A agent at this host, and what the organisation has done here")
	cmd.Flags().StringVar(&from, "from", "", "only from this date or time on, such as 2026-12-01 (UTC unless it has an offset)")
	cmd.Flags().StringVar(&to, "to", "", "only before this date or time")
	cli.AliasFlag(cmd.Flags(), "from", "since")
	cli.AliasFlag(cmd.Flags(), "to", "until")
	cmd.Flags().BoolVar(&f.Newest, "newest", false, "newest first")
	cmd.Flags().BoolVar(&oneALine, "lines", false, "print each record as JSON on one line, as verify --file reads it")
	return cmd
}

// reason returns what a record says about a run's way, or why a request was refused and where it came from.
func reason(r *client.AuditRecord) string {
	text := r.Summary()
	if source, ok := r.Details["source"].(string); ok && text != "" {
		text += " (from " + source + ")"
	}
	return text
}

// auditRole returns the role that reads the chain: a tenant's admin reads the tenant's own, a platform admin that of a tenant
// named by --tenant.
func auditRole(a *cli.App) string {
	if a.Tenant != "" {
		return cli.RolePlatformAdmin
	}
	return cli.RoleTenantAdmin
}

func auditRetentionCommand(a *cli.App) *cobra.Command {
	var keep time.Duration
	var sure bool
	cmd := &cobra.Command{
		Use:   "retention",
		Short: "Show or set the retention of audit records",
		Long: `Show or set how long the audit records of a tenant, or of the platform, are kept. By default they are
kept forever. When old records are deleted, a record signed by a node takes their place, so that the log can still be
verified.`,
		Example: "  agentos audit retention --tenant tnt_demo\n  agentos audit retention --tenant platform --keep 8760h",
		Args:    cli.NoArgs,
	}
	cmd.Flags().DurationVar(&keep, "keep", 0, "how long to keep audit records from now on, such as 365d; 0 keeps them forever")
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm a period of less than a day")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		change := cmd.Flags().Changed("keep")
		if change && a.Tenant == "" {
			return cli.UsageError("--keep requires --tenant: specify a tenant id, or \"platform\" for the platform's audit log")
		}
		if keep > 0 && keep < aDay && !sure {
			return cli.UsageError("--keep %v immediately and permanently deletes all older audit records of %s; add "+
				"--yes-really to confirm", keep, cli.Escape(a.Tenant))
		}
		rows := func(t *cli.Table, p *client.AuditRetention) {
			t.Row("audit records of "+p.Chain+" kept", cli.FormatRetention(p.RetentionMS))
		}
		a.UseAdminListener()
		return cli.Fetch(a, auditRole(a), rows, func(c *cli.Conn) (*client.AuditRetention, error) {
			if !change {
				return c.GetAuditRetention(cmd.Context(), a.Tenant)
			}
			var ms *int64
			if keep != 0 {
				ms = new(keep.Milliseconds())
			}
			return c.PutAuditRetention(cmd.Context(), a.Tenant, client.AuditRetention{RetentionMS: ms})
		})
	}
	return edit.Command(cmd)
}
