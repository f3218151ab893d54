package cli

import (
	"fmt"
	"io"
	"net/textproto"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
)

func decodeText(name string, raw []byte) ([]byte, error) {
	text, err := textfile.Decode(raw)
	if err != nil {
		return nil, UsageError("%s: %w", SourceName(name), err)
	}
	return text, nil
}

// maxText is more than a node accepts in any body, in bytes.
const maxText = 64 << 20

// ReadRequestFile reads a text file, or standard input for "-", and returns it in UTF-8. The text has to fit
// in a request: a device without an end must not fill the memory first.
func (a *App) ReadRequestFile(name string) ([]byte, error) {
	raw, err := a.ReadAtMost(name, maxText+1)
	if err != nil {
		return nil, err
	}
	if len(raw) > maxText {
		return nil, UsageError("%s exceeds the limit of %d MiB", SourceName(name), maxText>>20)
	}
	return decodeText(name, raw)
}

// Open opens a file, or standard input for "-".
func (a *App) Open(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(a.In), nil
	}
	return os.Open(name)
}

// ReadAtMost reads up to n bytes of a file as they are, or of standard input for "-".
func (a *App) ReadAtMost(name string, n int64) ([]byte, error) {
	in, err := a.Open(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	raw, err := io.ReadAll(io.LimitReader(in, n))
	if err != nil {
		return nil, fmt.Errorf("failed to read %s: %w", SourceName(name), err)
	}
	return raw, nil
}

// ReadText returns the value of a flag, or standard input for "-".
func (a *App) ReadText(value string) (string, error) {
	if value == "-" {
		text, err := a.ReadRequestFile("-")
		return string(text), err
	}
	if !utf8.ValidString(value) {
		return "", UsageError("the text is not UTF-8; set the terminal's encoding to UTF-8")
	}
	return value, nil
}

// ReadTextFlag returns the text that --text gives, which a command can't do without.
func (a *App) ReadTextFlag(cmd *cobra.Command, value string) (string, error) {
	if !cmd.Flags().Changed("text") {
		return "", UsageError("%s requires --text (use - for standard input)", cmd.CommandPath())
	}
	return a.ReadText(value)
}

// ReadObject reads a JSON or YAML object from file, the value of --file, into v. It may be wrapped in a member called noun, as
// --output json prints it. Unlike a node, which has to accept what newer clients send, ReadObject rejects a member that v doesn't
// have: in a file written by hand, that's a typo. otherNouns may wrap it too.
func (a *App) ReadObject(cmd *cobra.Command, file, noun string, v any, otherNouns ...string) error {
	if file == "" {
		return UsageError("%s requires --file (use - for standard input)", cmd.CommandPath())
	}
	raw, err := a.ReadRequestFile(file)
	if err != nil {
		return err
	}

	documents, _ := objectfile.Documents(raw) // Decode reports the error
	for _, other := range otherNouns {
		if len(documents) > 0 && slices.Contains(documents[0].Names(), other) {
			noun = other
		}
	}

	const onlyApply = "from_file and from_env are supported only by apply: agentos apply --file "
	if err := objectfile.Decode(raw, noun, v); err != nil {
		if applyReference.Match(raw) {
			return Fail(ExitUsage, fmt.Errorf("%s: %w", SourceName(file), err), onlyApply+ShellQuote(file))
		}
		return UsageError("%s: %w", SourceName(file), err)
	}
	if schemaReference.Match(raw) {
		a.Say("warning: %s", onlyApply+ShellQuote(file))
	}
	if len(documents) > 0 {
		warnings, err := documents[0].CheckTexts()
		if err != nil {
			return UsageError("%s: %w", SourceName(file), err)
		}
		for _, warning := range warnings {
			a.Say("warning: %s: %s", Escape(SourceName(file)), warning)
		}
	}
	return nil
}

// schemaReference matches an applyReference in place of a schema, which would accept every value.
var schemaReference = regexp.MustCompile(`put_schema"?\s*:[\s{"]*from_(file|env)"?\s*:`)

// applyReference matches the members with which a file for apply refers to a value.
var applyReference = regexp.MustCompile(`\bfrom_(file|env)"?\s*:`)

// SourceName names a file, or standard input for "-", in an error.
func SourceName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

// ReadHeaders reads the headers for a server from a file. It returns nil for "".
func ReadHeaders(name string) (map[string]string, error) {
	if name == "" {
		return nil, nil
	}
	raw, err := ReadSecret(name)
	if err != nil {
		return nil, err
	}
	headers := make(map[string]string)
	for line := range strings.Lines(raw) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		header, value, ok := strings.Cut(line, ":")
		if !ok || strings.TrimSpace(value) == "" {
			return nil, UsageError("each line of %s must have the form NAME: VALUE", name) // the line may be a secret
		}
		headers[textproto.CanonicalMIMEHeaderKey(strings.TrimSpace(header))] = strings.TrimSpace(value)
	}
	return headers, nil
}

// ReadSecret reads the secret that name refers to, or returns "" for "".
func ReadSecret(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	source, err := secret.Parse(name)
	if err != nil {
		return "", UsageError("%w", err)
	}
	raw, err := source.Read()
	if err != nil {
		return "", err
	}

	text, err := decodeText(source.String(), raw)
	return strings.TrimSpace(string(text)), err
}
