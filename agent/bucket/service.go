package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	table     tenancy.Table[Settings]
	put       storage.Call[putArgs, bool]
	remove    storage.Call[tenancy.By, struct{}]
	collected storage.Call[garbage, struct{}]
	purge     storage.Call[string, struct{}]
	key       storage.Call[Blob, *Blob]
	ownership storage.Call[ownershipArgs, bool]
	prune     storage.Call[pruneArgs, time.Time]
	abandon   storage.Call[tenancy.By, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Settings]{
		Prefix: settingsKeys, Noun: "file_bucket", Plural: "file buckets",
		ID:    func(*Settings) string { return settingsID },
		Dates: func(v *Settings) (created, updated *time.Time) { return &v.CreatedAt, &v.UpdatedAt },
	}}
	c.put = storage.Define(reg, "bucket.put", c.evalPut)
	c.remove = storage.Define(reg, "bucket.delete", c.evalRemove)
	c.collected = storage.Define(reg, "bucket.collected", evalCollected)
	c.purge = storage.Define(reg, "bucket.purge", evalPurge)
	c.key = storage.Define(reg, "bucket.key", evalKey)
	c.ownership = storage.Define(reg, "bucket.ownership", evalOwnership)
	c.prune = storage.Define(reg, "bucket.prune", evalPrune)
	c.abandon = storage.Define(reg, "bucket.abandon", c.evalAbandon)
	tenancy.Platform.Declare(reg, settingsKeys+"{id}", holdKeys+"{id}", heartbeatKey, ownershipKey)
	tenancy.Transient.Declare(reg, blobKeys+"{tenant}/{file}", garbageKeys+"{due}/{blob}")
	return c
}

// Objects is a client of a bucket. backup.Objects describes its methods.
type Objects interface {
	Put(ctx context.Context, name string, content []byte) error
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	Delete(ctx context.Context, name string) error
	Close()
}

// Options configure a Service. Store, Commands and ClusterID are required.
type Options struct {
	Store     storage.Store
	Commands  *Commands
	ClusterID string
	// Epoch, if set, returns a value that changes when a cluster is recovered from one member's data.
	Epoch func(storage.Reader) (string, error)
	// Seal encrypts objects and access keys; without it, this node can't use a bucket. CheckSeal, if
	// set, returns an error unless it has the cluster's key.
	Seal      backup.Sealer
	CheckSeal func(context.Context) error
	Outbound  safehttp.Policy
	// Objects, if set, replaces the server that the settings name.
	Objects Objects
	Logger  *zap.Logger
}

// Service reads and writes blobs, and deletes garbage while its node leads. It is safe for concurrent use.
type Service struct {
	o        Options
	task     *leader.Task
	client   atomic.Pointer[client]
	failures *zaplog.Limiter
	// hanging guards reads and writes. Writers with a fallback also pass slow, so that a server that is only
	// slow still serves the others. Backups and deletions can wait, and pass neither.
	hanging, slow breaker

	leadership leadership
	purging    sync.Map      // the ids of the tenants for which Purge waits
	collecting atomic.Bool   // garbage may be due before the next tick
	confirmed  atomic.Bool   // this process has served a put
	connecting chan struct{} // a lock for replacing the client
}

// New returns a Service, which must be closed. The store must not have been started.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Epoch == nil {
		o.Epoch = func(storage.Reader) (string, error) { return "", nil }
	}
	s := &Service{o: o, failures: zaplog.NewLimiter(time.Minute), hanging: breaker{tolerant: true}}
	s.connecting = make(chan struct{}, 1)
	s.task = leader.Start(leader.Options{
		Store: o.Store, Name: "file_bucket", Pass: s.pass, Watch: []string{settingsKeys, ownershipKey},
		End:        func() { s.leadership = leadership{}; s.purging.Clear() },
		MaxBackoff: maxBackoff, Logger: o.Logger,
	})
	return s
}

// Close stops watching the store, and closes idle connections.
func (s *Service) Close() {
	s.task.Close()
	if c := s.client.Swap(nil); c != nil {
		c.Close()
	}
}

// readForTenant returns the piece of b with the number n, or fault.NotFound if b has been released.
func (s *Service) readForTenant(ctx context.Context, b *Blob, n int) ([]byte, error) {
	var piece []byte
	err := s.hanging.do(ctx, b.ID, requestTime, func(ctx context.Context) (err error) {
		piece, err = s.read(ctx, b, n)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		if now, err := s.current(ctx, storage.Read{Consistency: storage.Linearizable}, b); err == nil && now == nil {
			return nil, fault.New(fault.NotFound, "The file has been deleted.")
		}
	}
	return piece, s.forTenant(ctx, b, err)
}

// Read returns the next few pieces of b from the number n on, which it reads concurrently. The error
// is fault.NotFound if b has been released.
func (s *Service) Read(ctx context.Context, b *Blob, n int) ([][]byte, error) {
	pieces := make([][]byte, max(min(atOnce, b.pieces()-n), 1))
	err := concurrently(len(pieces), func(i int) (err error) { pieces[i], err = s.readForTenant(ctx, b, n+i); return err })
	return pieces, err
}

// ReadAll is like Read for all pieces of b, in order.
func (s *Service) ReadAll(ctx context.Context, b *Blob, visit func(piece []byte)) error {
	read := func(p pieceOf) ([]byte, error) { return s.readForTenant(ctx, b, p.n) }
	return readAhead(piecesOf([]*Blob{b}), read, func(_ pieceOf, piece []byte) error { visit(piece); return nil })
}

func (s *Service) read(ctx context.Context, b *Blob, n int) (piece []byte, err error) {
	err = s.request(ctx, func(ctx context.Context, c *client) (err error) {
		piece, err = c.readPiece(ctx, b, n)
		return err
	})
	return piece, err
}

// current returns the record of b, or nil if it has been released.
func (s *Service) current(ctx context.Context, read storage.Read, b *Blob) (now *Blob, err error) {
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		if now, err = Find(r, b.TenantID, b.FileID); now != nil && now.ID != b.ID {
			now = nil
		}
		return err
	})
	return now, err
}

// serviceName is details.service of the errors that the bucket causes.
const serviceName = "file_bucket"

// Unavailable reports whether the bucket has caused an error of Read or Write.
func Unavailable(err error) bool {
	return err != nil && fault.Of(err).Details["service"] == serviceName
}

// forTenant logs a failed request, and returns an error that says nothing about the server.
func (s *Service) forTenant(ctx context.Context, b *Blob, err error) error {
	if err == nil {
		return nil
	} else if ctx.Err() != nil {
		return ctx.Err()
	}
	e := fault.New(fault.Unavailable, "File storage is unavailable; try again later.").After(time.Second)
	if isLost(err) {
		e = fault.New(fault.Unavailable,
			"The stored file is missing or damaged; upload it again, or contact the operator.")
	}
	if left, ok := s.failures.Allow(e.Message); ok {
		s.o.Logger.Warn("file bucket request failed", zap.String("tenant_id", b.TenantID),
			zap.String("file_id", b.FileID), zap.Int("left_out", left), zap.Error(err))
	}
	return e.With("service", serviceName)
}

// requestTime limits one request with its retries. The library alone would wait for a server that hangs.
const requestTime = 20 * time.Second

// request calls do with a client for the current settings.
func (s *Service) request(ctx context.Context, do func(context.Context, *client) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	c, err := s.currentClient(ctx)
	if err != nil {
		return err
	}
	return do(ctx, c)
}

// currentClient returns the one client for the current edition of the settings. Don't close it.
func (s *Service) currentClient(ctx context.Context) (*client, error) {
	var v *Settings
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		v, err = readSettings(r)
		return err
	})
	if err != nil || v == nil {
		return nil, cmp.Or(err, errNoBucket())
	}
	if c := s.client.Load(); c != nil && c.edition.Equal(v.UpdatedAt) {
		return c, nil
	}
	select {
	case s.connecting <- struct{}{}:
		defer func() { <-s.connecting }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c := s.client.Load()
	if c != nil && c.edition.Equal(v.UpdatedAt) {
		return c, nil
	}
	if c, err = s.connect(ctx, v); err != nil {
		return nil, err
	}
	if old := s.client.Swap(c); old != nil {
		old.Close()
	}
	return c, nil
}

// client seals each object for its name, so that none can stand in for another.
type client struct {
	Objects
	seal    backup.Sealer
	edition time.Time
}

var errDamaged = errors.New("the stored file data is damaged")

func errSealKey() error {
	return fault.New(fault.Unavailable, "The file bucket requires the cluster's seal key; start this node with --seal-key-file.")
}

func (s *Service) checkSeal(v *Settings) error {
	if s.o.Seal == nil {
		return errSealKey()
	}
	if _, err := s.o.Seal.Open(purpose, v.SealCheck); err != nil {
		return errSealKey()
	}
	return nil
}

func (s *Service) connect(ctx context.Context, v *Settings) (*client, error) {
	if err := s.checkSeal(v); err != nil {
		return nil, err
	}
	c := &client{Objects: s.o.Objects, seal: s.o.Seal, edition: v.UpdatedAt}
	s3, err := v.S3.Unseal(s.o.Seal, purpose)
	if err == nil && c.Objects == nil {
		s3.Prefix += v.Folder
		c.Objects, err = backup.OpenObjects(ctx, s3, s.o.Outbound)
	}
	return c, err
}

func (c *client) readPiece(ctx context.Context, b *Blob, n int) ([]byte, error) {
	sealed, err := c.Get(ctx, b.object(n), 2*PieceBytes)
	if err != nil {
		return nil, fmt.Errorf("failed to read object %s: %w", b.object(n), err)
	}
	return b.open(c.seal, n, sealed)
}

// write stores an object that belongs to no file, such as a heartbeat. A copy of the cluster that has only a
// former seal key must be able to read the object, or that copy would take the bucket for its own.
func (c *client) write(ctx context.Context, name string, piece []byte) error {
	sealed, err := credential.First(c.seal).Seal(objectPurpose(name), piece)
	if err != nil {
		return err
	}
	return c.Put(ctx, name, sealed)
}

func (c *client) read(ctx context.Context, name string) ([]byte, error) {
	sealed, err := c.Get(ctx, name, 2*PieceBytes)
	if err != nil {
		return nil, fmt.Errorf("failed to read object %s: %w", name, err)
	}
	piece, err := c.seal.Open(objectPurpose(name), sealed)
	if err != nil {
		return nil, fmt.Errorf("failed to read object %s: %w", name, errDamaged)
	}
	return piece, nil
}
