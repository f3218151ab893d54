package file

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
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
	if err := s.requireOffice(ctx, f.Name); err != nil {
		return model.File{}, err
	}

	sum := sha256.Sum256(f.Data)
	return s.readOffice(ctx, tenantID, f, hex.EncodeToString(sum[:]), func() ([]byte, error) { return f.Data, nil })
}

// requireOffice refuses an Office file for a model until the upgrade is final. A member of an earlier
// release could take the run over, and would fail it.
func (s *Service) requireOffice(ctx context.Context, name string) error {
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return feature.OfficeFiles.Require(r) })
	if fault.Is(err, fault.UnsupportedCapability) {
		return fault.Invalid("file_id", "%s can't be read yet. %s", name, fault.Of(err).Message)
	}
	return err
}

// readOffice returns the Office file f as a text. sum is the digest of the bytes that load returns.
func (s *Service) readOffice(
	ctx context.Context, tenantID string, f model.File, sum string, load func() ([]byte, error),
) (model.File, error) {
	if s.readDocument == nil {
		return model.File{}, CheckReadable("file_id", f.Name, f.MediaType)
	}

	key := officeKey{tenantID, f.MediaType, sum}
	read, known := s.officeCache.get(key)
	if !known {
		var err error
		if read, err = s.convertOffice(ctx, key, load); err != nil {
			return model.File{}, err
		}
	}
	if read.refusal != nil {
		return model.File{}, fault.Invalid("file_id", "%s can't be read: %v.", f.Name, read.refusal)
	}

	f.MediaType = OfficeText
	f.Bytes = int64(len(read.text))
	f.Data = []byte(read.text)
	return f, nil
}

// convertOffice converts a file when it is its tenant's turn, and keeps the result.
func (s *Service) convertOffice(ctx context.Context, key officeKey, load func() ([]byte, error)) (conversion, error) {
	if !s.officeTurns.Acquire(key.tenantID, ctx.Done()) {
		return conversion{}, ctx.Err()
	}
	defer s.officeTurns.Release()
	if read, known := s.officeCache.get(key); known {
		return read, nil
	}

	content, err := load()
	if err != nil {
		return conversion{}, err
	}
	text, refusal := s.readDocument(ctx, "document"+officeExtension(key.mediaType), content)
	if ctx.Err() != nil {
		return conversion{}, ctx.Err()
	}

	read := conversion{strings.ReplaceAll(text, "\x00", ""), refusal} // with NUL, a peer would see a binary file
	if len(text) > model.MaxFileText {
		read = conversion{refusal: fmt.Errorf("its text must be at most %d bytes, but has %d", model.MaxFileText, len(text))}
	}
	s.officeCache.put(key, read)
	return read, nil
}

type officeKey struct{ tenantID, mediaType, sum string }

// conversion has the text of a file, or why it has none.
type conversion struct {
	text    string
	refusal error
}

// officeCache has the latest conversions, because a run needs a text for each ruleset and each model call.
type officeCache struct {
	mu    sync.Mutex
	known map[officeKey]conversion
	bytes int64
}

func (c *officeCache) get(key officeKey) (read conversion, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	read, known = c.known[key]
	return read, known
}

// put adds a conversion, and first empties a cache that is full.
func (c *officeCache) put(key officeKey, read conversion) {
	c.mu.Lock()
	defer c.mu.Unlock()

	size := charged(int64(len(read.text)))
	if c.known == nil || c.bytes+size > maxOfficeCache {
		c.known = make(map[officeKey]conversion)
		c.bytes = 0
	}
	c.known[key] = read
	c.bytes += size
}
