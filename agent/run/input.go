package run

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// The types of an input.
const (
	TextInput     = "text"
	MessagesInput = "messages"
)

// Limits of an input that is a list of messages.
const (
	// MaxMessages limits the number of messages.
	MaxMessages = 1024
	// MaxMessageBytes limits the messages and the tools together, in bytes of JSON: the run's record has to fit one command.
	MaxMessageBytes = 512 << 10
)

// Input is the input of a run: a text, or messages of which the last is the user's or a tool's.
type Input struct {
	Type string `json:"type"` // text or messages
	// Text is the text or, of messages, that of the user's last one.
	Text     string         `json:"text"`
	Messages []InputMessage `json:"messages,omitempty"`
	// Tools are the client's. ToolChoice is auto, none, required, or the name of one of them.
	Tools      []ClientTool `json:"tools,omitempty"`
	ToolChoice string       `json:"tool_choice,omitempty"`
	Parameters *Parameters  `json:"parameters,omitempty"`
}

// InputMessage is one message of an input.
type InputMessage struct {
	Role    string `json:"role"` // system, user, assistant or tool
	Content []Part `json:"content"`
	// ToolCalls are the assistant's calls of the client's tools. ToolCallID names the one that a tool message answers.
	ToolCalls  []payload.ClientCall `json:"tool_calls,omitempty"`
	ToolCallID string               `json:"tool_call_id,omitempty"`
	// Verbatim is set on an earlier answer that returns to the organisation which has written it. It isn't redacted.
	Verbatim bool `json:"-"`
}

// The types of a part.
const (
	TextPart  = "text"
	ImagePart = "image"
	FilePart  = "file"
)

// Part is a part of a message: a text, or an uploaded file, which the model gets before the texts.
type Part struct {
	Type string `json:"type"` // text, image or file
	Text string `json:"text"`
	// FileID is set instead of Text for an image or a file.
	FileID string `json:"file_id,omitempty"`
}

// MarshalJSON implements json.Marshaler. Only a text has the member text.
func (p Part) MarshalJSON() ([]byte, error) {
	if p.Type != TextPart {
		return json.Marshal(struct {
			Type   string `json:"type"`
			FileID string `json:"file_id"`
		}{p.Type, p.FileID})
	}
	return json.Marshal(struct {
		Type string `json:"type"`
		Text string `json:"text"`
	}{p.Type, p.Text})
}

// text returns the message's texts, each in a paragraph.
func (m *InputMessage) text() string {
	var texts []string
	for i := range m.Content {
		if m.Content[i].Type == TextPart {
			texts = append(texts, m.Content[i].Text)
		}
	}
	return strings.Join(texts, "\n\n")
}

// mayBeEmpty reports whether the message makes sense without a text.
func (m *InputMessage) mayBeEmpty() bool { return m.Role == "tool" || len(m.ToolCalls) > 0 }

// files returns what models get beside the text.
func (m *InputMessage) files() (list []model.File) {
	for i := range m.Content {
		if m.Content[i].Type != TextPart {
			list = append(list, model.File{ID: m.Content[i].FileID})
		}
	}
	return list
}

// FileIDs returns the files that the input names, each once.
func (in *Input) FileIDs() (ids []string) {
	for i := range in.Messages {
		for _, p := range in.Messages[i].Content {
			if p.Type != TextPart && !slices.Contains(ids, p.FileID) {
				ids = append(ids, p.FileID)
			}
		}
	}
	return ids
}

// ForModel returns the input as models get it, without its Instructions. There is a message of the user.
func (in *Input) ForModel() []model.Message {
	if in.Type != MessagesInput {
		return []model.Message{{Role: "user", Content: in.Text}}
	}
	messages := make([]model.Message, 0, len(in.Messages))
	names := make(map[string]string) // of the tools, by the ids of their calls
	for i := range in.Messages {
		from := &in.Messages[i]
		if from.Role == "system" {
			continue
		}
		m := model.Message{
			Role: from.Role, Content: from.text(), Files: from.files(), ToolCallID: from.ToolCallID, Name: names[from.ToolCallID],
		}
		for _, c := range from.ToolCalls {
			m.ToolCalls, names[c.ID] = append(m.ToolCalls, model.ToolCall{ID: c.ID, Name: c.Name, Arguments: c.Arguments}), c.Name
		}
		messages = append(messages, m)
	}
	return messages
}

// TaskOf returns the index of the user's last message in the messages of an input.
func TaskOf(input []model.Message) int {
	task := len(input) - 1
	for task > 0 && input[task].Role != "user" {
		task--
	}
	return task
}

// SetDefaults fills in what follows from the rest.
func (in *Input) SetDefaults() {
	in.Type = cmp.Or(in.Type, TextInput)
	if len(in.Messages) == 0 { // generated clients send an empty list, which a peer may refuse
		in.Messages = nil
	}
	in.Tools = withoutNullSchemas(in.Tools)

	for i := range in.Messages {
		if m := &in.Messages[i]; len(m.Content) == 0 && m.mayBeEmpty() {
			m.Content = []Part{{Type: TextPart}} // readers expect a part
		}
	}
	for _, m := range slices.Backward(in.Messages) {
		if in.Type == MessagesInput && m.Role == "user" {
			in.Text = m.text()
			return
		}
	}
}

// Validate checks the input, and returns an error that names the invalid field.
func (in *Input) Validate() error {
	if err := cmp.Or(in.validateTools(), in.Parameters.validate()); err != nil {
		return err
	}
	switch {
	case in.Type != TextInput && in.Type != MessagesInput:
		return fault.Invalid("input.type", "input.type must be \"text\" or \"messages\".")
	case in.Type == TextInput && len(in.Messages) > 0:
		return fault.Invalid("input.messages", "input.type must be \"messages\" when input.messages is set.")
	case len(in.Text) > MaxInput:
		return fault.New(fault.PayloadTooLarge,
			"The input must be at most %d bytes; shorten it, or provide the data through a tool.",
			MaxInput).With("field", "input."+in.Type)
	case !utf8.ValidString(in.Text):
		return fault.Invalid("input.text", "input.text must be valid UTF-8.")
	case in.Type == TextInput && in.NeedsChatInput():
		return fault.Invalid("input.type", "input.type must be \"messages\" when input.tools or input.parameters is set.")
	case in.Type == TextInput:
		return nil
	case len(in.Messages) == 0 || len(in.Messages) > MaxMessages:
		return fault.Invalid("input.messages", "input.messages must contain 1 to %d messages.", MaxMessages)
	case !slices.Contains([]string{"user", "tool"}, in.Messages[len(in.Messages)-1].Role):
		return fault.Invalid(fmt.Sprintf("input.messages[%d].role", len(in.Messages)-1),
			"The last message must have the role user or tool.")
	case !slices.ContainsFunc(in.Messages, func(m InputMessage) bool { return m.Role == "user" }):
		return fault.Invalid("input.messages", "input.messages must contain a user message.")
	}
	for i := range in.Messages {
		if err := in.Messages[i].validate(fmt.Sprintf("input.messages[%d]", i)); err != nil {
			return err
		}
	}
	if n := len(in.FileIDs()); n > model.MaxFiles {
		return fault.Invalid("input.messages", "input.messages references %d files, which exceeds the limit of %d.",
			n, model.MaxFiles)
	}
	if raw, err := json.Marshal(in.Messages); err != nil || len(raw)+in.toolBytes() > MaxMessageBytes {
		return fault.New(fault.PayloadTooLarge,
			"input.messages and input.tools must total at most %d bytes; remove the oldest messages.",
			MaxMessageBytes).With("field", "input.messages")
	}
	return nil
}

func (m *InputMessage) validate(field string) error {
	switch {
	case !slices.Contains([]string{"system", "user", "assistant", "tool"}, m.Role):
		return fault.Invalid(field+".role", "A role must be system, user, assistant or tool.")
	case len(m.Content) == 0:
		return fault.Invalid(field+".content",
			"A message's content must have at least one part, such as {\"type\":\"text\",\"text\":\"…\"}.")
	}
	for i := range m.Content {
		at := fmt.Sprintf("%s.content[%d]", field, i)
		switch p := &m.Content[i]; {
		case p.Type == ImagePart || p.Type == FilePart:
			if !id.Valid(p.FileID) {
				return fault.Invalid(at+".file_id", "file_id must be the id of a file uploaded with POST /v1/files.")
			}
			if m.Role != "user" && m.Role != "tool" {
				return fault.Invalid(at+".type", "A message with images or files must have the role user or tool.")
			}
		case p.Type != TextPart:
			return fault.Invalid(at+".type", "The type of a message content part must be \"text\", \"image\" or \"file\".")
		case p.Text == "" && !m.mayBeEmpty():
			return fault.Invalid(at+".text", "A text part must not be empty.")
		case !utf8.ValidString(p.Text):
			return fault.Invalid(at+".text", "text must be valid UTF-8.")
		}
	}
	return m.validateCalls(field)
}

// NewMessage returns a message with files and a text, of which one may be empty.
func NewMessage(role string, fileIDs []string, text string) InputMessage {
	m := InputMessage{Role: role}
	for _, fileID := range fileIDs {
		m.Content = append(m.Content, Part{Type: FilePart, FileID: fileID})
	}
	if text != "" {
		m.Content = append(m.Content, Part{Type: TextPart, Text: text})
	}
	return m
}

// VerbatimAuthor is the name of an answer in a history that After makes Verbatim.
const VerbatimAuthor = "receiver"

// FilesStayNote ends an earlier message whose files another organisation doesn't get.
const FilesStayNote = "[Files were here, which stay at their organisation.]"

// After returns in with earlier messages before it, for an organisation that takes messages. Tool calls stay here. Of the files in history,
// those among fileIDs go along, each once. If there is too much, the oldest messages are left out.
func (in *Input) After(history []model.Message, fileIDs ...string) Input {
	var before []InputMessage
	placed := in.FileIDs()
	for i := range history {
		m := &history[i]
		text, from, stay := m.Content, len(placed), false
		for _, f := range m.Files {
			if !slices.Contains(fileIDs, f.ID) {
				stay = true
			} else if !slices.Contains(placed, f.ID) {
				placed = append(placed, f.ID)
			}
		}
		if stay {
			text = strings.TrimPrefix(text+"\n\n"+FilesStayNote, "\n\n")
		}
		if next := NewMessage(m.Role, placed[from:], text); m.Role != "tool" && len(next.Content) > 0 {
			next.Verbatim = m.Role == "assistant" && m.Name == VerbatimAuthor
			before = append(before, next)
		}
	}
	if len(before) == 0 {
		return *in
	}
	own := in.Messages
	if in.Type != MessagesInput {
		own = []InputMessage{{Role: "user", Content: []Part{{Type: "text", Text: in.Text}}}}
	}
	left, from := MaxMessageBytes-sizeOf(own)-in.toolBytes(), len(before)
	for from > 0 && len(before)-from+len(own) < MaxMessages {
		if left -= sizeOf(before[from-1 : from]); left < 0 {
			break
		}
		from--
	}
	for from < len(before) && before[from].Role != "user" { // a conversation begins with the user
		from++
	}
	after := *in
	after.Type, after.Messages = MessagesInput, slices.Concat(before[from:], own)
	return after
}

// sizeOf returns the bytes of JSON that messages take.
func sizeOf(messages []InputMessage) int {
	raw, err := json.Marshal(messages)
	if err != nil {
		return MaxMessageBytes
	}
	return len(raw)
}

// HasToolCalls reports whether the input has calls of the client's tools.
func (in *Input) HasToolCalls() bool {
	return slices.ContainsFunc(in.Messages, func(m InputMessage) bool { return len(m.ToolCalls) > 0 })
}

// Texts returns the text of the input, or that of each of its messages.
func (in *Input) Texts() []string {
	if len(in.Messages) == 0 {
		return []string{in.Text}
	}
	texts := make([]string, len(in.Messages))
	for i := range in.Messages {
		texts[i] = in.Messages[i].text()
	}
	return texts
}

// Redactor replaces sensitive values, by marks or by placeholders.
type Redactor interface {
	Redact(text string) string
	RedactJSON(document json.RawMessage) json.RawMessage
}

// Redact replaces the input's texts, without modifying the messages that it shares. Replacements
// can be longer than the originals, so it drops as many of the first earlier messages as necessary.
func (in *Input) Redact(rules Redactor, earlier int) {
	if len(in.Messages) == 0 {
		in.Text = rules.Redact(in.Text)
		return
	}
	messages := slices.Clone(in.Messages)
	for i := range messages {
		if messages[i].Verbatim {
			continue
		}

		parts := slices.Clone(messages[i].Content)
		for j := range parts {
			parts[j].Text = rules.Redact(parts[j].Text)
		}
		messages[i].Content, messages[i].ToolCalls = parts, redactCalls(rules, messages[i].ToolCalls)
	}
	in.redactTools(rules)
	if size := sizeOf(messages) + in.toolBytes(); size > MaxMessageBytes {
		for ; earlier > 0 && (size > MaxMessageBytes || messages[0].Role != "user"); earlier-- {
			size -= sizeOf(messages[:1]) - len("[]") + len(",")
			messages = messages[1:]
		}
	}
	in.Messages = messages
	in.SetDefaults()
}

// HasFiles reports whether a message has an image or a file.
func (in *Input) HasFiles() bool {
	return slices.ContainsFunc(in.Messages, func(m InputMessage) bool {
		return slices.ContainsFunc(m.Content, func(p Part) bool { return p.Type != TextPart })
	})
}
