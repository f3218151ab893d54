package agentmodel

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// minFileKeep keeps a file that one run has just released until a concurrent call has created its run.
const minFileKeep = time.Minute

// runRequest returns the request for a run, without its messages.
func (r *Request) runRequest() (run.Request, error) {
	body := r.Chat
	req := run.Request{
		Input:   run.Input{Type: "messages", ToolChoice: body.ToolChoice},
		Context: run.Context{Channel: chat.Channel, UserID: r.UserID},
	}
	for _, t := range body.Tools {
		req.Input.Tools = append(req.Input.Tools, run.ClientTool{
			Name: t.Name, Description: t.Description, InputSchema: t.InputSchema, Strict: t.Strict,
		})
	}
	p := run.Parameters{
		Temperature: body.Temperature, TopP: body.TopP, MaxOutputTokens: body.MaxOutputTokens, Stop: body.Stop,
		Seed: body.Seed, ReasoningEffort: body.ReasoningEffort, ParallelToolCalls: body.ParallelToolCalls,
	}
	if !reflect.ValueOf(p).IsZero() {
		req.Input.Parameters = &p
	}
	var err error
	req.OutputSchema, err = outputSchema(body.ResponseFormat)
	return req, err
}

// outputSchema returns the schema that a response format asks for, or nil for any text.
func outputSchema(responseFormat json.RawMessage) (json.RawMessage, error) {
	var format struct {
		Type       string `json:"type"`
		JSONSchema struct {
			Schema json.RawMessage `json:"schema"`
		} `json:"json_schema"`
	}
	switch err := json.Unmarshal(responseFormat, &format); {
	case len(responseFormat) == 0, err == nil && (format.Type == "" || format.Type == "text"):
		return nil, nil
	case err != nil || format.Type != "json_schema" && format.Type != "json_object":
		return nil, fault.Invalid("response_format", "response_format must be text, json_object or json_schema.")
	case len(format.JSONSchema.Schema) == 0:
		return json.RawMessage(`{"type":"object"}`), nil
	}
	return format.JSONSchema.Schema, nil
}

// inputMessages returns messages as a run's input has them, and uploads their files. Of those, the
// earlier turns keep only the latest that fit the limits of an input.
func (c *Call) inputMessages(ctx context.Context, messages []model.Message) ([]run.InputMessage, error) {
	list := make([]run.InputMessage, len(messages))
	files, size, task := 0, int64(0), run.TaskOf(messages)
	for i, m := range slices.Backward(messages) {
		out := &list[i]
		out.Role, out.ToolCallID = m.Role, m.ToolCallID
		for _, f := range m.Files {
			if files, size = files+1, size+f.Bytes; i != task && (files > model.MaxFiles || size > model.MaxFileBytes) {
				out.Content = append(out.Content, run.Part{Type: "text", Text: "[A file was here, which is left out.]"})
				continue
			}
			fileID, err := c.upload(ctx, &f)
			if err != nil {
				return nil, err
			}
			out.Content = append(out.Content, run.Part{Type: "file", FileID: fileID})
		}
		if text := withoutLink(&m); text != "" {
			out.Content = append(out.Content, run.Part{Type: "text", Text: text})
		}
		for _, call := range m.ToolCalls {
			if !json.Valid(call.Arguments) { // the client has reported that to the model already
				call.Arguments = json.RawMessage("{}")
			}
			out.ToolCalls = append(out.ToolCalls, payload.ClientCall{ID: call.ID, Name: call.Name, Arguments: call.Arguments})
		}
	}
	return list, nil
}

// upload returns the id of a stored file with the content of f. Each turn brings all files again, so
// the content is the idempotency key.
func (c *Call) upload(ctx context.Context, f *model.File) (fileID string, err error) {
	if !f.Inline() {
		return f.ID, nil
	}
	by, keep := c.r.Actor, file.Kept
	if ms := c.r.RetentionMS; ms != nil && *ms < keep.Milliseconds() {
		keep = max(time.Duration(*ms)*time.Millisecond, minFileKeep)
	}
	by.Idem = &tenancy.Idempotency{Key: digest(nil, chat.Channel, f.ID, f.Name, f.MediaType, keep.String())}
	stored, _, _, err := c.s.Files.Create(ctx, by, file.Upload{
		Name: cmp.Or(f.Name, "file"), MediaType: f.MediaType, Size: int64(len(f.Data)), Body: bytes.NewReader(f.Data),
		Keep: keep,
	})
	if err != nil {
		return "", err
	}
	return stored.ID, nil
}
