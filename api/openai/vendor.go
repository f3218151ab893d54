package openai

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	wire "github.com/nexixai/agentos/model/provider/openai"
)

// A model's vendor may want more back with the next call than the fields that every message has (model.VendorState). Clients get it in
// the vendor's own fields, if the vendor has OpenAI's format, and return the message as they got it. Many clients return only what they
// know, though. What they would lose travels in the one opaque field that they do return: the signature of the first tool call, which is
// Gemini's and has its place in extra_content. carried marks such a signature.
const carried = "agentos:"

// extraContent is the value of a tool call's extra_content as far as it is known.
type extraContent struct {
	Google struct {
		Signature string `json:"thought_signature"`
	} `json:"google"`
}

// readable are the members in which services with OpenAI's format have a model's thoughts. Clients get these as reasoning_content.
var readable = []string{"reasoning_content", "reasoning", "thinking"}

// vendorFields returns the members that an answer has beside the usual ones, and those of its tool calls by their ids.
func vendorFields(m *model.Message, o *model.PolicyOutcome) (wire.Members, map[string]wire.Members) {
	changed := func(r model.Redaction) bool { return strings.HasPrefix(r.Path, "output") }
	if m.Vendor == nil || slices.ContainsFunc(o.Redactions, changed) { // the state has the words that policy removed
		return nil, nil
	}
	s, own := wire.ReadState(m.Vendor)
	lost := !own
	for name := range s.Message {
		if slices.Contains(readable, name) {
			lost = lost || name == "thinking"
			delete(s.Message, name)
			continue
		}
		lost = true
	}
	if lost && len(m.ToolCalls) > 0 {
		if first := m.ToolCalls[0].ID; s.Calls[first]["extra_content"] == nil {
			calls := map[string]wire.Members{first: {"extra_content": carry(m.Vendor)}}
			for id, more := range s.Calls {
				if id != first {
					calls[id] = more
				}
			}
			s.Calls = calls
		}
	}
	return s.Message, s.Calls
}

func carry(v *model.VendorState) json.RawMessage {
	var c extraContent
	c.Google.Signature = carried + base64.RawURLEncoding.EncodeToString(rawjson.MustMarshal(v))
	return rawjson.MustMarshal(c)
}

// carriedState returns the state that a tool call's members carry, or nil.
func carriedState(more wire.Members) *model.VendorState {
	var c extraContent
	if len(more["extra_content"]) == 0 || json.Unmarshal(more["extra_content"], &c) != nil {
		return nil
	}
	text, ok := strings.CutPrefix(c.Google.Signature, carried)
	if !ok {
		return nil
	}
	var v model.VendorState
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(raw, &v) != nil || v.Dialect == "" || len(v.Data) == 0 {
		return nil
	}
	return &v
}

// callMembers are the members that a tool call has beside the usual ones.
type callMembers struct {
	id      string
	members wire.Members
}

// returned takes what a client returns of an earlier answer beside the usual members: the model's thoughts, and what its vendor wants
// back. In a stream, a later call may carry a later state.
func returned(o *object, m *model.Message, calls []callMembers) {
	for _, name := range []string{"reasoning", "reasoning_content"} {
		o.Into(name, &m.Reasoning)
	}
	s := wire.State{Message: unread(o).Extra()}
	for _, call := range slices.Backward(calls) {
		if v := carriedState(call.members); v != nil {
			m.Vendor = v
			return
		}
		if more := call.members.Extra(); len(more) > 0 {
			if s.Calls == nil {
				s.Calls = map[string]wire.Members{}
			}
			s.Calls[call.id] = more
		}
	}
	if m.Reasoning != "" || len(s.Message) > 0 || len(s.Calls) > 0 {
		m.Vendor = &model.VendorState{Dialect: wire.FromClient, Data: rawjson.MustMarshal(s)}
	}
}
