package vendors

import (
	"encoding/json"
	"fmt"
	"net/http"
)

type responsesBody struct {
	ID         string          `json:"id"`
	Object     string          `json:"object"`
	Status     string          `json:"status"`
	Output     []responsesItem `json:"output"`
	Error      *responsesError `json:"error"`
	Incomplete *incomplete     `json:"incomplete_details"`
	Usage      *responsesUsage `json:"usage"`
}

type responsesError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

type incomplete struct {
	Reason string `json:"reason"`
}

type responsesUsage struct {
	Input        int64 `json:"input_tokens"`
	Output       int64 `json:"output_tokens"`
	Total        int64 `json:"total_tokens"`
	InputDetails struct {
		Cached int64 `json:"cached_tokens"`
	} `json:"input_tokens_details"`
	OutputDetails struct {
		Reasoning int64 `json:"reasoning_tokens"`
	} `json:"output_tokens_details"`
}

type responsesEvent struct {
	Type     string         `json:"type"`
	Index    *int           `json:"output_index,omitempty"`
	ItemID   string         `json:"item_id,omitempty"`
	Item     *responsesItem `json:"item,omitempty"`
	Delta    string         `json:"delta,omitempty"`
	Response *responsesBody `json:"response,omitempty"`
}

// responsesOutput returns an answer as items. Reasoning is encrypted only if the request asks for it.
func (s *Server) responsesOutput(r *request, a *answer) []responsesItem {
	output, suffix := []responsesItem{}, ""
	if a.thoughts != "" {
		item := responsesItem{Type: "reasoning", ID: fmt.Sprintf("rs_%d", s.ids.Add(1)), Summary: []responsesPart{}}
		if r.body["include"] != nil {
			item.Encrypted = sign(s.service.Name, item.ID)
		}
		output, suffix = append(output, item), "_"+item.ID
	}
	if a.text != "" {
		output = append(output, responsesItem{
			Type: "message", ID: "msg_1" + suffix, Role: "assistant", Status: "completed",
			Content: []responsesPart{{Type: "output_text", Text: a.text, Annotations: []any{}}},
		})
	}
	for i, c := range a.calls {
		output = append(output, responsesItem{
			Type: "function_call", ID: fmt.Sprintf("fc_%d%s", i, suffix), Status: "completed",
			CallID: c.id, Name: c.name, Arguments: &c.arguments,
		})
	}
	return output
}

func (s *Server) writeResponses(w http.ResponseWriter, r *request, a *answer) {
	usage := &responsesUsage{Input: a.usage.Input, Output: a.usage.Output, Total: a.usage.Input + a.usage.Output}
	usage.InputDetails.Cached, usage.OutputDetails.Reasoning = a.usage.Cached, a.usage.Thoughts
	body := &responsesBody{ID: "resp_1", Object: "response", Status: "completed", Output: s.responsesOutput(r, a), Usage: usage}
	switch {
	case a.late:
		body.Status, body.Error = "failed", &responsesError{"server_error", "the model failed while it answered"}
	case a.end == "length":
		body.Status, body.Incomplete = "incomplete", &incomplete{"max_output_tokens"}
	case a.end == "content_filter":
		body.Status, body.Incomplete = "incomplete", &incomplete{a.end}
	}
	if r.stream {
		streamResponses(w, body, a)
		return
	}
	raw, _ := json.Marshal(body)
	w.Header().Set("Content-Type", "application/json")
	if a.breaks {
		breakOff(w, raw[:len(raw)/2])
	}
	_, _ = w.Write(raw)
}

func streamResponses(w http.ResponseWriter, body *responsesBody, a *answer) {
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(e responsesEvent) {
		e.Type = "response." + e.Type
		raw, _ := json.Marshal(e)
		chunks{w: w}.raw("event: %s\ndata: %s\n\n", e.Type, raw)
	}
	send(responsesEvent{Type: "created", Response: &responsesBody{ID: body.ID, Object: "response", Status: "in_progress"}})
	for i, item := range body.Output {
		begun, kind, text := item, "", ""
		switch item.Type {
		case "reasoning":
			begun.Encrypted, _ = halves(item.Encrypted)
		case "message":
			begun.Content, kind, text = []responsesPart{}, "output_text.delta", item.Content[0].Text
		default:
			begun.Arguments, kind, text = new(""), "function_call_arguments.delta", *item.Arguments
		}
		send(responsesEvent{Type: "output_item.added", Index: &i, Item: &begun})
		for n, piece := range a.fragments(text) {
			if n == 1 && kind != "" && a.breaks {
				breakOff(w, nil)
			}
			if n == 1 && kind != "" && a.late {
				send(responsesEvent{Type: "failed", Response: body})
				return
			}
			if piece != "" {
				send(responsesEvent{Type: kind, Index: &i, ItemID: item.ID, Delta: piece})
			}
		}
		send(responsesEvent{Type: "output_item.done", Index: &i, Item: &item})
	}
	send(responsesEvent{Type: body.Status, Response: body})
}
