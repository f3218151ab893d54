package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// tenantsCommands returns the top-level commands of this group.
func tenantsCommands(a *app) []*cobra.Command {
	return []*cobra.Command{a.tenantsCommand(), a.keysCommand(), a.issuersCommand(), a.auditCommand()}
}

// tenants returns how tenants are printed, and which keys administer them.
func tenants() resource[client.Tenant] {
	return resource[client.Tenant]{id: "one tenant id", read: rolePlatformAdmin, write: rolePlatformAdmin, print: func(t *table, v *client.Tenant) {
		t.row("tenant", v.ID)
		t.row("name", v.Name)
		t.row("status", v.Status)
		t.row("plan", v.PlanTier)
		t.row("ended runs kept", keptFor(v.RunRetentionMS))
		quotaRows(t, &v.Quotas)
	}}
}

func (a *app) tenantsCommand() *cobra.Command {
	list := listing[client.Tenant]{
		role: rolePlatformAdmin, plural: "tenants", from: (*client.Client).Tenants,
		heads: []string{"tenant", "name", "status", "plan"},
		row:   func(t *table, v client.Tenant) { t.row(v.ID, v.Name, v.Status, v.PlanTier) },
	}
	return group(
		&cobra.Command{
			Use: "tenants", Short: "List, create and change tenants",
			Example: "  agentos tenants list\n  agentos tenants create tnt_mine --name Mine --plan standard",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List tenants", Example: "  agentos tenants list"}),
		tenants().get(a, &cobra.Command{Use: "get TENANT", Short: "Show one tenant", Example: "  agentos tenants get tnt_demo"}, (*client.Client).GetTenant),
		a.tenantsCreateCommand(), a.tenantsUpdateCommand(), a.tenantsQuotasCommand(),
		tenants().change(a, &cobra.Command{
			Use: "enable TENANT", Short: "Enable a disabled tenant", Example: "  agentos tenants enable tnt_mine",
		}, (*client.Client).EnableTenant),
		tenants().change(a, &cobra.Command{
			Use: "disable TENANT", Short: "Disable a tenant; its data is kept", Example: "  agentos tenants disable tnt_mine",
		}, (*client.Client).DisableTenant),
		a.tenantsExportCommand(), a.tenantsDeleteCommand(), a.tenantsDeletionsCommand(),
	)
}

// quotaRows prints one quota per line, in a fixed order.
func quotaRows(t *table, q *client.Quotas) {
	t.row("max_concurrent_runs", amount(q.Runs.MaxConcurrentRuns))
	t.row("run_create_qps", amount(q.Runs.RunCreateQPS))
	t.row("run_create_burst", amount(q.Runs.RunCreateBurst))
	t.row("max_waiting_runs", amount(q.MaxWaitingRuns))
	t.row("tool_calls_per_minute", amount(q.Tools.ToolCallsPerMinute))
	if b := q.Models.TokenBudget; b != nil {
		t.row("tokens a "+b.Window, amount(b.MaxTokens))
		t.row("USD a "+b.Window, amount(b.MaxCostUSD))
	} else {
		t.row("token_budget", "unlimited")
	}
	t.row("max_tokens_per_request", amount(q.Models.MaxTokensPerRequest))
	t.row("max_requests_per_minute", amount(q.Models.MaxRequestsPerMinute))
	t.row("max_memory_bytes", amount(q.Storage.MaxMemoryBytes))
	t.row("max_file_bytes", amount(q.MaxFileBytes))
}

func (a *app) tenantsCreateCommand() *cobra.Command {
	var name, plan, file string
	var retention time.Duration
	cmd := &cobra.Command{
		Use: "create TENANT", Short: "Create a tenant",
		Long:    `Create a tenant. Settings that no flag or file gives come from the plan's defaults.`,
		Example: "  agentos tenants create tnt_mine --name Mine --plan standard",
	}
	var t client.TenantCreate
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if file != "" {
			if err := a.readObject(cmd, file, "tenant_create", &t); err != nil {
				return err
			}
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
	fileFlag(cmd, &file, "JSON or YAML file with fields of the tenant")
	return tenants().change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.Tenant, error) {
		t.ID = tenantID
		return c.CreateTenant(ctx, t)
	})
}

func (a *app) tenantsUpdateCommand() *cobra.Command {
	var name, file string
	var retention time.Duration
	cmd := &cobra.Command{
		Use: "update TENANT", Short: "Update a tenant",
		Long:    `Change the tenant's fields that a flag or the file names, and keep the others.`,
		Example: "  agentos tenants update tnt_mine --name 'New name'\n  agentos tenants update tnt_mine --run-retention 720h\n  echo '{\"quotas\":{\"runs\":{\"max_concurrent_runs\":20}}}' | agentos tenants update tnt_mine --file -",
	}
	var u client.TenantUpdate
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if file != "" || name == "" && !cmd.Flags().Changed(retentionName) {
			if err := a.readObject(cmd, file, "tenant_update", &u); err != nil {
				return err
			}
		}
		if name != "" {
			u.Name = client.Some(name)
		}
		setRetention(cmd, retention, &u)
		return nil
	}
	cmd.Flags().StringVar(&name, "name", "", "display name")
	retentionFlag(cmd, &retention)
	fileFlag(cmd, &file, "JSON or YAML file with the fields to change")
	return tenants().change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.Tenant, error) {
		t, err := c.UpdateTenant(ctx, tenantID, u)
		if err == nil && cmd.Flags().Changed(retentionName) && t.RunRetentionMS != nil && retention < aDay {
			a.say("warning: %s deletes runs %v after their end from now on, also those that have ended before; --%s 0 keeps them forever", plain(t.ID), retention, retentionName)
		}
		return t, err
	})
}

func (a *app) tenantsQuotasCommand() *cobra.Command {
	var file string
	var wanted client.Quotas
	cmd := &cobra.Command{
		Use: "quotas TENANT", Short: "Show a tenant's quotas, or replace them",
		Long: `Show a tenant's quotas, or replace all of them with those in --file. A quota that the file leaves out
becomes unlimited. To change single quotas, use "agentos tenants update".`,
		Example: `  agentos tenants quotas tnt_demo --output json > quotas.json
  agentos tenants quotas tnt_demo --file quotas.json`,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if file == "" {
				return nil
			}
			return a.readObject(cmd, file, "quota_config", &wanted)
		},
	}
	fileFlag(cmd, &file, "JSON or YAML file with the new quotas")
	quotas := resource[client.Quotas]{id: "one tenant id", write: rolePlatformAdmin, print: quotaRows}
	return quotas.change(a, cmd, func(c *client.Client, ctx context.Context, tenantID string) (*client.Quotas, error) {
		if file != "" {
			return c.PutQuotas(ctx, tenantID, wanted)
		}
		return c.GetQuotas(ctx, tenantID)
	})
}

const retentionName = "run-retention"

func retentionFlag(cmd *cobra.Command, d *time.Duration) {
	cmd.Flags().DurationVar(d, retentionName, 0, "how long runs are kept after they have ended, such as 720h; 0 keeps them forever")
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

func (a *app) tenantsDeleteCommand() *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use: "delete TENANT --yes-really", Short: "Delete a disabled tenant and all its data",
		Long: `Delete a disabled tenant with its agents, runs, files, memory, keys, usage and audit log. Its unfinished
runs are canceled first. Deletion continues in the background; "agentos tenants deletions" shows the progress. It can't
be undone, and the id can't be reused. Other organisations keep their copies of forwarded runs.`,
		Example: "  agentos tenants disable tnt_mine\n  agentos tenants delete tnt_mine --yes-really",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if !sure {
				return usage("deleting %s can't be undone; add --yes-really if you mean it", plain(args[0]))
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm")
	rows := func(t *table, d *client.TenantDeletion) {
		t.row("tenant", d.TenantID)
		t.row("status", d.Status)
	}
	deletions := resource[client.TenantDeletion]{id: "one tenant id", write: rolePlatformAdmin, print: rows}
	return deletions.change(a, cmd, (*client.Client).DeleteTenant)
}

func (a *app) tenantsDeletionsCommand() *cobra.Command {
	list := listing[client.TenantDeletion]{
		role: rolePlatformAdmin, plural: "tenant_deletions", from: (*client.Client).TenantDeletions,
		heads: []string{"tenant", "status", "requested", "deleted", "waits for", "last audit record"},
		row: func(t *table, v client.TenantDeletion) {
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
			if until := v.WaitsForAuditUntil; until != nil {
				waits = append(waits, "the copy of its audit log in PostgreSQL, until "+until.Format(time.RFC3339))
			}
			t.row(v.TenantID, v.Status, v.RequestedAt.Format(time.RFC3339), deleted, strings.Join(waits, "; "), last)
		},
	}
	return list.command(a, &cobra.Command{
		Use: "deletions", Short: "List the tenants that were deleted",
		Long: `List the tenants that are deleted or being deleted, with the runs that a deletion is waiting for.
Scheduled backups have this list next to them. For other backups, save it to a file and pass that to "agentos restore
--deletions", so that an older backup doesn't bring the tenants back.`,
		Example: "  agentos tenants deletions\n  agentos tenants deletions --all --output json > deletions.json",
	})
}
