package document

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
)

// MaxFile is the size of the largest PDF, DOCX, XLSX or PPTX file, in bytes.
const MaxFile = 128 << 20

// Limits for one file.
const (
	maxText     = 16 << 20  // bytes of a text file
	maxOutput   = 64 << 20  // bytes of extracted text
	maxMarkup   = 128 << 20 // bytes of decompressed XML, or of pdftotext's output
	maxElements = 2_000_000
	maxDepth    = 512 // also the limit of package html
	timeout     = 2 * time.Minute
)

// ErrCredentials is the error for a known kind of credential file.
var ErrCredentials = errors.New("credential file")

// ErrNoPDFReader is the error for a PDF file on a machine without pdftotext.
var ErrNoPDFReader = errors.New("pdftotext must be installed to load PDF files; " +
	"it is in the package poppler-utils (Homebrew: poppler)")

var (
	credentialName = regexp.MustCompile(`(?i)\.(env|p12|pfx|jks|keystore|kdbx|ppk|tfvars|tfvars\.json|tfstate(\.backup)?)$|` +
		`(^|\.)env\.(local|dev|development|test|staging|prod|production)$|\.(key|secret|token)$|` +
		`(^|[._])(netrc|pgpass|htpasswd|npmrc|pypirc|kubeconfig)(\.conf|\.ya?ml)?$|^id_(rsa|dsa|ecdsa|ed25519)$|` +
		`(^|\.)(credentials|secrets?)(\.(json|ya?ml|toml|ini|csv|xlsx|properties))?$|[_-]credentials\.json$|accesskeys\.csv$|` +
		`^client_secret.*\.json$`)
	// privateKey needs key material, so that a manual can still show the format.
	privateKey     = regexp.MustCompile(`PRIVATE KEY(?: BLOCK)?-----(?:\s|\\[rn]|[\w-]+: .*\n)*[A-Za-z0-9+/]{60}`)
	credentialText = regexp.MustCompile(`(?:client-key-data:|aws_secret_access_key *=) *[A-Za-z0-9+/]{40}`)
	htmlStart      = regexp.MustCompile(`(?i)^\s*(<\?xml[^>]*>\s*)?<(!doctype html|html)`)
	htmlCharset    = regexp.MustCompile(`(?i)<(?:meta[^>]*charset|\?xml[^>]*encoding)\s*=\s*["']?([\w-]+)`)
)

// Passage is a part of a document.
type Passage struct {
	Title   string // the nearest heading, or else the document's title or the file's name
	Section string // the document's title and all headings above the text, joined by " > "
	Text    string
}

// Document is a converted file.
type Document struct {
	Passages []Passage
	// Warnings tell the file's owner what the passages lack.
	Warnings []string
	// Optional marks the formats that earlier releases skipped, such as XLSX. Such a file must not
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
	divisor := 1
	if o.Upload {
		divisor = 4
	}

	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the conversion must take at most %v", timeout))
	defer cancel()
	s := &splitter{name: path.Base(name), done: ctx.Done(), maxElements: maxElements / divisor, maxOutput: maxOutput / divisor}
	err := s.read(ctx, content, o)
	s.endSection()
	if err = cmp.Or(context.Cause(ctx), s.err, err); err != nil {
		return Document{}, err
	}

	s.warnOfOmissions()
	return Document{Passages: s.passages, Warnings: s.warnings, Optional: s.optional}, nil
}

func (s *splitter) textFile(extension string, content []byte, charset string) error {
	head := content[:min(len(content), 4096)]
	isHTML := extension == ".html" || extension == ".htm" || extension == ".xhtml" || htmlStart.Match(head)
	if m := htmlCharset.FindSubmatch(head); isHTML && m != nil && !bytes.HasPrefix(bytes.ToLower(m[1]), []byte("utf")) {
		charset = string(m[1])
	} else if charset != "" {
		s.checkCharset(content, charset)
	}
	content, err := file.DecodeText(content, charset)
	isGarbled := bytes.Contains(head, []byte{0}) && hasControls(content) // it was mistaken for UTF-16
	isUnreadable := err != nil || isGarbled
	if isUnreadable && isBinary(head) {
		return unsupported(extension, head)
	}
	if err != nil {
		return err
	}
	text := strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n", "\x1a", "", "\ufeff", "").Replace(string(content))
	switch {
	case strings.HasPrefix(text, `{\rtf`):
		return errors.New("RTF is not supported; save the file as DOCX")
	case extension == ".md", extension == ".markdown", extension == ".mdx":
		return s.markdown(text)
	case isHTML:
		if err := s.html(text); err != nil {
			return err
		}
		return s.requireText("the page has no visible text; scripts are not run")
	case privateKey.MatchString(text), hasCredentials(head):
		return ErrCredentials
	case extension == ".csv", extension == ".tsv", extension == ".tab":
		s.csv(text)
	case isTabSeparated(text): // Excel's "Unicode Text"
		s.csv("sep=\t\n" + text)
	default:
		s.write(withoutDataURLs(text))
	}
	return nil
}

// checkCharset warns if a charset, which may be meant for other files, changes a text that is readable without it.
func (s *splitter) checkCharset(content []byte, charset string) {
	usual, err := file.DecodeText(content, "")
	if err != nil {
		return
	}

	if named, err := file.DecodeText(content, charset); err == nil && !bytes.Equal(named, usual) {
		s.warn("the text is read as %s, but could also be Windows-1252; if so, save it as UTF-8", charset)
	}
}

// hasCredentials reports whether a text begins with an AWS profile or a kubeconfig.
func hasCredentials(text []byte) bool {
	head := text[:min(len(text), 4096)]
	return credentialText.Match(bytes.ReplaceAll(head, []byte("EXAMPLE"), []byte(" ")))
}

// requireText makes an empty conversion an error, so that it can't replace a stored document.
func (s *splitter) requireText(cause string) error {
	if s.endSection(); len(s.passages) == 0 {
		return errors.New(cause)
	}
	return nil
}

// spend counts elements and bytes of text against the limits, and reports whether to go on.
func (s *splitter) spend(elements, size int) bool {
	s.elements, s.size = s.elements+elements, s.size+size
	if s.err == nil && (s.elements > s.maxElements || s.size > s.maxOutput) {
		s.err = fmt.Errorf("the document must have at most %d elements and %d MiB of text", s.maxElements, s.maxOutput>>20)
	}
	select {
	case <-s.done:
		return false
	default:
		return s.err == nil
	}
}
