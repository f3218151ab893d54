package payload

import (
	"cmp"
	"encoding/json"
	"maps"

	"github.com/nexixai/agentos/model"
)

// ForModel returns an answer as the models get it that the conversation goes on with.
func (o *ModelOutput) ForModel() model.Message {
	m := model.Message{Role: "assistant", Content: string(o.Message.Content), Restored: o.Message.Restored}
	for _, c := range o.ToolCalls {
		m.ToolCalls = append(m.ToolCalls, model.ToolCall{ID: c.CallID, ToolID: c.ToolID, Name: string(c.Name), Arguments: c.Arguments, Restored: c.Restored})
	}
	return m
}

// ForModel returns what a model reads of the outcome of a tool call: the output or, if the call failed, why.
func (c *ToolCallCompleted) ForModel() string {
	if c.Error != nil {
		return c.withNote(c.Error.ForModel())
	}

	output := string(c.Output)
	if c.Truncated { // the note comes first, so that it survives if the context builder shortens the result
		output = `{"note":"` + truncationNote + `","outcome":` + cmp.Or(output, "null") + "}"
	}
	return c.withNote(output)
}

const truncationNote = "This result was truncated because it is too large. Only its beginning is shown."

// ForModel returns what a model reads of a failed tool call.
func (e *Error) ForModel() string {
	shown := *e
	shown.Retryable = e.Retryable && !e.Uncertain() // journals of earlier versions may have both
	shown.Details = maps.Clone(e.Details)
	delete(shown.Details, DetailCause) // these are for the bill
	delete(shown.Details, DetailUndelivered)
	if len(shown.Details) == 0 {
		shown.Details = nil
	}
	raw, _ := Encode(struct {
		Error Error `json:"error"`
	}{shown})
	return string(raw)
}

// WithEdit returns what a model reads of a call's outcome if an approver has replaced the call's input
// with edited; outcome itself if edited is empty. The model's own message stays as it was, because
// vendors sign it. The result is JSON, so that policy decodes the texts in it. A long input is left to
// the context builder: cutting it before policy could hide a match.
func WithEdit(edited json.RawMessage, outcome string) string {
	if len(edited) == 0 {
		return outcome
	}
	if !json.Valid([]byte(outcome)) {
		outcome = string(AppendString(nil, outcome))
	}
	return `{"note":"The approver changed the arguments of this call.","arguments":` + string(edited) + `,"outcome":` + outcome + "}"
}

// Attachments is what the outcome of a call to an MCP server has beside its output or error.
type Attachments struct {
	// SessionLost is set if the call was made in a new session, because the run's former one is gone.
	SessionLost bool `json:"session_lost,omitempty"`
	// Images are files with the images that the output describes. They last until the run ends, at most.
	Images []model.File `json:"images,omitempty"`
}

// ImagesForModel returns the images as files of a tool message.
func (a *Attachments) ImagesForModel() (files []model.File) {
	for _, f := range a.Images {
		f.FromTool = true
		files = append(files, f)
	}
	return files
}

// withNote returns what a model reads of an outcome in JSON. The result is JSON too, so that policy
// decodes the texts in it.
func (a *Attachments) withNote(outcome string) string {
	if !a.SessionLost {
		return outcome
	}
	return `{"note":"The session with this tool's server was lost, and this call was made in a new session. ` +
		`What earlier calls had set up in the old one is gone.","outcome":` + cmp.Or(outcome, "null") + "}"
}
