package openai

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// FromClient is the dialect of a state that a client of the gateway sent along: nobody knows which service it came from.
const FromClient = "openai-client"

// State is what a service wants back with an assistant's message: the members that it sent beside those that every message has.
type State struct {
	Message Members `json:"message,omitempty"`
	// Calls has the members of tool calls, by their ids.
	Calls map[string]Members `json:"calls,omitempty"`
}

// Members are members of a JSON object.
type Members map[string]json.RawMessage

// AddTo adds the members to an encoded object, and returns it.
func (m Members) AddTo(object []byte) []byte {
	if len(m) == 0 {
		return object
	}
	object = object[:len(object)-1]
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if object[len(object)-1] != '{' {
			object = append(object, ',')
		}
		object = append(append(object, encode(name)...), ':')
		object = append(object, m[name]...)
	}
	return append(object, '}')
}

// nothing are the values by which services say that there is nothing.
var nothing = []string{"null", `""`, "[]", "{}"}

// Extra returns the members that a service wants back: those that not every message or tool call has, and that say something.
func (m Members) Extra() Members {
	var extra Members
	for name, value := range m {
		if !isExtra(name, value) {
			continue
		}
		if extra == nil {
			extra = Members{}
		}
		extra[name] = value
	}
	return extra
}

func isExtra(name string, value json.RawMessage) bool {
	return !slices.Contains(standard, name) && !slices.Contains(nothing, string(value))
}

// appendExtra appends the values that Extra returns.
func (m Members) appendExtra(values []json.RawMessage) []json.RawMessage {
	for name, value := range m {
		if isExtra(name, value) {
			values = append(values, value)
		}
	}
	return values
}

// Vendor returns the state as a part of a message, or nil if it is empty.
func (s State) Vendor(dialect string) *model.VendorState {
	if len(s.Message) == 0 && len(s.Calls) == 0 {
		return nil
	}
	data, err := json.Marshal(s)
	if err != nil { // only members that were decoded before get here
		return nil
	}
	return &model.VendorState{Dialect: dialect, Data: data}
}

// ReadState returns the state of a message that a service with OpenAI's format sent, or a client; own is false if there is none.
func ReadState(v *model.VendorState) (s State, own bool) {
	if v == nil || v.Dialect != FromClient && !slices.Contains(Dialects(), v.Dialect) {
		return State{}, false
	}
	return s, json.Unmarshal(v.Data, &s) == nil
}

// cachedState is ReadState with a memo. The caller may modify the maps of the result.
func cachedState(cache *memo.Memo, v *model.VendorState) (s State, own bool) {
	if v == nil || cache == nil {
		return ReadState(v)
	}
	type key struct{ dialect string }
	shared := memo.Bytes(cache, key{v.Dialect}, v.Data, func() *State {
		if s, own := ReadState(v); own {
			return &s
		}
		return nil
	})
	if shared == nil {
		return ReadState(v)
	}
	s = State{Message: maps.Clone(shared.Message), Calls: maps.Clone(shared.Calls)}
	for id, members := range s.Calls {
		s.Calls[id] = maps.Clone(members)
	}
	return s, true
}

// state returns what d wants back of a message. known is false if another vendor's model wrote it.
func (d *dialect) state(cache *memo.Memo, m *model.Message) (s State, known bool) {
	s, known = cachedState(cache, m.Vendor)
	if !known {
		return s, false
	}

	own := m.Vendor.Dialect == d.name
	if !own && m.Vendor.Dialect != FromClient && m.Vendor.Dialect != Compatible {
		return State{}, false
	}

	if d.returns != nil {
		other := func(name string, _ json.RawMessage) bool {
			ownThoughts := own && slices.Contains(thoughtMembers, name)
			return !ownThoughts && !slices.Contains(d.returns, name)
		}
		maps.DeleteFunc(s.Message, other)
		for _, call := range s.Calls {
			maps.DeleteFunc(call, other)
		}
	}
	return s, true
}

// thoughtMembers are where services have thoughts. One that has sent such a member takes it back.
var thoughtMembers = []string{reasoning, reasoningContent, reasoningDetails}

// standard are the members that every message or tool call may have, and those that only an answer has.
var standard = []string{
	"role", "content", "name", "tool_calls", "refusal", "annotations", "audio", "function_call", "obfuscation", "index", "id", "type", "function",
}

// pieces are the members that came with the parts of a message, in order.
type pieces map[string][]json.RawMessage

func (p *pieces) add(more Members) {
	for name, value := range more {
		if !isExtra(name, value) {
			continue
		}
		if *p == nil {
			*p = pieces{}
		}
		(*p)[name] = append((*p)[name], value)
	}
}

// maxJoinDepth is how many levels of objects and lists are joined. Each level copies all below it.
const maxJoinDepth = 6

func (p pieces) joined(depth int) Members {
	var m Members
	for name, list := range p {
		if m == nil {
			m = make(Members, len(p))
		}
		m[name] = joined(name, list, depth)
	}
	return m
}

// whole are members whose last value counts; other texts continue from piece to piece.
var whole = []string{"type", "id", "format", "signature", "thought_signature", "channel"}

// joined puts the pieces of a value together: texts and lists continue, objects are merged, and of all else the last one counts.
func joined(name string, list []json.RawMessage, depth int) json.RawMessage {
	last := list[len(list)-1]
	if depth < 0 {
		return last
	}
	if len(list) == 1 || slices.Contains(whole, name) || slices.ContainsFunc(list, func(v json.RawMessage) bool { return v[0] != last[0] }) {
		return last
	}
	switch last[0] {
	case '"':
		return joinedTexts(list)
	case '{':
		var p pieces
		for _, raw := range list {
			var m Members
			_ = json.Unmarshal(raw, &m) // it was decoded before
			for name, value := range m {
				if p == nil {
					p = pieces{}
				}
				p[name] = append(p[name], value)
			}
		}
		return encode(p.joined(depth - 1))
	case '[':
		return joinedLists(list, depth-1)
	}
	return last
}

func joinedTexts(list []json.RawMessage) json.RawMessage {
	var b strings.Builder
	for _, raw := range list {
		var text string
		_ = json.Unmarshal(raw, &text)
		b.WriteString(text)
	}
	return encode(b.String())
}

// joinedLists joins items that continue each other, which have the same type and index.
func joinedLists(lists []json.RawMessage, depth int) json.RawMessage {
	type key struct {
		Type  string
		Index int
	}
	var items [][]json.RawMessage
	var last key
	for _, raw := range lists {
		var list []json.RawMessage
		_ = json.Unmarshal(raw, &list)
		for _, item := range list {
			var k key
			_ = json.Unmarshal(item, &k)
			if n := len(items); n > 0 && k == last && k.Type != "" {
				items[n-1] = append(items[n-1], item)
			} else {
				items = append(items, []json.RawMessage{item})
			}
			last = k
		}
	}
	whole := make([]json.RawMessage, len(items))
	for i, list := range items {
		whole[i] = joined("", list, depth)
	}
	return encode(whole)
}
