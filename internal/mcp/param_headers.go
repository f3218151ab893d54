package mcp

import (
	"bytes"
	"context"
	"encoding/json"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

// Since revision 2026-07-28, a call repeats in headers the arguments that its tool's schema marks with
// x-mcp-header. The SDK (1.9.1, ClientSession.CallTool) does so only for tools that the session has
// listed. So the pinned tool is listed first, without a request.

type (
	inputSchemaKey struct{}
	pinnedToolKey  struct{}
)

// WithInputSchema returns a context in which calls derive their headers from this schema.
func WithInputSchema(ctx context.Context, schema json.RawMessage) context.Context {
	if !bytes.Contains(schema, []byte(`"x-mcp-header"`)) {
		return ctx
	}
	return context.WithValue(ctx, inputSchemaKey{}, schema)
}

// listPinned lets a client know the schema that ctx has for a tool.
func listPinned(ctx context.Context, client *sdk.ClientSession, name string) {
	schema, ok := ctx.Value(inputSchemaKey{}).(json.RawMessage)
	if !ok || client.InitializeResult().ProtocolVersion < statelessRevision {
		return
	}

	ctx = context.WithValue(ctx, pinnedToolKey{}, &sdk.Tool{Name: name, InputSchema: schema})
	_, _ = client.ListTools(ctx, &sdk.ListToolsParams{Cursor: "pinned/" + name}) // answerPinned never fails
}

// answerPinned answers the requests of listPinned.
func answerPinned(next sdk.MethodHandler) sdk.MethodHandler {
	return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
		if tool, ok := ctx.Value(pinnedToolKey{}).(*sdk.Tool); ok {
			return &sdk.ListToolsResult{Tools: []*sdk.Tool{tool}}, nil
		}
		return next(ctx, method, req)
	}
}
