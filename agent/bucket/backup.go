package bucket

import (
	"cmp"
	"context"
	"io"
	"iter"
	"slices"
	"time"

	"go.uber.org/zap"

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
	read := func(p pieceOf) ([]byte, error) { return s.readForBackup(ctx, p) }
	if err == nil && len(blobs) > 0 {
		err = s.checkBeforeBackup(r, blobs[0], read)
	}
	// The stream goes on after a lost piece, so that one attempt finds them all, and fails before its
	// last piece. If it succeeded without those files, it would displace the backups that have them.
	var lost lostPieces
	patch := func(some []*Blob) replica.Patch {
		return replica.Patch{Keys: keysOf(some, key), Values: func(emit func([]byte) error) error {
			return lost.collect(piecesOf(some), read, func(p pieceOf, piece []byte) error {
				if len(lost) > 0 && p.Blob == blobs[len(blobs)-1] && p.n == p.pieces()-1 {
					return s.reportLost(lost)
				}
				return emit(piece)
			})
		}}
	}
	patches := []replica.Patch{patch(nil)}
	patches[0].Drop = allKeys
	for some := range slices.Chunk(blobs, blobsPerPatch) {
		patches = append(patches, patch(some))
	}
	return patches, err
}

func keysOf(blobs []*Blob, key PieceKey) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for _, p := range piecesOf(blobs) {
			if !yield(key(p.TenantID, p.FileID, p.n), p.size()) {
				return
			}
		}
	}
}

// checkBeforeBackup reports an outage, and files that are still lost since the last backup. Once a
// stream has begun, it can't tell a client why it breaks off.
func (s *Service) checkBeforeBackup(r storage.Reader, sample *Blob, read func(pieceOf) ([]byte, error)) error {
	if _, err := read(pieceOf{sample, 0}); err != nil && !isLost(err) {
		return err
	}
	var suspects []pieceOf
	for _, p := range *cmp.Or(s.lost.Load(), new(lostPieces)) {
		if b, err := Find(r, p.TenantID, p.FileID); err != nil {
			return err
		} else if b != nil && b.ID == p.ID && len(suspects) < maxNamed {
			suspects = append(suspects, p)
		}
	}
	lost, err := findLost(suspects, read)
	if len(lost) > 0 {
		return errLost(lost)
	}
	return err
}

// reportLost logs and remembers the files that a backup lacks, and returns its error.
func (s *Service) reportLost(lost lostPieces) error {
	s.lost.Store(&lost)
	for some := range slices.Chunk(lost, maxNamed) {
		s.o.Logger.Error("a backup failed because the file bucket has lost files",
			zap.Int("files", len(lost)), zap.String("remedy", describeLost(some)))
	}
	return errLost(lost)
}

func errLost(lost lostPieces) error {
	return fault.New(fault.Unavailable, "The file bucket has lost files; this node's log names them all. %s", describeLost(lost)).
		With("service", serviceName)
}

// readForBackup is like Read, with an error for the operator or for isLost.
func (s *Service) readForBackup(ctx context.Context, p pieceOf) ([]byte, error) {
	piece, err := s.read(ctx, p.Blob, p.n)
	if err != nil { // one broken connection must not undo hours of work
		piece, err = s.read(ctx, p.Blob, p.n)
	}
	if s.forTenant(ctx, p.Blob, err) == nil || isLost(err) { // for the log, since a stream can't say why it breaks off
		return piece, err
	}
	return nil, fault.New(fault.Unavailable, "The file %s of %s can't be read from the file bucket: %v", p.FileID, p.TenantID, err).
		With("service", serviceName)
}
