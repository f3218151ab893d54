package server

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

// exchange is one request that the SDK handles.
type exchange struct {
	r       *http.Request
	tools   Tools
	callID  string
	streams bool // the response is an event stream, which can carry progress
}

// intercept serves the methods of tools, so that a request needn't register all of them with the SDK.
func (x *exchange) intercept(next sdk.MethodHandler) sdk.MethodHandler {
	return func(ctx context.Context, method string, request sdk.Request) (result sdk.Result, err error) {
		defer func() { // this is a goroutine of the SDK, in which a panic would end the process
			if recover() != nil {
				result, err = nil, &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Message: "Internal server error."}
			}
		}()
		switch request := request.(type) {
		case *sdk.ListToolsRequest:
			result, err = x.list(request)
		case *sdk.CallToolRequest:
			result, err = x.call(ctx, request)
		default:
			return next(ctx, method, request)
		}
		switch {
		case errors.Is(err, ErrInvalidParams):
			return nil, &jsonrpc.Error{Code: jsonrpc.CodeInvalidParams, Message: err.Error()}
		case err != nil:
			return nil, &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Message: err.Error()}
		}
		return result, nil
	}
}

func (x *exchange) list(request *sdk.ListToolsRequest) (*sdk.ListToolsResult, error) {
	cursor := ""
	if request.Params != nil {
		cursor = request.Params.Cursor
	}
	tools, next, err := x.tools.List(x.r.Context(), cursor)
	if err != nil {
		return nil, err
	}
	out := &sdk.ListToolsResult{Cacheable: sdk.Cacheable{CacheScope: "private"}, NextCursor: next, Tools: []*sdk.Tool{}}
	for _, t := range tools {
		tool := &sdk.Tool{Name: t.Name, Title: t.Title, Description: t.Description, InputSchema: t.InputSchema}
		if t.OutputSchema != nil {
			tool.OutputSchema = t.OutputSchema
		}
		if t.ReadOnly {
			tool.Annotations = &sdk.ToolAnnotations{ReadOnlyHint: true}
		}
		out.Tools = append(out.Tools, tool)
	}
	return out, nil
}

// call calls a tool. ctx only associates notifications with the request: it doesn't end with it.
func (x *exchange) call(ctx context.Context, request *sdk.CallToolRequest) (*sdk.CallToolResult, error) {
	call := &Call{ID: x.callID, Name: request.Params.Name, Arguments: request.Params.Arguments}
	if len(call.Arguments) == 0 || string(call.Arguments) == "null" {
		call.Arguments = json.RawMessage("{}")
	}
	token, count := request.Params.GetProgressToken(), 0.0
	call.WantsProgress = x.streams && token != nil
	call.Progress = func(message string) {
		count++
		if call.WantsProgress {
			progress := &sdk.ProgressNotificationParams{ProgressToken: token, Progress: count, Message: message}
			_ = request.Session.NotifyProgress(ctx, progress) // it only fails if the client is gone
		}
	}
	result, err := x.tools.Call(x.r.Context(), call)
	if err != nil {
		return nil, err
	}
	out := &sdk.CallToolResult{
		Content: []sdk.Content{&sdk.TextContent{Text: result.Text}}, IsError: result.IsError, Meta: sdk.Meta{},
	}
	if result.Note != "" {
		out.Content = append(out.Content, &sdk.TextContent{Text: result.Note})
	}
	if result.Structured != nil {
		out.StructuredContent = result.Structured
	}
	for name, value := range result.Meta {
		out.Meta[name] = value
	}
	return out, nil
}
