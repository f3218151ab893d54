package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

func backupCommand(a *cli.App) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "backup --out FILE",
		Short: "Back up a cluster to a file",
		Long: `Copy a running cluster's whole store, with all tenants, into a file (mode 0600). The file appears only
when it is complete; a pipe gets the data as it is copied. It is encrypted, and only the cluster's present seal key
restores it.

If the file bucket doesn't serve some files, the command saves the rest, names them, and exits with 7. Such a backup
replaces no existing FILE: it goes to FILE.incomplete.`,
		Example: "  agentos backup --out acme.backup\n  agentos backup --out globex.backup --org globex",
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("out"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := cli.OpenOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				began := time.Now()
				var size int64
				last := began
				index, missing, err := download(cmd.Context(), c.Client, file, func(done, all int64) {
					if size = all; time.Since(last) > time.Second {
						last = time.Now()
						a.Say("backup: %d of %d MiB", done>>20, all>>20)
					}
				})
				if err == nil && missing != nil {
					out = file.SpareExisting(".incomplete")
				}
				if err == nil {
					err = file.Commit()
				}
				if err != nil {
					return err
				}
				if missing != nil {
					return cli.Fail(cli.ExitUnreachable, &backup.IncompleteError{Missing: missing},
						"the incomplete backup was saved to "+out+"; to restore it, use --allow-incomplete")
				}
				result := map[string]any{"file": out, "index": index, "bytes": size, "duration_ms": time.Since(began).Milliseconds()}
				return a.PrintResult(result, func(t *cli.Table) {
					t.Row("file", out)
					t.Row("index", index)
					t.Row("bytes", size)
				})
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "the file to write")
	return cli.Group(cmd, backupVerifyCommand(a), backupTargetsCommand(a))
}

func restoreCommand(a *cli.App) *cobra.Command {
	var drill node.DrillOptions
	var from, deletions string
	var at backupSource
	var files restoreFiles
	cmd := &cobra.Command{
		Use:   "restore --from FILE --data-dir DIR",
		Short: "Create a new cluster from a backup",
		Long: `Create the first node of a new cluster from a backup, in an empty data directory. It keeps the
organisation, CA, tenants, keys, agents and runs of the old cluster. It gets a new cluster id and store epoch, from
which peers detect the restore. The old cluster must be stopped, unless you rehearse with --drill.

Then start the node with "agentos node run". Further nodes join with the join secret in its settings, or with one from
the backup. Peers refuse the new cluster until they confirm it; the command prints what to send them.

Files that were in a file bucket go into the store, and the new cluster has no bucket. With the --files-s3 flags, they
are streamed into a bucket instead. That may be the old one: the new cluster gets its own folder there.

A node can start on the directory only after the restore is complete. A refused restore leaves nothing behind. After an
interrupted one, the next attempt starts over.

Tenants that were deleted after the backup was made are deleted again when the node starts, before it serves requests.
Scheduled backups have the list of deleted tenants next to them. For other backups, pass it with --deletions.`,
		Example: "  agentos restore --from acme.backup --data-dir data --seal-key-file seal.key --stack-id stk_acme_node_01\n" +
			"  agentos restore --from /mnt/backups --config /etc/agentos/node.yaml",
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("from"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := loadSettings(a, cmd.Flags())
			if err != nil {
				return err
			}
			config.Options.Drill = drill
			b, err := at.open(cmd.Context(), "restore", from)
			if err != nil {
				return err
			}
			defer b.Close()
			if config.Options.Deletions, err = deletionsFor(a, b, deletions); err != nil {
				return err
			}
			config.Options.RunDeletions = b.DeletedRuns
			if deletions == "" && len(b.DeletedElsewhere) > 0 {
				a.Say("warning: tenants deleted by another cluster with the same seal key will be restored: %s; to exclude them, "+
					"pass that cluster's deletion list (stored next to the backups) with --deletions",
					fault.Enumerate(b.DeletedElsewhere))
			}
			warnOfDisputed(a, b, config.Options.Deletions)
			restored, err := files.restore(cmd.Context(), a, config.Options, b)
			if err != nil {
				return err
			}
			result := struct {
				*node.Restored
				DataDir string `json:"data_dir"`
			}{restored, config.Options.DataDir}
			return a.PrintResult(result, func(t *cli.Table) {
				t.Row("backup", b.Name)
				t.Row("cluster", restored.ClusterID)
				t.Row("index", restored.Index)
				if gone := config.Options.Deletions; len(gone) > 0 {
					ids := make([]string, len(gone))
					for i := range gone {
						ids[i] = gone[i].TenantID
					}
					t.Row("deleted tenants", fault.Enumerate(ids))
				}
				partnerRows(t, restored)
				t.Row("next", cmp.Or(packageCommand(a, cmd.Flags(), config.Options), startCommand(cmd.Flags(), config.Options.DataDir)))
			})
		},
	}
	drillFlags(cmd.Flags(), &drill)
	cmd.Flags().BoolVar(&drill.End, "end-drill", false, "create a real cluster from the backup of a drill")
	settingFlags(cmd.Flags())
	cmd.Flags().StringVar(&from, "from", "", "the backup: a file, a directory, or s3://BUCKET/NAME; a directory, or a NAME that ends in a slash, selects the newest one there")
	at.flags(cmd.Flags())
	files.flags(cmd.Flags())
	cmd.Flags().StringVar(&deletions, "deletions", "", "file with the tenants that were deleted, as \"tenants deletions --all --output json\" prints them; - reads standard input")
	return cmd
}

// packageCommand returns the command that lets systemd start a restored node with the package's settings.
// It returns "" for any other node.
func packageCommand(a *cli.App, flags *pflag.FlagSet, o node.Options) string {
	config, _ := filepath.Abs(cmp.Or(flags.Lookup("config").Value.String(), a.Getenv("AGENTOS_CONFIG", "")))
	prepared := config == machine.PackageConfig && o.Mode == node.Prod && o.ClusterAdvertise != ""
	if !prepared || flags.Changed("data-dir") || node.DrillNotice(o.DataDir) != "" {
		return ""
	}

	host := production.HostAt(o.ClusterAdvertise)
	return "sudo agentos cluster create --organization " + cli.ShellQuote(o.Organization) + " " + cli.ShellQuote(host.String())
}

// startCommand returns the command that starts the node of a data directory. In production it names the mode and the file with the node's
// settings, without which the node refuses to start, and the seal key if the flags name it.
func startCommand(flags *pflag.FlagSet, dir string) string {
	command := "agentos node run --data-dir " + cli.ShellQuote(dir)
	if !node.InProduction(dir) {
		return command
	}
	if f := flags.Lookup("config"); f != nil && f.Changed {
		command += " --mode prod --config " + cli.ShellQuote(f.Value.String())
	} else if node.DrillNotice(dir) == "" { // a drill must not be pointed at production's settings
		command += " --mode prod --config node.yaml" // its name in the manual
	} else if flags.Lookup("seal-key-file") == nil {
		command += " --seal-key-file SEAL_KEY_FILE"
	}
	for _, name := range []string{"seal-key-file", "seal-key-command"} {
		if f := flags.Lookup(name); f != nil && f.Changed {
			command += " --" + name + " " + cli.ShellQuote(f.Value.String())
		}
	}
	return command
}

// badBackup adds an exit code and a hint to the error of an operation on a backup.
func badBackup(operation string, err error, from string) error {
	err = fmt.Errorf("%s: %w", operation, err)

	switch refused, _ := errors.AsType[*fault.Error](err); {
	case errors.Is(err, node.ErrBackup):
		return cli.WithHint(err, "compare "+from+" with the original file, or create a new backup: agentos backup --out FILE")
	case errors.Is(err, syscall.ENOSPC) && operation == "restore":
		return cli.WithHint(err,
			"if the cluster stored its files in an S3 bucket, pass the --files-s3 flags to restore the files to a bucket "+
				"instead of this disk")
	case refused != nil && refused.Code == fault.Forbidden:
		return cli.WithHint(err, "set --seal-key-file to the seal key of the cluster that was backed up; "+
			"for a backup from before agentos cluster rekey, that is former-seal.key in the directory of the new keys")
	case refused != nil && refused.Code == fault.UnsupportedCapability:
		return cli.WithHint(err, "run agentos version to see the highest store version that this binary supports")
	}
	return err
}

// deletionsFor returns the tenants that a restore has to delete again: those of the lists beside the backup, and those in file, if one is given.
// It adds the file's deletions of runs to b.
func deletionsFor(a *cli.App, b *backup.Backup, file string) ([]tenancy.Deletion, error) {
	if file == "" {
		if b.ListErr != nil {
			return nil, cli.Fail(cli.ExitFailed, fmt.Errorf("failed to read the list of deleted tenants for backup %s: %w",
				b.Name, b.ListErr),
				"pass a valid list with --deletions FILE")
		}
		return b.Deleted, nil
	}
	all, runs, err := readDeletions(a, file)
	b.DeletedRuns = append(b.DeletedRuns, runs...)
	for _, d := range b.Deleted {
		i := slices.IndexFunc(all, func(named tenancy.Deletion) bool { return named.TenantID == d.TenantID })
		if i < 0 {
			all = append(all, d)
		} else if d.Erase { // the file may be older than the erasure
			all[i].Erase = true
		}
	}
	return all, err
}

// readDeletions reads what "tenants deletions --output json" has printed, or a list from beside a backup.
func readDeletions(a *cli.App, file string) ([]tenancy.Deletion, []tenancy.RunDeletion, error) {
	raw, err := a.ReadRequestFile(file)
	if err != nil {
		return nil, nil, err
	}
	var list struct {
		All  []tenancy.Deletion    `json:"tenant_deletions"`
		Runs []tenancy.RunDeletion `json:"run_deletions"`
	}
	if err := json.Unmarshal(raw, &list); err != nil || list.All == nil {
		return nil, nil, cli.UsageError("%s must be a list of deleted tenants, as printed by \"agentos tenants deletions --all "+
			"--output json\"", cli.SourceName(file))
	}
	return list.All, list.Runs, nil
}

// partnerRows prints what the operator of a restored cluster has to send its partners.
func partnerRows(t *cli.Table, r *node.Restored) {
	if r.Drill {
		t.Row("drill", "yes; peers must not reattach it")
	}
	if len(r.Reattach) > 0 {
		t.Row("peers", fault.Enumerate(r.Reattach))
		t.Row("peers must run", registry.ReattachCommand(r.Organization, r.ClusterID))
		t.Row("CA fingerprint", r.CAFingerprint)
		t.Row("if it doesn't match",
			"send them trust/ca.crt and have them run: agentos peerings trust "+r.Organization+" --ca ca.crt")
		t.Row("if that CA has leaked", "first run agentos cluster rekey, as after the leak")
	}
	if len(r.PairAgain) > 0 {
		t.Row("delete and pair again", fault.Enumerate(r.PairAgain)+" (their release doesn't support reattaching)")
	}
}

// warnOfDisputed names the tenants that were deleted during a conflict, and that the restore keeps.
func warnOfDisputed(a *cli.App, b *backup.Backup, deletions []tenancy.Deletion) {
	kept := slices.DeleteFunc(slices.Clone(b.Disputed), func(tenantID string) bool {
		return slices.ContainsFunc(deletions, func(d tenancy.Deletion) bool { return d.TenantID == tenantID })
	})
	if len(kept) == 0 {
		return
	}

	a.Say("warning: tenants that this cluster or a copy of it deleted during a backup conflict will be restored: %s; "+
		"to exclude them, check %s (stored next to the backups), and pass it with --deletions",
		cli.Escape(fault.Enumerate(kept)), cli.Escape(b.DisputedList))
}
