package document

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

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/textfile"
)

// Limits for one message.
const (
	maxMailHeader = 256 << 10
	maxMailDepth  = 16 // of parts and attached messages
)

var (
	mailExtensions = strings.Fields(".eml .mbox .mht .mhtml")
	// mailboxLine begins a message in a mailbox (RFC 4155).
	mailboxLine = regexp.MustCompile(`^From \S.* \w{3} +\d+ +\d\d:\d\d.*\n`)
	quotedFrom  = regexp.MustCompile(`\n>(>*From )`)
)

// isMail reports whether a file is a message or a mailbox. Mail servers store them without an extension.
func isMail(extension string, content []byte) bool {
	head := mailSource(content[:min(len(content), maxMailHeader)])
	message, err := parseMail(head[len(mailboxLine.Find(head)):])
	if err != nil {
		return false
	}

	has := func(name string) bool { return message.Header.Get(name) != "" }
	if slices.Contains(mailExtensions, extension) {
		return slices.ContainsFunc([]string{"From", "Subject", "Received", "Content-Type"}, has)
	}
	return has("From") && has("MIME-Version")
}

// mailSource undoes what an editor may have done to a message: UTF-16, a byte order mark, empty lines
// at the start, and other line ends.
func mailSource(content []byte) []byte {
	content = bytes.TrimLeft(textfile.Decode(content), "\ufeff\r\n ")
	return []byte(strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n").Replace(string(content)))
}

func parseMail(content []byte) (*mail.Message, error) {
	limited := &io.LimitedReader{R: bytes.NewReader(content), N: maxMailHeader + 1}
	message, err := mail.ReadMessage(limited)
	if limited.N == 0 {
		return nil, fmt.Errorf("a message's header must be at most %d KiB", maxMailHeader>>10)
	}
	if err != nil {
		return nil, errors.New("the message's header is damaged") // the cause would quote the content
	}

	limited.N = maxText
	return message, nil
}

// mailReader writes messages (RFC 5322) with their MIME parts.
type mailReader struct {
	s       *splitter
	charset string // of a text that declares none
}

// mailFile writes a section for each message of a file.
func (s *splitter) mailFile(content []byte, charset string) error {
	content = mailSource(content)
	if privateKey.Match(content) {
		return ErrCredentials
	}

	r := mailReader{s: s, charset: charset}
	if !mailboxLine.Match(content) {
		if err := r.message(content, 0); err != nil {
			return err
		}
		return s.requireText("the message has no text")
	}

	for number := 1; len(content) > 0 && s.spend(1, 0); number++ {
		var message []byte
		message, content = cutMessage(content)

		err := r.message(quotedFrom.ReplaceAll(message, []byte("\n$1")), 0)
		if errors.Is(err, ErrCredentials) || errors.Is(err, file.ErrCharset) {
			return err
		}
		if err != nil {
			s.omit("damaged or encrypted messages are left out: %s", strconv.Itoa(number))
		}
	}
	return s.requireText("the mailbox has only damaged, encrypted or empty messages")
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
func (r mailReader) message(content []byte, depth int) error {
	message, err := parseMail(content)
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
			r.s.write(withoutDataURLs(strings.TrimSpace(body.text)) + "\n\n")
		case htmlMail:
			if err := r.s.html(body.text); err != nil {
				return err
			}
		}
	}

	for _, body := range bodies {
		if body.mediaType != attachedMail {
			continue
		}

		err := r.message([]byte(body.text), depth+1)
		if errors.Is(err, ErrCredentials) {
			return err
		}
		if err != nil {
			r.s.warn("an attached message is left out: %v", err)
		}
	}
	return nil
}

// writeHeader begins the section of a message.
func (r mailReader) writeHeader(header mail.Header) {
	r.s.endSection()
	r.s.headings = nil
	r.s.title = r.decodeHeader(header.Get("Subject"))

	for _, name := range []string{"Subject", "From", "To", "Cc", "Date"} {
		if value := r.decodeHeader(header.Get(name)); value != "" {
			r.s.write(name + ": " + value + "\n")
		}
	}
	r.s.write("\n")
}

// decodeHeader decodes the encoded words of a header (RFC 2047), and raw text in a legacy charset.
func (r mailReader) decodeHeader(value string) string {
	decoder := mime.WordDecoder{CharsetReader: func(charset string, input io.Reader) (io.Reader, error) {
		content, _ := io.ReadAll(input) // from memory
		text, err := r.decodeText(content, charset)
		return strings.NewReader(text), err
	}}

	text, rawErr := r.decodeText([]byte(value), "")
	text, wordErr := decoder.DecodeHeader(text)
	if cmp.Or(rawErr, wordErr) != nil {
		r.s.warn("a header in an unknown encoding is left out")
	}
	return oneLine(strings.ToValidUTF8(text, "\ufffd"))
}
