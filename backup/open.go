package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// Source is a backup, or a place that has some.
type Source struct {
	// Path is a file; a directory, which stands for its newest backup; or, with S3, the name of an object, or else a target's prefix,
	// which stands for the newest backup there.
	Path string
	// S3 is the server and the bucket, with the plain secret. Prefix has no meaning here.
	S3 *S3
}

// Backup is a backup that is being read.
type Backup struct {
	io.Reader
	// Name is its full name.
	Name string
	// Deleted are the tenants that the list beside the backup names as deleted in its cluster. ListErr says why the list can't be read.
	Deleted []tenancy.Deletion
	ListErr error
	// DeletedRuns are that list's requests to delete runs and users' data.
	DeletedRuns []tenancy.RunDeletion
	// DeletedElsewhere are the ids of tenants that only clusters which were restored from this one's backups have deleted.
	DeletedElsewhere []string
	// Disputed are the ids of further tenants that the cluster or a copy of it deleted during a
	// conflict. DisputedList is the name of the file beside the backup that lists them.
	Disputed     []string
	DisputedList string
	// Missing is what an incomplete backup at a target lacks, or nil. LastComplete is then the full
	// name of the cluster's newest complete backup there, or "".
	Missing      *Missing
	LastComplete string

	files place // the FileStore of an incremental backup
	file  io.Closer
	done  func()
}

// Close implements io.Closer.
func (b *Backup) Close() error {
	defer b.done()
	return b.file.Close()
}

// Open opens a backup for reading. The caller closes it. The error is replica.ErrBackup if it isn't one.
func Open(ctx context.Context, s Source) (*Backup, error) {
	ctx = Background(ctx)
	at, name, full, done, err := s.find(ctx)
	if err != nil {
		return nil, err
	}
	f, err := at.open(ctx, name)
	if err != nil {
		done()
		return nil, err
	}
	b := &Backup{Name: full, file: f, done: done}
	about, whole, err := replica.ReadAbout(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", full, err), b.Close())
	}
	b.Reader = whole
	var n note
	if about == nil || json.Unmarshal(about, &n) != nil {
		return b, nil
	}
	if strings.HasPrefix(n.FileStore, namePrefix) && !strings.ContainsAny(n.FileStore, `/\`) {
		b.files = at.folder(n.FileStore)
	}
	var names []string
	if names, b.ListErr = at.list(ctx); b.ListErr == nil {
		b.Deleted, b.DeletedElsewhere, b.ListErr = deletedBeside(ctx, at, names, n)
	}
	if b.ListErr == nil {
		b.DeletedRuns, b.ListErr = deletedRunsBeside(ctx, at, names, n.ClusterID)
	}
	if b.ListErr == nil && slices.Contains(names, disputedName(n.ClusterID)) {
		b.ListErr = b.readDisputed(ctx, at, n.ClusterID)
	}
	// The backup's own summary decides in the end. This only spares reading that far.
	if m := new(Missing); slices.Contains(names, name+missingSuffix) && readJSON(ctx, at, name+missingSuffix, m) == nil {
		b.Missing = m
		if complete := newestComplete(names, n.ClusterID); complete != "" {
			b.LastComplete = strings.TrimSuffix(full, name) + complete
		}
	}
	return b, nil
}

func newestComplete(names []string, clusterID string) string {
	slices.Sort(names)
	newest, _ := newestOf(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, incomplete := slices.BinarySearch(names, name+missingSuffix)
		return incomplete || !strings.HasPrefix(name, namePrefix+clusterID+"-")
	}), "")
	return newest
}

// OpenFile opens the copy of a blob to which an incremental backup refers, or returns fs.ErrNotExist.
func (b *Backup) OpenFile(ctx context.Context, blobID string) (io.ReadCloser, error) {
	if b.files == nil || !id.Valid(blobID) {
		return nil, os.ErrNotExist
	}
	return b.files.open(Background(ctx), namePrefix+blobID)
}

// find returns the place of a backup, its name there, and its full name. done closes the place.
func (s Source) find(ctx context.Context) (at place, name, full string, done func(), err error) {
	if s.S3 != nil {
		return s.findObject(ctx)
	}
	info, err := os.Stat(s.Path)
	if err != nil {
		return nil, "", "", nil, err
	}
	dir, name := filepath.Split(s.Path)
	if info.IsDir() {
		dir = s.Path
		names, err := directory(dir).list(ctx)
		if err == nil {
			name, err = newestOf(names, dir)
		}
		if err != nil {
			return nil, "", "", nil, err
		}
	}
	return directory(cmp.Or(dir, ".")), name, filepath.Join(dir, name), func() {}, nil
}

func (s Source) findObject(ctx context.Context) (at place, name, full string, done func(), err error) {
	v := new(*s.S3)
	if err := v.Complete("backup_target.s3"); err != nil {
		return nil, "", "", nil, err
	}
	if v.SecretKey == nil && v.Credentials == "" {
		return nil, "", "", nil, fault.Invalid("secret_access_key", "secret_access_key is required.")
	}
	b, err := openBucket(ctx, v, safehttp.Policy{})
	if err != nil {
		return nil, "", "", nil, err
	}
	b.prefix, name = path.Split(s.Path)
	if i := strings.Index(name, namePrefix+string(id.Cluster)); i > 0 { // a target's prefix need not end in a slash
		b.prefix, name = b.prefix+name[:i], name[i:]
	}
	err = b.check(ctx) // a wrong address must not be retried for minutes
	if err == nil && name != "" && !strings.HasSuffix(name, ".backup") {
		if _, unread := readNote(ctx, b, name); errors.Is(unread, os.ErrNotExist) {
			b.prefix, name = s.Path, ""
		}
	}
	where := "s3://" + v.Bucket + "/" + b.prefix
	if err == nil && name == "" {
		var names []string
		if names, err = b.list(ctx); err == nil {
			name, err = newestOf(names, where)
		}
	}
	if err != nil {
		b.close()
		return nil, "", "", nil, err
	}
	return b, name, where + name, b.close, nil
}

// newestOf returns the name of the backup that was begun last, of whichever cluster.
func newestOf(names []string, place string) (newest string, err error) {
	last := ""
	for _, name := range names {
		i := strings.LastIndexByte(name, '-')
		if i < 0 || !strings.HasPrefix(name, "agentos-") || !strings.HasSuffix(name, ".backup") {
			continue
		}
		if began := name[i+1:]; began > last {
			newest, last = name, began
		}
	}
	if newest == "" {
		err = errors.Join(os.ErrNotExist, fmt.Errorf("no backup found in %s", place))
	}
	return newest, err
}
