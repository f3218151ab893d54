package a2a

import (
	"cmp"
	"encoding/json"
	"strconv"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// Limits of a message.
const (
	maxParts = 64
	maxFiles = 20 // as many as a run's input may name
)

// message is one message of either side. Kind and the others named so are only in version 0.3.
type message struct {
	Kind      string `json:"kind,omitempty"`
	MessageID string `json:"messageId"`
	ContextID string `json:"contextId,omitempty"`
	TaskID    string `json:"taskId,omitempty"`
	Role      string `json:"role"`
	Parts     []part `json:"parts"`
}

// part is a piece of a message or of an artifact. It has one of Text, Data, Raw, URL and File.
type part struct {
	Kind      string          `json:"kind,omitempty"`
	Text      *string         `json:"text,omitempty"`
	Data      json.RawMessage `json:"data,omitempty"`
	Raw       []byte          `json:"raw,omitempty"`
	URL       string          `json:"url,omitempty"`
	Filename  string          `json:"filename,omitempty"`
	MediaType string          `json:"mediaType,omitempty"`
	// File is how version 0.3 sends files.
	File *struct {
		Bytes []byte `json:"bytes"`
		URI   string `json:"uri"`
		Name  string `json:"name"`
		Type  string `json:"mimeType"`
	} `json:"file,omitempty"`
}

// camelCased returns params with members such as history_length renamed to historyLength. The JSON form
// of Protocol Buffers has both names, and an ignored filter would go unnoticed.
func camelCased(params json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(params, &members) != nil {
		return params
	}
	for snake, camel := range map[string]string{
		"context_id": "contextId", "page_size": "pageSize", "page_token": "pageToken", "history_length": "historyLength",
		"status_timestamp_after": "statusTimestampAfter", "include_artifacts": "includeArtifacts",
	} {
		if members[snake] != nil && members[camel] == nil {
			members[camel] = members[snake]
		}
	}
	params, _ = json.Marshal(members)
	return params
}

func textPart(s string) part { return part{Text: &s} }

// check returns an error that names what is wrong with a message from a client, and gives files the form of version 1.0.
func (m *message) check() error {
	switch {
	case m.MessageID == "" || len(m.MessageID) > 1024:
		return fault.Invalid("message.messageId", "messageId must be 1 to 1024 bytes.")
	case m.Role != roleUser && m.Role != "user":
		return fault.Invalid("message.role", "message.role must be \"ROLE_USER\" or \"user\".")
	case len(m.Parts) == 0 || len(m.Parts) > maxParts:
		return fault.Invalid("message.parts", "message.parts must contain 1 to %d parts.", maxParts)
	}
	files := 0
	for i := range m.Parts {
		p := &m.Parts[i]
		if f := p.File; f != nil {
			p.Raw, p.URL, p.File = f.Bytes, f.URI, nil
			p.Filename, p.MediaType = f.Name, f.Type
		}
		switch {
		case p.URL != "":
			return &protocolError{code: contentTypeNotSupported, message: "File URLs are not supported; send the file's bytes inline."}
		case p.Text != nil && given(p.Data):
			return fault.Invalid("message.parts", "message.parts[%d] must contain either text or data.", i)
		case len(p.Raw) > 0 && m.TaskID != "":
			return &protocolError{contentTypeNotSupported, "A message to an existing task must not contain files. " +
				"Send them in a message without taskId."}
		case len(p.Raw) > 0:
			files++
		case p.Text == nil && len(p.Data) == 0:
			return fault.Invalid("message.parts", "message.parts[%d] must contain text, data or file bytes.", i)
		}
	}
	if files > maxFiles {
		return fault.Invalid("message.parts", "message.parts must contain at most %d files.", maxFiles)
	}

	_, outcome := m.named()
	if m.TaskID != "" && len(outcome.Output) > 0 && len(m.Parts) > 1 {
		return fault.Invalid("message.parts", "A data part with tool_call_id and output must be the message's only part.")
	}
	return nil
}

// task is a run.
type task struct {
	Kind      string        `json:"kind,omitempty"`
	ID        string        `json:"id"`
	ContextID string        `json:"contextId"`
	Status    status        `json:"status"`
	Artifacts []artifact    `json:"artifacts,omitempty"`
	History   []message     `json:"history,omitempty"`
	Metadata  *taskMetadata `json:"metadata,omitempty"`

	runID     string // of the run that does the work, which differs from ID if that one was replaced
	delegated bool   // the run waits for a child
}

// taskMetadata has what A2A has no member for. A status message would not do, because clients may show
// that in place of the answer.
type taskMetadata struct {
	// Truncated says that the answer was cut, as by the model's output limit.
	Truncated bool `json:"truncated"`
}

type status struct {
	State     state    `json:"state"`
	Message   *message `json:"message,omitempty"`
	Timestamp string   `json:"timestamp,omitempty"`
}

type state string

const (
	submitted     state = "TASK_STATE_SUBMITTED"
	working       state = "TASK_STATE_WORKING"
	inputRequired state = "TASK_STATE_INPUT_REQUIRED"
	completed     state = "TASK_STATE_COMPLETED"
	failed        state = "TASK_STATE_FAILED"
	canceled      state = "TASK_STATE_CANCELED"
)

// final reports whether a task with this state has ended.
func (s state) final() bool { return s == completed || s == failed || s == canceled }

// rests reports whether nothing more happens to the task until its client does something, if ever.
func (s state) rests() bool { return s.final() || s == inputRequired }

type artifact struct {
	ArtifactID string `json:"artifactId"`
	Parts      []part `json:"parts"`
}

// update is an event of a stream; one of its members is set.
type update struct {
	Task           *task           `json:"task,omitempty"`
	StatusUpdate   *statusUpdate   `json:"statusUpdate,omitempty"`
	ArtifactUpdate *artifactUpdate `json:"artifactUpdate,omitempty"`
}

type statusUpdate struct {
	Kind      string        `json:"kind,omitempty"`
	TaskID    string        `json:"taskId"`
	ContextID string        `json:"contextId"`
	Status    status        `json:"status"`
	Final     *bool         `json:"final,omitempty"` // in version 0.3: the stream ends
	Metadata  *taskMetadata `json:"metadata,omitempty"`
}

type artifactUpdate struct {
	Kind      string   `json:"kind,omitempty"`
	TaskID    string   `json:"taskId"`
	ContextID string   `json:"contextId"`
	Artifact  artifact `json:"artifact"`
	// Append adds the parts to those that the artifact has; otherwise they replace them.
	Append    bool `json:"append,omitempty"`
	LastChunk bool `json:"lastChunk,omitempty"`
}

// frame returns an event of a stream. An event with a sequence lets the client resume after it.
func frame(sequence uint64, data []byte) []byte {
	b := make([]byte, 0, len(data)+32)
	if sequence > 0 {
		b = append(strconv.AppendUint(append(b, "id: "...), sequence, 10), '\n')
	}
	return append(append(append(b, "data: "...), data...), "\n\n"...)
}

// card is how an agent introduces itself to clients. It has the members of version 1.0 and, beside them, those of 0.3 that have other names.
type card struct {
	Name                string                    `json:"name"`
	Description         string                    `json:"description"`
	Version             string                    `json:"version"`
	SupportedInterfaces []endpoint                `json:"supportedInterfaces"`
	Capabilities        map[string]bool           `json:"capabilities"`
	DefaultInputModes   []string                  `json:"defaultInputModes"`
	DefaultOutputModes  []string                  `json:"defaultOutputModes"`
	Skills              []skill                   `json:"skills"`
	SecuritySchemes     map[string]securityScheme `json:"securitySchemes"`
	// SecurityRequirements are those of version 1.0, Security those of 0.3.
	SecurityRequirements []requirement         `json:"securityRequirements"`
	Security             []map[string][]string `json:"security"`
	ProtocolVersion      string                `json:"protocolVersion"`
	URL                  string                `json:"url"`
	PreferredTransport   string                `json:"preferredTransport"`
}

type endpoint struct {
	URL             string  `json:"url"`
	ProtocolBinding string  `json:"protocolBinding"`
	ProtocolVersion version `json:"protocolVersion"`
}

type skill struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Tags        []string `json:"tags"`
}

// securityScheme is HTTP authentication in the forms of both versions.
type securityScheme struct {
	HTTP   httpScheme `json:"httpAuthSecurityScheme"`
	Type   string     `json:"type"`
	Scheme string     `json:"scheme"`
}

type httpScheme struct {
	Scheme string `json:"scheme"`
}

type requirement struct {
	Schemes map[string]scopes `json:"schemes"`
}

type scopes struct {
	List []string `json:"list"`
}

// Card implements api.A2A. The card says nothing of how the agent works.
func (Protocol) Card(a *agent.Agent, outside *agent.Outside, url string) any {
	const transport = "JSONRPC"
	return &card{
		Name: a.Name, Description: cmp.Or(a.Description, a.Name), Version: cmp.Or(a.Version, strconv.FormatInt(a.Revision, 10)),
		SupportedInterfaces:  []endpoint{{url, transport, v1}, {url, transport, v03}},
		Capabilities:         map[string]bool{"streaming": true, "pushNotifications": false},
		DefaultInputModes:    inputModes(outside),
		DefaultOutputModes:   []string{"text/plain", "application/json"},
		Skills:               []skill{{ID: a.ID, Name: a.Name, Description: cmp.Or(a.Description, a.Name), Tags: []string{}}},
		SecuritySchemes:      map[string]securityScheme{"bearer": {HTTP: httpScheme{"bearer"}, Type: "http", Scheme: "bearer"}},
		SecurityRequirements: []requirement{{map[string]scopes{"bearer": {[]string{}}}}},
		Security:             []map[string][]string{{"bearer": {}}},
		ProtocolVersion:      "0.3.0", URL: url, PreferredTransport: transport,
	}
}

// inputModes returns the media types that an agent accepts: those that models read or, if outside
// isn't nil, text and the files that the outside agent takes.
func inputModes(outside *agent.Outside) []string {
	const text = "text/plain"
	if outside == nil {
		return []string{text, "application/json", "application/pdf", "image/png", "image/jpeg", "image/gif", "image/webp"}
	}

	modes := []string{text}
	for _, fileType := range outside.FileTypes {
		if fileType != text {
			modes = append(modes, fileType)
		}
	}
	return modes
}
