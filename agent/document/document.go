package document

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/pdf"
	"github.com/nexixai/agentos/internal/textfile"
)

// MaxFile is the size of the largest PDF, DOCX, XLSX or PPTX file, in bytes.
const MaxFile = 128 << 20

// timeout limits the conversion of one file.
const timeout = 2 * time.Minute

// ErrCredentials is the error for a known kind of credential file.
var ErrCredentials = credential.ErrFound

// ErrNoPDFReader is the error for a PDF file on a machine without pdftotext.
var ErrNoPDFReader = pdf.ErrNoReader

// NeedsCharset reports whether an error is about a text that Options.Charset could make readable.
func NeedsCharset(err error) bool {
	_, isEncoding := errors.AsType[*textfile.EncodingError](err)
	return isEncoding
}

// Passage is a part of a document, with the fields Title, Section and Text.
type Passage = passage.Passage

// Document is a converted file.
type Document struct {
	Passages []Passage
	// Warnings tell the file's owner what the passages lack.
	Warnings []string
	// Optional marks the formats that an old load has skipped, such as XLSX. Such a file must not
	// make a load fail on its quota.
	Optional bool
}

// Options are the settings of a conversion.
type Options struct {
	// Charset is the encoding of a text that isn't Unicode and declares none.
	Charset string
	// Upload allows a quarter of the elements and text, for a node, whose memory all tenants share.
	Upload bool
	// CellFormats is cellformat.New. Without it, workbooks are refused.
	CellFormats CellFormats
}

// Split converts a file into passages. An error tells the file's owner why it can't be loaded.
func Split(ctx context.Context, name string, content []byte, o Options) (Document, error) {
	return convert(ctx, name, content, o, false)
}

// convert is Split. With whole, each section is one passage.
func convert(ctx context.Context, name string, content []byte, o Options, whole bool) (Document, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the conversion must take at most %v", timeout))
	defer cancel()

	s := passage.New(passage.Options{Name: path.Base(name), Upload: o.Upload, Whole: whole, Done: ctx.Done()})
	c := conversion{s: s}
	err := c.read(ctx, content, o)
	passages := s.Finish()
	if err = cmp.Or(context.Cause(ctx), s.Err(), err); err != nil {
		return Document{}, err
	}

	return Document{Passages: passages, Warnings: s.Warnings(), Optional: c.optional}, nil
}
