package file

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// An Office file is stored as it is. Models and rulesets get its text, which is read when it is needed.

const (
	officeTypes = "application/vnd.openxmlformats-officedocument."
	// OfficeText is the media type of an Office file's text.
	OfficeText = "text/markdown"
	// maxOfficeCache limits the texts that a node keeps for their next use, in bytes.
	maxOfficeCache = 8 << 20
)

// officeExtension returns the extension of an Office file with this media type, or "" for another type.
func officeExtension(mediaType string) string {
	switch mediaType {
	case officeTypes + "wordprocessingml.document":
		return ".docx"
	case officeTypes + "spreadsheetml.sheet":
		return ".xlsx"
	case officeTypes + "presentationml.presentation":
		return ".pptx"
	}
	return ""
}

// IsOffice reports whether a media type is that of a DOCX, XLSX or PPTX file.
func IsOffice(mediaType string) bool { return officeExtension(mediaType) != "" }

// Text returns a file as rulesets read it. Data has the content of a text in UTF-8, or the text of an
// Office file, which is then described as a text. Data is nil for any other file. The error is
// fault.InvalidRequest for an Office file that can't be read.
func (s *Service) Text(ctx context.Context, tenantID, fileID string) (model.File, error) {
	f, _, err := s.Get(ctx, storage.Read{}, tenantID, fileID)
	if err != nil {
		return model.File{}, err
	}

	described := f.forModel()
	switch {
	case IsText(f.MediaType):
		described.Data, err = s.load(ctx, f)
	case IsOffice(f.MediaType):
		s.touch(ctx, f)
		return s.readOffice(ctx, tenantID, described, f.SHA256, func() ([]byte, error) { return s.content(ctx, f) })
	}
	return described, err
}

// AsText implements model.OfficeReader.
func (s *Service) AsText(ctx context.Context, tenantID string, f model.File) (model.File, error) {
	if !IsOffice(f.MediaType) {
		return f, nil
	}

	sum := sha256.Sum256(f.Data)
	return s.readOffice(ctx, tenantID, f, hex.EncodeToString(sum[:]), func() ([]byte, error) { return f.Data, nil })
}

// readOffice returns the Office file f as a text. sum is the digest of the bytes that load returns.
func (s *Service) readOffice(
	ctx context.Context, tenantID string, f model.File, sum string, load func() ([]byte, error),
) (model.File, error) {
	key := officeKey{tenantID, f.MediaType, sum}
	text, known := s.officeCache.get(key)
	if !known {
		var err error
		if text, err = s.convertOffice(ctx, key, f.Name, load); err != nil {
			return model.File{}, err
		}
	}

	f.MediaType = OfficeText
	f.Bytes = int64(len(text))
	f.Data = []byte(text)
	return f, nil
}

// convertOffice converts a file when it is its tenant's turn, and keeps the text.
func (s *Service) convertOffice(ctx context.Context, key officeKey, name string, load func() ([]byte, error)) (string, error) {
	if s.readDocument == nil {
		return "", CheckReadable("file_id", name, key.mediaType)
	}

	// A member of an earlier release could take the run over, and would fail it or send the file itself.
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return feature.OfficeFiles.Require(r) })
	if fault.Is(err, fault.UnsupportedCapability) {
		return "", fault.Invalid("file_id", "%s can't be read yet. %s", name, fault.Of(err).Message)
	}
	if err != nil {
		return "", err
	}

	if !s.officeTurns.Acquire(key.tenantID, ctx.Done()) {
		return "", ctx.Err()
	}
	defer s.officeTurns.Release()
	if text, known := s.officeCache.get(key); known {
		return text, nil
	}

	content, err := load()
	if err != nil {
		return "", err
	}
	text, err := s.readDocument(ctx, "document"+officeExtension(key.mediaType), content)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", fault.Invalid("file_id", "%s can't be read: %v.", name, err)
	case len(text) > model.MaxFileText:
		return "", fault.Invalid("file_id", "The text of %s must be at most %d bytes, but has %d; attach a part of the file.",
			name, model.MaxFileText, len(text))
	}

	text = strings.ReplaceAll(text, "\x00", "") // a peer would take the text for a binary file
	s.officeCache.put(key, text)
	return text, nil
}

type officeKey struct{ tenantID, mediaType, sum string }

// officeCache has the latest texts, because a run needs a text for each ruleset and each model call.
type officeCache struct {
	mu    sync.Mutex
	texts map[officeKey]string
	bytes int64
}

func (c *officeCache) get(key officeKey) (text string, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	text, known = c.texts[key]
	return text, known
}

// put adds a text, and first empties a cache that is full.
func (c *officeCache) put(key officeKey, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	size := charged(int64(len(text)))
	if c.texts == nil || c.bytes+size > maxOfficeCache {
		c.texts = make(map[officeKey]string)
		c.bytes = 0
	}
	c.texts[key] = text
	c.bytes += size
}
