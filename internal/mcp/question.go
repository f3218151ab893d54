package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
)

// maxQuestion limits what a server asks, and maxState what it wants back with the answer, in bytes.
const (
	maxQuestion = 16 << 10
	maxState    = 64 << 10
)

// Question is the error of a call that can't go on before a person has answered what the server
// asks. Continue goes on with the answer: in any session and however much later with revision
// 2026-07-28, and otherwise in the same Session, as long as the server holds the call open.
type Question struct {
	Text string
	// Schema is the JSON Schema of the answer.
	Schema json.RawMessage
	// State is what Continue needs.
	State json.RawMessage
}

// Error implements error.
func (q *Question) Error() string { return "mcp: the server asks: " + q.Text }

// questionState is the content of Question.State.
type questionState struct {
	// Requests has the names that the server gave its questions. If there are several, the answer has a member for each.
	Requests []string `json:"requests"`
	// Request is what the server wants back unread.
	Request string `json:"request_state,omitempty"`
	// Defaults has the values of the fields that an answer may leave out, by request and field.
	Defaults map[string]map[string]json.RawMessage `json:"defaults,omitempty"`
	// Held is set if the server holds the call open. The only request then names the question in its Session.
	Held bool `json:"held,omitempty"`
}

func (s *Session) errNoForm() error {
	return fault.New(fault.UnsupportedCapability,
		"The MCP server %.200s requested an unsupported kind of user input; only forms are supported.", s.host).
		With("missing", []string{"mcp.input"})
}

// question returns what a result asks for as a Question, or an error if no person can answer it.
func (s *Session) question(result *sdk.CallToolResult) error {
	return s.newQuestion(result.InputRequests, questionState{Request: result.RequestState})
}

func (s *Session) newQuestion(requests sdk.InputRequestMap, state questionState) error {
	state.Requests, state.Defaults = slices.Sorted(maps.Keys(requests)), make(map[string]map[string]json.RawMessage)
	texts, schemas := make([]string, 0, len(state.Requests)), make(map[string]json.RawMessage)
	for _, name := range state.Requests {
		asked, ok := requests[name].(*sdk.ElicitParams)
		if !ok || asked == nil || asked.URL != "" || asked.Mode == "url" {
			return s.errNoForm()
		}
		schema, err := json.Marshal(asked.RequestedSchema)
		if err != nil || !bytes.HasPrefix(schema, []byte("{")) {
			schema = json.RawMessage(`{"type":"object"}`)
		}
		if defaults := defaultsOf(schema); len(defaults) > 0 {
			state.Defaults[name] = defaults
		}
		texts, schemas[name] = append(texts, asked.Message), schema
	}
	q := &Question{Text: strings.ToValidUTF8(strings.Join(texts, "\n"), "\uFFFD"), Schema: schemas[state.Requests[0]]}
	var err error
	if len(state.Requests) > 1 {
		q.Schema, err = json.Marshal(map[string]any{"type": "object", "properties": schemas, "required": state.Requests})
	}
	if err == nil {
		q.State, err = json.Marshal(state)
	}
	if err != nil || len(q.Text)+len(q.Schema) > maxQuestion || len(q.State) > maxState {
		return fault.New(fault.PayloadTooLarge, "The MCP server %.200s sent a question for the user that is too large.",
			s.host).Because(err)
	}
	return q
}

// defaultsOf returns the default values of a form's fields.
func defaultsOf(schema json.RawMessage) map[string]json.RawMessage {
	var form struct {
		Properties map[string]struct {
			Default json.RawMessage `json:"default"`
		} `json:"properties"`
	}
	_ = json.Unmarshal(schema, &form) // a field of another shape has no default
	defaults := make(map[string]json.RawMessage)
	for name, field := range form.Properties {
		if present(field.Default) {
			defaults[name] = field.Default
		}
	}
	return defaults
}

// Continue goes on with a call for which the server has asked a Question with that state. answer is
// JSON that fits the question's schema; fields that it leaves out get their defaults.
func (s *Session) Continue(ctx context.Context, name string, input, state, answer json.RawMessage) (Result, error) {
	var asked questionState
	if err := json.Unmarshal(state, &asked); err != nil || len(asked.Requests) == 0 {
		return Result{}, fmt.Errorf("mcp: failed to resume the tool call: invalid saved state: %w", err)
	}
	answers := map[string]json.RawMessage{asked.Requests[0]: answer}
	if len(asked.Requests) > 1 {
		clear(answers)
		if err := json.Unmarshal(answer, &answers); err != nil {
			return Result{}, fault.New(fault.InvalidRequest,
				"The answer to the MCP server's questions must be a JSON object with one field per question.")
		}
	}
	responses := make(sdk.InputResponseMap, len(asked.Requests))
	for _, request := range asked.Requests {
		fields, ok := decodeValue(answers[request]).(map[string]any)
		if !ok {
			return Result{}, fault.New(fault.InvalidRequest, "The answer to the MCP server's question must be a JSON object.")
		}
		for field, value := range asked.Defaults[request] {
			if _, given := fields[field]; !given {
				fields[field] = value
			}
		}
		given := &sdk.ElicitResult{Action: "accept", Content: fields}
		if asked.Held {
			return s.answer(ctx, request, given)
		}
		responses[request] = given
	}
	return s.start(ctx, &sdk.CallToolParams{Name: name, Arguments: input, InputResponses: responses, RequestState: asked.Request})
}

// decodeValue decodes valid JSON without rounding its numbers.
func decodeValue(raw []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	_ = d.Decode(&v)
	return v
}
