package vendors

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"net/http"
	"net/url"
	"strings"
)

// converse returns the handler for a path of Bedrock's Converse, or nil. The model is named in the path.
func (s *Server) converse(path string) handler {
	id, action, _ := strings.Cut(strings.TrimPrefix(path, "/model/"), "/")
	name, err := url.PathUnescape(id)
	if err != nil || (action != "converse" && action != "converse-stream") {
		return nil
	}
	chat := s.chat(readConverse, s.writeConverse)
	return func(w http.ResponseWriter, r *http.Request, raw []byte) {
		body := map[string]any{}
		if json.Unmarshal(raw, &body) != nil || body["model"] != nil {
			s.refuse(w, r, raw, refuse("Malformed input request"))
			return
		}
		body["model"], body["stream"] = name, action == "converse-stream"
		named, _ := json.Marshal(body)
		chat(w, r, named)
	}
}

// readConverse reads a request in the format of Converse.
func readConverse(r *request) *refusal {
	r.stream = r.body["stream"] == true
	if n, ok := at(r.body, "inferenceConfig", "maxTokens").(float64); ok {
		r.bound, r.bounded = int64(n), true
	}
	if warm, _ := at(r.body, "inferenceConfig", "temperature").(float64); warm < 0 || warm > 1 {
		return refuse("1 validation error detected: Value '%v' at 'inferenceConfig.temperature' failed to satisfy constraint: Member must have value less than or equal to 1", warm)
	}
	if system := blockText(r.body["system"]); system != "" {
		r.turns = append(r.turns, turn{role: "system", text: system})
	} else if r.body["system"] != nil {
		return refuse("The text field in the ContentBlock object at system.0 is blank.")
	}
	messages, _ := r.body["messages"].([]any)
	before := ""
	for i, m := range messages {
		raw, _ := m.(map[string]any)
		role, _ := raw["role"].(string)
		if i == 0 && role != "user" {
			return refuse("A conversation must start with a user message. Try again with a conversation that starts with a user message.")
		}
		if role == before || (role != "user" && role != "assistant") {
			return refuse("A conversation must alternate between user and assistant roles. Make sure the conversation alternates between user and assistant roles and try again.")
		}
		before = role
		if bad := readConverseBlocks(r, i, role, raw); bad != nil {
			return bad
		}
	}
	return readConverseTools(r)
}

func readConverseBlocks(r *request, i int, role string, raw map[string]any) *refusal {
	t := turn{role: role, raw: raw}
	blocks, _ := raw["content"].([]any)
	if len(blocks) == 0 {
		return refuse("The content field in the Message object at messages.%d is empty.", i)
	}
	said, documents := false, false
	for k, b := range blocks {
		m, _ := b.(map[string]any)
		switch {
		case m["text"] != nil:
			text, _ := m["text"].(string)
			if strings.TrimSpace(text) == "" {
				return refuse("The text field in the ContentBlock object at messages.%d.content.%d is blank.", i, k)
			}
			t.text, said = t.text+text, true
		case role == "user" && (m["image"] != nil || m["document"] != nil):
			kind := "image"
			if m["document"] != nil {
				kind, documents = "document", true
			}
			if bad := r.attachMedia(kind, m[kind]); bad != nil {
				return bad
			}
		case m["toolUse"] != nil && role == "assistant":
			input, ok := at(m, "toolUse", "input").(map[string]any)
			if !ok {
				return refuse("The format of the value at messages.%d.content.%d.toolUse.input is invalid. Provide a json object for the field and try again.", i, k)
			}
			id, _ := at(m, "toolUse", "toolUseId").(string)
			name, _ := at(m, "toolUse", "name").(string)
			arguments, _ := json.Marshal(input)
			t.calls = append(t.calls, called{id: id, name: name, arguments: string(arguments)})
		case m["toolResult"] != nil && role == "user":
			id, _ := at(m, "toolResult", "toolUseId").(string)
			r.turns = append(r.turns, turn{role: "tool", answers: id, text: blockText(at(m, "toolResult", "content"))})
		case m["reasoningContent"] != nil && role == "assistant":
			text, _ := at(m, "reasoningContent", "reasoningText", "text").(string)
			if at(m, "reasoningContent", "reasoningText", "signature") != sign(r.service.Name, text) {
				return refuse("messages.%d.content.%d: Invalid `signature` in `thinking` block", i, k)
			}
		case at(m, "cachePoint", "type") == "default":
			if k == 0 || at(blocks[k-1], "reasoningContent") != nil {
				return refuse("messages.%d.content.%d: a cache point needs a block before it that is not reasoning", i, k)
			}
		default:
			return refuse("messages.%d.content.%d: the block is unknown or of the other role", i, k)
		}
	}
	if documents && !said {
		return refuse("A message with documents must also include a text block.")
	}
	if role == "assistant" || said {
		r.turns = append(r.turns, t)
	}
	return nil
}

func readConverseTools(r *request) *refusal {
	tools, _ := at(r.body, "toolConfig", "tools").([]any)
	for _, t := range tools {
		if at(t, "cachePoint", "type") == "default" {
			continue
		}
		name, _ := at(t, "toolSpec", "name").(string)
		schema := at(t, "toolSpec", "inputSchema", "json")
		if schema == nil {
			return refuse("The toolConfig.tools.toolSpec.inputSchema.json field is required.")
		}
		r.tools = append(r.tools, offered{name: name, schema: schema})
	}
	choice, _ := at(r.body, "toolConfig", "toolChoice").(map[string]any)
	for kind, value := range choice {
		switch kind {
		case "auto":
		case "any":
			r.choice = "required"
		case "tool":
			r.choice, _ = at(value, "name").(string)
		default:
			return refuse("toolConfig.toolChoice: unknown union member %s", kind)
		}
	}
	for _, t := range r.turns {
		if len(t.calls) > 0 && len(tools) == 0 {
			return refuse("The toolConfig field must be defined when using toolUse and toolResult content blocks.")
		}
	}
	if at(r.body, "outputConfig", "textFormat", "type") == "json_schema" {
		text, _ := at(r.body, "outputConfig", "textFormat", "structure", "jsonSchema", "schema").(string)
		if r.format = "schema"; json.Unmarshal([]byte(text), &r.schema) != nil {
			return refuse("outputConfig.textFormat.structure.jsonSchema.schema must be JSON as a string")
		}
	}
	return nil
}

// noTrailingSpace refuses a final text of the assistant that ends with white space.
func noTrailingSpace(r *request) *refusal {
	if t := r.turns[len(r.turns)-1]; t.role == "assistant" && strings.TrimRight(t.text, " \n\t") != t.text {
		return refuse("messages: final assistant content cannot end with trailing whitespace")
	}
	return nil
}

func (s *Server) writeConverse(w http.ResponseWriter, r *request, a *answer) {
	metadata := map[string]any{"usage": s.service.Usage(a.usage), "metrics": map[string]any{"latencyMs": 1}}
	if r.stream {
		s.streamConverse(w, a, metadata)
		return
	}
	content := []any{}
	if a.thoughts != "" {
		content = append(content, map[string]any{"reasoningContent": map[string]any{"reasoningText": map[string]any{"text": a.thoughts, "signature": a.signature}}})
	}
	if a.text != "" {
		content = append(content, map[string]any{"text": a.text})
	}
	for _, c := range a.calls {
		content = append(content, map[string]any{"toolUse": map[string]any{"toolUseId": c.id, "name": c.name, "input": objectOf(c.arguments)}})
	}
	metadata["output"] = map[string]any{"message": map[string]any{"role": "assistant", "content": content}}
	metadata["stopReason"] = s.service.end(a.end)
	s.writeWhole(w, metadata, a)
}

func (s *Server) streamConverse(w http.ResponseWriter, a *answer, metadata map[string]any) {
	w.Header().Set("Content-Type", "application/vnd.amazon.eventstream")
	send := func(kind string, body map[string]any) {
		body["p"] = "abcdefghijk" // padding
		_, _ = w.Write(frame(body, ":event-type", kind, ":content-type", "application/json", ":message-type", "event"))
		_ = http.NewResponseController(w).Flush()
	}
	send("messageStart", map[string]any{"role": "assistant"})
	index := 0
	part := func(start map[string]any, deltas ...map[string]any) {
		if start != nil {
			send("contentBlockStart", map[string]any{"contentBlockIndex": index, "start": start})
		}
		for _, d := range deltas {
			send("contentBlockDelta", map[string]any{"contentBlockIndex": index, "delta": d})
		}
		send("contentBlockStop", map[string]any{"contentBlockIndex": index})
		index++
	}
	if a.thoughts != "" {
		part(nil, map[string]any{"reasoningContent": map[string]any{"text": a.thoughts}}, map[string]any{"reasoningContent": map[string]any{"signature": a.signature}})
	}
	if a.breaks || a.late {
		first, _ := halves(a.text)
		send("contentBlockDelta", map[string]any{"contentBlockIndex": index, "delta": map[string]any{"text": first}})
	}
	if a.breaks {
		breakOff(w, nil)
	}
	if a.late {
		_, _ = w.Write(frame(map[string]any{"message": "Bedrock is unable to process your request."}, ":exception-type", "modelStreamErrorException", ":content-type", "application/json", ":message-type", "exception"))
		return
	}
	if a.text != "" {
		var deltas []map[string]any
		for _, text := range a.fragments(a.text) {
			deltas = append(deltas, map[string]any{"text": text})
		}
		part(nil, deltas...)
	}
	for _, c := range a.calls {
		first, second := halves(c.arguments)
		part(map[string]any{"toolUse": map[string]any{"toolUseId": c.id, "name": c.name}}, map[string]any{"toolUse": map[string]any{"input": first}}, map[string]any{"toolUse": map[string]any{"input": second}})
	}
	send("messageStop", map[string]any{"stopReason": s.service.end(a.end)})
	send("metadata", metadata)
}

// frame returns a message in AWS's binary format for event streams. headers are alternating names and values.
func frame(body any, headers ...string) []byte {
	payload, _ := json.Marshal(body)
	var head []byte
	for i := 0; i < len(headers); i += 2 {
		head = append(head, byte(len(headers[i])))
		head = append(head, headers[i]...)
		head = append(head, 7) // a string
		head = binary.BigEndian.AppendUint16(head, uint16(len(headers[i+1])))
		head = append(head, headers[i+1]...)
	}
	out := binary.BigEndian.AppendUint32(nil, uint32(16+len(head)+len(payload)))
	out = binary.BigEndian.AppendUint32(out, uint32(len(head)))
	out = binary.BigEndian.AppendUint32(out, crc32.ChecksumIEEE(out))
	out = append(append(out, head...), payload...)
	return binary.BigEndian.AppendUint32(out, crc32.ChecksumIEEE(out))
}
