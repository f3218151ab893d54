package vendors

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// chatMessage returns an answer as a message in OpenAI's format.
func (s *Server) chatMessage(a *answer) map[string]any {
	m := map[string]any{"role": "assistant", "content": nullable(a.text)}
	s.addThoughts(m, a)
	var calls []any
	for i, c := range a.calls {
		calls = append(calls, s.chatCall(a, i, c.arguments))
	}
	if calls != nil {
		m["tool_calls"] = calls
	}
	return m
}

// addThoughts puts the model's thoughts where the service has them.
func (s *Server) addThoughts(m map[string]any, a *answer) {
	if a.thoughts == "" {
		return
	}
	switch place := s.service.Thoughts; place {
	case "":
	case "reasoning_details":
		m["reasoning"] = a.thoughts
		m[place] = []any{map[string]any{"type": "reasoning.text", "text": a.thoughts, "signature": a.signature, "format": "anthropic-claude-v1", "index": 0}}
	case "content": // a part of the content
		parts := []any{map[string]any{"type": "thinking", "thinking": []any{map[string]any{"type": "text", "text": a.thoughts}}}}
		if a.text != "" {
			parts = append(parts, map[string]any{"type": "text", "text": a.text})
		}
		m["content"] = parts
	default:
		m[place] = a.thoughts
	}
}

func (s *Server) chatCall(a *answer, i int, arguments string) map[string]any {
	c := a.calls[i]
	call := map[string]any{"id": c.id, "type": "function", "function": map[string]any{"name": c.name, "arguments": arguments}}
	if s.service.Name == "gemini" && i == 0 && a.thoughts != "" { // of parallel calls, only the first is signed
		call["extra_content"] = map[string]any{"google": map[string]any{"thought_signature": sign("gemini", c.name)}}
	}
	return call
}

func (s *Service) end(reason string) string {
	if own, ok := s.Ends[reason]; ok {
		return own
	}
	return reason
}

func (s *Server) writeChat(w http.ResponseWriter, r *request, a *answer) {
	if r.stream {
		s.streamChat(w, r, a)
		return
	}
	body := map[string]any{
		"id": "chatcmpl-1", "object": "chat.completion", "created": 1, "model": r.model.ID, "usage": s.service.Usage(a.usage),
		"choices": []any{map[string]any{"index": 0, "message": s.chatMessage(a), "finish_reason": s.service.end(a.end), "logprobs": nil}},
	}
	raw, _ := json.Marshal(body)
	w.Header().Set("Content-Type", "application/json")
	if a.breaks {
		breakOff(w, raw[:len(raw)/2])
	}
	if a.late {
		s.writeFailure(w, s.failure(&refusal{class: Overloaded, message: "the model failed while it answered"}))
		return
	}
	_, _ = w.Write(raw)
}

// breakOff sends what there is and breaks the connection.
func breakOff(w http.ResponseWriter, begun []byte) {
	_, _ = w.Write(begun)
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

// chunks writes a stream in OpenAI's format.
type chunks struct {
	w     http.ResponseWriter
	model string
}

func (c chunks) send(extra map[string]any, choices ...any) {
	if choices == nil {
		choices = []any{}
	}
	chunk := map[string]any{"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1, "model": c.model, "choices": choices}
	for name, value := range extra {
		chunk[name] = value
	}
	raw, _ := json.Marshal(chunk)
	c.raw("data: %s\n\n", raw)
}

func (c chunks) raw(format string, args ...any) {
	fmt.Fprintf(c.w, format, args...)
	_ = http.NewResponseController(c.w).Flush()
}

func (c chunks) delta(delta map[string]any, end any) {
	c.send(nil, map[string]any{"index": 0, "delta": delta, "finish_reason": end})
}

func (s *Server) streamChat(w http.ResponseWriter, r *request, a *answer) {
	traits, c := s.service.Stream, chunks{w, r.model.ID}
	w.Header().Set("Content-Type", "text/event-stream")
	if traits.Comment != "" {
		c.raw(": %s\n\n", traits.Comment)
	}
	if traits.EmptyFirst {
		c.send(map[string]any{"prompt_filter_results": []any{}})
	}
	c.delta(map[string]any{"role": "assistant", "content": ""}, nil)
	if a.thoughts != "" && s.service.Thoughts != "" {
		thoughts := map[string]any{}
		s.addThoughts(thoughts, &answer{thoughts: a.thoughts, signature: a.signature})
		if traits.Channel {
			thoughts["channel"] = "analysis"
		}
		c.delta(thoughts, nil)
	}

	written := 0
	a.pauseAt(written)
	for i, piece := range a.fragments(a.text) {
		if i == 1 && a.breaks {
			breakOff(w, nil)
		}
		if i == 1 && a.late {
			s.failInStream(c)
			return
		}
		if piece != "" {
			c.delta(map[string]any{"content": piece}, nil)
		}

		written += len(piece)
		a.pauseAt(written)
	}

	s.streamCalls(c, a)
	end := s.service.end(a.end)
	if a.end == "tool_calls" && traits.CallsEndWithStop {
		end = "stop"
	}
	c.delta(map[string]any{}, end)
	switch usage := s.service.Usage(a.usage); {
	case s.service.Name == "groq":
		c.send(map[string]any{"x_groq": map[string]any{"id": "req_1", "usage": usage}})
	case r.usage, traits.UsageUnasked:
		c.send(map[string]any{"usage": usage})
	}
	c.raw("data: [DONE]\n\n")
}

func (s *Server) failInStream(c chunks) {
	if s.service.Stream.LostErrors {
		return
	}
	raw, _ := json.Marshal(s.service.Form(s.failure(&refusal{class: Overloaded, message: "the model failed while it answered"})))
	c.raw("data: %s\n\n", raw)
}

func (s *Server) streamCalls(c chunks, a *answer) {
	traits := s.service.Stream
	for i, call := range a.calls {
		first, second := halves(call.arguments)
		if traits.WholeCalls {
			first, second = call.arguments, ""
		}
		begin := s.chatCall(a, i, first)
		more := map[string]any{"function": map[string]any{"arguments": second}}
		if !traits.NoIndex {
			begin["index"], more["index"] = i, i
		}
		c.delta(map[string]any{"tool_calls": []any{begin}}, nil)
		if second != "" {
			c.delta(map[string]any{"tool_calls": []any{more}}, nil)
		}
	}
}

// halves cuts a text between two characters.
func halves(text string) (first, second string) {
	runes := []rune(text)
	n := (len(runes) + 1) / 2
	if strings.ToValidUTF8(text, "") != text {
		return text, ""
	}
	return string(runes[:n]), string(runes[n:])
}
