package model

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/turns"
)

// File is a file that belongs to a message: an image, a PDF or a text. Before a provider gets a message, texts have become part of its
// Content, so that policy reads them, and images and PDFs have their Data.
//
// A file that comes with the request has its Data and its description from the start, and a digest
// of the Data as its ID.
type File struct {
	ID        string `json:"file_id"`
	Name      string `json:"name,omitempty"`
	MediaType string `json:"media_type,omitempty"`
	Bytes     int64  `json:"bytes,omitempty"`
	Data      []byte `json:"-"`
	// FromTool marks an image in a tool's result, whose description is complete. It is left out if a model can't take it.
	FromTool bool `json:"-"`
}

// Inline reports whether the file's content is in Data, so that it needn't be loaded.
func (f *File) Inline() bool { return f.Data != nil }

// SetData makes f an inline file with this content, which must not be nil.
func (f *File) SetData(content []byte) {
	sum := sha256.Sum256(content)
	f.ID, f.Bytes, f.Data = "sha256:"+hex.EncodeToString(sum[:]), int64(len(content)), content
}

// The kinds of input that not every model takes.
const (
	InputImage = "image"
	InputFile  = "file" // a PDF
)

// Input returns the kind of input that f is for a model, or "" if a model gets it as text.
func (f *File) Input() string {
	switch {
	case strings.HasPrefix(f.MediaType, "image/") && !strings.HasSuffix(f.MediaType, "+xml"):
		return InputImage
	case f.MediaType == "application/pdf":
		return InputFile
	}
	return ""
}

// Files reads the files that messages refer to.
type Files interface {
	// Describe returns what is known of a file, without its Data, or fault.NotFound.
	Describe(ctx context.Context, tenantID, fileID string) (File, error)
	// Load returns the bytes of a file. Those of a text are in UTF-8.
	Load(ctx context.Context, tenantID, fileID string) ([]byte, error)
}

// OfficeReader is implemented by Files that can read the Office files which come with a request.
type OfficeReader interface {
	// AsText returns an inline DOCX, XLSX or PPTX file as a text, and any other file as it is.
	AsText(ctx context.Context, tenantID string, f File) (File, error)
}

// Limits of the files that one call has. What belongs to earlier messages is left out beyond them; a new message must not exceed them.
const (
	MaxFiles = 20
	// MaxFileBytes limits the images and PDFs together: in base64 they are a third larger, and services take about 30 MB.
	MaxFileBytes = 20 << 20
	// MaxFileText limits the texts together.
	MaxFileText = 1 << 20
)

// loadedBytes is how many bytes of files the calls of a node may have in memory at the same time. While a request is encoded, it takes about ten
// times as much.
const loadedBytes = 32 << 20

// fileBudget is how much of a call's limits is left.
type fileBudget struct {
	files       int
	bytes, text int64
}

// take reports whether f fits into the limits, and counts it.
func (b *fileBudget) take(f *File) bool {
	left := &b.text
	if f.Input() != "" {
		left = &b.bytes
	}
	if b.files == 0 || f.Bytes > *left {
		return false
	}
	b.files--
	*left -= f.Bytes
	return true
}

// describeFiles returns req with descriptions of the files that its messages refer to, and with the texts among them in the messages. The
// latest messages come first; where the limits are reached, earlier ones only say that there was a file.
func (g *Gateway) describeFiles(ctx context.Context, caller Caller, req *ChatRequest) (*ChatRequest, error) {
	if !slices.ContainsFunc(req.Messages, hasFiles) {
		return req, nil
	}
	if g.o.Files == nil && req.UsesUploads() {
		return nil, fault.New(fault.UnsupportedCapability, "This node does not support uploaded files in model calls.").With("missing", []string{"files"}).With("candidates", []string{})
	}
	copied := *req
	copied.Messages = slices.Clone(req.Messages)
	left, latest := fileBudget{MaxFiles, MaxFileBytes, MaxFileText}, true
	for i := len(copied.Messages) - 1; i >= 0; i-- {
		m := &copied.Messages[i]
		if len(m.Files) > 0 && !hasToolImages(*m) {
			if err := g.describe(ctx, req.Memo, caller.Tenant.ID, m, &left, latest); err != nil {
				return nil, err
			}
		}
		latest = latest && m.Role != "user"
	}

	if req.Buyer != nil {
		copied.Buyer = req.Buyer.withFileTexts(req.Messages, copied.Messages)
	}
	return left.takeToolImages(&copied), nil
}

func hasFiles(m Message) bool { return len(m.Files) > 0 }

// UsesUploads reports whether the request refers to an uploaded file.
func (r *ChatRequest) UsesUploads() bool {
	uploaded := func(f File) bool { return !f.Inline() }
	return slices.ContainsFunc(r.Messages, func(m Message) bool { return slices.ContainsFunc(m.Files, uploaded) })
}

// describeFile returns the description of f.
func (g *Gateway) describeFile(ctx context.Context, tenantID string, f File) (File, error) {
	if !f.Inline() {
		return g.o.Files.Describe(ctx, tenantID, f.ID)
	}
	if office, reads := g.o.Files.(OfficeReader); reads {
		return office.AsText(ctx, tenantID, f)
	}
	return f, nil
}

// loadFile returns the content of f.
func (g *Gateway) loadFile(ctx context.Context, tenantID string, f File) ([]byte, error) {
	if f.Inline() {
		return f.Data, nil
	}
	return g.o.Files.Load(ctx, tenantID, f.ID)
}

// describe completes the files of one message. Of the latest message, all are needed.
func (g *Gateway) describe(
	ctx context.Context, cache *memo.Memo, tenantID string, m *Message, left *fileBudget, needed bool,
) error {
	var kept []File
	var texts []string
	contents := map[int]File{} // the files whose contents follow their headings in texts
	layout, stays, before := m.Layout(), make([]bool, len(m.Files)), len(m.Content)
	for i, f := range m.Files {
		known, err := g.describeFile(ctx, tenantID, f)
		switch {
		case fault.Is(err, fault.NotFound) && !needed:
			texts = append(texts, "[A file was here, which has been deleted.]")
			continue
		case fault.Is(err, fault.InvalidRequest) && !needed: // an outside agent has got it
			texts = append(texts, "[A file was here, of a type that models can't read.]")
			continue
		case err != nil:
			return err
		case m.Role == "tool" && known.Input() != "": // takeToolImages counts it, and may leave it out
			known.FromTool = true
			texts = append(texts, fmt.Sprintf("[The result has the file %q (%s).]", known.Name, known.MediaType))
		case left.take(&known):
		case needed:
			return fault.New(fault.PayloadTooLarge,
				"The message's attachments exceed the limits (at most %d files, %d bytes of images and PDFs, and %d bytes of text).",
				MaxFiles, MaxFileBytes, MaxFileText).With("field", "messages")
		default:
			texts = append(texts, fmt.Sprintf("[The file %q was here.]", known.Name))
			continue
		}
		if known.Input() != "" {
			kept, stays[i] = append(kept, known), true
			continue
		}
		contents[len(texts)] = known
		texts = append(texts, fmt.Sprintf("The file %q:\n\n", known.Name))
	}
	m.Files = kept
	if err := g.prependTexts(ctx, cache, tenantID, m, texts, contents); err != nil || layout == nil {
		return err
	}
	m.Parts = prefixedParts(layout, len(m.Content)-before, min(before, 1)*len(textSeparator), stays)
	return nil
}

// inputs returns the kinds of files that a call has.
func (r *ChatRequest) inputs() (kinds []string) {
	for i := range r.Messages {
		for j := range r.Messages[i].Files {
			if kind := r.Messages[i].Files[j].Input(); !r.Messages[i].Files[j].FromTool && !slices.Contains(kinds, kind) {
				kinds = append(kinds, kind)
			}
		}
	}
	return kinds
}

// FileRules is implemented by rules that say whether a call may have images and PDFs, in which they can't read.
type FileRules interface {
	// Files returns fault.PolicyBlocked, with the outcome, if a call must not have any.
	Files() (PolicyOutcome, error)
}

// RulesOf returns the rules that apply to the caller's calls.
func (g *Gateway) RulesOf(ctx context.Context, caller Caller) (Rules, error) {
	return g.o.Policy.Rules(ctx, caller.Tenant.ID, caller.policyID())
}

// govern applies the rules to a request, with the texts of its files.
func (g *Gateway) govern(ctx context.Context, caller Caller, rules Rules, asked *ChatRequest) (*ChatRequest, PolicyOutcome, error) {
	defer turns.FromContext(ctx).Reset() // counting takes turns of its own, and the model's answer needs none

	asked, err := g.describeFiles(ctx, caller, asked)
	if err != nil {
		return nil, PolicyOutcome{}, err
	}
	req, outcome, err := screen(&caller, rules, asked)
	if r, ok := rules.(FileRules); ok && err == nil && slices.ContainsFunc(req.Messages, hasFiles) {
		if blocked, err := r.Files(); err != nil && len(req.inputs()) > 0 {
			return req, blocked, err
		} else if err != nil {
			req = withToolImages(req, 0)
		}
	}
	return req, outcome, err
}

// loadFiles returns req with the bytes of its files. release has to be called when the backend has answered. If other calls have too much in
// memory, it returns fault.RateLimited: runs then try again.
func (g *Gateway) loadFiles(ctx context.Context, tenantID string, req *ChatRequest) (loaded *ChatRequest, release func(), err error) {
	size := int64(0)
	for i := range req.Messages {
		for j := range req.Messages[i].Files {
			size += req.Messages[i].Files[j].Bytes
		}
	}
	if size == 0 {
		return req, func() {}, nil
	}
	free := func() { g.loaded.Add(-size) }
	defer func() {
		if err != nil {
			free()
		}
	}()
	if g.loaded.Add(size) > loadedBytes {
		return nil, nil, fault.New(fault.RateLimited,
			"This node is processing too many model calls with images or files; retry shortly.").After(time.Second)
	}
	copied := *req
	copied.Messages = slices.Clone(req.Messages)
	for i := range copied.Messages {
		m := &copied.Messages[i]
		m.Files = slices.Clone(m.Files)
		for j := range m.Files {
			if m.Files[j].Data, err = g.loadFile(ctx, tenantID, m.Files[j]); err != nil {
				return nil, nil, err
			}
		}
	}
	return &copied, free, nil
}

const textSeparator = "\n\n"

// prependTexts puts texts before the content of m. contents has the files that follow some of them,
// by the index of the text. A file never changes, so a run loads it only once.
func (g *Gateway) prependTexts(
	ctx context.Context, cache *memo.Memo, tenantID string, m *Message, texts []string, contents map[int]File,
) error {
	type key struct{ content string }
	outline := "The texts and files before a message:"
	for i, text := range texts {
		outline += fmt.Sprintf(" %q %q", text, contents[i].ID)
		if f := contents[i]; f.Inline() { // it needs no loading
			cache = nil
		}
	}
	// The memo holds the place of the result, which stays empty if loading fails.
	joined := memo.Text(cache, key{m.Content}, outline, func() *string { return new(string) })
	if *joined == "" {
		for i, f := range contents {
			content, err := g.loadFile(ctx, tenantID, f)
			if err != nil {
				return err
			}
			texts[i] += strings.TrimRight(string(content), "\r\n")
		}
		if m.Content != "" {
			texts = append(texts, m.Content)
		}
		*joined = strings.Join(texts, textSeparator)
	}
	m.Content = *joined
	return nil
}
