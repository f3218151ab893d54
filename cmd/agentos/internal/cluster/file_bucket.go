package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

func fileBucketCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "file-bucket", Short: "Keep files in S3-compatible storage",
			Long:    `Keep the bytes of files in one S3-compatible bucket. Without a bucket, every member stores every file.`,
			Example: "  agentos cluster file-bucket get",
		},
		fileBucketCall(a, &cobra.Command{
			Use: "get", Short: "Show the bucket, and count its files", Example: "  agentos cluster file-bucket get",
		}, (*client.Client).GetFileBucket),
		fileBucketPutCommand(a),
		fileBucketCall(a, &cobra.Command{
			Use: "move", Short: "Move the files that the members store to the bucket",
			Long: `Move the files that the members store to the bucket. They stay readable meanwhile. You can interrupt
the command and repeat it.`,
			Example: "  agentos cluster file-bucket move",
		}, func(c *client.Client, ctx context.Context) (*client.FileBucket, error) {
			for {
				b, err := c.MoveFiles(ctx)
				if err != nil || b.EmbeddedFiles == 0 {
					return b, err
				}
				a.Say("files left to move: %d", b.EmbeddedFiles)
			}
		}),
		fileBucketPruneCommand(a),
		fileBucketDeleteCommand(a),
	)
}

func fileBucketPruneCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "prune", Short: "Remove the objects of deleted files now",
		Long: `Remove the objects of deleted files before their grace period ends. Disk images and backups in progress
that still list those files lose them. Never run it on a copy of a cluster whose original you still need.`,
		Example: "  agentos cluster file-bucket prune --older-than 0s",
	}
	olderThan := cmd.Flags().Duration("older-than", 0, "only files that were deleted at least this long ago (required)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if !cmd.Flags().Changed("older-than") || *olderThan < 0 {
			return cli.UsageError("--older-than is required and must not be negative")
		}
		return nil
	}
	return fileBucketCall(a, cmd, func(c *client.Client, ctx context.Context) (*client.FileBucket, error) {
		for {
			b, err := c.PruneFileBucket(ctx, *olderThan)
			if err != nil || !b.MoreToPrune {
				return b, err
			}
			a.Say("pending deletions: %d", b.PendingDeletions)
		}
	})
}

func fileBucketDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete", Short: "Stop using a bucket that holds no files", Args: cli.NoArgs,
		Example: "  agentos cluster file-bucket delete",
	}
	abandon := cmd.Flags().Bool("abandon", false, "leave the objects of deleted files and unfinished uploads in the bucket")
	cmd.RunE = a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
		remove := c.DeleteFileBucket
		if *abandon {
			remove = c.AbandonFileBucket
		}
		if err := remove(cmd.Context()); err != nil {
			return err
		}
		return a.PrintDone("deleted", "file-bucket")
	})
	return cmd
}

func fileBucketPutCommand(a *cli.App) *cobra.Command {
	var s3 client.BackupS3
	var secrets s3Secrets
	var grace time.Duration
	cmd := &cobra.Command{
		Use: "put", Short: "Set the bucket for new files, or change its settings",
		Long: `Set the bucket for new files, or change its settings. The node first writes, reads and deletes an
object there. Every member needs the seal key, and must be able to reach the bucket.

It also resumes suspended deletions. Never run it on a copy of a cluster whose original you still need:
the copy would delete the original's files.`,
		Example: "  agentos cluster file-bucket put --s3-endpoint https://s3.example.com --s3-bucket files --s3-credentials environment",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if edit.Emptied(cmd, "grace-period") {
				grace = bucket.DefaultGrace
			}
			if cmd.Flags().Changed("grace-period") && grace < time.Second {
				return cli.UsageError("--grace-period must be at least 1s")
			}
			return secrets.readInto(cmd, &s3)
		},
	}
	secrets.bucketFlags(cmd.Flags(), &s3)
	cmd.Flags().DurationVar(&grace, "grace-period", 0, "how long the objects of deleted files stay; 7d by default")

	cmd.Args = cli.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		put := func(conditional *client.Client, stored *client.FileBucket) (*client.FileBucket, error) {
			v := client.FileBucketSettings{S3: cmp.Or(stored, new(client.FileBucket)).S3, GracePeriodSeconds: int64(grace.Seconds())}
			applyBucketFlags(cmd, &v.S3, s3)
			return conditional.PutFileBucketSettings(cmd.Context(), v)
		}

		return cli.Fetch(a, cli.RolePlatformAdmin, fileBucketRows, func(c *cli.Conn) (*client.FileBucket, error) {
			return edit.Object(c, func() (*client.FileBucket, error) { return c.GetFileBucket(cmd.Context()) }, put)
		})
	}
	return edit.Command(cmd)
}

// fileBucketCall completes a command that prints the bucket which call returns.
func fileBucketCall(
	a *cli.App, cmd *cobra.Command, call func(*client.Client, context.Context) (*client.FileBucket, error),
) *cobra.Command {
	cmd.Args = cli.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return cli.Fetch(a, cli.RolePlatformAdmin, fileBucketRows, func(c *cli.Conn) (*client.FileBucket, error) {
			return call(c.Client, cmd.Context())
		})
	}
	return cmd
}

func fileBucketRows(t *cli.Table, b *client.FileBucket) {
	t.Row("endpoint", b.S3.Endpoint)
	t.Row("bucket", b.S3.Bucket)
	t.Row("folder", b.S3.Prefix+b.Folder)
	t.Row("files", b.Files)
	t.Row("bytes", b.Bytes)
	t.Row("files to move", b.EmbeddedFiles)
	t.Row("unfinished uploads", b.UnfinishedUploads)
	t.Row("pending deletions", b.PendingDeletions)
	t.Row("reclaimable bytes", b.ReclaimableBytes)
	t.Row("grace period", time.Duration(b.GracePeriodSeconds)*time.Second)
	if b.RemovalSuspended {
		t.Row("removal", "suspended: stop all copies of this cluster, then repeat 'put'")
	}
}
