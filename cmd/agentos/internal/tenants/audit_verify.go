package tenants

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy/audit"
)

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

// verifyLines verifies records that are given one per line. head is read only after the last of them.
func verifyLines(chain string, lines io.Reader, head *audit.Head, check audit.Check) verdict {
	found, err := audit.Verify(audit.Lines(lines), head, check)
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
	file, err := a.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	text := bufio.NewReaderSize(textfile.NewReader(file), sniffedBytes)
	beginning, err := text.Peek(sniffedBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("failed to read %s: %w", cli.SourceName(name), err)
	}

	var lines io.Reader = text
	if isRecordList(beginning) { // the output of --output json
		lines = linesOfList(text)
	}

	v := verifyLines(name, lines, nil, trust.CheckSignature(fingerprints(ca)...))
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

		skipped := 0
		for _, chain := range chains {
			v, err := verifyChain(ctx, c, chain, ca)
			if errors.Is(err, errOmitted) && a.Tenant == "" {
				skipped++
				continue
			}
			if err != nil {
				return fmt.Errorf("failed to verify the audit log of %s: %w", chain, err)
			}
			found = append(found, v)
		}

		if skipped > 0 {
			a.Say("warning: the logs of tenants were not verified, because only an administrator reads all their records")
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

// errOmitted is the cause of the error for a log whose records the caller may read only in part.
var errOmitted = errors.New("the node omits records")

// readChain verifies a chain while it reads the pages.
func readChain(ctx context.Context, c *cli.Conn, chain, ca string) (verdict, error) {
	nextPage, stop := iter.Pull2(c.Audit(client.AuditFilter{TenantID: chain}).Pages(ctx))
	defer stop()

	var head audit.Head
	var failed error
	cas := fingerprints(ca)
	lines := &chunkReader{next: func() ([]byte, error) {
		page, err, ok := nextPage()
		if !ok {
			return nil, io.EOF
		}
		if err == nil {
			err = checkWhole(page)
		}
		if err == nil {
			err = page.Beside("head", &head)
		}
		if err != nil {
			failed = err
			return nil, err
		}

		if ca == "" {
			cas = authoritiesOf(page)
		}
		return cli.AppendLines(nil, page.Raw...)
	}}

	v := verifyLines(chain, lines, &head, func(statement []byte, signature json.RawMessage, at time.Time) (string, error) {
		return trust.CheckSignature(cas...)(statement, signature, at)
	})
	return v, failed
}

// checkWhole returns an error if the node leaves records out of a page, as it does for a viewer.
func checkWhole(page *client.Page[client.AuditRecord]) error {
	var omitted []string
	_ = page.Beside("omitted_actions", &omitted) // the member is optional
	if len(omitted) == 0 {
		return nil
	}
	return fault.New(fault.Forbidden, "Only an administrator can verify a tenant's log, because viewers don't get all its records.").
		Because(errOmitted)
}

// authoritiesOf returns the fingerprints of the CAs whose nodes may sign for deleted records.
func authoritiesOf(page *client.Page[client.AuditRecord]) []string {
	var present string
	var former []string
	_ = page.Beside("ca_fingerprint", &present)
	_ = page.Beside("former_ca_fingerprints", &former)
	return append(fingerprints(present), former...)
}
