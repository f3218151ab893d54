package tenantimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
)

// checkSettings refuses an import of everything that would undo deletions or loosen the default
// ruleset. It warns of the other settings that differ.
func (j *job) checkSettings(ctx context.Context) error {
	var tenant *client.Tenant
	var audit *client.AuditRetention

	err := j.a.ReadTenantSettings(j.c, func(c *cli.Conn) (err error) {
		if tenant, err = c.GetTenant(ctx, j.tenantID); err == nil {
			audit, err = c.GetAuditRetention(ctx, j.tenantID)
		}
		return err
	})
	if cli.NeedsAdminListener(err) {
		return cli.Fail(cli.ExitUsage,
			errors.New("--all must compare the tenant's settings with the export's, but only the admin listener serves them"),
			"use a context that has both --api-url and --admin-url; see agentos contexts put --help")
	}
	if err != nil {
		return j.a.Annotate("failed to read the tenant's settings", err)
	}

	exported := &j.from.tenant
	if tenant.ID == exported.ID && tenant.CreatedAt.Equal(exported.CreatedAt) {
		return cli.Fail(cli.ExitConflict,
			fmt.Errorf("the export is of this tenant, %s; --all would bring back all that was deleted since", cli.Escape(tenant.ID)),
			"select what to recover with --only KIND[/ID]")
	}
	if tenant.DefaultPolicyID != exported.DefaultPolicyID {
		return cli.Fail(cli.ExitConflict,
			fmt.Errorf("the default ruleset of %s is %s, but must be the export's, %s",
				cli.Escape(tenant.ID), cli.Escape(tenant.DefaultPolicyID), cli.Escape(exported.DefaultPolicyID)),
			"a platform administrator can set default_policy_id with agentos tenants update "+cli.Escape(tenant.ID)+" --file -")
	}

	j.warnOfChanges("entitlements", exported.Entitlements, tenant.Entitlements)
	j.warnOfChanges("quotas", exported.Quotas, tenant.Quotas)
	j.warnOfRetention("runs", exported.RunRetentionMS, tenant.RunRetentionMS)

	var exportedAudit client.AuditRetention
	err = j.from.dir.Each(ctx, "audit_retention", func(r exportdir.Record) error { return r.Decode(&exportedAudit) })
	if err == nil {
		j.warnOfRetention("audit records", exportedAudit.RetentionMS, audit.RetentionMS)
	}
	return err
}

func (j *job) warnOfChanges(what string, exported, current any) {
	before := rawjson.MustMarshal(exported)
	after := rawjson.MustMarshal(current)

	var paths []string
	for _, c := range jsondiff.Compare(jsondiff.Value{Whole: before, Shown: before}, jsondiff.Value{Whole: after, Shown: after}, nil) {
		paths = append(paths, c.Member)
	}

	if len(paths) > 0 {
		j.a.Say("warning: the tenant's %s differ from the export's: %s", what, cli.Escape(strings.Join(paths, ", ")))
	}
}

func (j *job) warnOfRetention(what string, exported, current *int64) {
	before := cli.FormatRetention(exported)
	after := cli.FormatRetention(current)

	if before != after {
		j.a.Say("warning: the tenant's retention of %s is %s, but the export's is %s", what, after, before)
	}
}

// checkDefaultRules refuses an import of everything after which the default ruleset would have the
// export's id, but other rules.
func (j *job) checkDefaultRules(ctx context.Context) error {
	policyID := j.from.tenant.DefaultPolicyID
	differs := fmt.Errorf("the tenant's default ruleset %s has other rules than the export's", cli.Escape(policyID))

	isDefault := func(d *apply.Definition) bool { return d.Noun == kindRuleset && d.ID == policyID }
	if i := slices.IndexFunc(j.from.definitions, isDefault); i >= 0 {
		if j.from.definitions[i].Outcome == apply.Differs {
			return cli.Fail(cli.ExitConflict, differs, "replace it first, with --only ruleset/"+policyID+" --overwrite")
		}
		return nil
	}

	// The export's is built in, unless its file is incomplete.
	stored, err := j.c.GetRuleset(ctx, policyID)
	switch {
	case fault.Is(err, fault.NotFound):
		return cli.Fail(cli.ExitConflict, fmt.Errorf("the default ruleset %s is missing from both the export and the tenant",
			cli.Escape(policyID)), "create it with agentos rulesets put")
	case err != nil:
		return err
	case stored.CreatedAt != nil:
		return cli.Fail(cli.ExitConflict, differs, "the export has no such ruleset; select the kinds to import with --only")
	}
	return nil
}
