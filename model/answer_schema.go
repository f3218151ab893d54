package model

import (
	"encoding/json"
	"slices"
)

// Most self-hosted servers only make a grammar of a response format, or ignore it. Their models can't
// read the schema's descriptions, so a run's call has the schema in its instructions too.

// schemaShowing is implemented by providers that know which models are shown a response format.
type schemaShowing interface {
	ShowsSchema(model string) bool
}

// WithSchemaInstruction returns req with instructions that ask for an answer by a JSON Schema.
func WithSchemaInstruction(req *ChatRequest, schema json.RawMessage) *ChatRequest {
	wanted := "Your final answer has to be one JSON value and nothing else: no other text, and no code fence. " +
		"It has to fit this JSON Schema:\n" + string(schema)

	copied := *req
	copied.FormatDescribed = true
	if req.Messages[0].Role != "system" {
		copied.Messages = slices.Concat([]Message{{Role: "system", Content: wanted}}, req.Messages)
		return &copied
	}

	copied.Messages = slices.Clone(req.Messages)
	copied.Messages[0].Content += textSeparator + wanted
	return &copied
}

// unseenSchema returns the schema of a run's answer, after policy, if m would not see it. Otherwise
// it returns nil.
func (c *chatCall) unseenSchema(m Info) json.RawMessage {
	if c.caller.RunID == "" || len(c.req.ResponseFormat) == 0 || c.req.FormatDescribed {
		return nil
	}

	e, err := c.g.catalog.find(m.Backend)
	if err != nil || e.inProcess {
		return nil
	}
	if p, ok := e.Provider.(schemaShowing); ok && p.ShowsSchema(m.Model) {
		return nil
	}

	var format struct {
		JSONSchema struct {
			Schema json.RawMessage `json:"schema"`
		} `json:"json_schema"`
	}
	if json.Unmarshal(c.req.ResponseFormat, &format) != nil {
		return nil
	}
	return format.JSONSchema.Schema
}

// boundWithSchema is bound for a call with the schema in its instructions. ok is false if the call
// needs none there, or would exceed a limit.
func (c *chatCall) boundWithSchema(m Info) (b candidate, ok bool) {
	schema := c.unseenSchema(m)
	if len(schema) == 0 {
		return b, false
	}

	b, err := c.boundRequest(m, WithSchemaInstruction(c.req, schema))
	if err != nil || c.overBudget(&b) {
		return b, false
	}

	room := c.room(m, b.exact)
	return b, room == 0 || b.input <= room
}

// dropSchema removes the schema from the instructions of a call that is too long however much is
// trimmed, and reports whether it did. What was trimmed for the schema comes back.
func (c *chatCall) dropSchema(m *candidate, refused error) bool {
	added := m.req.FormatDescribed && !c.req.FormatDescribed
	if !added || !Overflows(refused) {
		return false
	}

	plain, err := c.boundRequest(m.Info, c.req)
	if err != nil {
		return false
	}

	// The limits on the answer stay, because the reservation was made for them.
	m.req, m.whole, m.cut = plain.req, plain.whole, plain.cut
	m.cuts = 0
	m.count(c.meter())
	return true
}
