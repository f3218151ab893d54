package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/node"
)

// backupSource holds the flags that say how to reach a bucket with backups.
type backupSource struct {
	s3      backup.S3
	secrets s3Secrets
}

// s3Secrets holds the flags that name the files with the secrets for a bucket.
type s3Secrets struct{ keyFile, tokenFile string }

func (s *s3Secrets) flags(flags *pflag.FlagSet, credentials *string) {
	flags.StringVar(&s.keyFile, "s3-secret-file", "", "file that holds the secret of the access key")
	flags.StringVar(&s.tokenFile, "s3-session-token-file", "", "file that holds the session token of a temporary access key")
	flags.StringVar(credentials, "s3-credentials", "", "environment or web_identity, in place of an access key")
}

// bucketFlags adds all flags that describe a bucket to which nodes write.
func (s *s3Secrets) bucketFlags(flags *pflag.FlagSet, s3 *client.BackupS3) {
	flags.StringVar(&s3.Endpoint, "s3-endpoint", "", "address of the S3 server, https://HOST[:PORT]")
	flags.StringVar(&s3.Region, "s3-region", "", "region of the bucket; taken from the endpoint or the server when left out")
	flags.StringVar(&s3.Bucket, "s3-bucket", "", "bucket, which has to exist")
	flags.StringVar(&s3.Prefix, "s3-prefix", "", "prefix of the objects' names, such as acme/")
	flags.StringVar(&s3.AccessKeyID, "s3-access-key", "", "ID of the access key")
	s.flags(flags, &s3.Credentials)
	flags.StringVar(&s3.Encryption, "s3-encryption", "", "server-side encryption: AES256 or aws:kms; the bucket's default when left out")
	flags.StringVar(&s3.KMSKeyID, "s3-kms-key", "", "key for the encryption aws:kms")
}

// readInto gives s3 the secrets of the flags of bucketFlags.
func (s *s3Secrets) readInto(cmd *cobra.Command, s3 *client.BackupS3) (err error) {
	if edit.Emptied(cmd, "s3-session-token-file") && s.keyFile == "" { // the node keeps both or neither
		return cli.UsageError("removing the session token requires --s3-secret-file")
	}

	s3.SecretKey, s3.SessionToken, err = s.read()
	return err
}

// applyBucketFlags changes the settings of a bucket that the flags of bucketFlags name.
func applyBucketFlags(cmd *cobra.Command, s3 *client.BackupS3, given client.BackupS3) {
	// An access key and the node's own credentials replace each other.
	if given.Credentials != "" {
		s3.AccessKeyID = ""
	}
	if given.AccessKeyID != "" {
		s3.Credentials = ""
	}

	edit.Set(cmd, "s3-encryption", &s3.Encryption, given.Encryption)
	if s3.Encryption != backup.EncryptKMS {
		s3.KMSKeyID = ""
	}

	edit.Set(cmd, "s3-endpoint", &s3.Endpoint, given.Endpoint)
	edit.Set(cmd, "s3-region", &s3.Region, given.Region)
	edit.Set(cmd, "s3-bucket", &s3.Bucket, given.Bucket)
	edit.Set(cmd, "s3-prefix", &s3.Prefix, given.Prefix)
	edit.Set(cmd, "s3-access-key", &s3.AccessKeyID, given.AccessKeyID)
	edit.Set(cmd, "s3-secret-file", &s3.SecretKey, given.SecretKey)
	edit.Set(cmd, "s3-session-token-file", &s3.SessionToken, given.SessionToken)
	edit.Set(cmd, "s3-credentials", &s3.Credentials, given.Credentials)
	edit.Set(cmd, "s3-kms-key", &s3.KMSKeyID, given.KMSKeyID)
}

// read returns the secret key and the session token; nil for one that has no file.
func (s *s3Secrets) read() (key, token *string, err error) {
	for value, file := range map[**string]string{&key: s.keyFile, &token: s.tokenFile} {
		if file == "" {
			continue
		}
		text, err := secret.ReadKey(file)
		if err != nil {
			return nil, nil, err
		}
		*value = &text
	}
	return key, token, nil
}

func (s *backupSource) flags(flags *pflag.FlagSet) {
	flags.StringVar(&s.s3.Endpoint, "s3-endpoint", "", "address of the S3 server, https://HOST[:PORT], for s3://BUCKET/NAME")
	flags.StringVar(&s.s3.Region, "s3-region", "", "region of the bucket; taken from the endpoint or the server when left out")
	flags.StringVar(&s.s3.AccessKeyID, "s3-access-key", "", "ID of the access key")
	s.secrets.flags(flags, &s.s3.Credentials)
}

// source returns the backup that an argument names.
func (s *backupSource) source(name string) (backup.Source, error) {
	rest, remote := strings.CutPrefix(name, "s3://")
	if !remote {
		return backup.Source{Path: name}, nil
	}
	if s.s3.Endpoint == "" || s.s3.Credentials == "" && (s.s3.AccessKeyID == "" || s.secrets.keyFile == "") {
		return backup.Source{}, cli.UsageError("reading %s requires --s3-endpoint and S3 credentials; for credentials, use "+
			"--s3-credentials, or --s3-access-key and --s3-secret-file", name)
	}
	key, token, err := s.secrets.read()
	if err != nil {
		return backup.Source{}, err
	}
	at := s.s3
	at.SecretKey, at.SessionToken = key, token
	bucket, path, _ := strings.Cut(rest, "/")
	at.Bucket = bucket
	return backup.Source{Path: path, S3: &at}, nil
}

// open opens the backup that an argument names, for an operation on it.
func (s *backupSource) open(ctx context.Context, operation, name string) (*backup.Backup, error) {
	source, err := s.source(name)
	if err != nil {
		return nil, err
	}
	b, err := backup.Open(ctx, source)
	if errors.Is(err, node.ErrBackup) {
		err = badBackup(operation, err, name)
	}
	if errors.Is(err, fs.ErrPermission) {
		err = cli.WithHint(err, "only its owner can read a backup; give this user a copy, as with "+
			"sudo install --owner agentos --mode 600 FILE /var/tmp/")
	}
	return b, err
}

func backupVerifyCommand(a *cli.App) *cobra.Command {
	var from backupSource
	cmd := &cobra.Command{
		Use:   "verify BACKUP --seal-key-file FILE",
		Short: "Verify a backup and show its contents",
		Long: `Verify a backup with the cluster's seal key, and show its date and contents. BACKUP is a file, a
directory or s3://BUCKET/NAME. A directory, or a NAME that ends in a slash, selects the newest backup there. The backup
is restored into a temporary directory (TMPDIR), which needs as much space as the store. Files of a file bucket
are only read. If any are missing, the command names them and exits with 1.

The cluster writes a list of deleted tenants next to its scheduled backups. If the list is there, the command names the
tenants that were deleted after the backup. A restore deletes them again.`,
		Example: `  agentos backup verify acme.backup --seal-key-file seal.key
  agentos backup verify s3://backups/acme/ --s3-endpoint https://s3.example.com --s3-access-key AKIA... --s3-secret-file s3.secret --seal-key-file seal.key`,
		Args: cli.ExactArgs(1, "one backup"),
		RunE: func(cmd *cobra.Command, args []string) error {
			highest, err := a.StoreVersion()
			if err != nil {
				return err
			}
			o := node.Options{StoreVersion: highest}
			for name, v := range map[string]*string{"seal-key-file": &o.SealKeyFile, "seal-key-command": &o.SealKeyCommand} {
				if *v, _ = cmd.Flags().GetString(name); *v == "" {
					*v = a.Getenv(node.EnvName(name), "")
				}
			}
			b, err := from.open(cmd.Context(), "verify", args[0])
			if err != nil {
				return err
			}
			stream, files := withProgress(cmd.Context(), a, "verify", b)
			report, err := node.VerifyWithFiles(cmd.Context(), o, stream, files)
			if err = errors.Join(err, b.Close()); report != nil && report.MissingFiles != nil {
				return incomplete(b, errors.Join(err, printBackup(a, b, report)))
			} else if err != nil {
				return badBackup("verify", err, b.Name)
			}
			if b.ListErr != nil {
				return fmt.Errorf("failed to verify the list of deleted tenants stored next to the backup (the backup itself is "+
					"valid): %w", b.ListErr)
			}
			return printBackup(a, b, report)
		},
	}
	for _, name := range []string{"seal-key-file", "seal-key-command"} {
		s, _ := node.Lookup(name)
		cmd.Flags().String(name, "", s.Doc+" ("+node.EnvName(name)+")")
	}
	from.flags(cmd.Flags())
	return cmd
}

func printBackup(a *cli.App, b *backup.Backup, r *node.BackupReport) error {
	since := []string{}
	for _, d := range b.Deleted {
		if r.Note != nil && d.RequestedAt.After(r.Note.CreatedAt) {
			since = append(since, d.TenantID)
		}
	}
	return a.PrintResult(map[string]any{"backup": b.Name, "report": r, "deleted_since": since}, func(t *cli.Table) {
		t.Row("backup", b.Name)
		if r.Note != nil {
			t.Row("created", r.Note.CreatedAt)
			t.Row("created by", r.Note.StackID+", version "+r.Note.Version)
		}
		t.Row("organisation", r.Organization)
		t.Row("cluster", r.ClusterID)
		t.Row("store version", r.StoreVersion)
		t.Row("index", r.Index)
		t.Row("hash", r.Hash)
		t.Row("tenants", r.Tenants)
		if len(since) > 0 {
			t.Row("deleted since", strings.Join(since, ", "))
		}
		t.Row("agents", r.Agents)
		t.Row("runs", r.Runs)
		t.Row("audit records", r.AuditRecords)
		if m := r.MissingFiles; m != nil {
			for _, name := range m.Files {
				t.Row("missing file", name)
			}
		}
	})
}
