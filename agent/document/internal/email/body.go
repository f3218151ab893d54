package email

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
	"github.com/nexixai/agentos/internal/textfile"
)

// The media types of the parts that are read.
const (
	plainMail    = "text/plain"
	htmlMail     = "text/html"
	attachedMail = "message/rfc822"
)

var (
	errEncrypted = errors.New("the message is encrypted or wrapped in a signature; save its text without S/MIME or PGP")
	// ErrDamaged is the error for a message whose parts can't be decoded.
	ErrDamaged = errors.New("the message is damaged: a part is incomplete or wrongly encoded")

	// sevenBitCharset matches the unsupported charsets whose bytes would pass for ASCII.
	sevenBitCharset = regexp.MustCompile(`(?i)utf-7$|iso-?2022-?(kr|cn)|^hz-gb`)

	mimeParameter = regexp.MustCompile(`;\s*([\w-]+)\s*=\s*(?:"([^"]*)"|([^;\s]+))`)
)

// bodyPart is a decoded part of a message.
type bodyPart struct{ mediaType, text string }

// parseMIMEHeader also accepts the unquoted and repeated parameters that mail programs write.
func parseMIMEHeader(value string) (string, map[string]string) {
	value = value[:min(len(value), 4096)]
	if kind, parameters, err := mime.ParseMediaType(value); err == nil {
		return kind, parameters
	}

	parameters := make(map[string]string)
	for _, match := range mimeParameter.FindAllStringSubmatch(value, -1) {
		parameters[strings.ToLower(match[1])] = match[2] + match[3]
	}

	kind, _, _ := strings.Cut(value, ";")
	return strings.ToLower(strings.TrimSpace(kind)), parameters
}

// bodies returns the readable content of a part, and warns of its attachments.
func (r messageReader) bodies(header mail.Header, content io.Reader, depth int) ([]bodyPart, error) {
	mediaType, parameters := parseMIMEHeader(cmp.Or(header.Get("Content-Type"), plainMail))
	disposition, details := parseMIMEHeader(header.Get("Content-Disposition"))
	name := cmp.Or(details["filename"], parameters["name"])
	isText := mediaType == plainMail || mediaType == htmlMail
	isEncrypted := mediaType == "multipart/encrypted" || strings.HasSuffix(mediaType, "pkcs7-mime")

	switch {
	case depth > maxNesting:
		return nil, fmt.Errorf("the parts of a message must be nested at most %d deep", maxNesting)
	case isEncrypted && depth == 0:
		return nil, errEncrypted
	case strings.HasPrefix(mediaType, "multipart/"):
		return r.parts(mediaType, multipart.NewReader(content, parameters["boundary"]), depth)
	case strings.HasSuffix(mediaType, "-signature"):
		return nil, nil
	case mediaType == attachedMail:
	case !isText, disposition == "attachment", name != "":
		r.s.Omit("attachments are left out: %s; save them as files to load them", r.decodeHeader(cmp.Or(name, mediaType)))
		return nil, nil
	}

	decoded, err := decodeTransfer(content, header.Get("Content-Transfer-Encoding"))
	if err != nil {
		return nil, ErrDamaged
	}
	if mediaType == attachedMail {
		r.s.Spend(1, len(decoded)) // each level of nesting holds a copy
		return []bodyPart{{mediaType, string(decoded)}}, r.s.Err()
	}
	return r.textBody(mediaType, parameters, decoded)
}

func (r messageReader) textBody(mediaType string, parameters map[string]string, content []byte) ([]bodyPart, error) {
	charset := cmp.Or(parameters["charset"], textfile.UnlessUTF8(content, textfile.MarkupCharset(content)))
	text, err := r.decodeText(content, charset)
	switch trimmed := strings.TrimSpace(text); {
	case err != nil, trimmed == "":
		return nil, err
	case credential.HasPrivateKey(text), credential.HasProfile(content):
		return nil, credential.ErrFound
	case strings.HasPrefix(trimmed, "-----BEGIN PGP MESSAGE-----"):
		return nil, errEncrypted
	}

	text = strings.ReplaceAll(text, "\r\n", "\n")
	if strings.EqualFold(parameters["format"], "flowed") {
		text = unflow(text, strings.EqualFold(parameters["delsp"], "yes"))
	}
	return []bodyPart{{mediaType, text}}, nil
}

// parts reads a multipart body. Among alternatives it prefers HTML, because the plain text has lost
// superscripts, struck text and the columns of tables.
func (r messageReader) parts(mediaType string, reader *multipart.Reader, depth int) ([]bodyPart, error) {
	var all []bodyPart
	for r.s.Spend(8, 0) { // a part's header and buffers cost several elements
		part, err := reader.NextRawPart()
		if err == io.EOF { // a wrapped io.EOF means that the last boundary is missing
			break
		}
		if err != nil {
			return nil, ErrDamaged
		}
		if mediaType == "multipart/digest" && part.Header.Get("Content-Type") == "" {
			part.Header.Set("Content-Type", attachedMail)
		}

		bodies, err := r.bodies(mail.Header(part.Header), part, depth+1)
		if err != nil {
			return nil, err
		}

		if mediaType != "multipart/alternative" {
			all = append(all, bodies...)
		} else if len(all) == 0 || slices.ContainsFunc(bodies, r.isVisibleHTML) {
			all = bodies
		}
	}
	return all, r.s.Err()
}

// isVisibleHTML reports whether a body is HTML with some text, by converting it on trial.
func (r messageReader) isVisibleHTML(body bodyPart) bool {
	trial := r.s.Trial()
	if body.mediaType != htmlMail || webpage.Read(trial, body.text) != nil {
		return false
	}

	return len(trial.Finish()) > 0
}

func decodeTransfer(content io.Reader, encoding string) ([]byte, error) {
	encoded, err := io.ReadAll(content)
	if err != nil {
		return nil, err
	}

	switch strings.ToLower(strings.TrimSpace(encoding)) {
	case "quoted-printable":
		encoded = bytes.ReplaceAll(encoded, []byte("\x1b"), []byte("=1B")) // raw in logs and in Japanese text

		// The decoder fails at a line that exceeds its buffer, and some programs don't wrap HTML.
		whole := bufio.NewReaderSize(bytes.NewReader(encoded), len(encoded)+1)
		return io.ReadAll(quotedprintable.NewReader(whole))
	case "base64":
		encoded = slices.DeleteFunc(encoded, func(b byte) bool { return b <= ' ' })
		return base64.RawStdEncoding.AppendDecode(nil, bytes.TrimRight(encoded, "="))
	}
	return encoded, nil
}

// decodeText converts a text to UTF-8. ASCII, which is MIME's default, and UTF-8 leave other bytes to
// the user's charset.
func (r messageReader) decodeText(content []byte, charset string) (string, error) {
	if sevenBitCharset.MatchString(charset) {
		return "", fmt.Errorf("the message's charset %.40q is not supported; save the message in UTF-8", charset)
	}

	name := textfile.Name(charset)
	if name == "" || name == "utf-8" || strings.HasSuffix(strings.ToLower(charset), "ascii") {
		charset = textfile.UnlessUTF8(content, r.charset)
	}

	text, err := textfile.DecodeAs(content, charset)
	return string(text), err
}

// unflow joins the lines that the sender's program has wrapped (RFC 3676), which can be within a number.
func unflow(text string, deleteSpace bool) string {
	var joined strings.Builder
	openDepth := -1 // of the quotation that the previous line continues
	for line := range strings.SplitSeq(text, "\n") {
		rest := strings.TrimLeft(line, ">")
		depth := len(line) - len(rest)
		rest = strings.TrimPrefix(rest, " ")
		if depth != openDepth {
			joined.WriteString("\n" + line[:len(line)-len(rest)])
		}

		openDepth = -1
		if strings.HasSuffix(rest, " ") && rest != "-- " {
			openDepth = depth
		}
		if openDepth >= 0 && deleteSpace {
			rest = rest[:len(rest)-1]
		}
		joined.WriteString(rest)
	}
	return joined.String()
}
