package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// Files provides the files that go with forwarded runs.
type Files interface {
	OutgoingFiles(ctx context.Context, fwd *outbound.Forward, sent *run.Input) ([]outbound.OutgoingFile, error)
	ReadPiece(ctx context.Context, tenantID string, f *outbound.OutgoingFile, offset int64) ([]byte, error)
}

var _ Files = (*outbound.Service)(nil)

// filesMissing is the reason with which an executor asks for the bytes of a run's files.
const filesMissing = "files_missing"

// pieceTime limits the call that sends one piece of a file. It doubles after a failure.
const pieceTime = 30 * time.Second

// maxFailedPieces is how many pieces in a row may fail before the run goes to its next target.
const maxFailedPieces = 3

// errFilesMissing says that a run would be accepted with its files, and how many bytes of each are there.
func errFilesMissing(received []int64) error {
	return fault.New(fault.Conflict, "Cannot accept the forwarded run: the origin must upload the run's files first.").
		With("reason", filesMissing).With("received", received)
}

// ReceivePiece stores the piece at offset of a file that the caller's run has announced, and returns
// how many bytes of the file are there.
func (e *Executor) ReceivePiece(ctx context.Context, by *Caller, runID, fileID string, offset int64, piece []byte) (received int64, index uint64, err error) {
	return e.o.Inbound.ReceivePiece(ctx, by.origin(), by.Auth.TenantID, runID, fileID, offset, piece)
}

// loadFiles reads the descriptions of the run's files.
func (r *relay) loadFiles(sent *run.Input) (err error) {
	if r.f.o.Files != nil {
		r.upload.files, err = r.f.o.Files.OutgoingFiles(r.ctx, r.run, sent)
	}
	return err
}

// awaitBucket pauses because this cluster's file bucket is unavailable. That time doesn't count as the peer's silence.
func (r *relay) awaitBucket() error {
	err := r.idle(nil, longPause)
	r.liveness.reset()
	return cmp.Or(err, r.load())
}

// errInterrupted says that the run needs the relay's attention before its upload goes on.
var errInterrupted = errors.New("forward: the upload to the peer was interrupted")

// sendFiles sends what a peer lacks of the run's files. Unless that keeps failing, the run is
// forwarded again afterwards, and the answer says how to go on.
func (r *relay) sendFiles(peer *registry.Peer, received []int64) error {
	switch err := r.sendPieces(peer, received); {
	case r.ctx.Err() != nil, errors.Is(err, errDone):
		return errDone
	case errors.Is(err, errInterrupted):
		if err = r.load(); err == nil && r.run.Canceled { // the peer can free its quota at once
			_, _ = r.f.call(r.ctx, r.run, peer, http.MethodPost, runPath+r.run.RunID+":cancel", nil)
		}
		return err
	case bucket.Unavailable(err):
		return r.awaitBucket()
	case err != nil && r.upload.failedPieces >= maxFailedPieces && r.delivery == notDelivered:
		return r.withdraw(peer.StackID, "The peer failed to store the run's files.")
	case err != nil:
		r.log().Info("failed to send a forwarded run's files to peer; will retry",
			zap.String("peer_stack_id", peer.StackID), zap.Error(err))
	case r.upload.completeFor != r.run.Attempt:
		r.upload.completeFor = r.run.Attempt
		return nil
	}
	r.tries++
	return r.idle(nil, r.again(longPause))
}

func (r *relay) sendPieces(peer *registry.Peer, received []int64) error {
	if len(received) != len(r.upload.files) {
		return fmt.Errorf("forward: the peer expects %d files, but the run has %d", len(received), len(r.upload.files))
	}
	for i := range r.upload.files {
		f := &r.upload.files[i]
		if received[i] == f.Bytes {
			continue
		}
		for offset := max(received[i]-received[i]%file.PieceBytes, 0); offset < f.Bytes; offset += file.PieceBytes {
			if err := r.sendPiece(peer, f, offset); err != nil {
				return err
			}
			r.liveness.reset()
		}
	}
	return nil
}

func (r *relay) sendPiece(peer *registry.Peer, f *outbound.OutgoingFile, offset int64) error {
	select {
	case <-r.wake:
		return errInterrupted
	default:
	}
	if !r.inTime() {
		return errInterrupted
	}
	if err := r.valid(); err != nil {
		return err
	}

	piece, err := r.f.o.Files.ReadPiece(r.ctx, r.run.TenantID, f, offset)
	if err != nil {
		return err
	}

	r.upload.turn = r.windows().files.Enqueue(r.run.TenantID, len(piece))
	if err := r.awaitTurn(); err != nil {
		return err
	}

	c := r.f.to(r.run, peer, http.MethodPut, fmt.Sprintf("%s%s/files/%s?offset=%d", runPath, r.run.RunID, f.ID, offset), piece)
	c.Header = http.Header{"Content-Type": {"application/octet-stream"}}
	_, err = r.f.exchangeWithin(r.ctx, c, r.upload.pieceTimeout())
	r.upload.endTurn(err)
	r.liveness.recordResult(peer.StackID, err)

	if err != nil {
		r.upload.failedPieces++
		return err
	}
	r.upload.failedPieces = 0
	return nil
}
