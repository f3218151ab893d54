package openai

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model/provider/schema"
)

// toolSchema returns the schema of a tool's arguments in the form that a model takes.
func (d *dialect) toolSchema(cache *memo.Memo, name string, raw json.RawMessage) json.RawMessage {
	vendor := d.schemaVendor(name)
	return memo.Bytes(cache, vendor, raw, func() json.RawMessage { return vendor.Tool(raw) })
}

// schemaVendor returns whose rules hold for a model. A router or a proxy passes schemas on as they are.
func (d *dialect) schemaVendor(name string) schema.Vendor {
	mayForward := d.name == Compatible || d.name == "openrouter"

	switch {
	case mayForward && strings.Contains(name, "gemini"):
		return schema.Gemini
	case mayForward && ownModel.MatchString(name):
		return schema.OpenAI
	}
	return d.schemas
}

// showsSchema reports whether a model gets to read the schema of a response format. Its own vendor
// shows it, also behind a router or a proxy. Other servers may only make a grammar of it.
func (d *dialect) showsSchema(name string) bool {
	switch d.name {
	case "openai", "azure", "gemini", "mistral", "xai", "deepseek": // for the last, addFormat does
		return true
	case Compatible, "openrouter":
		return ownModel.MatchString(name) || isClaude(name) || strings.Contains(name, "gemini")
	}
	return false
}
