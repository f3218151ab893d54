package bucket

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/replica"
)

const (
	// holdTime is how long a hold outlasts a node that dies during its backup.
	holdTime = 3 * time.Minute
	// blobsPerPatch limits a patch, and so the extra space that a restore needs, to 1 GiB.
	blobsPerPatch = 64
)

// A hold keeps the objects of files that are deleted during a backup. If it lapses, the backup may
// fail, but can't be incomplete.
type hold struct {
	ID    string    `json:"id"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

type holdArgs struct {
	ID      string `json:"id"`
	Release bool   `json:"release,omitempty"`
}

// evalHold acquires, renews or releases a hold, and deletes those that have lapsed.
func evalHold(tx storage.Tx, a holdArgs) (none struct{}, err error) {
	own, ended := hold{ID: a.ID, Since: tx.Now(), Until: tx.Now().Add(holdTime)}, []string{a.ID}
	err = scan(tx, holdKeys, func(h *hold) bool {
		if h.ID == a.ID {
			own.Since = h.Since
		} else if h.Until.Before(tx.Now()) {
			ended = append(ended, h.ID)
		}
		return true
	})
	for _, holdID := range ended {
		tx.Delete(holdKeys + holdID)
	}
	if err != nil || a.Release {
		return none, err
	}
	return none, jsonkv.Set(tx, holdKeys+a.ID, own)
}

func oldestHold(r storage.Reader) (oldest *hold, err error) {
	err = scan(r, holdKeys, func(h *hold) bool {
		if h.Until.After(time.Now()) && (oldest == nil || h.Since.Before(oldest.Since)) {
			oldest = h
		}
		return true
	})
	return oldest, err
}

// hold acquires a hold if there is a bucket, and renews it until ctx ends. wait returns after its release.
func (s *Service) hold(ctx context.Context) (wait func(), err error) {
	var on bool
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) { on, err = Enabled(r); return err })
	holdID := id.New("")
	if err == nil && on {
		_, _, err = s.o.Commands.hold.Do(ctx, s.o.Store, "", holdArgs{ID: holdID})
	}
	if err != nil || !on {
		return func() {}, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for retry.Wait(ctx, nil, holdTime/6) {
			_, _, _ = s.o.Commands.hold.Do(ctx, s.o.Store, "", holdArgs{ID: holdID})
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // or else it lapses
		defer cancel()
		_, _, _ = s.o.Commands.hold.Do(ctx, s.o.Store, "", holdArgs{ID: holdID, Release: true})
	}()
	return func() { <-done }, nil
}

// PieceKey returns the key under which the store itself keeps a piece of a file.
type PieceKey func(tenantID, fileID string, n int) string

// Backup returns the backup that open makes, with patches that embed all blobs and remove the bucket.
// It can be read until ctx ends.
func (s *Service) Backup(
	ctx context.Context, key PieceKey, open func(replica.Patcher) (*replica.Backup, error),
) (b *replica.Backup, err error) {
	ctx, cancel := context.WithCancel(ctx)
	wait, err := s.hold(ctx)
	release := func() { cancel(); wait() }
	if err == nil {
		b, err = open(func(r storage.Reader) ([]replica.Patch, error) { return s.patches(ctx, r, key) })
	}
	if err != nil {
		release()
		return nil, err
	}
	b.ReadCloser = heldStream{b.ReadCloser, release}
	return b, nil
}

type heldStream struct {
	io.ReadCloser
	release func()
}

// Close implements io.Closer.
func (h heldStream) Close() error {
	h.release()
	return h.ReadCloser.Close()
}

func (s *Service) patches(ctx context.Context, r storage.Reader, key PieceKey) ([]replica.Patch, error) {
	if on, err := Enabled(r); !on {
		return nil, err
	}
	var blobs []*Blob
	err := scan(r, blobKeys, func(b *Blob) bool {
		if b.Complete {
			blobs = append(blobs, b)
		}
		return true
	})
	if err == nil && len(blobs) > 0 { // an outage is reported before the stream begins
		_, err = s.readForBackup(ctx, pieceOf{blobs[0], 0})
	}
	patches := []replica.Patch{s.patch(ctx, nil, key)}
	patches[0].Drop = allKeys
	for some := range slices.Chunk(blobs, blobsPerPatch) {
		patches = append(patches, s.patch(ctx, some, key))
	}
	return patches, err
}

func (s *Service) patch(ctx context.Context, blobs []*Blob, key PieceKey) replica.Patch {
	keys := func(yield func(string, int) bool) {
		for _, p := range piecesOf(blobs) {
			if !yield(key(p.TenantID, p.FileID, p.n), min(int(p.Bytes)-p.n*PieceBytes, PieceBytes)) {
				return
			}
		}
	}
	values := func(emit func([]byte) error) error {
		return readAhead(blobs, func(p pieceOf) ([]byte, error) { return s.readForBackup(ctx, p) }, emit)
	}
	return replica.Patch{Keys: keys, Values: values}
}

// readForBackup is like Read, with an error for the operator.
func (s *Service) readForBackup(ctx context.Context, p pieceOf) ([]byte, error) {
	piece, err := s.read(ctx, p.Blob, p.n)
	if err != nil { // one broken connection must not undo hours of work
		piece, err = s.read(ctx, p.Blob, p.n)
	}
	if s.forTenant(ctx, p.Blob, err) == nil { // for the log, since a stream can't say why it breaks off
		return piece, nil
	}
	return nil, fault.New(fault.Unavailable, "The file %s of %s can't be read from the file bucket: %v", p.FileID, p.TenantID, err).
		With("service", serviceName)
}
