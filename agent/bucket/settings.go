package bucket

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	settingsID = "default" // a cluster has one bucket
	purpose    = "the settings of the file bucket"
	field      = "file_bucket.s3"
)

// Settings say where the bucket is.
type Settings struct {
	S3 backup.S3 `json:"s3"`
	// Folder follows the prefix in the names of objects, and separates clusters that share a bucket.
	Folder string `json:"folder"`
	// SealCheck opens only with the cluster's seal key. It keeps a node with another key from writing
	// objects that nobody else can read.
	SealCheck []byte `json:"seal_check,omitempty"`
	// Epoch is Options.Epoch at the last put. Objects are deleted only while that is unchanged.
	Epoch     string    `json:"epoch,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
}

func readSettings(r storage.Reader) (*Settings, error) {
	return jsonkv.Find[Settings](r, settingsKeys+settingsID)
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
	return v, nil
}

func errNoBucket() error {
	return fault.New(fault.NotFound,
		"This cluster has no file bucket, so its members store all files; 'agentos cluster file-bucket put' sets one.")
}

type putArgs struct {
	By       tenancy.By `json:"by"`
	Settings Settings   `json:"settings"`
	// HasFiles says that one of the cluster's files was read with these settings.
	HasFiles bool `json:"has_files,omitempty"`
	// Checked has the ids of the blobs that were read.
	Checked []string `json:"checked,omitempty"`
}

// Put sets the bucket, after it has written, read and deleted an object there.
func (s *Service) Put(ctx context.Context, by tenancy.Actor, s3 backup.S3) (isNew bool, index uint64, err error) {
	if err := s3.Complete(field); err != nil {
		return false, 0, err
	}
	if s3.Credentials == "" && s3.SecretKey == nil {
		return false, 0, fault.Invalid(field+".secret_access_key", "The access key needs its secret_access_key.")
	}
	a := putArgs{By: by.ForPlatform(), Settings: Settings{S3: s3, Folder: "files-" + s.o.ClusterID + "/"}}
	var old *Settings
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if a.Settings.Epoch, err = s.o.Epoch(r); err != nil {
			return err
		}
		old, err = readSettings(r)
		return cmp.Or(err, feature.FileBucket.Require(r))
	})
	if err != nil {
		return false, 0, err
	}
	if s.o.Seal == nil || s.o.CheckSeal != nil && s.o.CheckSeal(ctx) != nil {
		return false, 0, errSealKey()
	}
	a.Settings.SealCheck, err = s.o.Seal.Seal(purpose, nil)
	if err = cmp.Or(err, a.Settings.S3.Seal(s.o.Seal, purpose)); err != nil {
		return false, 0, err
	}
	if err := s.probe(ctx, &a.Settings, requestTime); err != nil {
		return false, 0, fault.Invalid(field, "This node can't write, read and delete an object in the bucket: %v", err)
	}
	if old != nil && old.sameFolder(&a.Settings) && old.S3.Endpoint != s3.Endpoint {
		if a.Checked, err = s.checkEndpoint(ctx, old, &a.Settings); err != nil {
			return false, 0, err
		}
		a.HasFiles = len(a.Checked) > 0
	}
	if isNew, index, err = s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), a); err == nil {
		_ = s.resetHeartbeat(ctx) // the settings are in force; the leader's task reports what still fails
	}
	return isNew, index, err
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
	if err = cmp.Or(err, feature.FileBucket.Require(tx)); err != nil {
		return false, err
	}
	s3 := &a.Settings.S3
	switch {
	case old == nil:
	case !old.sameFolder(&a.Settings):
		err = requireUnused(tx, "its name and prefix can't change")
	case old.S3.Endpoint != s3.Endpoint:
		err = changeEndpoint(tx, &a)
	}
	if err != nil {
		return false, err
	}
	return c.table.Put(tx, a.By, &a.Settings, map[string]any{"place": s3.Endpoint + "/" + s3.Bucket + "/" + s3.Prefix})
}

func requireUnused(r storage.Reader, consequence string) error {
	for _, prefix := range []string{blobKeys, garbageKeys} {
		if b, err := first(r, prefix, owned); err != nil {
			return err
		} else if b != nil {
			return fault.New(fault.Conflict, "The bucket holds files, so %s.", consequence)
		}
	}
	return nil
}

// Delete removes the settings, or returns fault.Conflict while the bucket holds files.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor) (index uint64, err error) {
	err = storage.Find(ctx, s.o.Store, storage.Read{}, func(r storage.Snapshot) error { _, err := Get(r); return err })
	if err == nil { // so the leader knows the command
		_, index, err = s.o.Commands.remove.Do(ctx, s.o.Store, id.New(id.Command), by.ForPlatform())
	}
	return index, err
}

func (c *Commands) evalRemove(tx storage.Tx, by tenancy.By) (none struct{}, err error) {
	if err := requireUnused(tx, "it can't be removed"); err != nil {
		return none, err
	}
	tx.DeleteRange(storage.Prefix(garbageKeys))
	return none, c.table.Delete(tx, by, settingsID)
}
