package document

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/csv"
	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/markdown"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
	"github.com/nexixai/agentos/internal/textfile"
)

var textExtensions = strings.Fields(".txt .log .csv .tsv .tab .md .markdown .mdx .html .htm .xhtml .xml .json .yaml .yml .eml")

// readText decodes a text, and passes it to the reader of its format.
func readText(s *passage.Splitter, extension string, content []byte, charset string) error {
	head := content[:min(len(content), 4096)]
	isHTML := webpage.Detect(extension, head)
	if isHTML || extension == ".xml" {
		charset = cmp.Or(textfile.MarkupCharset(head), charset)
	}

	charset = textfile.UnlessUTF8(content, charset)
	content, err := textfile.DecodeAs(content, charset)
	isGarbled := charset != "" && hasControls(content) // a legacy charset gives any bytes a meaning
	isUnreadable := err != nil || isGarbled
	isNamedAsText := err != nil && slices.Contains(textExtensions, extension)
	if isNamedAsText && isBinary(head) {
		return cmp.Or(describeBinary(extension, head), err)
	}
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
