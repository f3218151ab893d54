package a2a

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
	"github.com/a2aproject/a2a-go/v2/a2aclient"

	"github.com/nexixai/agentos/internal/rawjson"
)

// legacyTransport speaks JSON-RPC of version 0.3. The SDK's package for it imports gRPC and the server.
type legacyTransport struct {
	url    string
	client *http.Client
}

type legacyParams struct {
	ID            string         `json:"id,omitempty"`
	HistoryLength *int           `json:"historyLength,omitempty"`
	Message       *legacyMessage `json:"message,omitempty"`
	Configuration *legacyConfig  `json:"configuration,omitempty"`
}

type legacyConfig struct {
	Blocking            bool     `json:"blocking"`
	AcceptedOutputModes []string `json:"acceptedOutputModes"` // required before 0.3
	HistoryLength       *int     `json:"historyLength,omitempty"`
}

type legacyMessage struct {
	Kind      string          `json:"kind"`
	MessageID string          `json:"messageId"`
	TaskID    string          `json:"taskId,omitempty"`
	ContextID string          `json:"contextId,omitempty"`
	Role      string          `json:"role"`
	Parts     []legacyPart    `json:"parts"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
}

type legacyPart struct {
	Kind     string          `json:"kind"`
	Text     *string         `json:"text,omitempty"`
	Data     json.RawMessage `json:"data,omitempty"`
	File     *legacyFile     `json:"file,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

type legacyFile struct {
	Name     string `json:"name,omitempty"`
	MimeType string `json:"mimeType,omitempty"`
	URI      string `json:"uri,omitempty"`
	Bytes    []byte `json:"bytes,omitempty"`
}

// legacyParts converts the parts of a message that is sent.
func legacyParts(parts sdk.ContentParts) (out []legacyPart) {
	for _, p := range parts {
		part := legacyPart{Kind: "text", Text: new(p.Text())}
		switch content := p.Content.(type) {
		case sdk.Raw:
			part = legacyPart{Kind: "file", File: &legacyFile{Name: p.Filename, MimeType: p.MediaType, Bytes: content}}
		case sdk.Data:
			raw := rawjson.MustMarshal(content.Value)
			if part.Text = new(string(raw)); raw[0] == '{' { // this version has no other data
				part = legacyPart{Kind: "data", Data: raw}
			}
		}

		if p.Metadata != nil {
			part.Metadata = rawjson.MustMarshal(p.Metadata)
		}
		out = append(out, part)
	}
	return out
}

// legacyResult is a task or, if it has no status, a message.
type legacyResult struct {
	legacyMessage
	ID     string
	Status *struct {
		Timestamp *time.Time `json:"timestamp"`
		State     string
		Message   *legacyMessage
	}
	Artifacts []struct {
		Parts    []legacyPart
		Metadata json.RawMessage
	}
	History []*legacyMessage
}

// SendMessage implements transport.
func (t legacyTransport) SendMessage(
	ctx context.Context, _ a2aclient.ServiceParams, r *sdk.SendMessageRequest,
) (sdk.SendMessageResult, error) {
	m := r.Message
	var metadata json.RawMessage
	if m.Metadata != nil {
		metadata = rawjson.MustMarshal(m.Metadata)
	}
	result, err := t.call(ctx, "message/send", legacyParams{
		Configuration: &legacyConfig{
			Blocking: !r.Config.ReturnImmediately, AcceptedOutputModes: []string{}, HistoryLength: r.Config.HistoryLength,
		},
		Message: &legacyMessage{
			Kind: "message", MessageID: m.ID, TaskID: string(m.TaskID), ContextID: m.ContextID, Role: "user",
			Parts: legacyParts(m.Parts), Metadata: metadata,
		},
	})
	if err == nil && result.Status == nil && result.Parts != nil {
		return result.message(), nil
	}
	return result.task(err)
}

// GetTask implements transport.
func (t legacyTransport) GetTask(ctx context.Context, _ a2aclient.ServiceParams, r *sdk.GetTaskRequest) (*sdk.Task, error) {
	result, err := t.call(ctx, "tasks/get", legacyParams{ID: string(r.ID), HistoryLength: r.HistoryLength})
	return result.task(err)
}

// CancelTask implements transport.
func (t legacyTransport) CancelTask(ctx context.Context, _ a2aclient.ServiceParams, r *sdk.CancelTaskRequest) (*sdk.Task, error) {
	result, err := t.call(ctx, "tasks/cancel", legacyParams{ID: string(r.ID)})
	return result.task(err)
}

func (t legacyTransport) call(ctx context.Context, method string, params legacyParams) (*legacyResult, error) {
	body, err := json.Marshal(struct {
		JSONRPC string       `json:"jsonrpc"`
		ID      string       `json:"id"`
		Method  string       `json:"method"`
		Params  legacyParams `json:"params"`
	}{"2.0", sdk.NewMessageID(), method, params})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := t.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var reply struct {
		Result legacyResult
		Error  *struct {
			Code    int
			Message string
		}
	}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil || reply.Error == nil {
		return &reply.Result, err
	}
	known := map[int]error{
		-32001: sdk.ErrTaskNotFound, -32002: sdk.ErrTaskNotCancelable, -32004: sdk.ErrUnsupportedOperation,
		-32005: sdk.ErrUnsupportedContentType, -32009: sdk.ErrVersionNotSupported, -32600: sdk.ErrInvalidRequest,
		-32601: sdk.ErrMethodNotFound, -32602: sdk.ErrInvalidParams,
	}
	return nil, sdk.NewError(cmp.Or(known[reply.Error.Code], sdk.ErrInternalError), reply.Error.Message)
}

// task converts the result of a call that has returned err.
func (r *legacyResult) task(err error) (*sdk.Task, error) {
	if err != nil || r.Status == nil {
		return nil, cmp.Or(err, errors.New("the remote A2A agent's response contains no task status"))
	}
	state := sdk.TaskStateFromString("TASK_STATE_" + strings.ToUpper(strings.ReplaceAll(r.Status.State, "-", "_")))
	t := &sdk.Task{
		ID: sdk.TaskID(r.ID), ContextID: r.ContextID,
		Status:   sdk.TaskStatus{State: state, Message: r.Status.Message.message(), Timestamp: r.Status.Timestamp},
		Metadata: convertMetadata(r.Metadata),
	}
	for _, a := range r.Artifacts {
		t.Artifacts = append(t.Artifacts, &sdk.Artifact{Parts: convertParts(a.Parts), Metadata: convertMetadata(a.Metadata)})
	}
	for _, m := range r.History {
		t.History = append(t.History, m.message())
	}
	return t, nil
}

func (m *legacyMessage) message() *sdk.Message {
	if m == nil {
		return nil
	}
	role := sdk.MessageRole("ROLE_" + strings.ToUpper(m.Role))
	return &sdk.Message{
		ID: m.MessageID, TaskID: sdk.TaskID(m.TaskID), ContextID: m.ContextID, Role: role,
		Parts: convertParts(m.Parts), Metadata: convertMetadata(m.Metadata),
	}
}

func convertParts(parts []legacyPart) (out sdk.ContentParts) {
	for _, p := range parts {
		var part *sdk.Part
		switch {
		case p.Text != nil:
			part = sdk.NewTextPart(*p.Text)
		case p.File != nil && p.File.URI != "":
			part = &sdk.Part{Content: sdk.URL(p.File.URI), Filename: p.File.Name, MediaType: p.File.MimeType}
		case p.File != nil:
			part = &sdk.Part{Content: sdk.Raw(p.File.Bytes), Filename: p.File.Name, MediaType: p.File.MimeType}
		case p.Data != nil:
			part = sdk.NewDataPart(p.Data)
		default:
			continue
		}

		part.Metadata = convertMetadata(p.Metadata)
		out = append(out, part)
	}
	return out
}

// convertMetadata returns metadata in the SDK's type. Anything but an object counts as none.
func convertMetadata(raw json.RawMessage) (metadata map[string]any) {
	_ = json.Unmarshal(raw, &metadata)
	return metadata
}
