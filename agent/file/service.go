package file

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"path"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Options configure a Service. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Bucket is required if the store may have the settings of one.
	Bucket *bucket.Service
	// ReadDocument returns the text of an Office file. Without it, models take no such files.
	ReadDocument func(ctx context.Context, name string, content []byte) (string, error)
	Logger       *zap.Logger
}

// Service stores and reads files of all tenants. It is safe for concurrent use, and checks no scopes.
type Service struct {
	tenancy.View[stored, File] // lists the oldest file first
	store                      storage.Store
	c                          *Commands
	bucket                     *bucket.Service
	records                    tenancy.Records[stored]
	log                        *zap.Logger
	writing                    chan struct{} // has an entry for each piece on its way to the store

	readDocument func(ctx context.Context, name string, content []byte) (string, error)
	officeTurns  *turns.Queue // a conversion can't pause, so it doesn't share the node's queue
	officeCache  officeCache
}

// maxWriting is how many pieces this node sends to the store at a time. The store takes one after another anyway, and other commands wait for
// those before them.
const maxWriting = 1

// New returns a Service.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Service{store: o.Store, c: o.Commands, bucket: o.Bucket, log: o.Logger, writing: make(chan struct{}, maxWriting)}
	s.readDocument = o.ReadDocument
	s.officeTurns = turns.New(turns.Options{Slots: 1})
	s.records = tenancy.Records[stored]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}
	s.View = tenancy.NewView(&s.records, shown)
	return s
}

// shown returns what others see of a record.
func shown(f *stored) *File {
	return &f.File
}

// Upload is a file that is about to be stored.
type Upload struct {
	Name string
	// MediaType is what the uploader says about the bytes, or "", and Size how many there are, or -1 if that isn't known.
	MediaType string
	Size      int64
	Body      io.Reader
	// OfRun is set for a file that is deleted when the runs that keep it have ended.
	OfRun bool
	// Keep is set for a file of a run that is about to be created, and replaces Kept. If no run comes
	// to use the file, it goes as soon as an unfinished upload does.
	Keep time.Duration

	paid     bool         // see Result.Paid
	fallback bool         // the bytes go to the store if the bucket fails
	embedded bool         // the bytes go to the store even if there is a bucket
	blob     *bucket.Blob // where they went otherwise
	writer   *bucket.Writer
}

// Create reads an upload to its end and stores it as a file. It needs memory for a few pieces only. With an idempotency key that the caller has
// used for the same file, it returns that one (replayed). If it returns an error, nothing is left of the file; if the node ends meanwhile,
// nothing is left after a while.
func (s *Service) Create(ctx context.Context, by tenancy.Actor, u Upload) (f *File, replayed bool, index uint64, err error) {
	one := stored{File: File{ID: id.New(id.File), TenantID: by.Auth.TenantID}, Received: u.OfRun, KeepMS: u.Keep.Milliseconds()}
	one.Owner = by.Auth.Owner()
	if one.Name, err = cleanName(u.Name); err != nil {
		return nil, false, 0, err
	}
	if by.Idem != nil {
		if len(by.Idem.Key) > tenancy.MaxIdempotencyKey {
			return nil, false, 0, fault.Invalid("idempotency_key", "The idempotency key must be 1 to %d bytes.",
				tenancy.MaxIdempotencyKey)
		}
		// A member must not be given what its principal has uploaded in another role, which it doesn't own.
		one.Key = idempotencyKey(one.TenantID, path.Join(by.Auth.Principal.ID, one.Owner), by.Idem.Key)
	}
	known, err := s.isKnown(ctx, one.Key)
	if err != nil {
		return nil, false, 0, err
	}
	written, err := s.write(ctx, &one, &u, known)
	var done committed
	if err == nil {
		done, index, err = s.c.commit.Do(ctx, s.store, "", commitArgs{By: by.ForTenant(), File: one, Blob: idOf(u.blob)})
	}
	if err != nil {
		if written {
			s.giveUp(ctx, &one)
		}
		return nil, false, 0, err
	}
	return &done.File, done.Replayed, index, nil
}

// isKnown reports whether a file was uploaded under an idempotency key, which may be "".
func (s *Service) isKnown(ctx context.Context, key string) (known bool, err error) {
	if key == "" {
		return false, nil
	}
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		raw, err := r.Get(key)
		known = raw != nil
		return err
	})
	return known, err
}

// write stores the bytes of f, and completes f with what they are. written reports whether something may have been stored. If the file is known,
// the bytes are only read: a repetition must not need space of its own.
func (s *Service) write(ctx context.Context, f *stored, u *Upload, known bool) (written bool, err error) {
	// What a run has produced can't be sent again, and may have been paid for.
	body, seekable := u.Body.(io.Seeker)
	u.fallback = seekable && (f.Result || u.OfRun)
	written, err = s.writePieces(ctx, f, u, known)
	if u.writer != nil {
		err = cmp.Or(err, u.writer.Wait())
	}
	if u.fallback && u.blob != nil && (bucket.Unavailable(err) || fault.Is(err, fault.Timeout)) {
		f.Bytes, u.embedded, u.blob, u.writer = 0, true, nil, nil
		if _, err = body.Seek(0, io.SeekStart); err == nil {
			_, err = s.writePieces(ctx, f, u, known)
		}
	}
	return written, err
}

func (s *Service) writePieces(ctx context.Context, f *stored, u *Upload, known bool) (written bool, err error) {
	look := inspector{declared: u.MediaType, name: f.Name}
	hash := sha256.New()
	piece := make([]byte, pieceBytes)
	for n := 0; ; n++ {
		size, err := fill(piece, u.Body)
		last := errors.Is(err, io.EOF)
		if err != nil && !last {
			return written, err
		}
		if f.Bytes += int64(size); f.Bytes > MaxBytes {
			return written, fault.New(fault.PayloadTooLarge, "The file must be at most %d bytes.", MaxBytes).With("limit", MaxBytes)
		}
		if size > 0 {
			look.add(piece[:size])
			hash.Write(piece[:size])
		}
		if size > 0 && !known {
			written = true
			if err := s.send(ctx, u, writeArgs{f.TenantID, f.ID, n, piece[:size:size], max(u.Size, 0), u.paid}); err != nil {
				return written, err
			}
		}
		if last {
			break
		}
	}
	if f.Bytes == 0 {
		return written, fault.Invalid("body", "The file is empty.")
	}
	f.SHA256 = hex.EncodeToString(hash.Sum(nil))
	err = look.describe(&f.File)
	if f.Result { // nobody can declare its charset, so it is kept as bytes
		return written, nil
	}
	return written, err
}

// hasBucket reports whether this node knows of a bucket.
func (s *Service) hasBucket(ctx context.Context) (on bool, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) { on, err = bucket.Enabled(r); return err })
	return on, err
}

// idOf returns the id of a blob, or "" for nil.
func idOf(b *bucket.Blob) string {
	if b == nil {
		return ""
	}
	return b.ID
}

// send stores one piece. The first decides whether the upload goes to the bucket.
func (s *Service) send(ctx context.Context, u *Upload, piece writeArgs) error {
	if piece.Piece == 0 && !u.embedded {
		on, err := s.hasBucket(ctx)
		if on {
			key, _ := s.bucket.NewKey(ctx) // NewWriter tries again, and its error allows a fallback
			args := beginArgs{piece.TenantID, piece.FileID, piece.Announced, piece.Paid, id.New(""), key}
			u.blob, _, err = s.c.begin.Do(ctx, s.store, "", args)
		}
		if u.blob != nil {
			u.writer, err = s.bucket.NewWriter(ctx, u.blob, u.fallback)
		}
		if err != nil {
			return err
		}
	}
	if u.writer != nil {
		return u.writer.Write(ctx, piece.Piece, piece.Data)
	}
	return s.inTurn(ctx, func() error {
		_, _, err := s.c.write.Do(ctx, s.store, "", piece)
		return err
	})
}

// inTurn calls write as soon as fewer than maxWriting others are in progress.
func (s *Service) inTurn(ctx context.Context, write func() error) error {
	select {
	case s.writing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.writing }()
	return write()
}

// fill reads until piece is full, or returns the reader's error. Unlike io.ReadFull, it tells the end of a body from one that broke off.
func fill(piece []byte, from io.Reader) (n int, err error) {
	for n < len(piece) && err == nil {
		var more int
		more, err = from.Read(piece[n:])
		n += more
	}
	return n, err
}

// giveUpTime bounds the wait for the removal of a broken upload, which otherwise goes when its time is over.
const giveUpTime = 5 * time.Second

func (s *Service) giveUp(ctx context.Context, f *stored) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveUpTime)
	defer cancel()
	if _, _, err := s.c.drop.Do(ctx, s.store, "", dropArgs{f.TenantID, f.ID}); err != nil {
		s.log.Info("failed to delete incomplete upload",
			zap.String("tenant_id", f.TenantID), zap.String("file_id", f.ID), zap.Error(err))
	}
}

// Delete deletes a file, or returns fault.NotFound, or fault.Conflict while an unfinished run names it.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, fileID string) (index uint64, err error) {
	_, index, err = s.c.remove.Do(ctx, s.store, id.New(id.Command), removeArgs{By: by.ForTenant(), ID: fileID})
	return index, err
}
