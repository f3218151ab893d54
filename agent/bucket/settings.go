package bucket

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	settingsID = "default" // a cluster has one bucket
	purpose    = "the settings of the file bucket"
	field      = "file_bucket.s3"

	// DefaultGrace is how long the objects of deleted files stay, unless the settings name a period.
	DefaultGrace = 7 * 24 * time.Hour
)

// Settings say where the bucket is.
type Settings struct {
	S3 backup.S3 `json:"s3"`
	// Folder follows the prefix in the names of objects, and separates clusters that share a bucket.
	Folder string `json:"folder"`
	// SealCheck opens only with the cluster's seal key. It keeps a node with another key from writing
	// objects that nobody else can read.
	SealCheck []byte `json:"seal_check,omitempty"`
	// GraceSeconds is how long objects outlast their file, or 0 for the default.
	GraceSeconds int64 `json:"grace_period_seconds,omitempty"`
	// Epoch is Options.Epoch at the last put.
	Epoch     string    `json:"epoch,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
}

func readSettings(r storage.Reader) (*Settings, error) {
	return jsonkv.Find[Settings](r, settingsKeys+settingsID)
}

func (v *Settings) grace() time.Duration {
	return cmp.Or(time.Duration(v.GraceSeconds)*time.Second, DefaultGrace)
}

// state is what the store says about the bucket as a whole.
type state struct {
	settings *Settings // nil without a bucket
	ownership
	epoch             string
	heartbeat         time.Time
	drill, hasGarbage bool
}

func (s *Service) state(ctx context.Context, read storage.Read) (v state, err error) {
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		if v.settings, err = readSettings(r); v.settings == nil {
			return err
		}
		var errs [5]error
		v.ownership, errs[0] = readOwnership(r)
		v.epoch, errs[1] = s.o.Epoch(r)
		v.heartbeat, errs[2] = lastHeartbeat(r)
		v.drill, errs[3] = drill.Active(r)
		errs[4] = r.Scan(storage.Prefix(garbageKeys), func(string, []byte) bool { v.hasGarbage = true; return false })
		return cmp.Or(errs[:]...)
	})
	return v, err
}

// recovered reports whether the epoch has changed. The settings that a restore writes have none.
func (v *state) recovered() bool { return v.epoch != cmp.Or(v.Epoch, v.settings.Epoch, v.epoch) }

// RequireWritable returns fault.Conflict in a drill, whose bucket is that of production.
func RequireWritable(r storage.Reader) error {
	if active, err := drill.Active(r); !active {
		return err
	}
	return fault.New(fault.Conflict, "The file bucket is read-only, because this cluster was restored as a recovery drill.")
}

// Enabled reports whether the cluster has a bucket.
func Enabled(r storage.Reader) (bool, error) {
	raw, err := r.Get(settingsKeys + settingsID)
	return raw != nil, err
}

// Get returns the settings without their secrets, or fault.NotFound.
func Get(r storage.Reader) (*Settings, error) {
	v, err := readSettings(r)
	if err != nil || v == nil {
		return nil, cmp.Or(err, errNoBucket())
	}
	v.S3.Sealed, v.S3.SealedToken, v.SealCheck, v.Epoch = nil, nil, nil, ""
	v.GraceSeconds = int64(v.grace().Seconds())
	return v, nil
}

func errNoBucket() error {
	return fault.New(fault.NotFound,
		"No file bucket is configured, so files are stored on the cluster's nodes. To configure a bucket, run 'agentos "+
			"cluster file-bucket put'.")
}

type putArgs struct {
	By       tenancy.By `json:"by"`
	Settings Settings   `json:"settings"`
	// HasFiles says that one of the cluster's files was read with these settings.
	HasFiles bool `json:"has_files,omitempty"`
	// Checked has the ids of the blobs that were read.
	Checked []string `json:"checked,omitempty"`
}

// prepare validates and seals new settings, and writes, reads and deletes an object with them. It
// doesn't use the store. old are the settings that the new ones replace, or nil.
func (s *Service) prepare(ctx context.Context, s3 backup.S3, old *Settings) (v *Settings, err error) {
	if err := s3.Complete(field); err != nil {
		return nil, err
	}
	if s3.Credentials == "" && s3.SecretKey == nil {
		return nil, fault.Invalid(field+".secret_access_key",
			"secret_access_key is required when setting or changing the endpoint or access key id.")
	}
	if s.o.Seal == nil || s.o.CheckSeal != nil && s.o.CheckSeal(ctx) != nil {
		return nil, errSealKey()
	}
	v = &Settings{S3: s3, Folder: "files-" + s.o.ClusterID + "/"}
	v.SealCheck, err = s.o.Seal.Seal(purpose, nil)
	if err = cmp.Or(err, v.S3.Seal(s.o.Seal, purpose, &cmp.Or(old, &Settings{}).S3)); err != nil {
		return nil, err
	}
	if err := s.probe(ctx, v, requestTime); err != nil {
		return nil, fault.Invalid(field, "The bucket access test (write, read and delete an object) failed on this node: %v", err)
	}
	return v, nil
}

// Put sets the bucket, and confirms that this cluster owns it. A grace period of 0 keeps the current one.
func (s *Service) Put(
	ctx context.Context, by tenancy.Actor, s3 backup.S3, grace time.Duration,
) (isNew bool, index uint64, err error) {
	var old, v *Settings
	var epoch string
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if epoch, err = s.o.Epoch(r); err != nil {
			return err
		}
		old, err = readSettings(r)
		return cmp.Or(err, RequireWritable(r))
	})
	if err == nil {
		err = s.keepSecret(&by, &s3, old)
	}
	if err == nil {
		v, err = s.prepare(ctx, s3, old)
	}
	if err != nil {
		return false, 0, err
	}
	v.Epoch, v.GraceSeconds = epoch, int64(grace.Seconds())
	a := putArgs{By: by.ForPlatform(), Settings: *v}
	if old != nil && old.sameFolder(v) && old.S3.Endpoint != v.S3.Endpoint {
		if a.Checked, err = s.checkEndpoint(ctx, old, &a.Settings); err != nil {
			return false, 0, err
		}
		a.HasFiles = len(a.Checked) > 0
	} else if old != nil && !old.sameFolder(v) {
		s.pruneBeforeLeaving(ctx, by)
	}
	if isNew, index, err = s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), a); err == nil {
		_ = s.confirmOwner(ctx) // the settings are in force; the leader's task reports what still fails
	}
	return isNew, index, err
}

// keepSecret gives s3 the stored secret if it has none, and the same endpoint and access key. It then
// gives by a precondition, so that the put can't bring back a secret that is replaced meanwhile.
func (s *Service) keepSecret(by *tenancy.Actor, s3 *backup.S3, old *Settings) error {
	hasCredentials := s3.SecretKey != nil || s3.SessionToken != nil || s3.Credentials != ""
	if hasCredentials || old == nil || old.S3.Endpoint != s3.Endpoint || old.S3.AccessKeyID != s3.AccessKeyID {
		return nil
	}

	stored, err := old.S3.Unseal(s.o.Seal, purpose)
	if err != nil {
		return errSealKey()
	}

	s3.SecretKey = stored.SecretKey
	s3.SessionToken = stored.SessionToken
	by.Editions = cmp.Or(by.Editions, tenancy.Edition(old.UpdatedAt))
	return nil
}

// confirmOwner overrules the heartbeat and the markers of other copies.
func (s *Service) confirmOwner(ctx context.Context) error {
	v, err := s.state(ctx, storage.Read{Consistency: storage.Linearizable})
	if err != nil {
		return err
	}
	err = s.overruleHeartbeat(ctx, v.heartbeat)
	s.confirmed.Store(true)
	if err == nil {
		_, _, err = s.checkOwner(ctx, confirm)
	}
	return err
}

func (v *Settings) sameFolder(other *Settings) bool {
	return v.S3.Bucket == other.S3.Bucket && v.S3.Prefix == other.S3.Prefix && v.Folder == other.Folder
}

// probe writes, reads and deletes an object with the settings.
func (s *Service) probe(ctx context.Context, v *Settings, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c, err := s.connect(ctx, v)
	if err != nil {
		return err
	}
	defer c.Close()
	name := id.New("probe-")
	if err := c.write(ctx, name, nil); err != nil {
		return err
	}
	_, err = c.read(ctx, name)
	return cmp.Or(err, c.Delete(ctx, name))
}

func (c *Commands) evalPut(tx storage.Tx, a putArgs) (isNew bool, err error) {
	old, err := readSettings(tx)
	if err != nil {
		return false, err
	}
	if old != nil && a.Settings.GraceSeconds == 0 {
		a.Settings.GraceSeconds = old.GraceSeconds
	}
	s3 := &a.Settings.S3
	switch {
	case old == nil:
	case !old.sameFolder(&a.Settings):
		err = requireUnused(tx, "change the file bucket's name or prefix")
	case old.S3.Endpoint != s3.Endpoint:
		err = changeEndpoint(tx, &a)
	}
	if err != nil {
		return false, err
	}
	return c.table.Put(tx, a.By, &a.Settings, map[string]any{"place": s3.Endpoint + "/" + s3.Bucket + "/" + s3.Prefix})
}

// pruneBeforeLeaving spends a few seconds on emptying a bucket that holds only deleted files, so that
// leaving it doesn't wait for the grace period. requireUnused reports what is left.
func (s *Service) pruneBeforeLeaving(ctx context.Context, by tenancy.Actor) {
	ctx, cancel := context.WithTimeout(ctx, collectTime)
	defer cancel()
	var u Usage
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) { u, err = ReadUsage(r); return err })
	for more := u.Files == 0 && u.PendingDeletions > 0; more && err == nil; {
		more, err = s.Prune(ctx, by, 0)
	}
}

func requireUnused(r storage.Reader, action string) error {
	switch u, err := ReadUsage(r); {
	case err != nil:
		return err
	case u.Files > 0:
		return fault.New(fault.Conflict, "Cannot %s: the bucket still contains files.", action)
	case u.UnfinishedUploads+u.PendingDeletions > 0:
		return fault.New(fault.Conflict,
			"Cannot %s: the bucket still contains data from unfinished uploads or deleted files. Wait for uploads to finish, "+
				"then run 'agentos cluster file-bucket prune --older-than 0s'. To disconnect the bucket and leave the data in "+
				"it, run 'agentos cluster file-bucket delete --abandon'.", action)
	}
	return nil
}

// Delete removes the settings, or returns fault.Conflict while the bucket holds files. With abandon,
// the objects of deleted files and unfinished uploads don't count, and stay in the bucket.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, abandon bool) (index uint64, err error) {
	err = storage.Find(ctx, s.o.Store, storage.Read{}, func(r storage.Snapshot) error {
		_, err := Get(r)
		return err
	})
	if err != nil {
		return 0, err
	}

	command := s.o.Commands.abandon
	if !abandon {
		command = s.o.Commands.remove
		s.pruneBeforeLeaving(ctx, by)
	}
	_, index, err = command.Do(ctx, s.o.Store, id.New(id.Command), by.ForPlatform())
	return index, err
}

func (c *Commands) evalRemove(tx storage.Tx, by tenancy.By) (none struct{}, err error) {
	if err := requireUnused(tx, "remove the file bucket"); err != nil {
		return none, err
	}
	tx.DeleteRange(storage.Prefix(garbageKeys))
	tx.Delete(ownershipKey)
	return none, c.table.Delete(tx, by, settingsID)
}

func (c *Commands) evalAbandon(tx storage.Tx, by tenancy.By) (none struct{}, err error) {
	if b, err := first(tx, blobKeys, func(b *Blob) bool { return b.Complete }); err != nil {
		return none, err
	} else if b != nil {
		return none, fault.New(fault.Conflict,
			"Cannot disconnect the file bucket: it still contains files, such as file %s of tenant %s. Delete the files first, "+
				"or keep them by restoring a backup into another bucket.",
			b.FileID, b.TenantID)
	}
	tx.DeleteRange(storage.Prefix(blobKeys))
	tx.DeleteRange(storage.Prefix(garbageKeys))
	if _, err := c.evalRemove(tx, by); err != nil {
		return none, err
	}
	return none, by.Audit(tx, "file_bucket.abandon", "file_bucket/"+settingsID, nil)
}
