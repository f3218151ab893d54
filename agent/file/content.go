package file

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Content calls visit for each piece of a file's bytes, in order. It reads only a few ahead, and each
// belongs to the caller. The last is withheld unless the file has its hash.
func (s *Service) Content(ctx context.Context, f *File, visit func(piece []byte) error) error {
	var ahead ReadAhead
	return verified(f, func(n int) ([]byte, error) { return s.Piece(ctx, f.TenantID, f.ID, n, &ahead) }, visit)
}

// verified is Content for the pieces that read returns.
func verified(f *File, read func(n int) ([]byte, error), visit func(piece []byte) error) error {
	hash := sha256.New()
	for n, left := 0, f.Bytes; left > 0; n++ {
		piece, err := read(n)
		if err != nil {
			return err
		}
		hash.Write(piece)
		if left -= int64(len(piece)); left <= 0 && hex.EncodeToString(hash.Sum(nil)) != f.SHA256 {
			return fmt.Errorf("file: checksum mismatch for file %s of tenant %s", f.ID, f.TenantID)
		}
		if err := visit(piece); err != nil {
			return err
		}
	}
	return nil
}

// ReadAhead holds the pieces of one file that were read from the bucket before their turn. The zero
// value is empty.
type ReadAhead struct {
	next   int
	pieces [][]byte
}

func (a *ReadAhead) read(ctx context.Context, from *bucket.Service, b *bucket.Blob, n int) ([]byte, error) {
	if len(a.pieces) == 0 || a.next != n {
		pieces, err := from.Read(ctx, b, n)
		if err != nil {
			return nil, err
		}
		a.pieces = pieces
	}
	piece := a.pieces[0]
	a.next, a.pieces = n+1, slices.Delete(a.pieces, 0, 1)
	return piece, nil
}

// Piece returns the piece of a file with the number n, counted from 0, or fault.NotFound.
func (s *Service) Piece(ctx context.Context, tenantID, fileID string, n int, ahead *ReadAhead) (piece []byte, err error) {
	var blob *bucket.Blob
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		raw, err := r.Get(pieceKey(tenantID, fileID, n))
		if piece = append(piece, raw...); err == nil && len(piece) == 0 {
			blob, err = bucket.Find(r, tenantID, fileID)
		}
		return err
	})
	switch {
	case err != nil || len(piece) > 0:
		return piece, err
	case blob == nil || !blob.Complete: // it was deleted meanwhile
		return nil, s.c.table.NotFound()
	}
	return ahead.read(ctx, s.bucket, blob, n)
}

// ExportedContent names the lines of a tenant's export that ExportContent writes.
const ExportedContent = "file_content"

// ExportContent is the tenancy.Exporter of the pieces of all files, wherever they are stored.
func (s *Service) ExportContent(ctx context.Context, read storage.Read, tenantID string, emit func(any) error) error {
	type line struct {
		FileID string `json:"file_id"`
		Piece  int    `json:"piece"`
		Data   []byte `json:"data"`
	}
	for cursor := ""; ; {
		files, next, _, err := s.List(ctx, read, tenantID, cursor, 100)
		for _, f := range files {
			n := -1
			err := s.Content(ctx, &f, func(piece []byte) error { n++; return emit(line{f.ID, n, piece}) })
			if err != nil && !fault.Is(err, fault.NotFound) {
				return err
			}
		}
		if cursor = next; err != nil || next == "" {
			return err
		}
	}
}
