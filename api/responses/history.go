package responses

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/tenancy"
)

// maxHistory limits what a request takes from stored responses. It equals the limit of a body.
const maxHistory = 32 << 20

// history reads the stored responses that one request refers to.
type history struct {
	load     func(responsestore.Query) (responsestore.Content, error)
	hold     func(bytes int64) error
	tenantID string
	// bound is the caller's policy context, joined with those of the responses read so far.
	bound   tenancy.PolicyContext
	size    int64
	outputs map[string][]json.RawMessage // by the id of their response
}

func (h *history) reserve(n int64) error {
	if h.size += n; h.size > maxHistory {
		return fault.New(fault.PayloadTooLarge, "The stored conversation exceeds %d bytes; start a new conversation.", maxHistory).
			With("limit", maxHistory)
	}
	return h.hold(n)
}

// read returns the output items of a response and, if asked to, its conversation.
func (h *history) read(responseID string, withInput bool) (items []json.RawMessage, input []byte, err error) {
	c, err := h.load(responsestore.Query{TenantID: h.tenantID, ID: responseID, Input: withInput, Reserve: h.reserve})
	if err != nil {
		return nil, nil, err
	}
	region := h.bound.Region
	if h.bound, err = h.bound.Join(c.Bound); err != nil {
		return nil, nil, fault.New(fault.Conflict,
			"This request is restricted to region %s, so it can't use a stored model response restricted to region %s.",
			region, c.Bound.Region)
	}
	var response struct {
		Output []json.RawMessage `json:"output"`
	}
	if err := json.Unmarshal(c.Output, &response); err != nil {
		return nil, nil, fmt.Errorf("responses: failed to decode stored model response %s: %w", responseID, err)
	}
	return response.Output, c.Input, nil
}

// previous returns the conversation of a response, and the output items that follow it.
func (h *history) previous(responseID string) (messages []model.Message, items []json.RawMessage, err error) {
	items, input, err := h.read(responseID, true)
	if err != nil {
		return nil, nil, err
	}
	for line := range bytes.Lines(input) {
		var m storedMessage
		if err := json.Unmarshal(line, &m); err != nil {
			return nil, nil, fmt.Errorf("responses: failed to decode the conversation of stored model response %s: %w", responseID, err)
		}
		messages = append(messages, m.message())
	}
	return messages, items, nil
}

const responsePrefix = "resp_"

// itemID returns the id of a response's nth output item. It names both, so items need no index.
func itemID(prefix, responseID string, n int) string {
	return prefix + "_" + strings.TrimPrefix(responseID, responsePrefix) + "_" + strconv.Itoa(n)
}

// item returns the output item with this id.
func (h *history) item(id string) (json.RawMessage, error) {
	_, rest, _ := strings.Cut(id, "_")
	response, position, _ := strings.Cut(rest, "_")
	items, known := h.outputs[response]
	if !known {
		var err error
		if items, _, err = h.read(responsePrefix+response, false); err != nil {
			return nil, err
		}
		if h.outputs == nil {
			h.outputs = map[string][]json.RawMessage{}
		}
		h.outputs[response] = items
	}
	n, err := strconv.Atoi(position)
	if err != nil || n < 0 || n >= len(items) {
		return nil, fault.New(fault.NotFound, "The referenced output item was not found in the stored model response.")
	}
	if !known {
		return items[n], nil
	}
	return items[n], h.reserve(int64(len(items[n]))) // a request may repeat a reference
}

// blame names the field whose reference can't be resolved.
func blame(err error, field string) error {
	if f := fault.Of(err); f.Code != fault.Internal && !f.Retryable() {
		return f.With("field", field)
	}
	return err
}

// storedMessage is one line of a stored conversation. Decoding and encoding it again must give the
// same line, or a continuation wouldn't share its storage.
type storedMessage struct {
	Role       string             `json:"role"`
	Content    string             `json:"content"`
	Reasoning  string             `json:"reasoning_content,omitempty"`
	ToolCalls  []storedCall       `json:"tool_calls,omitempty"`
	ToolCallID string             `json:"tool_call_id,omitempty"`
	Vendor     *model.VendorState `json:"vendor_state,omitempty"`
	Files      []storedFile       `json:"files,omitempty"`
	Parts      []model.Part       `json:"parts,omitempty"`
}

type storedCall struct {
	ID        string `json:"tool_call_id"`
	Name      string `json:"name"`
	Arguments string `json:"arguments"`
}

type storedFile struct {
	model.File
	Content []byte `json:"data,omitempty"`
}

// encodeMessages returns a line of JSON for each message.
func encodeMessages(messages []model.Message) [][]byte {
	lines := make([][]byte, len(messages))
	for i := range messages {
		m := &messages[i]
		s := storedMessage{
			Role: m.Role, Content: m.Content, Reasoning: m.Reasoning, ToolCallID: m.ToolCallID, Vendor: m.Vendor,
			Parts: m.Layout(),
		}
		for _, call := range m.ToolCalls {
			s.ToolCalls = append(s.ToolCalls, storedCall{call.ID, call.Name, string(call.Arguments)})
		}
		for _, f := range m.Files {
			s.Files = append(s.Files, storedFile{f, f.Data})
		}
		lines[i] = append(rawjson.MustMarshal(s), '\n')
	}
	return lines
}

func (s *storedMessage) message() model.Message {
	m := model.Message{Role: s.Role, Content: s.Content, Reasoning: s.Reasoning, ToolCallID: s.ToolCallID, Vendor: s.Vendor, Parts: s.Parts}
	for _, call := range s.ToolCalls {
		m.ToolCalls = append(m.ToolCalls, model.ToolCall{ID: call.ID, Name: call.Name, Arguments: json.RawMessage(call.Arguments)})
	}
	for _, f := range s.Files {
		if f.Data = f.Content; f.Data == nil && f.MediaType != "" { // an inline text without characters
			f.Data = []byte{}
		}
		m.Files = append(m.Files, f.File)
	}
	return m
}
