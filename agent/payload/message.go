package payload

import "github.com/nexixai/agentos/model"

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
	return c.withNote(string(c.Output))
}

// ForModel returns what a model reads of a failed tool call.
func (e *Error) ForModel() string {
	shown := *e
	shown.Retryable = e.Retryable && !e.Uncertain() // journals of earlier versions may have both
	raw, _ := Encode(struct {
		Error Error `json:"error"`
	}{shown})
	return string(raw)
}
