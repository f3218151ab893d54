package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/objectfile"
)

// inputFlags are the flags that give a run its input.
type inputFlags struct {
	text, messages string
	files          []string
	charset        string
}

func (f *inputFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.text, "text", "", "input; - reads standard input")
	cmd.Flags().StringArrayVar(&f.files, "file", nil,
		"image, PDF, DOCX, XLSX, PPTX or text to send with the input, or a type that an outside agent takes; "+
			"only text is redacted; may be repeated")
	charsetFlag(cmd, &f.charset)
	cmd.Flags().StringVar(&f.messages, "messages", "", "JSON or YAML file with the messages that precede the input, or with the whole input; - reads standard input")
}

// check returns an error if the flags give no input, or more than standard input can hold.
func (f *inputFlags) check(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("text") && f.messages == "" && len(f.files) == 0 {
		return cli.UsageError("%s requires --text (use - for standard input), --file or --messages", cmd.CommandPath())
	}
	sources := append([]string{f.text, f.messages}, f.files...)
	if len(slices.DeleteFunc(sources, func(s string) bool { return s != "-" })) > 1 {
		return cli.UsageError("%s: only one flag can read from standard input", cmd.CommandPath())
	}
	return nil
}

// input is what the flags give: messages, and a last one of files and a text.
type input struct {
	messages []client.InputMessage
	files    []upload
	text     string
	created  []string // the ids of the files that send has added to the node
}

func readInput(a *cli.App, f *inputFlags) (in input, err error) {
	if in.text, err = a.ReadText(f.text); err != nil {
		return in, err
	}
	if f.messages != "" {
		if in.messages, err = readMessages(a, f.messages); err != nil {
			return in, err
		}
	}
	for _, path := range f.files {
		name := ""
		if path == "-" {
			name = "input"
		}
		one, err := readUpload(a, path, name)
		if err != nil {
			return in, err
		}
		one.charset = f.charset
		in.files = append(in.files, one)
	}
	return in, nil
}

// send uploads the files, and returns the input as the API takes it.
func (in *input) send(ctx context.Context, c *cli.Conn) (client.Text, error) {
	if in.messages == nil && in.files == nil {
		return client.Text{Text: in.text}, nil
	}
	parts, err := in.attach(ctx, c)
	if err != nil {
		return client.Text{}, err
	}
	if in.text != "" {
		parts = append(parts, client.InputPart{Type: "text", Text: in.text})
	}
	messages := in.messages
	if len(parts) > 0 {
		messages = append(messages, client.InputMessage{Role: "user", Content: parts})
	}
	return client.Text{Type: "messages", Messages: messages}, nil
}

// writtenMessages is an input as people write it: the API's, or one with plain texts as contents, as other APIs have them.
type writtenMessages struct {
	Type     string `json:"type"`
	Messages []struct {
		Role    string  `json:"role"`
		Content content `json:"content"`
	} `json:"messages"`
}

// content is the content of a message: a list of parts, or a text.
type content []client.InputPart

// UnmarshalJSON implements json.Unmarshaler. A number is a text whose author has left out the quotes, as YAML allows.
func (c *content) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '[', 'n':
		return json.Unmarshal(b, (*[]client.InputPart)(c))
	case '{':
		*c = make(content, 1)
		return json.Unmarshal(b, &(*c)[0])
	}
	text := string(b)
	if b[0] == '"' {
		if err := json.Unmarshal(b, &text); err != nil {
			return err
		}
	}
	*c = content{{Type: "text", Text: text}}
	return nil
}

// afterMarker matches what may stand before a YAML list: comments, and the mark that begins a document.
var afterMarker = regexp.MustCompile(`\A(?:\s*(?:#[^\n]*|---)[ \t\r]*\n)+`)

// readMessages reads a list of messages, or an object that has one, alone or as the input of a request.
func readMessages(a *cli.App, file string) ([]client.InputMessage, error) {
	raw, err := a.ReadRequestFile(file)
	if err != nil {
		return nil, err
	}
	switch text := bytes.TrimSpace(afterMarker.ReplaceAll(raw, nil)); {
	case bytes.HasPrefix(text, []byte("[")):
		raw = slices.Concat([]byte(`{"messages":`), text, []byte("}"))
	case bytes.HasPrefix(text, []byte("- ")):
		raw = slices.Concat([]byte("messages:\n"), text)
	}
	var written writtenMessages
	if err := objectfile.Decode(raw, "input", &written); err != nil {
		return nil, cli.UsageError("%s: %w", cli.SourceName(file), err)
	}
	if len(written.Messages) == 0 {
		return nil, cli.UsageError("%s must contain a list of messages, such as [{\"role\": \"user\", \"content\": \"Hello\"}]",
			cli.SourceName(file))
	}
	messages := make([]client.InputMessage, len(written.Messages))
	for i, m := range written.Messages {
		messages[i] = client.InputMessage{Role: m.Role, Content: m.Content}
	}
	return messages, nil
}
