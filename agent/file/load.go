package file

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

var (
	_ model.Files        = (*Service)(nil)
	_ model.OfficeReader = (*Service)(nil)
)

// Describe implements model.Files.
func (s *Service) Describe(ctx context.Context, tenantID, fileID string) (model.File, error) {
	return s.Readable(ctx, tenantID, fileID)
}

// Readable describes a file as a model gets it, and refuses a file that no model takes.
func (s *Service) Readable(ctx context.Context, tenantID, fileID string) (model.File, error) {
	f, err := AnyType{s}.Describe(ctx, tenantID, fileID)
	if err != nil {
		return f, err
	}
	if !IsOffice(f.MediaType) {
		return f, CheckReadable("file_id", f.Name, f.MediaType)
	}
	if err := s.requireOffice(ctx, f.Name); err != nil {
		return f, err
	}

	f, err = s.Text(ctx, tenantID, fileID)
	f.Data = nil
	return f, err
}

// Load implements model.Files. It counts as a use of the file.
func (s *Service) Load(ctx context.Context, tenantID, fileID string) ([]byte, error) {
	f, _, err := s.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return nil, err
	}
	if !IsOffice(f.MediaType) {
		return s.load(ctx, f)
	}

	text, err := s.Text(ctx, tenantID, fileID)
	return text.Data, err
}

// AnyType is a service for those who pass files on. They also get the types that no model reads, and
// Office files as they are.
type AnyType struct{ *Service }

// Describe implements model.Files.
func (a AnyType) Describe(ctx context.Context, tenantID, fileID string) (model.File, error) {
	f, _, err := a.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return model.File{}, err
	}
	return f.forModel(), nil
}

// Load implements model.Files. It counts as a use of the file.
func (a AnyType) Load(ctx context.Context, tenantID, fileID string) ([]byte, error) {
	f, _, err := a.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return nil, err
	}
	return a.load(ctx, f)
}

func (f *File) forModel() model.File {
	return model.File{ID: f.ID, Name: f.Name, MediaType: f.MediaType, Bytes: f.Bytes}
}

// load returns the bytes of a file, those of a text in UTF-8. It counts as a use of the file.
func (s *Service) load(ctx context.Context, f *File) ([]byte, error) {
	data, err := s.content(ctx, f)
	if err != nil {
		return nil, err
	}

	s.touch(ctx, f)
	if IsText(f.MediaType) {
		return f.text(data), nil
	}
	return data, nil
}

func (s *Service) content(ctx context.Context, f *File) ([]byte, error) {
	data := make([]byte, 0, f.Bytes)
	err := s.Content(ctx, f, func(piece []byte) error {
		data = append(data, piece...)
		return nil
	})
	return data, err
}

// touchInterval is how long a file was not used before another use is recorded. Conversations read
// their files with every call of a model.
const touchInterval = 24 * time.Hour

// touch records a use of a file.
func (s *Service) touch(ctx context.Context, f *File) {
	if time.Until(f.ExpiresAt) >= Kept-touchInterval {
		return
	}

	if _, _, err := s.c.touch.Do(ctx, s.store, "", dropArgs{f.TenantID, f.ID}); err != nil {
		s.log.Info("failed to update file's last-used time",
			zap.String("tenant_id", f.TenantID), zap.String("file_id", f.ID), zap.Error(err))
	}
}
