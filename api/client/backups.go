package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// BackupTarget is a place to which the cluster writes backups, and their schedule.
type BackupTarget struct {
	Name string `json:"name,omitempty"`
	// Directory is an absolute path on the machine of the leader; S3 is a bucket. One of them is set.
	Directory string    `json:"directory,omitempty"`
	S3        *BackupS3 `json:"s3,omitempty"`
	// EverySeconds is the interval; 0 means a day. At is the time of day, in UTC, from which the intervals are counted, such as 02:30.
	EverySeconds int64  `json:"every_seconds,omitempty"`
	At           string `json:"at,omitempty"`
	// KeepLast is how many backups are kept, and KeepDays for how many days; 0 sets no limit. A put keeps the stored
	// value for nil and 0, unless Explicit names KeepDays. A new target without either keeps 14 backups.
	KeepLast *int `json:"keep_last,omitempty"`
	KeepDays int  `json:"keep_days,omitempty"`
	// Incremental stores each file of the file bucket once, beside the backups, instead of in each.
	Incremental bool `json:"incremental,omitempty"`

	// Paused says that the cluster writes nothing here until somebody puts the target again or asks for a
	// backup. It was restored from a backup, or another copy of it has written ForeignBackup; a put doesn't end that pause.
	Paused        bool   `json:"paused,omitempty"`
	ForeignBackup string `json:"foreign_backup,omitempty"`

	CreatedAt   time.Time      `json:"created_at,omitzero"`
	UpdatedAt   time.Time      `json:"updated_at,omitzero"`
	RequestedAt *time.Time     `json:"requested_at,omitempty"`
	LastBackup  *WrittenBackup `json:"last_backup,omitempty"`
	LastFailure *BackupFailure `json:"last_failure,omitempty"`
	// Progress is set while a long backup is being written.
	Progress *BackupProgress `json:"progress,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading a target sets it.
	Explicit BackupTargetFields `json:"-"`
}

// BackupProgress says how far a backup has come in its current phase.
type BackupProgress struct {
	Phase      string `json:"phase"` // preparing, copying_files, writing or verifying
	Bytes      int64  `json:"bytes"`
	TotalBytes int64  `json:"total_bytes"`
}

// String describes the progress for people.
func (p *BackupProgress) String() string {
	phase := strings.ReplaceAll(p.Phase, "_", " ")
	if p.TotalBytes == 0 {
		return phase
	}
	return fmt.Sprintf("%s, %d of %d MiB", phase, p.Bytes>>20, p.TotalBytes>>20)
}

// BackupS3 is a bucket at a server that speaks the S3 protocol.
type BackupS3 struct {
	Endpoint    string `json:"endpoint"` // https://HOST[:PORT]
	Region      string `json:"region,omitempty"`
	Bucket      string `json:"bucket"`
	Prefix      string `json:"prefix,omitempty"`
	AccessKeyID string `json:"access_key_id"`
	// SecretKey is never returned. Nil keeps the one that is stored.
	SecretKey *string `json:"secret_access_key,omitempty"`
	// SessionToken belongs to a temporary access key, and is never returned.
	SessionToken *string `json:"session_token,omitempty"`
	// Credentials is environment or web_identity: the leader's own, in place of an access key.
	Credentials string `json:"credentials,omitempty"`
	// Encryption is AES256 or aws:kms, the latter with an optional key; "" leaves it to the bucket.
	Encryption string `json:"encryption,omitempty"`
	KMSKeyID   string `json:"kms_key_id,omitempty"`
}

// WrittenBackup is a complete backup at a target.
type WrittenBackup struct {
	Name       string    `json:"name"`
	Time       time.Time `json:"time"`
	Bytes      int64     `json:"bytes"`
	Index      uint64    `json:"index"`
	DurationMS int64     `json:"duration_ms"`
	// Versioned is set if the bucket keeps deleted backups as old versions.
	Versioned bool `json:"versioned,omitempty"`
	// ExpiryFailure says why older backups could not be deleted afterwards.
	ExpiryFailure string `json:"expiry_failure,omitempty"`
	// ExpiryConflict is set if the cause is a conflict with another copy of the cluster.
	ExpiryConflict bool `json:"expiry_conflict,omitempty"`
}

// BackupFailure is the last attempt to write a backup, if it failed.
type BackupFailure struct {
	Time     time.Time `json:"time"`
	Reason   string    `json:"reason"`
	Attempts int       `json:"attempts"` // since the last good backup
	// IncompleteBackup names the backup that the attempt has written, which lacks files.
	IncompleteBackup string `json:"incomplete_backup,omitempty"`
	// FilesLost says that the file bucket has lost those files, so the next attempt waits for the schedule.
	FilesLost bool `json:"files_lost,omitempty"`
}

// BackupTargets lists the backup targets by name.
func (c *Client) BackupTargets() *List[BackupTarget] {
	return &List[BackupTarget]{c: c, path: "/v1/admin/backup-targets", query: url.Values{}, plural: "backup_targets"}
}

// GetBackupTarget returns one backup target.
func (c *Client) GetBackupTarget(ctx context.Context, name string) (*BackupTarget, error) {
	return get[BackupTarget](ctx, c, "backup_target", "/v1/admin/backup-targets/{name}", name)
}

// PutBackupTarget creates a backup target, or replaces it. A new place gets its first backup at once; if that soon
// fails, the answer warns, and has it as LastFailure.
func (c *Client) PutBackupTarget(ctx context.Context, name string, t BackupTarget) (*BackupTarget, error) {
	return change[BackupTarget](ctx, c, http.MethodPut, "backup_target", "/v1/admin/backup-targets/{name}", map[string]any{"backup_target": t}, name)
}

// DeleteBackupTarget deletes a backup target. Its backups stay where they are.
func (c *Client) DeleteBackupTarget(ctx context.Context, name string) error {
	return c.remove(ctx, "/v1/admin/backup-targets/{name}", name)
}

// RunBackupTarget asks for a backup now. LastBackup and LastFailure of the target say later what became of it.
func (c *Client) RunBackupTarget(ctx context.Context, name string) (*BackupTarget, error) {
	return change[BackupTarget](ctx, c, http.MethodPost, "backup_target", "/v1/admin/backup-targets/{name}:run", nil, name)
}
