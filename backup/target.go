package backup

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
)

// The bounds of a target.
const (
	maxName    = 63 // of bytes: the name is a label of metrics
	maxText    = 1024
	maxSecret  = 8 << 10
	maxPrefix  = 512
	minEvery   = time.Minute
	maxEvery   = 31 * 24 * time.Hour
	maxKeep    = 10_000
	daily      = 24 * 60 * 60
	defaultNum = 14
)

// Target is a place to which the cluster writes backups, and their schedule.
type Target struct {
	Name string `json:"name"`
	// Directory is an absolute path on the leader's machine; S3 is a bucket. One of them is set.
	Directory string `json:"directory,omitempty"`
	S3        *S3    `json:"s3,omitempty"`
	// EverySeconds is the interval, and At the time of day, in UTC, from which the intervals are counted.
	EverySeconds int64  `json:"every_seconds"`
	At           string `json:"at"`
	// KeepLast is how many backups are kept, and KeepDays for how many days; 0 sets no limit. The last good one always stays. A request that sets
	// neither gets the default.
	KeepLast *int `json:"keep_last"`
	KeepDays int  `json:"keep_days"`
	// Incremental stores each file of the file bucket once, beside the backups, instead of in each.
	Incremental bool `json:"incremental,omitempty"`

	// ClusterID is the cluster in which somebody last stored the target or asked for a backup; it is never returned. In a cluster that was restored
	// from a backup, the target is Paused until somebody does so again: a drill must not write among the backups of production.
	ClusterID string `json:"cluster_id,omitempty"`
	Paused    bool   `json:"paused,omitempty"`
	// ForeignBackup, which another copy of this cluster has written, pauses the target too; see claim.
	ForeignBackup string `json:"foreign_backup,omitempty"`

	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	// RequestedAt is when somebody last asked for a backup outside the schedule.
	RequestedAt *time.Time `json:"requested_at,omitempty"`
	LastBackup  *Written   `json:"last_backup"`
	// LastFailure is the last attempt if it failed.
	LastFailure *Failure `json:"last_failure"`
	// Progress is set while a long backup is being written.
	Progress *Progress `json:"progress,omitempty"`
}

// S3 is a bucket at a server that speaks the S3 protocol.
type S3 struct {
	Endpoint    string `json:"endpoint"` // https://HOST[:PORT]
	Region      string `json:"region"`
	Bucket      string `json:"bucket"`
	Prefix      string `json:"prefix"` // of the names of all backups, such as acme/
	AccessKeyID string `json:"access_key_id"`
	// SecretKey is accepted in requests, and never returned. Sealed is how it is stored.
	SecretKey *string `json:"secret_access_key,omitempty"`
	Sealed    []byte  `json:"secret_sealed,omitempty"`
	// SessionToken belongs to a temporary access key. It is treated like SecretKey, and replaced with it.
	SessionToken *string `json:"session_token,omitempty"`
	SealedToken  []byte  `json:"token_sealed,omitempty"`
	// Credentials is FromEnvironment or FromWebIdentity, in place of an access key.
	Credentials string `json:"credentials,omitempty"`
	// Encryption is EncryptS3 or EncryptKMS, the latter with an optional key; "" leaves it to the bucket.
	Encryption string `json:"encryption,omitempty"`
	KMSKeyID   string `json:"kms_key_id,omitempty"`
}

// The kinds of server-side encryption.
const (
	EncryptS3  = "AES256"
	EncryptKMS = "aws:kms"
)

// Written is a complete backup.
type Written struct {
	Name       string    `json:"name"`
	Time       time.Time `json:"time"` // when it was begun
	Bytes      int64     `json:"bytes"`
	Index      uint64    `json:"index"`
	DurationMS int64     `json:"duration_ms"`
	// ExpiryFailure says why older backups could not be deleted afterwards.
	ExpiryFailure string `json:"expiry_failure,omitempty"`
	// ExpiryConflict is set if the cause is a conflict with another copy of the cluster.
	ExpiryConflict bool `json:"expiry_conflict,omitempty"`
	// Versioned is set if the bucket keeps deleted backups as old versions.
	Versioned bool `json:"versioned,omitempty"`
}

// Failure is an attempt that failed.
type Failure struct {
	Time   time.Time `json:"time"`
	Reason string    `json:"reason"`
	// Attempts is how many attempts have failed since the last good one.
	Attempts int `json:"attempts"`
	// IncompleteBackup names the backup that the attempt has written, which lacks files. FilesLost is
	// Missing.Lost.
	IncompleteBackup string `json:"incomplete_backup,omitempty"`
	FilesLost        bool   `json:"files_lost,omitempty"`
}

// complete sets the defaults of a request, and returns an error that names the field with a wrong value.
func (t *Target) complete() error {
	if !id.Valid(t.Name) || len(t.Name) > maxName {
		return fault.Invalid("name", "The backup target name must be 1 to %d characters of [A-Za-z0-9._-].", maxName)
	}
	t.EverySeconds = cmp.Or(t.EverySeconds, daily)
	if every := t.EverySeconds; every < int64(minEvery/time.Second) || every > int64(maxEvery/time.Second) {
		return fault.Invalid("backup_target.every_seconds", "every_seconds must be between 60 (1 minute) and 2678400 (31 days).")
	}
	t.At = cmp.Or(t.At, "00:00")
	if _, err := time.Parse("15:04", t.At); err != nil {
		return fault.Invalid("backup_target.at", "backup_target.at must be a time of day in UTC, such as 02:30.")
	}
	if t.KeepLast == nil {
		t.KeepLast = new(0)
		if t.KeepDays == 0 {
			t.KeepLast = new(defaultNum)
		}
	}
	if *t.KeepLast < 0 || *t.KeepLast > maxKeep {
		return fault.Invalid("backup_target.keep_last", "keep_last must be between 0 (no limit) and %d.", maxKeep)
	}
	if t.KeepDays < 0 || t.KeepDays > maxKeep {
		return fault.Invalid("backup_target.keep_days", "keep_days must be between 0 (no limit) and %d.", maxKeep)
	}
	if t.S3 != nil {
		if err := t.S3.complete(targetS3); err != nil {
			return err
		}
	}
	switch {
	case t.S3 != nil && t.Directory != "":
		return fault.Invalid("backup_target.s3", "A backup target must set either directory or s3, not both.")
	case t.S3 != nil:
		return t.S3.validate(targetS3)
	case !filepath.IsAbs(t.Directory) || len(t.Directory) > maxText || strings.ContainsRune(t.Directory, 0):
		return fault.Invalid("backup_target.directory", "directory must be an absolute path.")
	}
	return nil
}

// targetS3 begins the paths of the fields of a target's bucket.
const targetS3 = "backup_target.s3."

// Complete sets the defaults and validates s. field is its path in the request.
func (s *S3) Complete(field string) error {
	return cmp.Or(s.complete(field+"."), s.validate(field+"."))
}

// complete sets the defaults, and refuses what is missing or too long.
func (s *S3) complete(at string) error {
	s.Region = cmp.Or(s.Region, defaultRegion)
	for _, v := range []struct{ name, text string }{{"endpoint", s.Endpoint}, {"bucket", s.Bucket}, {"access_key_id", s.AccessKeyID}, {"region", s.Region}} {
		if v.text == "" && v.name != "access_key_id" {
			return fault.Invalid(at+v.name, "The S3 %s must be set.", v.name)
		} else if len(v.text) > maxText {
			return fault.Invalid(at+v.name, "%s must be 1 to %d bytes.", v.name, maxText)
		}
	}
	if len(s.Prefix) > maxPrefix {
		return fault.Invalid(at+"prefix", "prefix must be at most %d bytes.", maxPrefix)
	}
	if s.SecretKey != nil && (*s.SecretKey == "" || len(*s.SecretKey) > maxSecret) {
		return fault.Invalid(at+"secret_access_key", "secret_access_key must be 1 to %d bytes.", maxSecret)
	}
	return s.validateOptions(at)
}

func (s *S3) validateOptions(at string) error {
	switch {
	case s.Credentials != "" && s.Credentials != FromEnvironment && s.Credentials != FromWebIdentity:
		return fault.Invalid(at+"credentials", "credentials must be \"environment\" or \"web_identity\".")
	case s.SessionToken != nil && s.SecretKey == nil:
		return fault.Invalid(at+"session_token", "session_token requires secret_access_key.")
	case s.SessionToken != nil && (*s.SessionToken == "" || len(*s.SessionToken) > maxSecret):
		return fault.Invalid(at+"session_token", "session_token must be 1 to %d bytes.", maxSecret)
	case s.Encryption != "" && s.Encryption != EncryptS3 && s.Encryption != EncryptKMS:
		return fault.Invalid(at+"encryption", "encryption must be AES256 or aws:kms.")
	case s.KMSKeyID != "" && s.Encryption != EncryptKMS:
		return fault.Invalid(at+"kms_key_id", "encryption must be aws:kms when kms_key_id is set.")
	case len(s.KMSKeyID) > maxText, !httpguts.ValidHeaderFieldValue(s.KMSKeyID):
		return fault.Invalid(at+"kms_key_id", "kms_key_id must be a single line of at most %d bytes.", maxText)
	case s.Credentials != "" && (s.AccessKeyID != "" || s.SecretKey != nil):
		return fault.Invalid(at+"credentials", "The field \"credentials\" must not be combined with an access key.")
	case s.Credentials == "" && s.AccessKeyID == "":
		return fault.Invalid(at+"access_key_id", "Either the field \"access_key_id\" or the field \"credentials\" must be set.")
	}
	return nil
}

func (s *S3) validate(at string) error {
	u, err := url.Parse(s.Endpoint)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return fault.Invalid(at+"endpoint", "endpoint must be https://HOST or https://HOST:PORT, without a bucket name.")
	}
	for _, v := range []struct{ name, text string }{{"bucket", s.Bucket}, {"access_key_id", s.AccessKeyID}, {"region", s.Region}} {
		if strings.ContainsAny(v.text, " /\r\n\t") {
			return fault.Invalid(at+v.name, "%s must not contain whitespace or a slash.", v.name)
		}
	}
	if strings.HasPrefix(s.Prefix, "/") || strings.ContainsAny(s.Prefix, "\r\n\x00") {
		return fault.Invalid(at+"prefix", "prefix must be a single line and must not begin with a slash.")
	}
	return nil
}

// pausedIn reports whether a cluster must not write to the target: because a copy has, or because the
// cluster was restored from a backup of another one.
func (t *Target) pausedIn(clusterID string) bool {
	return t.ForeignBackup != "" || t.inheritedBy(clusterID)
}

// inheritedBy reports whether a restored cluster has the target only from its backup.
func (t *Target) inheritedBy(clusterID string) bool {
	return t.ClusterID != "" && t.ClusterID != clusterID
}

// shown returns t as a cluster shows it, without secrets.
func (t *Target) shown(clusterID string) *Target {
	v := *t
	v.Paused, v.ClusterID = t.pausedIn(clusterID), ""
	if v.Paused {
		v.Progress = nil
	}
	if v.S3 != nil {
		v.S3 = new(*v.S3)
		v.S3.SecretKey, v.S3.Sealed, v.S3.SessionToken, v.S3.SealedToken = nil, nil, nil, nil
	}
	return &v
}

// purpose is what the secret of a target is encrypted for.
func purpose(name string) string { return "the secret key of the backup target " + name }

// due returns when the next backup has to begin. A target without a backup is due at once, and a failed attempt is repeated after a pause
// that doubles from a minute to an hour.
func (t *Target) due() time.Time {
	// The times of an attempt that was made under a clock that ran ahead say nothing.
	soon := time.Now().Add(time.Hour)
	if t.LastFailure != nil && t.LastFailure.Time.After(soon) ||
		t.LastFailure == nil && (t.LastBackup == nil || t.LastBackup.Time.After(soon)) {
		return time.Time{}
	}
	if f := t.LastFailure; f != nil && f.FilesLost { // an earlier attempt would only copy the others again
		return t.next(f.Time)
	} else if f != nil {
		return f.Time.Add(retry.Backoff(time.Minute, min(time.Hour, t.every()), f.Attempts-1))
	}
	if r := t.RequestedAt; r != nil && r.After(t.LastBackup.Time) && r.Before(soon) {
		return *r
	}
	return t.next(t.LastBackup.Time)
}

// next returns the first time of the schedule after a moment.
func (t *Target) next(after time.Time) time.Time {
	at, _ := time.Parse("15:04", t.At) // validated
	begin := time.Date(2000, 1, 1, at.Hour(), at.Minute(), 0, 0, time.UTC)
	past := after.Sub(begin) / t.every()
	return begin.Add((past + 1) * t.every())
}

func (t *Target) every() time.Duration { return time.Duration(t.EverySeconds) * time.Second }

const stamp = "20060102T150405Z"

// fileName returns the name of a target's backup that was begun at a time. It contains the cluster and the target, so that several can share a
// place, and each deletes only what is its own.
func fileName(clusterID, target string, began time.Time) string {
	return fmt.Sprintf("agentos-%s-%s-%s.backup", clusterID, target, began.UTC().Format(stamp))
}

// writtenAt returns when a backup of the cluster's target was begun, according to its name. It reports false for all other files.
func writtenAt(clusterID, target, name string) (time.Time, bool) {
	rest, ours := strings.CutPrefix(name, "agentos-"+clusterID+"-"+target+"-")
	text, complete := strings.CutSuffix(rest, ".backup")
	t, err := time.Parse(stamp, text)
	return t, ours && complete && err == nil
}
