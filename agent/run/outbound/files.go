package outbound

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// OutgoingFile is a file of a forwarded run, as its executor gets it.
type OutgoingFile struct {
	file.Description
	ahead file.ReadAhead
	// redacted replaces the stored bytes if the route has changed them.
	redacted []byte
}

// OutgoingFiles returns the files of sent, the input with which a run leaves. The error is
// fault.NotFound if a file of an earlier turn has been deleted since the run was loaded.
func (s *Service) OutgoingFiles(ctx context.Context, fwd *Forward, sent *run.Input) ([]OutgoingFile, error) {
	var list []OutgoingFile
	for _, fileID := range sent.FileIDs() {
		f, _, err := s.files.Get(ctx, storage.Read{}, fwd.TenantID, fileID)
		if err != nil {
			return nil, err
		}

		text := model.File{Name: f.Name, MediaType: f.MediaType}
		isReplaced := file.IsOffice(f.MediaType) && fwd.Redaction != nil // only its text can be redacted
		if isReplaced || file.IsText(f.MediaType) {
			if text, err = s.files.Text(ctx, fwd.TenantID, fileID); err != nil {
				return nil, err
			}
		}

		redacted, err := fwd.RedactFile(text)
		if err != nil {
			return nil, err
		}
		out := OutgoingFile{Description: file.Description{
			ID: f.ID, Name: redacted.Name, MediaType: text.MediaType, Bytes: f.Bytes, SHA256: f.SHA256,
		}}
		if isReplaced || !bytes.Equal(redacted.Data, text.Data) || f.Charset != "" { // the receiver expects UTF-8
			sum := sha256.Sum256(redacted.Data)
			out.redacted, out.Bytes, out.SHA256 = redacted.Data, int64(len(redacted.Data)), hex.EncodeToString(sum[:])
		}
		list = append(list, out)
	}
	return list, nil
}

// ReadPiece returns the piece of an outgoing file that begins at offset, a multiple of file.PieceBytes.
func (s *Service) ReadPiece(ctx context.Context, tenantID string, f *OutgoingFile, offset int64) ([]byte, error) {
	if f.redacted != nil {
		return f.redacted[offset:min(offset+file.PieceBytes, f.Bytes)], nil
	}
	return s.files.Piece(ctx, tenantID, f.ID, int(offset/file.PieceBytes), &f.ahead)
}

// takesFiles reports whether the files of earlier turns may go along. While the run is held, any
// target may be the next one.
func takesFiles(f *run.Forwarding) bool {
	if f.Phase == run.Held {
		return slices.ContainsFunc(f.Targets, func(t run.Target) bool { return t.Files })
	}
	return f.Target().Files
}

// InputAfter returns what the executor gets as the run's input, after the messages in history.
func (f *Forward) InputAfter(r storage.Reader, history []model.Message) (run.Input, error) {
	own, history := &f.Request.Input, outboundHistory(f, history)
	if !takesFiles(&f.Forwarding) || !slices.ContainsFunc(history, func(m model.Message) bool { return len(m.Files) > 0 }) {
		return own.After(history), nil
	}
	files, err := service.LatestFiles(r, f.TenantID, slices.Concat(history, own.ForModel()))
	return own.After(history, files...), err
}
