package responses

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// response is a response object: the body of a call, or the content of a stream's last event.
type response struct {
	Model      json.RawMessage `json:"model"`
	Status     string          `json:"status"`
	Output     []outputItem    `json:"output"`
	Usage      json.RawMessage `json:"usage"`
	Error      json.RawMessage `json:"error"`
	Incomplete struct {
		Reason string `json:"reason"`
	} `json:"incomplete_details"`
}

// outputItem is a message, a reasoning item or a function call.
type outputItem struct {
	Type      string       `json:"type"`
	ID        string       `json:"id"`
	Phase     string       `json:"phase"`
	Content   []outputPart `json:"content"`
	Summary   []outputPart `json:"summary"`
	Encrypted string       `json:"encrypted_content"`
	CallID    string       `json:"call_id"`
	Name      string       `json:"name"`
	Arguments string       `json:"arguments"`
}

type outputPart struct {
	Text    string `json:"text"`
	Refusal string `json:"refusal"`
}

// event is an event of a stream. Members whose type depends on the event's are decoded later.
type event struct {
	Type         string          `json:"type"`
	Index        *int            `json:"output_index"`
	ContentIndex int             `json:"content_index"`
	ItemID       string          `json:"item_id"`
	Item         outputItem      `json:"item"`
	Delta        json.RawMessage `json:"delta"`
	Error        json.RawMessage `json:"error"`
}

func (b *builder) readWhole(resp *transport.Response) error {
	var r response
	if err := resp.JSON(&r); err != nil {
		return err
	}
	if r.Status == "" && r.Output != nil {
		r.Status = "completed"
	}
	return b.end(&r)
}

func (b *builder) readStream(resp *transport.Response) error {
	resp.AllowLargeEvents() // the first and the last event repeat the tools, the last one the output too
	for b.finish == "" {
		frame, err := resp.Event()
		if errors.Is(err, io.EOF) || err == nil && string(frame.Data) == "[DONE]" {
			return b.odd("a truncated response")
		}
		if err != nil {
			return err
		}

		var e event
		if err := resp.DecodeChunk(frame.Data, &e); err != nil {
			return err
		}
		if e.isFailure() {
			return b.failure(frame.Data, e.Error)
		}

		err = b.apply(resp, &e, frame.Data)
		if err != nil && b.unexplained {
			return cmp.Or(b.laterFailure(resp), err)
		}
		if err != nil {
			return err
		}
	}
	resp.Drain()
	return nil
}

// laterFailure returns the failure in the rest of a stream, or nil. Azure may name the cause of a
// failed response only in a further event.
func (b *builder) laterFailure(resp *transport.Response) error {
	for {
		frame, err := resp.Event()
		if err != nil || string(frame.Data) == "[DONE]" {
			return nil
		}

		var e event
		if resp.DecodeChunk(frame.Data, &e) != nil {
			return nil
		}
		if e.isFailure() {
			return b.failure(frame.Data, e.Error)
		}
	}
}

func (e *event) isFailure() bool { return e.Type == "error" || present(e.Error) }

// apply adds an event, which was decoded from data, to the answer. Unknown events are ignored.
func (b *builder) apply(resp *transport.Response, e *event, data []byte) error {
	switch kind := strings.TrimPrefix(e.Type, "response."); kind {
	case "created": // the stream may end before its last event names the model
		var created struct{ Response struct{ Model string } }
		_ = json.Unmarshal(data, &created) // an answer can do without the name
		b.billing.Model = created.Response.Model
	case "output_item.added", "output_item.done":
		it, err := b.itemOf(e.Index, &e.Item)
		if err != nil {
			return err
		}
		if kind == "output_item.added" { // its encrypted content may be incomplete
			return b.begin(it, &e.Item)
		}
		return b.complete(it, &e.Item)
	case "output_text.delta":
		return b.delta(messageType, e)
	case "refusal.delta":
		b.refused = true
		if e.ContentIndex > 0 { // it may repeat the text, so the whole item decides
			return nil
		}
		return b.delta(messageType, e)
	case "reasoning_text.delta", "reasoning_summary_text.delta":
		return b.delta(reasoningType, e)
	case "function_call_arguments.delta":
		return b.delta(callType, e)
	case "completed", "incomplete", "failed":
		final := finalEvent{size: len(data)}
		if err := resp.DecodeChunk(data, &final); err != nil {
			return err
		}
		if final.Response == nil {
			return b.odd("a response without output")
		}
		final.Response.Status = cmp.Or(final.Response.Status, kind)
		return b.end(final.Response)
	}
	return nil
}

func (b *builder) delta(kind string, e *event) error {
	var piece string
	if err := b.adapter.Client.Decode(e.Delta, &piece); err != nil {
		return err
	}
	it, err := b.item(kind, e.Index, e.ItemID)
	if err != nil {
		return err
	}
	return b.write(it, piece)
}

// end takes the final response object.
func (b *builder) end(r *response) error {
	b.usage = usageOf(r.Usage)
	_ = json.Unmarshal(r.Model, &b.billing.Model) // an answer can do without the name
	if b.adapter.ReportsCost {
		b.billing.CostNUSD = turns.OpenRouterCost(r.Usage)
	}

	switch {
	case present(r.Error):
		return b.failure(nil, r.Error)
	case r.Status == "":
		return b.odd("a response without output")
	case r.Status != "completed" && r.Status != "incomplete":
		b.unexplained = r.Status == "failed"
		return b.adapter.Client.Error(transport.Failure{Reason: "the response has the status " + r.Status})
	}
	if err := b.completeAll(r.Output, r.Status != "completed"); err != nil {
		return err
	}
	switch {
	case r.Status == "completed":
		b.finish = "stop"
	case r.Incomplete.Reason == "content_filter":
		b.finish = "content_filter"
	default:
		b.finish = "length"
	}
	return nil
}

func present(raw json.RawMessage) bool { return len(raw) > 0 && string(raw) != "null" }

// failure returns the error for a failure inside a response with status 200. Its members are in
// nested, or else in the event itself.
func (b *builder) failure(event, nested json.RawMessage) error {
	body := event
	if present(nested) {
		body = nested
	}
	var e struct{ Code, Type string }
	_ = json.Unmarshal(body, &e) // without a code, the server is taken to have failed
	refusal := &transport.Refusal{Status: http.StatusServiceUnavailable, Body: body}
	filtered := strings.Contains(e.Code, "policy") || e.Code == "invalid_prompt"
	if filtered || strings.HasPrefix(e.Code, "invalid_") || strings.Contains(e.Code, "image") ||
		strings.HasPrefix(e.Type, "invalid_request") {
		refusal.Status = http.StatusBadRequest
	}
	f := b.adapter.Explain(refusal)
	if f.Cause = refusal; filtered {
		f.Kind = transport.Filtered
	}
	return b.adapter.Client.Error(f)
}

// usageOf returns the usage of a response, or nil if it has none that can be read: the gateway
// then counts the tokens itself.
func usageOf(raw json.RawMessage) *model.Usage {
	var u struct {
		Input        int64 `json:"input_tokens"`
		Output       int64 `json:"output_tokens"`
		InputDetails struct {
			Cached  int64 `json:"cached_tokens"`
			Written int64 `json:"cache_write_tokens"`
		} `json:"input_tokens_details"`
		OutputDetails struct {
			Reasoning int64 `json:"reasoning_tokens"`
		} `json:"output_tokens_details"`
	}
	turns.DecodeUsage(raw, &u)
	within := func(n, total int64) int64 { return min(max(n, 0), total) }
	cached := within(u.InputDetails.Cached, u.Input)
	return turns.Plausible(&model.Usage{
		InputTokens: u.Input, OutputTokens: u.Output, TotalTokens: u.Input + u.Output,
		CachedInputTokens: cached, CacheWriteTokens: within(u.InputDetails.Written, u.Input-cached),
		ReasoningTokens: within(u.OutputDetails.Reasoning, u.Output),
	})
}

// Size implements transport.Chunk.
func (e *event) Size() int {
	size := len(e.Delta) + len(e.Item.Arguments) + len(e.Item.Encrypted)
	for _, part := range slices.Concat(e.Item.Content, e.Item.Summary) {
		size += len(part.Text)
	}
	return size
}

// finalEvent is the last event of a stream.
type finalEvent struct {
	Response *response `json:"response"`
	size     int
}

// Size implements transport.Chunk.
func (e *finalEvent) Size() int { return e.size }
