package tenants

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/cmd/agentos/internal/tenantimport"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{tenantsCommand(a), keysCommand(a), issuersCommand(a), auditCommand(a)}
}

// tenantResource returns how tenants are printed, and which keys administer them.
func tenantResource() cli.Resource[client.Tenant] {
	return cli.Resource[client.Tenant]{
		Argument: "one tenant id", ReadRole: cli.RolePlatformAdmin, WriteRole: cli.RolePlatformAdmin, Rows: tenantRows,
	}
}

func tenantRows(t *cli.Table, v *client.Tenant) {
	t.Row("tenant", v.ID)
	t.Row("name", v.Name)
	t.Row("status", v.Status)
	t.Row("plan", v.PlanTier)
	t.Row("default ruleset", v.DefaultPolicyID)
	t.Row("model tiers", formatAllowed(v.Entitlements.ModelTiersAllowed))
	t.Row("model backends", formatAllowed(v.Entitlements.ModelBackendsAllowed))
	t.Row("tools", formatAllowed(v.Entitlements.ToolIDsAllowed))
	t.Row("run retention", cli.FormatRetention(v.RunRetentionMS))
	quotaRows(t, &v.Quotas)
}

// formatAllowed formats an entitlement, in which nil allows everything and an empty list nothing.
func formatAllowed(ids []string) string {
	switch {
	case ids == nil:
		return "all"
	case len(ids) == 0:
		return "none"
	}
	return strings.Join(ids, ", ")
}

func tenantsCommand(a *cli.App) *cobra.Command {
	list := cli.Listing[client.Tenant]{
		Role: cli.RolePlatformAdmin, Plural: "tenants", From: (*client.Client).Tenants,
		Heads: []string{"tenant", "name", "status", "plan"},
		Row:   func(t *cli.Table, v client.Tenant) { t.Row(v.ID, v.Name, v.Status, v.PlanTier) },
	}
	return cli.Group(
		&cobra.Command{
			Use: "tenants", Short: "List, create and change tenants",
			Example: "  agentos tenants list\n  agentos tenants create tnt_mine --name Mine --plan standard",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List tenants", Example: "  agentos tenants list"}),
		tenantResource().Get(a, &cobra.Command{Use: "get TENANT", Short: "Show one tenant", Example: "  agentos tenants get tnt_demo"}, (*client.Client).GetTenant),
		tenantsCreateCommand(a), tenantsUpdateCommand(a), tenantsQuotasCommand(a),
		tenantResource().Change(a, &cobra.Command{
			Use: "enable TENANT", Short: "Enable a disabled tenant",
			Long: `Enable a disabled tenant. A schedule or trigger that was due while the tenant was disabled stays paused;
the command names each one.`,
			Example: "  agentos tenants enable tnt_mine",
		}, (*client.Client).EnableTenant),
		tenantResource().Change(a, &cobra.Command{
			Use: "disable TENANT", Short: "Disable a tenant; its data is kept", Example: "  agentos tenants disable tnt_mine",
		}, (*client.Client).DisableTenant),
		tenantsExportCommand(a), tenantimport.Command(a), tenantsDeleteCommand(a), tenantsDeletionsCommand(a),
	)
}

// quotaRows prints one quota per line, in a fixed order.
func quotaRows(t *cli.Table, q *client.Quotas) {
	t.Row("max_concurrent_runs", cli.FormatLimit(q.Runs.MaxConcurrentRuns))
	t.Row("run_create_qps", cli.FormatLimit(q.Runs.RunCreateQPS))
	t.Row("run_create_burst", cli.FormatLimit(q.Runs.RunCreateBurst))
	t.Row("max_waiting_runs", cli.FormatLimit(q.MaxWaitingRuns))
	t.Row("tool_calls_per_minute", cli.FormatLimit(q.Tools.ToolCallsPerMinute))
	if b := q.Models.TokenBudget; b != nil {
		t.Row("tokens per "+b.Window, cli.FormatLimit(b.MaxTokens))
		t.Row("USD per "+b.Window, cli.FormatLimit(b.MaxCostUSD))
	} else {
		t.Row("token_budget", "unlimited")
	}
	t.Row("max_tokens_per_request", cli.FormatLimit(q.Models.MaxTokensPerRequest))
	t.Row("max_requests_per_minute", cli.FormatLimit(q.Models.MaxRequestsPerMinute))
	t.Row("max_memory_bytes", cli.FormatLimit(q.Storage.MaxMemoryBytes))
	t.Row("max_file_bytes", cli.FormatLimit(q.MaxFileBytes))
}

// printedTenant is a tenant to create, with the fields that a node sets and prints.
type printedTenant struct {
	client.TenantCreate
	Status    string `json:"status"`
	CreatedAt string `json:"created_at"`
	UpdatedAt string `json:"updated_at"`
}

// keepUnlimited sets the only quota that a node omits if it is unlimited. A missing quota would get
// the plan's default.
func (t *printedTenant) keepUnlimited() {
	printed := t.CreatedAt != "" && !t.Quotas.Runs.MaxConcurrentRuns.IsZero()
	if printed && t.Quotas.MaxWaitingRuns.IsZero() {
		t.Quotas.MaxWaitingRuns = client.Some[*int64](nil)
	}
}

func tenantsCreateCommand(a *cli.App) *cobra.Command {
	var name, plan, file string
	var retention time.Duration
	cmd := &cobra.Command{
		Use: "create TENANT", Short: "Create a tenant",
		Long: `Create a tenant. Settings that no flag or file gives come from the plan's defaults. The file may be what
"agentos tenants get" prints as JSON or YAML, or the tenant.jsonl of an export. Its status and times are ignored.`,
		Example: "  agentos tenants create tnt_mine --name Mine --plan standard\n" +
			"  agentos tenants create tnt_new --copy --file tnt_mine.export/tenant.jsonl",
	}
	var t printedTenant
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if file != "" {
			if err := a.ReadDefinition(cmd, file, "tenant_create", &t, "tenant"); err != nil {
				return err
			}
			t.keepUnlimited()
		}
		if name != "" {
			t.Name = client.Some(name)
		}
		if plan != "" {
			t.PlanTier = client.Some(plan)
		}
		setRetention(cmd, retention, &t.TenantUpdate)
		return nil
	}
	cmd.Flags().StringVar(&name, "name", "", "display name")
	cmd.Flags().StringVar(&plan, "plan", "", "demo, standard or enterprise")
	retentionFlag(cmd, &retention)
	cli.DefinitionFlags(cmd, &file, "JSON or YAML file with fields of the tenant")
	return tenantResource().Change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.Tenant, error) {
		t.ID = tenantID
		return c.CreateTenant(ctx, t.TenantCreate)
	})
}

func tenantsUpdateCommand(a *cli.App) *cobra.Command {
	var name, file string
	var retention time.Duration
	var confirmed bool
	cmd := &cobra.Command{
		Use: "update TENANT", Short: "Update a tenant",
		Long:    `Change the tenant's fields that a flag or the file names, and keep the others.`,
		Example: "  agentos tenants update tnt_mine --name 'New name'\n  agentos tenants update tnt_mine --run-retention 30d\n  echo '{\"quotas\":{\"runs\":{\"max_concurrent_runs\":20}}}' | agentos tenants update tnt_mine --file -",
	}
	var u client.TenantUpdate
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if file != "" || !edit.Given(cmd, "name", retentionName) {
			if err := a.ReadObject(cmd, file, "tenant_update", &u); err != nil {
				return err
			}
		}
		if edit.Given(cmd, "name") {
			u.Name = client.Some(name)
		}
		setRetention(cmd, retention, &u)

		ms := edit.Member[int64](rawjson.MustMarshal(u), "run_retention_ms")
		if ms > 0 && ms < aDay.Milliseconds() && !confirmed {
			return cli.UsageError("a retention period of %v immediately and permanently deletes all older runs of %s; add "+
				"--yes-really to confirm", time.Duration(ms)*time.Millisecond, cli.Escape(args[0]))
		}
		return nil
	}
	cmd.Flags().StringVar(&name, "name", "", "display name")
	retentionFlag(cmd, &retention)
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "confirm a retention period of less than a day")
	cli.FileFlag(cmd, &file, "JSON or YAML file with the fields to change")

	// The node applies an update to the stored tenant in one step, so there is nothing to read.
	return tenantResource().Change(a, edit.Command(cmd), func(c *client.Client, ctx context.Context, tenantID string) (*client.Tenant, error) {
		return c.UpdateTenant(ctx, tenantID, u)
	})
}

func tenantsQuotasCommand(a *cli.App) *cobra.Command {
	var file string
	var wanted client.Quotas
	cmd := &cobra.Command{
		Use: "quotas TENANT", Short: "Show or change a tenant's quotas",
		Long: `Show a tenant's quotas, or change those that --file names. null lifts a quota.`,
		Example: `  agentos tenants quotas tnt_demo --output json > quotas.json
  agentos tenants quotas tnt_demo --file quotas.json`,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if file == "" {
				return nil
			}
			return a.ReadObject(cmd, file, "quota_config", &wanted)
		},
	}
	cli.FileFlag(cmd, &file, "JSON or YAML file with the new quotas")
	quotas := cli.Resource[client.Quotas]{Argument: "one tenant id", WriteRole: cli.RolePlatformAdmin, Rows: quotaRows}
	return quotas.Change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.Quotas, error) {
		if file != "" {
			return c.PutQuotas(ctx, tenantID, wanted)
		}
		return c.GetQuotas(ctx, tenantID)
	})
}

const retentionName = "run-retention"

func retentionFlag(cmd *cobra.Command, d *time.Duration) {
	cmd.Flags().DurationVar(d, retentionName, 0, "how long runs are kept after they have ended, such as 30d; 0 keeps them forever")
}

// setRetention sets a tenant's period to that of the flag, if it was given.
func setRetention(cmd *cobra.Command, d time.Duration, u *client.TenantUpdate) {
	switch {
	case !cmd.Flags().Changed(retentionName):
	case d == 0:
		u.RunRetentionMS = client.Some[*int64](nil)
	default:
		u.RunRetentionMS = client.Some(new(d.Milliseconds()))
	}
}

// aDay is below what people usually mean. Such a period is more likely a typing error, like 720s for 720h.
const aDay = 24 * time.Hour

func tenantsDeleteCommand(a *cli.App) *cobra.Command {
	var sure, erase bool
	cmd := &cobra.Command{
		Use: "delete TENANT --yes-really", Short: "Delete a disabled tenant and all its data",
		Long: `Delete a disabled tenant with its agents, runs, files, memory, keys, usage and audit log. Its unfinished
runs are canceled first. Deletion continues in the background; "agentos tenants deletions" shows the progress. It can't
be undone, and the id can't be reused. Other organisations keep their copies of forwarded runs.

For a customer, --erase also removes what its runs have left at the seller: runs, journals, files and private memory.
Statements stay. It also works for a customer that you have already deleted.`,
		Example: "  agentos tenants disable tnt_mine\n  agentos tenants delete tnt_mine --yes-really\n" +
			"  agentos tenants delete tnt_smith --erase --yes-really",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if !sure {
				return cli.UsageError("deleting %s can't be undone; add --yes-really to confirm", cli.Escape(args[0]))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm")
	cmd.Flags().BoolVar(&erase, "erase", false, "also erase what its runs have left at its sellers in this cluster")
	rows := func(t *cli.Table, d *client.TenantDeletion) {
		t.Row("tenant", d.TenantID)
		t.Row("status", deletionStatus(d))
	}
	deletions := cli.Resource[client.TenantDeletion]{Argument: "one tenant id", WriteRole: cli.RolePlatformAdmin, Rows: rows}
	return deletions.Change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.TenantDeletion, error) {
		if erase {
			return c.EraseTenant(ctx, tenantID)
		}
		return c.DeleteTenant(ctx, tenantID)
	})
}

func deletionStatus(d *client.TenantDeletion) string {
	if d.Erase {
		return d.Status + " (with erasure)"
	}
	return d.Status
}

func tenantsDeletionsCommand(a *cli.App) *cobra.Command {
	list := cli.Listing[client.TenantDeletion]{
		Role: cli.RolePlatformAdmin, Plural: "tenant_deletions", From: (*client.Client).TenantDeletions,
		Heads: []string{"tenant", "status", "requested", "deleted", "waiting for", "last audit record"},
		Row: func(t *cli.Table, v client.TenantDeletion) {
			deleted, last := "", ""
			if v.DeletedAt != nil {
				deleted = v.DeletedAt.Format(time.RFC3339)
			}
			if v.AuditHead != nil {
				last = v.AuditHead.Hash
			}
			var waits []string
			for _, runs := range v.WaitsFor {
				waits = append(waits, runs.String())
			}
			if v.Status == "removing" && v.Erase {
				waits = append(waits, "the erasure at its sellers")
			}
			if v.Status == "removing" {
				waits = append(waits, "the removal of index entries, and of objects in a file bucket")
			}
			if until := v.WaitsForAuditUntil; until != nil {
				waits = append(waits, "the audit log export to PostgreSQL, until "+until.Format(time.RFC3339))
			}
			t.Row(v.TenantID, deletionStatus(&v), v.RequestedAt.Format(time.RFC3339), deleted, strings.Join(waits, "; "), last)
		},
	}
	return list.Command(a, &cobra.Command{
		Use: "deletions", Short: "List the tenants that were deleted",
		Long: `List the tenants that are deleted or being deleted, with the runs that a deletion is waiting for.
Scheduled backups have this list next to them. For other backups, save it to a file and pass that to "agentos restore
--deletions", so that an older backup doesn't bring the tenants back.`,
		Example: "  agentos tenants deletions\n  agentos tenants deletions --all --output json > deletions.json",
	})
}
