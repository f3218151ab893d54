package responses

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/api/internal/draft"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	wire "github.com/nexixai/agentos/model/provider/openai"
)

// conversation collects messages in the order that backends require.
type conversation struct {
	messages []model.Message
	turn     *assistantTurn // the items of the model since the last other item, or nil
	// unanswered are the ids of the latest tool calls that have no output yet. Backends want outputs
	// directly after their calls, so other messages are deferred until then.
	unanswered map[string]bool
	deferred   []model.Message
}

// assistantTurn holds consecutive items of the model.
type assistantTurn struct {
	draft.Message
	thoughts []string
}

// assistant returns the model's current turn, which it begins if necessary.
func (c *conversation) assistant() *assistantTurn {
	if c.turn == nil {
		c.turn = &assistantTurn{Message: draft.Message{Separator: "\n\n"}}
	}
	return c.turn
}

// endTurn adds the model's current turn as a message. Reasoning alone is none.
func (c *conversation) endTurn() {
	t := c.turn
	if c.turn = nil; t == nil || t.Empty() {
		return
	}
	m := t.Done()
	m.Role, m.Reasoning = "assistant", strings.Join(t.thoughts, "\n\n")
	if m.Vendor == nil && m.Reasoning != "" { // for vendors that want only the text of their thoughts back
		m.Vendor = &model.VendorState{Dialect: wire.FromClient, Data: json.RawMessage("{}")}
	}
	c.add(m)
}

// add adds a complete message.
func (c *conversation) add(m model.Message) {
	c.endTurn()
	switch {
	case m.Role == "assistant":
		c.flush()
		c.messages = append(c.messages, m)
		for _, call := range m.ToolCalls {
			if c.unanswered == nil {
				c.unanswered = map[string]bool{}
			}
			c.unanswered[call.ID] = true
		}
	case m.Role == "tool":
		c.messages = append(c.messages, m)
		if delete(c.unanswered, m.ToolCallID); len(c.unanswered) == 0 {
			c.flush()
		}
	case len(c.unanswered) > 0:
		c.deferred = append(c.deferred, m)
	default:
		c.messages = append(c.messages, m)
	}
}

func (c *conversation) flush() {
	c.messages = append(c.messages, c.deferred...)
	c.deferred, c.unanswered = nil, nil
}

// end returns all messages.
func (c *conversation) end() []model.Message {
	c.endTurn()
	c.flush()
	return c.messages
}

// statePrefix marks an encrypted_content that a node has made. What follows is a vendor's state, in
// base64. It isn't signed: vendors protect what they don't want changed, and policy scans the rest.
const statePrefix = "agentos:"

// sealState returns the encrypted_content for a vendor's state, which may be nil.
func sealState(v *model.VendorState) string {
	if v == nil {
		return statePrefix
	}
	return statePrefix + base64.RawURLEncoding.EncodeToString(rawjson.MustMarshal(v))
}

// openState returns the state in an encrypted_content, or nil. ok is false if it isn't a node's.
func openState(content string) (state *model.VendorState, ok bool) {
	if content == "" || content == statePrefix {
		return nil, true
	}
	encoded, ok := strings.CutPrefix(content, statePrefix)
	if !ok {
		return nil, false
	}
	var v model.VendorState
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(raw, &v) != nil || v.Dialect == "" || len(v.Data) == 0 {
		return nil, false
	}
	return &v, true
}
