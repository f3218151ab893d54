package mcp

import (
	"context"
	"encoding/json"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Tool is the definition of a tool, as its server gives it.
type Tool struct {
	Name        string          `json:"name"`
	Description string          `json:"description"`
	InputSchema json.RawMessage `json:"input_schema"`
}

// Tools returns the definitions of the server's tools, of which there may be MaxTools.
func (s *Session) Tools(ctx context.Context) (all []Tool, err error) {
	err = s.withClient(ctx, nil, func(client *sdk.ClientSession) error {
		all, err = s.listTools(ctx, client)
		return err
	})
	return all, err
}

func (s *Session) listTools(ctx context.Context, client *sdk.ClientSession) ([]Tool, error) {
	var all []Tool
	var params sdk.ListToolsParams
	size, values := 0, 0
	for range maxPages {
		x := &exchange{method: "tools/list"}
		page, err := client.ListTools(x.attach(ctx), &params)
		if err != nil {
			return nil, s.explain(ctx, x, err, "list its tools")
		}

		if raw := x.result.Load(); raw != nil { // the SDK may keep all of each page
			values += rawjson.CountValues(*raw, maxValues)
		}
		if len(page.Tools) > MaxTools || values > maxListValues {
			break
		}

		schemas := rawSchemas(x)
		for _, t := range page.Tools {
			schema := schemas[t.Name]
			if schema == nil { // the page came from the SDK's cache
				schema, _ = json.Marshal(t.InputSchema) // it was decoded from JSON
			}
			size += len(t.Name) + len(t.Description) + len(schema)
			all = append(all, Tool{Name: t.Name, Description: t.Description, InputSchema: schema})
		}
		if len(all) > MaxTools || size > MaxMessage {
			break
		}
		if page.NextCursor == "" {
			return all, nil
		}
		params.Cursor = page.NextCursor
	}
	return nil, fault.New(fault.PayloadTooLarge,
		"The tool list of the MCP server %s is too large (limits: %d tools, %d bytes, %d JSON values, %d pages).",
		s.host, MaxTools, MaxMessage, maxListValues, maxPages)
}

// rawSchemas returns the input schemas of a page by tool name, with their members in the server's
// order. Models fill in arguments in that order.
func rawSchemas(x *exchange) map[string]json.RawMessage {
	var page struct {
		Tools []struct {
			Name        string          `json:"name"`
			InputSchema json.RawMessage `json:"inputSchema"`
		} `json:"tools"`
	}
	if raw := x.result.Load(); raw == nil || json.Unmarshal(*raw, &page) != nil {
		return nil
	}
	schemas := make(map[string]json.RawMessage, len(page.Tools))
	for _, t := range page.Tools {
		if schemas[t.Name] == nil && present(t.InputSchema) {
			schemas[t.Name] = compact(t.InputSchema)
		}
	}
	return schemas
}
