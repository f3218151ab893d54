package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/tenancy"
)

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

// deletionsFor returns the tenants that a restore has to delete again: those of the lists beside the backup, and those in file, if one is given.
func (a *app) deletionsFor(b *backup.Backup, file string) ([]tenancy.Deletion, error) {
	if file == "" {
		if b.ListErr != nil {
			return nil, failure(exitFailed, fmt.Errorf("the list of deleted tenants beside %s can't be read: %w", b.Name, b.ListErr),
				"give the restore a good one: --deletions FILE")
		}
		return b.Deleted, nil
	}
	all, err := a.readDeletions(file)
	for _, d := range b.Deleted {
		if !slices.ContainsFunc(all, func(named tenancy.Deletion) bool { return named.TenantID == d.TenantID }) {
			all = append(all, d)
		}
	}
	return all, err
}

// readDeletions reads what "tenants deletions --output json" has printed.
func (a *app) readDeletions(file string) ([]tenancy.Deletion, error) {
	raw, err := a.readBounded(file)
	if err != nil {
		return nil, err
	}
	var list struct {
		All []tenancy.Deletion `json:"tenant_deletions"`
	}
	if err := json.Unmarshal(raw, &list); err != nil || list.All == nil {
		return nil, usage("%s is not a list of deleted tenants, as \"agentos tenants deletions --all --output json\" prints it", sourceOf(file))
	}
	return list.All, nil
}
