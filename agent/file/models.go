package file

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

var _ model.Files = (*Service)(nil)

// Describe implements model.Files. It refuses a file that no model takes.
func (s *Service) Describe(ctx context.Context, tenantID, fileID string) (model.File, error) {
	f, _, err := s.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return model.File{}, err
	}
	described := model.File{ID: f.ID, Name: f.Name, MediaType: f.MediaType, Bytes: f.Bytes}
	return described, checkReadable("file_id", f.Name, f.MediaType)
}

// touchInterval is how long a file was not used before another use is recorded. Conversations read their files with every call of a model.
const touchInterval = 24 * time.Hour

// Load implements model.Files. It counts as a use of the file.
func (s *Service) Load(ctx context.Context, tenantID, fileID string) ([]byte, error) {
	f, _, err := s.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return nil, err
	}
	data := make([]byte, 0, f.Bytes)
	err = s.Content(ctx, f, func(piece []byte) error { data = append(data, piece...); return nil })
	if err != nil {
		return nil, err
	}
	if time.Until(f.ExpiresAt) < Kept-touchInterval {
		if _, _, err := s.c.touch.Do(ctx, s.store, "", dropArgs{tenantID, fileID}); err != nil {
			s.log.Info("recording a file's last use failed", zap.String("tenant_id", tenantID), zap.String("file_id", fileID), zap.Error(err))
		}
	}
	if IsText(f.MediaType) {
		return f.text(data)
	}
	return data, nil
}
