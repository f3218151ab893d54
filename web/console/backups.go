package console

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// backups are the places to which the cluster writes backups.
var backups = &objects{
	Title: "Backups", One: "backup target", Page: "backups", plural: "backup_targets", writes: "platform:admin",
	kind: resourcekind.Kind{
		Noun: "backup_target", Path: "/v1/admin/backup-targets", IDField: "name",
		ReadOnly: []string{
			"paused", "foreign_backup", "created_at", "updated_at", "requested_at", "last_backup", "last_failure", "progress",
		},
	},
	empty:    func() any { return new(client.BackupTarget) },
	Explains: "A backup target is a directory or S3 bucket to which the cluster writes scheduled backups.",
	Blank:    "{\n  \"directory\": \"/mnt/backups\",\n  \"every_seconds\": 86400,\n  \"at\": \"02:30\",\n  \"keep_last\": 30\n}",
	line: func(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
		return backupLine(new(decoded[client.BackupTarget](raw))), true
	},
	fields: objectform.BackupTarget,
	begin: func(q *request, blank string) string {
		if q.query("kind") == "s3" {
			return strings.Replace(blank, `"directory": "/mnt/backups"`, `"s3": {}`, 1)
		}
		return blank
	},
	beside: func(q *request, v *objectView, raw json.RawMessage) error {
		v.Backup = &backupCard{decoded[client.BackupTarget](raw), q.c.o.SealKeyFlags}
		return nil
	},
	acts: map[string]action{"run": func(q *request, name string) (string, error) {
		_, err := q.api.RunBackupTarget(q.r.Context(), name)
		return ui.Path("backups", name), err
	}},
}

// backupCard is what a page shows of a target beside its definition.
type backupCard struct {
	client.BackupTarget
	sealKeyFlags []string
}

// VerifyCommand returns the command that restores the last backup into a temporary directory.
func (b *backupCard) VerifyCommand() string {
	words := []string{path.Join(b.Directory, b.LastBackup.Name)}
	if s3 := b.S3; s3 != nil {
		words = []string{"s3://" + s3.Bucket + "/" + s3.Prefix + b.LastBackup.Name, "--s3-endpoint", s3.Endpoint}
		if s3.Region != "" {
			words = append(words, "--s3-region", s3.Region)
		}
		if s3.Credentials != "" {
			words = append(words, "--s3-credentials", s3.Credentials)
		} else {
			words = append(words, "--s3-access-key", s3.AccessKeyID, "--s3-secret-file", "s3.secret")
		}
	}

	command := "agentos backup verify"
	for _, word := range append(words, b.sealKeyFlags...) {
		command += " " + shellQuote(word)
	}
	return command
}

// BackupKinds returns the tabs of the form for a new backup target.
func (v *objectView) BackupKinds() []choice {
	isBucket := form.Get([]byte(v.Text), "s3") != nil
	return []choice{
		{Name: "Directory", Path: Root + "backups/new", Chosen: !isBucket},
		{Name: "S3 bucket", Path: Root + "backups/new?kind=s3", Chosen: isBucket},
	}
}

// Settings returns the fields of a backup target that have a value, for a reader who can't edit them.
func (v *objectView) Settings() []form.Input {
	if v.Backup == nil {
		return nil
	}

	definition := json.RawMessage(v.Text)
	fields := objectform.BackupTarget(definition).View(definition, nil, "", "")
	isUnset := func(in form.Input) bool { return in.Value() == "" || in.Value() == "0" } // 0 is no limit
	return slices.DeleteFunc(slices.Concat(fields.Main, fields.Advanced), isUnset)
}

// Underway reports whether a backup is being written, or will be in a moment.
func (b *backupCard) Underway() bool {
	return !b.Paused && b.LastFailure == nil && (b.LastBackup == nil || b.RequestedAt != nil && b.RequestedAt.After(b.LastBackup.Time))
}

// backupLine says how the backups of a target are doing.
func backupLine(t *client.BackupTarget) objectLine {
	l := objectLine{ID: t.Name, Gist: t.Directory, Status: "ok"}
	if t.S3 != nil {
		l.Gist = t.S3.Endpoint + "/" + t.S3.Bucket + "/" + t.S3.Prefix
	}
	if t.LastBackup != nil {
		l.Last = &t.LastBackup.Time
	}
	switch {
	case t.Paused && t.ForeignBackup == "":
		l.Status = "paused"
	case t.LastFailure != nil:
		l.Status, l.Gist = "failed", t.LastFailure.Reason
	case t.LastBackup == nil:
		l.Status = "pending"
	}
	return l
}

// backupsView is what the page of the cluster shows of its backups.
type backupsView struct {
	Last *time.Time // of the newest good one; nil if there is none
}

func viewOfBackups(targets []client.BackupTarget) *backupsView {
	v := new(backupsView)
	for i := range targets {
		l := backupLine(&targets[i])
		if l.Last != nil && (v.Last == nil || l.Last.After(*v.Last)) {
			v.Last = l.Last
		}
	}
	return v
}
