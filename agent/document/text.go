package document

import (
	"bytes"
	"errors"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/csv"
	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/markdown"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
	"github.com/nexixai/agentos/agent/file"
)

// readText decodes a text, and passes it to the reader of its format.
func readText(s *passage.Splitter, extension string, content []byte, charset string) error {
	head := content[:min(len(content), 4096)]
	isHTML := webpage.Detect(extension, head)
	declared := webpage.DeclaredCharset(head)
	if isHTML && declared != "" && !strings.HasPrefix(strings.ToLower(declared), "utf") {
		charset = declared
	} else if charset != "" {
		checkCharset(s, content, charset)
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
		return markdown.Read(s, text)
	case isHTML:
		if err := webpage.Read(s, text); err != nil {
			return err
		}
		return s.RequireText("the page has no visible text; scripts are not run")
	case credential.HasPrivateKey(text), credential.HasProfile(head):
		return ErrCredentials
	case extension == ".csv", extension == ".tsv", extension == ".tab":
		csv.Read(s, text)
	case csv.IsTabSeparated(text): // Excel's "Unicode Text"
		csv.Read(s, "sep=\t\n"+text)
	default:
		s.Write(inline.WithoutDataURLs(text))
	}
	return nil
}

// checkCharset warns if a charset, which may be meant for other files, changes a text that is readable without it.
func checkCharset(s *passage.Splitter, content []byte, charset string) {
	usual, err := file.DecodeText(content, "")
	if err != nil {
		return
	}

	if named, err := file.DecodeText(content, charset); err == nil && !bytes.Equal(named, usual) {
		s.Warn("the text is read as %s, but could also be Windows-1252; if so, save it as UTF-8", charset)
	}
}
