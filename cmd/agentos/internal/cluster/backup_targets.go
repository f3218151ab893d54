package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/retry"
)

func backupTargetsCommand(a *cli.App) *cobra.Command {
	targets := cli.Resource[client.BackupTarget]{
		Noun: "backup_target", Argument: "one target name",
		ReadRole: cli.RolePlatformAdmin, WriteRole: cli.RolePlatformAdmin, Rows: backupTargetRows,
	}
	list := cli.Listing[client.BackupTarget]{
		Role: cli.RolePlatformAdmin, Plural: "backup_targets", From: (*client.Client).BackupTargets,
		Heads:  []string{"target", "location", "interval", "last backup", "failure"},
		Layout: cli.Layout{Optional: []string{"interval"}, Below: []string{"location", "failure"}},
		Row: func(t *cli.Table, v client.BackupTarget) {
			var last, failing any
			if v.LastBackup != nil {
				last = v.LastBackup.Time
				if why := v.LastBackup.ExpiryFailure; why != "" {
					failing = "failed to delete old backups: " + why
				}
			}
			if v.LastFailure != nil {
				failing = v.LastFailure.Reason
			}
			if v.Paused {
				failing = "paused " + pauseReason(&v)
			}
			t.Row(v.Name, placeOf(&v), time.Duration(v.EverySeconds)*time.Second, last, failing)
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "targets", Short: "Manage scheduled backups",
			Long: `Manage scheduled backups to a directory or an S3 bucket. The leader writes each backup, and reads it
back to verify it.`,
			Example: "  agentos backup targets put nightly --dir /mnt/backups --at 02:30\n  agentos backup targets list",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List backup targets, with their last backups", Example: "  agentos backup targets list"}),
		targets.Get(a, &cobra.Command{Use: "get TARGET", Short: "Show one backup target", Example: "  agentos backup targets get nightly"}, (*client.Client).GetBackupTarget),
		backupTargetsPutCommand(a, &targets),
		targets.Delete(a, &cobra.Command{
			Use: "delete TARGET", Short: "Delete a backup target; its backups stay", Example: "  agentos backup targets delete nightly",
		}, (*client.Client).DeleteBackupTarget),
		targets.Change(a, &cobra.Command{
			Use: "run TARGET", Short: "Write a backup now, and wait for it", Example: "  agentos backup targets run nightly",
		}, func(c *client.Client, ctx context.Context, name string) (*client.BackupTarget, error) {
			return runBackup(ctx, a, c, name)
		}),
	)
}

func backupTargetsPutCommand(a *cli.App, targets *cli.Resource[client.BackupTarget]) *cobra.Command {
	var t client.BackupTarget
	var s3 client.BackupS3
	var every time.Duration
	var secrets s3Secrets
	var keepLast int
	cmd := &cobra.Command{
		Use: "put TARGET", Short: "Create or change a backup target",
		Long: `Create or change a backup target. A new destination gets its first backup at once; the command
warns if that fails.

A directory must be shared by all nodes that can become leader, for example as a network mount. The S3 secret key is
stored encrypted.`,
		Example: `  agentos backup targets put nightly --dir /mnt/backups --at 02:30 --keep-last 30
  agentos backup targets put offsite --s3-endpoint https://s3.example.com --s3-bucket backups --s3-access-key AKIA... --s3-secret-file s3.secret`,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return secrets.readInto(cmd, &s3) },
	}
	flags := cmd.Flags()
	flags.StringVar(&t.Directory, "dir", "", "directory on the nodes' machines")
	secrets.bucketFlags(flags, &s3)
	flags.Var(cli.SecondsFlag(&every, 24*time.Hour), "every", "interval, from 1m to 744h")
	flags.StringVar(&t.At, "at", "", "time of day in UTC from which the intervals are counted; 00:00 by default")
	flags.IntVar(&keepLast, "keep-last", 0, "how many backups to keep, 0 for all; a new target keeps 14 without this and --keep-days")
	flags.IntVar(&t.KeepDays, "keep-days", 0, "how many days to keep backups")
	flags.BoolVar(&t.Incremental, "incremental", false, "store each file of the file bucket once, beside the backups")

	put := func(c *client.Client, ctx context.Context, name string, stored *client.BackupTarget) (*client.BackupTarget, error) {
		v := *cmp.Or(stored, new(client.BackupTarget))

		// A directory and a bucket replace each other.
		if t.Directory != "" {
			v.S3 = nil
		}
		if s3 != (client.BackupS3{}) {
			v.Directory = ""
			v.S3 = cmp.Or(v.S3, new(client.BackupS3))
		}
		if v.S3 != nil {
			applyBucketFlags(cmd, v.S3, s3)
		}

		edit.Set(cmd, "dir", &v.Directory, t.Directory)
		edit.Set(cmd, "every", &v.EverySeconds, int64(every/time.Second))
		edit.Set(cmd, "at", &v.At, t.At)
		edit.Set(cmd, "keep-days", &v.KeepDays, t.KeepDays)
		edit.Set(cmd, "incremental", &v.Incremental, t.Incremental)

		// The node would keep the retention of a put that has neither limit, so 0 stands for none.
		liftsAll := edit.Given(cmd, "keep-days") && v.KeepDays == 0 && v.KeepLast == nil && stored != nil
		if edit.Given(cmd, "keep-last") || liftsAll {
			v.KeepLast = &keepLast
		}
		return c.PutBackupTarget(ctx, name, v)
	}
	return targets.Edit(a, cmd, (*client.Client).GetBackupTarget, put)
}

// runBackup requests a backup, and waits until an attempt that began after the request has ended.
func runBackup(ctx context.Context, a *cli.App, c *client.Client, name string) (*client.BackupTarget, error) {
	t, err := c.RunBackupTarget(ctx, name)
	if err != nil {
		return nil, err
	}
	for after, shown := *t.RequestedAt, ""; ; {
		switch t, err = c.GetBackupTarget(ctx, name); {
		case err != nil:
			return nil, err
		case t.LastFailure != nil && t.LastFailure.Time.After(after):
			if saved := t.LastFailure.IncompleteBackup; saved != "" {
				a.Say("saved the store and all readable files as %s", cli.Escape(saved))
			}
			return nil, fmt.Errorf("the backup failed: %s", cli.Escape(t.LastFailure.Reason))
		case t.LastBackup != nil && !t.LastBackup.Time.Before(after):
			return t, nil
		case t.Progress != nil && t.Progress.String() != shown:
			shown = t.Progress.String()
			a.Say("backup: %s", cli.Escape(shown))
		case !retry.Wait(ctx, nil, 500*time.Millisecond):
			return nil, ctx.Err()
		}
	}
}

func pauseReason(v *client.BackupTarget) string {
	if v.ForeignBackup != "" && v.LastFailure != nil {
		return "because " + v.LastFailure.Reason
	}
	return "since the restore; to resume: agentos backup targets run " + v.Name
}

func placeOf(v *client.BackupTarget) string {
	if v.S3 != nil {
		return v.S3.Endpoint + "/" + v.S3.Bucket + "/" + v.S3.Prefix
	}
	return v.Directory
}

func backupTargetRows(t *cli.Table, v *client.BackupTarget) {
	t.Row("target", v.Name)
	t.Row("location", placeOf(v))
	if v.Paused {
		t.Row("paused", pauseReason(v))
	}
	t.Row("interval", time.Duration(v.EverySeconds)*time.Second)
	t.Row("from", v.At+" UTC")
	limited := v.KeepLast != nil && *v.KeepLast > 0
	if limited {
		t.Row("retention", fmt.Sprintf("the last %d", *v.KeepLast))
	}
	if v.KeepDays > 0 {
		t.Row("retention", fmt.Sprintf("%d days", v.KeepDays))
	}
	if !limited && v.KeepDays == 0 {
		t.Row("retention", "all")
	}
	if v.Incremental {
		t.Row("incremental", "yes")
	}
	if v.Progress != nil {
		t.Row("in progress", v.Progress.String())
	}
	if b := v.LastBackup; b != nil {
		t.Row("last backup", b.Name)
		t.Row("created", b.Time)
		t.Row("bytes", b.Bytes)
		if b.ExpiryFailure != "" {
			t.Row("failure", "failed to delete old backups: "+b.ExpiryFailure)
		}
		if b.Versioned {
			t.Row("versioned", "expired backups remain as old versions, unless a lifecycle rule of the bucket removes them")
		}
	}
	if f := v.LastFailure; f != nil && v.ForeignBackup == "" { // a conflict is in the row "paused"
		t.Row("failure", f.Reason)
		t.Row("attempts", f.Attempts)
		if f.IncompleteBackup != "" {
			t.Row("incomplete backup", f.IncompleteBackup)
		}
	}
}
