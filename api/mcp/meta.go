package mcp

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxFiles limits the uploads that one call causes.
const maxFiles = 20

// applyMeta adds the conversation and the files in the call's _meta to a run's request. They are not
// arguments, because a model would invent ids, and so join other people's conversations.
func (t *tools) applyMeta(ctx context.Context, create *client.RunCreate) (err error) {
	var params struct {
		Meta struct {
			ConversationID string          `json:"agentos/conversation_id"`
			Files          []runwatch.File `json:"agentos/files"`
		} `json:"_meta"`
	}
	meta := &params.Meta
	ambiguous := func(f runwatch.File) bool { return (f.ID == "") == (len(f.Data) == 0) }
	if strictjson.DecodeTolerant(t.Params, &params) != nil || len(meta.Files) > maxFiles || slices.ContainsFunc(meta.Files, ambiguous) {
		return fault.Invalid("_meta", "agentos/conversation_id must be a string, and agentos/files a list of at most %d "+
			"objects, each with either data in base64 or a file_id.", maxFiles)
	}
	if meta.ConversationID != "" {
		create.Conversation = &client.Conversation{ID: meta.ConversationID, IfBusy: "enqueue"}
	}
	create.Input, err = runwatch.Input(ctx, t.api, create.Input.Text, meta.Files)
	return err
}
