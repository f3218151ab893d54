package tenants

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy/audit"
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
	cmd.Flags().StringVar(&f.Action, "action", "", "only this action, such as run.create")
	cmd.Flags().StringVar(&f.PrincipalID, "principal", "", "only what this principal has done")
	cmd.Flags().StringVar(&f.Peer, "peer", "", "only the runs that were offered to this organisation, and what it has done here")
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

// verdict is the result of verifying one chain.
type verdict struct {
	Chain   string `json:"chain"`
	OK      bool   `json:"ok"`
	Records int    `json:"records"`
	// Deleted is how many records were deleted at the beginning, and SignedBy the fingerprint of the CA whose node has signed for that.
	Deleted  uint64 `json:"deleted,omitempty"`
	SignedBy string `json:"signed_by,omitempty"`
	Error    string `json:"error,omitempty"`
}

func auditVerifyCommand(a *cli.App) *cobra.Command {
	var file, ca string
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify that no audit record was edited, removed, added or moved",
		Long: `Verify the hash chain of an audit log from its first record to its last. By default the command reads
the logs of all tenants from the node, or only that of --tenant.

With --file it reads a file written by "audit list --all --lines" (or --output json), and calls no node. To detect
records missing at the end of a file, compare the number of records.

If retention has deleted the oldest records, a record signed by a node takes their place. The fingerprint of the node's
CA identifies the signing organisation. For a file, compare it with the one that you know, or pass that as
--ca-fingerprint.`,
		Example: "  agentos audit verify\n  agentos audit verify --file audit.jsonl",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found []verdict
			var err error
			if file != "" {
				found, err = verifyFile(a, file, ca)
			} else {
				found, err = verifyNode(cmd.Context(), a, ca)
			}
			if err != nil {
				return err
			}
			return printVerdicts(a, found)
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "file of records; - reads standard input")
	cmd.Flags().StringVar(&ca, "ca-fingerprint", "", "SHA-256 of the CA certificate whose nodes may sign for deleted records; by default the node's CA, or any CA with --file")
	return cmd
}

func printVerdicts(a *cli.App, found []verdict) error {
	var broken error
	for _, v := range found {
		if !v.OK {
			broken = errors.Join(broken, errors.New(v.Error))
		}
	}
	err := a.PrintResult(map[string]any{"ok": broken == nil, "chains": found}, func(t *cli.Table) {
		for _, v := range found {
			result := "whole"
			if !v.OK {
				result = "BROKEN"
			}
			deleted := ""
			if v.Deleted > 0 {
				deleted = fmt.Sprintf("%d, signed under CA %.16s…", v.Deleted, v.SignedBy)
			}
			t.Row(v.Chain, result, v.Records, deleted)
		}
	}, "chain", "result", "records", "deleted records")
	return errors.Join(err, broken)
}

// verifyText verifies records that are given one per line. cas are the fingerprints of the CAs whose nodes may sign for deleted records; if there are none,
// any may.
func verifyText(chain string, text []byte, head *audit.Head, cas ...string) verdict {
	found, err := audit.Verify(audit.Lines(bytes.NewReader(text)), head, trust.CheckSignature(cas...))
	v := verdict{Chain: chain, OK: err == nil, Records: found.Records}
	if found.Cut != nil {
		v.Deleted, v.SignedBy = found.Cut.Sequence, found.Cut.SignedBy
	}
	if err != nil {
		v.Error = err.Error()
	}
	return v
}

// fingerprints returns a list with the text, unless that is "".
func fingerprints(text string) []string {
	if text == "" {
		return nil
	}
	return []string{text}
}

func verifyFile(a *cli.App, name, ca string) ([]verdict, error) {
	raw, err := a.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var list struct {
		Records []json.RawMessage `json:"records"`
	}
	if json.Unmarshal(raw, &list) == nil && list.Records != nil { // the output of --output json
		if raw, err = cli.AppendLines(nil, list.Records...); err != nil {
			return nil, err
		}
	}
	v := verifyText(name, raw, nil, fingerprints(ca)...)
	if v.OK && v.Records == 0 { // every chain starts with a record: the creation of its tenant, or of its node
		v.OK, v.Error = false, fmt.Sprintf("%s contains no audit record", name)
	}
	return []verdict{v}, nil
}

func verifyNode(ctx context.Context, a *cli.App, ca string) (found []verdict, err error) {
	err = a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		chains := []string{a.Tenant}
		if a.Tenant == "" {
			chains = []string{client.PlatformChain} // listed first
			for t, err := range c.Tenants().All(ctx) {
				if err != nil {
					return err
				}
				if t.ID == client.PlatformChain { // an earlier release has allowed it
					fmt.Fprintln(a.Err, "Skipped the audit log of the tenant named platform: reading it requires a key of that tenant.")
					continue
				}
				chains = append(chains, t.ID)
			}
		}
		for _, chain := range chains {
			v, err := verifyChain(ctx, c, chain, ca)
			if err != nil {
				return fmt.Errorf("failed to verify the audit log of %s: %w", chain, err)
			}
			found = append(found, v)
		}
		return nil
	})
	return found, err
}

// verifyChain reads one chain, and verifies it up to the head that the node returns with the last page. Records may be deleted while it reads, so it reads
// a broken chain again.
func verifyChain(ctx context.Context, c *cli.Conn, chain, ca string) (v verdict, err error) {
	for range 2 {
		if v, err = readChain(ctx, c, chain, ca); err != nil || v.OK {
			break
		}
	}
	return v, err
}

func readChain(ctx context.Context, c *cli.Conn, chain, ca string) (verdict, error) {
	cas := fingerprints(ca)
	var text []byte
	var head *audit.Head
	for page, err := range c.Audit(client.AuditFilter{TenantID: chain}).Pages(ctx) {
		if err != nil {
			return verdict{}, err
		}
		if text, err = cli.AppendLines(text, page.Raw...); err != nil {
			return verdict{}, err
		}
		if err := page.Beside("head", &head); err != nil {
			return verdict{}, err
		}
		if ca == "" {
			var present string
			var former []string
			_ = page.Beside("ca_fingerprint", &present)
			_ = page.Beside("former_ca_fingerprints", &former)
			cas = append(fingerprints(present), former...)
		}
	}
	return verifyText(chain, text, head, cas...), nil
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
