package vendors

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
)

var messagesParameters = []string{
	"model", "messages", "max_tokens", "system", "tools", "tool_choice", "stream", "temperature", "top_p", "top_k", "stop_sequences", "thinking", "metadata", "output_config", "service_tier",
	"inference_geo",
}

// readMessages reads a request in the format of Anthropic's Messages.
func readMessages(r *request) *refusal {
	if r.header.Get("Anthropic-Version") != "2023-06-01" {
		return refuse("anthropic-version: header is required")
	}
	for name := range r.body {
		if _, refused := r.model.Refuses[name]; refused {
			return refuse("`%s` is deprecated for this model.", name)
		}
		if !slices.Contains(messagesParameters, name) {
			return refuse("%s: Extra inputs are not permitted", name)
		}
	}
	bound, ok := r.body["max_tokens"].(float64)
	if !ok {
		return refuse("max_tokens: Field required")
	}
	r.bound, r.bounded, r.stream = int64(bound), true, r.body["stream"] == true
	if system, ok := r.body["system"]; ok {
		text, _ := system.(string)
		blocks, _ := system.([]any)
		for _, b := range blocks {
			more, _ := at(b, "text").(string)
			text += more
		}
		if text == "" {
			return refuse("system: text content blocks must be non-empty")
		}
		r.turns = append(r.turns, turn{role: "system", text: text})
	}
	messages, _ := r.body["messages"].([]any)
	for i, m := range messages {
		if bad := readBlocks(r, i, m); bad != nil {
			return bad
		}
	}
	return readMessagesTools(r)
}

func readBlocks(r *request, i int, m any) *refusal {
	raw, _ := m.(map[string]any)
	role, _ := raw["role"].(string)
	if role != "user" && role != "assistant" {
		return refuse("messages.%d.role: Input should be 'user' or 'assistant'", i)
	}
	blocks, list := raw["content"].([]any)
	if text, ok := raw["content"].(string); ok {
		blocks = []any{map[string]any{"type": "text", "text": text}}
	} else if !list || len(blocks) == 0 {
		return refuse("messages.%d: all messages must have non-empty content except for the optional final assistant message", i)
	}
	t := turn{role: role, raw: raw}
	said := false
	for k, b := range blocks {
		switch kind, _ := at(b, "type").(string); {
		case kind == "text":
			text, _ := at(b, "text").(string)
			if text == "" {
				return refuse("messages: text content blocks must be non-empty")
			}
			t.text, said = t.text+text, true
		case (kind == "image" || kind == "document") && role == "user":
			if bad := r.attachBlock(b); bad != nil {
				return bad
			}
			said = true
		case kind == "tool_use" && role == "assistant":
			input, ok := at(b, "input").(map[string]any)
			if !ok {
				return refuse("messages.%d.content.%d.tool_use.input: Input should be a valid dictionary", i, k)
			}
			id, _ := at(b, "id").(string)
			name, _ := at(b, "name").(string)
			arguments, _ := json.Marshal(input)
			t.calls = append(t.calls, called{id: id, name: name, arguments: string(arguments)})
		case kind == "tool_result" && role == "user" && !said:
			answers, _ := at(b, "tool_use_id").(string)
			r.turns = append(r.turns, turn{role: "tool", answers: answers, text: blockText(at(b, "content"))})
		case (kind == "thinking" || kind == "redacted_thinking") && role == "assistant" && k == 0:
			if text, _ := at(b, "thinking").(string); at(b, "signature") != sign(r.service.Name, text) {
				return refuse("messages.%d.content.%d: Invalid `signature` in `thinking` block", i, k)
			}
		default:
			return refuse("messages.%d.content.%d: unexpected `%s` block", i, k, kind)
		}
	}
	if role == "assistant" || said {
		r.turns = append(r.turns, t)
	}
	return nil
}

// blockText returns the text of content that is a string or a list of blocks.
func blockText(content any) string {
	text, _ := content.(string)
	blocks, _ := content.([]any)
	for _, b := range blocks {
		more, _ := at(b, "text").(string)
		if value := at(b, "json"); value != nil {
			raw, _ := json.Marshal(value)
			more = string(raw)
		}
		text += more
	}
	return text
}

func readMessagesTools(r *request) *refusal {
	tools, _ := r.body["tools"].([]any)
	for i, t := range tools {
		name, _ := at(t, "name").(string)
		schema := at(t, "input_schema")
		if schema == nil {
			return refuse("tools.%d.custom.input_schema: Field required", i)
		}
		r.tools = append(r.tools, offered{name: name, schema: schema})
	}
	kind, _ := at(r.body, "tool_choice", "type").(string)
	switch kind {
	case "any":
		r.choice = "required"
	case "tool":
		r.choice, _ = at(r.body, "tool_choice", "name").(string)
	default:
		r.choice = kind
	}
	r.single = at(r.body, "tool_choice", "disable_parallel_tool_use") == true
	if kind != "" && len(r.tools) == 0 {
		return refuse("tool_choice: may only be specified while providing tools")
	}
	r.format, _ = at(r.body, "output_config", "format", "type").(string)
	r.schema = at(r.body, "output_config", "format", "schema")
	thinking, _ := at(r.body, "thinking", "type").(string)
	r.thinks = thinking == "enabled" || thinking == "adaptive"
	if budget, _ := at(r.body, "thinking", "budget_tokens").(float64); thinking == "enabled" && (budget < 1024 || int64(budget) >= r.bound) {
		return refuse("`max_tokens` must be greater than `thinking.budget_tokens`, which must be at least 1024")
	}
	if r.thinks && (kind == "any" || kind == "tool") {
		return refuse("Thinking may not be enabled when tool_choice forces tool use.")
	}
	return nil
}

// plainSchema refuses keywords that structured answers don't know.
func plainSchema(r *request) *refusal {
	if word := limitIn(r.schema); word != "" {
		return refuse("output_config.format.schema: For 'string' or 'number' type, property '%s' is not supported", word)
	}
	return nil
}

func limitIn(schema any) string {
	s, _ := schema.(map[string]any)
	for _, word := range []string{"minLength", "maxLength", "pattern", "minimum", "maximum", "maxItems"} {
		if _, ok := s[word]; ok {
			return word
		}
	}
	properties, _ := s["properties"].(map[string]any)
	for _, p := range properties {
		if word := limitIn(p); word != "" {
			return word
		}
	}
	if s["items"] != nil {
		return limitIn(s["items"])
	}
	return ""
}

// thinkingReturns requires the thoughts before calls that the model itself made since the user's last text.
func thinkingReturns(r *request) *refusal {
	for i, t := range r.turns {
		if !r.model.Thinks || i < r.last() || len(t.calls) == 0 || !slices.ContainsFunc(t.calls, func(c called) bool { return isOwn(r.service, c.id) }) {
			continue
		}
		blocks, _ := t.raw["content"].([]any)
		if len(blocks) == 0 || at(blocks[0], "type") != "thinking" && at(blocks[0], "reasoningContent") == nil {
			return refuse("messages.%d.content.0.type: Expected `thinking` or `redacted_thinking`, but found `tool_use`. When `thinking` is enabled, a final `assistant` message must start with a thinking block.", i)
		}
	}
	return nil
}

// isOwn reports whether an id of a tool call is one that the service makes.
func isOwn(s *Service, id string) bool {
	own := s.ID(0)
	return len(id) == len(own) && id[:6] == own[:6]
}

// block is a part of an answer in the format of Messages, with the deltas by which it is streamed.
type block struct {
	start, whole map[string]any
	deltas       []map[string]any
}

func blocks(a *answer) (list []block) {
	if a.thoughts != "" {
		list = append(list, block{
			start: map[string]any{"type": "thinking", "thinking": "", "signature": ""}, whole: map[string]any{"type": "thinking", "thinking": a.thoughts, "signature": a.signature},
			deltas: []map[string]any{{"type": "thinking_delta", "thinking": a.thoughts}, {"type": "signature_delta", "signature": a.signature}},
		})
	}
	if a.text != "" {
		b := block{start: map[string]any{"type": "text", "text": ""}, whole: map[string]any{"type": "text", "text": a.text}}
		for _, text := range a.fragments(a.text) {
			b.deltas = append(b.deltas, map[string]any{"type": "text_delta", "text": text})
		}
		list = append(list, b)
	}
	for _, c := range a.calls {
		start := map[string]any{"type": "tool_use", "id": c.id, "name": c.name, "input": map[string]any{}}
		b := block{start: start, whole: map[string]any{"type": "tool_use", "id": c.id, "name": c.name, "input": objectOf(c.arguments)}}
		if first, second := halves(c.arguments); c.arguments != "{}" { // no delta at all means an empty object
			b.deltas = []map[string]any{{"type": "input_json_delta", "partial_json": first}, {"type": "input_json_delta", "partial_json": second}}
		}
		list = append(list, b)
	}
	return list
}

// objectOf returns arguments as an object, which is empty if the model wrote something else.
func objectOf(arguments string) map[string]any {
	object := map[string]any{}
	if json.Unmarshal([]byte(arguments), &object) != nil {
		return map[string]any{}
	}
	return object
}

func (s *Server) writeMessages(w http.ResponseWriter, r *request, a *answer) {
	body := map[string]any{"id": "msg_1", "type": "message", "role": "assistant", "model": r.model.ID, "stop_sequence": nil}
	if r.stream {
		s.streamMessages(w, body, a)
		return
	}
	content := []any{}
	for _, b := range blocks(a) {
		content = append(content, b.whole)
	}
	body["content"], body["stop_reason"], body["usage"] = content, s.service.end(a.end), s.service.Usage(a.usage)
	s.writeWhole(w, body, a)
}

// writeWhole writes an answer that isn't streamed, or the way in which it fails.
func (s *Server) writeWhole(w http.ResponseWriter, body any, a *answer) {
	if a.late {
		s.writeFailure(w, s.failure(&refusal{class: Overloaded, message: "the model failed while it answered"}))
		return
	}
	raw, _ := json.Marshal(body)
	w.Header().Set("Content-Type", "application/json")
	if a.breaks {
		breakOff(w, raw[:len(raw)/2])
	}
	_, _ = w.Write(raw)
}

func (s *Server) streamMessages(w http.ResponseWriter, message map[string]any, a *answer) {
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(kind string, body map[string]any) {
		body["type"] = kind
		raw, _ := json.Marshal(body)
		fmt.Fprintf(w, "event: %s\ndata: %s\n\n", kind, raw)
		_ = http.NewResponseController(w).Flush()
	}
	usage := s.service.Usage(a.usage)
	begun := map[string]any{"output_tokens": 1}
	for _, name := range []string{"input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"} {
		begun[name] = usage[name]
	}
	message["content"], message["stop_reason"], message["usage"] = []any{}, nil, begun
	send("message_start", map[string]any{"message": message})
	send("ping", map[string]any{})
	for i, b := range blocks(a) {
		send("content_block_start", map[string]any{"index": i, "content_block": b.start})
		for k, d := range b.deltas {
			if k == 1 && a.breaks {
				breakOff(w, nil)
			}
			if k == 1 && a.late {
				send("error", s.service.Form(s.failure(&refusal{class: Overloaded, message: "Overloaded"})).(map[string]any))
				return
			}
			send("content_block_delta", map[string]any{"index": i, "delta": d})
		}
		send("content_block_stop", map[string]any{"index": i})
	}
	send("message_delta", map[string]any{"delta": map[string]any{"stop_reason": s.service.end(a.end), "stop_sequence": nil}, "usage": usage})
	send("message_stop", map[string]any{})
}
