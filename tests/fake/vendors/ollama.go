package vendors

import (
	"encoding/json"
	"net/http"
	"slices"
)

// maxOllamaContext is the context that a caller can ask for with num_ctx.
const maxOllamaContext = 131_072

// readOllama reads a request in Ollama's own format.
func readOllama(r *request) *refusal {
	r.stream = r.body["stream"] != false
	if n, ok := at(r.body, "options", "num_predict").(float64); ok && n > 0 {
		r.bound, r.bounded = int64(n), true
	}
	if n, ok := at(r.body, "options", "num_ctx").(float64); ok {
		r.model.Context = min(int64(n), maxOllamaContext)
	}
	r.thinks = r.body["think"] != nil && r.body["think"] != false
	if r.thinks && !r.model.Thinks {
		return refuse("%q does not support thinking", r.model.ID)
	}
	messages, _ := r.body["messages"].([]any)
	var open []called
	for i, m := range messages {
		raw, _ := m.(map[string]any)
		text, ok := raw["content"].(string)
		if _, has := raw["content"]; has && !ok {
			return refuse("json: cannot unmarshal array into Go struct field ChatRequest.messages.content of type string")
		}
		t := turn{text: text, raw: raw}
		t.role, _ = raw["role"].(string)
		if t.role == "tool" {
			name, _ := raw["tool_name"].(string)
			at := slices.IndexFunc(open, func(c called) bool { return c.name == name })
			if at < 0 { // the service itself doesn't refuse this, but its model can't know what the result belongs to
				return refuse("messages[%d]: no open call of tool_name %q", i, name)
			}
			t.answers = open[at].id
			open = slices.Delete(open, at, at+1)
		}
		for _, image := range texts(raw["images"]) {
			if bad := r.attach(File{MediaType: "image/png"}, image); bad != nil { // it finds out the type by itself
				return bad
			}
		}
		calls, _ := raw["tool_calls"].([]any)
		for _, c := range calls {
			arguments, ok := at(c, "function", "arguments").(map[string]any)
			if !ok {
				return refuse("json: cannot unmarshal string into Go struct field ToolCallFunction.messages.tool_calls.function.arguments of type api.ToolCallFunctionArguments")
			}
			name, _ := at(c, "function", "name").(string)
			text, _ := json.Marshal(arguments)
			t.calls = append(t.calls, called{id: number(int64(i)) + "-" + number(int64(len(t.calls))), name: name, arguments: string(text)})
		}
		open = append(open, t.calls...)
		r.turns = append(r.turns, t)
	}
	tools, _ := r.body["tools"].([]any)
	for _, t := range tools {
		name, _ := at(t, "function", "name").(string)
		r.tools = append(r.tools, offered{name: name, schema: at(t, "function", "parameters")})
	}
	if r.format, _ = r.body["format"].(string); r.body["format"] != nil && r.format == "" {
		r.format, r.schema = "schema", r.body["format"]
	}
	return nil
}

func (s *Server) writeOllama(w http.ResponseWriter, r *request, a *answer) {
	message := func(text string) map[string]any { return map[string]any{"role": "assistant", "content": text} }
	piece := func(m map[string]any, done bool) map[string]any {
		return map[string]any{"model": r.model.ID, "created_at": "2026-01-01T00:00:00Z", "message": m, "done": done}
	}
	var calls []any
	for _, c := range a.calls {
		calls = append(calls, map[string]any{"function": map[string]any{"name": c.name, "arguments": objectOf(c.arguments)}})
	}
	end := piece(message(""), true)
	if end["done_reason"] = s.service.end(a.end); a.usage.Input > 0 {
		end["total_duration"] = 1
	}
	for name, n := range s.service.Usage(a.usage) {
		end[name] = n
	}
	if !r.stream {
		whole := message(a.text)
		if a.thoughts != "" {
			whole["thinking"] = a.thoughts
		}
		if calls != nil {
			whole["tool_calls"] = calls
		}
		end["message"] = whole
		s.writeWhole(w, end, a)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	send := func(body any) {
		_ = json.NewEncoder(w).Encode(body)
		_ = http.NewResponseController(w).Flush()
	}
	if a.thoughts != "" {
		m := message("")
		m["thinking"] = a.thoughts
		send(piece(m, false))
	}
	for _, text := range a.fragments(a.text) {
		send(piece(message(text), false))
		if a.breaks {
			breakOff(w, nil)
		}
		if a.late {
			send(map[string]any{"error": "llama runner process has terminated: exit status 2"})
			return
		}
	}
	if calls != nil {
		m := message("")
		m["tool_calls"] = calls
		send(piece(m, false))
	}
	send(end)
}

func ollamaModel(m Model) map[string]any {
	return map[string]any{"name": m.ID, "model": m.ID, "modified_at": "2026-01-01T00:00:00Z", "size": 1, "digest": digest([]byte(m.ID)), "details": map[string]any{"family": "llama", "parameter_size": "3.2B"}}
}

// show answers POST /api/show.
func (s *Server) show(w http.ResponseWriter, r *http.Request, raw []byte) {
	var body struct{ Model, Name string }
	_ = json.Unmarshal(raw, &body)
	m, ok := s.model(body.Model + body.Name)
	if !ok {
		s.refuse(w, r, raw, &refusal{class: NoModel, message: "model '" + body.Model + "' not found"})
		return
	}
	capabilities := []string{"completion", "tools"}
	if !m.Blind {
		capabilities = append(capabilities, "vision")
	}
	if m.Thinks {
		capabilities = append(capabilities, "thinking")
	}
	if m.Embeds {
		capabilities = []string{"embedding"}
	}
	info := map[string]any{"general.architecture": "llama", "llama.context_length": maxOllamaContext, "llama.embedding_length": 64}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"details": map[string]any{"family": "llama"}, "model_info": info, "capabilities": capabilities})
}

// embedOllama answers POST /api/embed.
func (s *Server) embedOllama(w http.ResponseWriter, r *http.Request, raw []byte) {
	var body struct {
		Model string
		Input any
	}
	_ = json.Unmarshal(raw, &body)
	if m, ok := s.model(body.Model); !ok || !m.Embeds {
		s.refuse(w, r, raw, &refusal{class: NoModel, message: "model '" + body.Model + "' not found"})
		return
	}
	inputs, bad := s.embedded(body.Input)
	if bad != nil {
		s.refuse(w, r, raw, bad)
		return
	}
	vectors, used := [][]float32{}, Usage{}
	for _, text := range inputs {
		vectors = append(vectors, Vector(text))
		used.Input += tokens(text)
	}
	s.note(Call{Path: r.URL.Path, Body: raw, Status: http.StatusOK, Usage: used, Reported: used})
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"model": body.Model, "embeddings": vectors, "prompt_eval_count": used.Input})
}
