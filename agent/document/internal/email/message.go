package email

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/credential"
	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/webpage"
	"github.com/nexixai/agentos/internal/textfile"
)

// Limits for one message.
const (
	maxHeader  = 256 << 10
	maxNesting = 16 // of parts and attached messages
)

var (
	extensions = strings.Fields(".eml .mbox .mht .mhtml")
	// mailboxLine begins a message in a mailbox (RFC 4155).
	mailboxLine = regexp.MustCompile(`^From \S.* \w{3} +\d+ +\d\d:\d\d.*\n`)
	quotedFrom  = regexp.MustCompile(`\n>(>*From )`)
)

// Detect reports whether a file is a message or a mailbox. Mail servers store them without an extension.
func Detect(extension string, content []byte) bool {
	head := []byte(normalize(content[:min(len(content), maxHeader)]))
	message, err := parseMessage(head[len(mailboxLine.Find(head)):])
	if err != nil {
		return false
	}

	has := func(name string) bool { return message.Header.Get(name) != "" }
	if slices.Contains(extensions, extension) {
		return slices.ContainsFunc([]string{"From", "Subject", "Received", "Content-Type"}, has)
	}
	return has("From") && has("MIME-Version")
}

// normalize undoes what an editor may have done to a message: UTF-16, a byte order mark, empty lines
// at the start, and other line ends.
func normalize(content []byte) string {
	content = bytes.TrimLeft(textfile.Convert(content, ""), "\ufeff\r\n ")
	return strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n").Replace(string(content))
}

func parseMessage(content []byte) (*mail.Message, error) {
	limited := &io.LimitedReader{R: bytes.NewReader(content), N: maxHeader + 1}
	message, err := mail.ReadMessage(limited)
	if limited.N == 0 {
		return nil, fmt.Errorf("a message's header must be at most %d KiB", maxHeader>>10)
	}
	if err != nil {
		return nil, errors.New("the message's header is damaged") // the cause would quote the content
	}

	limited.N = passage.MaxText
	return message, nil
}

// messageReader writes messages (RFC 5322) with their MIME parts.
type messageReader struct {
	s       *passage.Splitter
	charset string // of a text that declares none
}

// Read writes a section for each message of a file.
func Read(s *passage.Splitter, content []byte, charset string) error {
	source := normalize(content)
	if credential.HasPrivateKey(source) {
		return credential.ErrFound
	}

	content = []byte(source)
	r := messageReader{s: s, charset: charset}
	if !mailboxLine.Match(content) {
		if err := r.message(content, 0); err != nil {
			return err
		}
		return s.RequireText("the message has no text")
	}

	for number := 1; len(content) > 0 && s.Spend(1, 0); number++ {
		var message []byte
		message, content = cutMessage(content)

		err := r.message(quotedFrom.ReplaceAll(message, []byte("\n$1")), 0)
		invalid, isEncoding := errors.AsType[*textfile.EncodingError](err)
		needsCharset := isEncoding && invalid.Charset == "" && !invalid.HasNUL
		if errors.Is(err, credential.ErrFound) || needsCharset {
			return err
		}
		if err != nil {
			s.Omit("damaged or encrypted messages are left out: %s", strconv.Itoa(number))
		}
	}
	return s.RequireText("the mailbox has only damaged, encrypted or empty messages")
}

// cutMessage returns the first message of a mailbox, and the rest of the mailbox.
func cutMessage(mailbox []byte) (message, rest []byte) {
	_, rest, _ = bytes.Cut(mailbox, []byte("\n"))
	end := 0
	for line := range bytes.Lines(rest) {
		if mailboxLine.Match(line) {
			break
		}
		end += len(line)
	}
	return rest[:end], rest[end:]
}

// message writes a message, and then the messages that are attached to it.
func (r messageReader) message(content []byte, depth int) error {
	message, err := parseMessage(content)
	if err != nil {
		return err
	}

	bodies, err := r.bodies(message.Header, message.Body, depth)
	if err != nil {
		return err
	}

	r.writeHeader(message.Header)
	for _, body := range bodies {
		switch body.mediaType {
		case plainMail:
			r.s.Write(inline.WithoutDataURLs(strings.TrimSpace(body.text)) + "\n\n")
		case htmlMail:
			if err := webpage.Read(r.s, body.text); err != nil {
				return err
			}
		}
	}

	for _, body := range bodies {
		if body.mediaType != attachedMail {
			continue
		}

		err := r.message([]byte(body.text), depth+1)
		if errors.Is(err, credential.ErrFound) {
			return err
		}
		if err != nil {
			r.s.Warn("an attached message is left out: %v", err)
		}
	}
	return nil
}

// writeHeader begins the section of a message.
func (r messageReader) writeHeader(header mail.Header) {
	r.s.Restart()
	r.s.Title = r.decodeHeader(header.Get("Subject"))

	for _, name := range []string{"Subject", "From", "To", "Cc", "Date"} {
		if value := r.decodeHeader(header.Get(name)); value != "" {
			r.s.Write(name + ": " + value + "\n")
		}
	}
	r.s.Write("\n")
}

// decodeHeader decodes the encoded words of a header (RFC 2047), and raw text in a legacy charset.
func (r messageReader) decodeHeader(value string) string {
	decoder := mime.WordDecoder{CharsetReader: func(charset string, input io.Reader) (io.Reader, error) {
		content, _ := io.ReadAll(input) // from memory
		text, err := r.decodeText(content, charset)
		return strings.NewReader(text), err
	}}

	text, rawErr := r.decodeText([]byte(value), "")
	text, wordErr := decoder.DecodeHeader(text)
	if cmp.Or(rawErr, wordErr) != nil {
		r.s.Warn("a header in an unknown encoding is left out")
	}
	return inline.OneLine(strings.ToValidUTF8(text, "\ufffd"))
}
