package cluster

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/node"
)

// restoreFiles holds the flags that say what a restore does with the files of a file bucket.
type restoreFiles struct {
	s3              client.BackupS3
	secrets         s3Secrets
	allowIncomplete bool
}

func (r *restoreFiles) flags(flags *pflag.FlagSet) {
	bucket := pflag.NewFlagSet("", pflag.ContinueOnError)
	r.secrets.bucketFlags(bucket, &r.s3)
	bucket.VisitAll(func(f *pflag.Flag) { flags.Var(f.Value, "files-"+f.Name, "new file bucket: "+f.Usage) })
	flags.BoolVar(&r.allowIncomplete, "allow-incomplete", false,
		"restore a backup that lacks files: read them from the old file bucket, or else delete them")
}

// restore creates a cluster from b.
func (r *restoreFiles) restore(ctx context.Context, a *cli.App, o node.Options, b *backup.Backup) (_ *node.Restored, err error) {
	stream, files := withProgress(ctx, a, "restore", b)
	files.AllowIncomplete = r.allowIncomplete
	if r.s3.SecretKey, r.s3.SessionToken, err = r.secrets.read(); err != nil {
		return nil, err
	}
	if r.s3 != (client.BackupS3{}) {
		if r.s3.AccessKeyID == "" && r.s3.Credentials == "" {
			return nil, cli.UsageError("the new file bucket must have --files-s3-access-key or --files-s3-credentials")
		}
		files.Bucket = &r.s3
	}
	if b.Missing != nil && !r.allowIncomplete {
		return nil, incomplete(b, &backup.IncompleteError{Missing: b.Missing})
	}
	restored, err := node.RestoreWithFiles(ctx, o, stream, files)
	if _, lacks := errors.AsType[*backup.IncompleteError](err); lacks {
		return nil, incomplete(b, err)
	} else if err != nil {
		return nil, badBackup("restore", err, b.Name)
	}
	if m := restored.MissingFiles; m != nil {
		a.Say("warning: the new cluster lacks these files: %s", cli.Escape(asMissing(m).String()))
		if !m.Lost {
			a.Say("warning: failed to read the old file bucket, which may still have them; keep it, and restore again once it works")
		}
	}
	return restored, nil
}

func asMissing(m *node.MissingFiles) *backup.Missing {
	return &backup.Missing{Count: len(m.Files), Files: m.Files, Reason: m.Reason}
}

// incomplete adds the choices of whoever wants to restore b to a *backup.IncompleteError.
func incomplete(b *backup.Backup, err error) error {
	hint := "to restore it anyway, pass --allow-incomplete to agentos restore"
	if b.LastComplete != "" {
		hint += "; the newest complete backup is " + b.LastComplete
	}
	return cli.Fail(cli.ExitFailed, err, hint)
}

// withProgress returns the stream and the files of b, and prints how much of them has been read.
func withProgress(ctx context.Context, a *cli.App, operation string, b *backup.Backup) (io.Reader, node.BackupFiles) {
	var read, filesDone, filesTotal int64
	last := time.Now()
	show := func() {
		if time.Since(last) < time.Second {
			return
		}
		if last = time.Now(); filesTotal > 0 {
			a.Say("%s: %d of %d MiB of files", operation, filesDone>>20, filesTotal>>20)
		} else {
			a.Say("%s: read %d MiB", operation, read>>20)
		}
	}
	stream := io.TeeReader(b, writerFunc(func(p []byte) (int, error) {
		read += int64(len(p))
		show()
		return len(p), ctx.Err()
	}))
	return stream, node.BackupFiles{Open: b.OpenFile, Progress: func(done, total int64) {
		filesDone, filesTotal = done, total
		show()
	}}
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// download writes a backup to w, verifies it on the way, and returns the files that it lacks, or nil.
func download(
	ctx context.Context, c *client.Client, w io.Writer, progress func(done, size int64),
) (index uint64, missing *backup.Missing, err error) {
	received, tee := io.Pipe()
	checked := make(chan error)
	go func() {
		var err error
		missing, err = backup.Check(received)
		_, _ = io.Copy(io.Discard, received)
		checked <- err
	}()
	index, err = c.BackupWith(ctx, io.MultiWriter(w, tee), client.BackupOptions{AllowIncomplete: true, Progress: progress})
	_ = tee.Close()
	if wrong := <-checked; err == nil {
		err = wrong
	}
	return index, missing, err
}
