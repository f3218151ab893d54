package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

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

// keptFor says how long ended runs are kept.
func keptFor(ms *int64) string {
	if ms == nil {
		return "for ever"
	}
	d := time.Duration(*ms) * time.Millisecond
	if day := 24 * time.Hour; d > day && d%day == 0 {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.String()
}

// worthSaying is how much disk the runs of an organisation take at least before status speaks of it.
const worthSaying = 100 << 20

// sayRunStorage says how much disk the runs of each organisation take, and how to bound that for the largest tenant that keeps them for ever.
func (a *app) sayRunStorage(s *fleet.Status) {
	for _, n := range s.Nodes {
		if n.StackID == n.Leader && n.RunStorage != nil {
			a.sayStorageOf("the runs of "+plain(n.Organization), n.RunStorage, " --org "+plain(n.Organization))
		}
	}
}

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

func (a *app) auditRetentionCommand() *cobra.Command {
	var keep time.Duration
	var sure bool
	cmd := &cobra.Command{
		Use:   "retention",
		Short: "Show or set the retention of audit records",
		Long: `Show or set how long the audit records of a tenant, or of the platform, are kept. By default they are
kept forever. When old records are deleted, a record signed by a node takes their place, so that the log can still be
verified.`,
		Example: "  agentos audit retention --tenant tnt_demo\n  agentos audit retention --tenant platform --keep 8760h",
		Args:    none,
	}
	cmd.Flags().DurationVar(&keep, "keep", 0, "how long to keep audit records from now on, such as 8760h for a year; 0 keeps them forever")
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm a period of less than a day")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		change := cmd.Flags().Changed("keep")
		if change && a.tenant == "" {
			return usage("--keep needs --tenant: the id of a tenant, or platform for the platform's own records")
		}
		if keep > 0 && keep < aDay && !sure {
			return usage("--keep %v deletes all audit records of %s that are older than that, at once and for ever; add --yes-really if you mean it", keep, plain(a.tenant))
		}
		rows := func(t *table, p *client.AuditRetention) {
			t.row("audit records of "+p.Chain+" kept", keptFor(p.RetentionMS))
		}
		return fetch(a, a.auditRole(), rows, func(c *conn) (*client.AuditRetention, error) {
			if !change {
				return c.GetAuditRetention(cmd.Context(), a.tenant)
			}
			var ms *int64
			if keep != 0 {
				ms = new(keep.Milliseconds())
			}
			return c.PutAuditRetention(cmd.Context(), a.tenant, client.AuditRetention{RetentionMS: ms})
		})
	}
	return cmd
}
