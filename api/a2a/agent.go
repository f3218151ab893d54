package a2a

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/sse"
)

// Protocol implements runs.A2A.
type Protocol struct{}

var _ runs.A2A = Protocol{}

// response is a response of JSON-RPC 2.0.
type response struct {
	JSONRPC string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id"`
	Result  any             `json:"result,omitempty"`
	Error   *rpcError       `json:"error,omitempty"`
}

// request is one request being answered.
type request struct {
	*runs.A2ARequest
	api     *client.Client
	version version
	id      json.RawMessage
	method  string // its name in version 1.0
	// historyLength is how many of its latest messages a task of the response has.
	historyLength int
}

// Answer implements runs.A2A.
func (Protocol) Answer(ctx context.Context, r *runs.A2ARequest) *runs.A2AAnswer {
	q := &request{A2ARequest: r, version: versionOf(r.Version), id: json.RawMessage("null")}
	err := q.check()
	var result any
	if err == nil {
		var events follow
		if result, events, err = q.serve(ctx); err == nil && events != nil {
			return &runs.A2AAnswer{Stream: q.stream(events)}
		}
	}
	answer := &runs.A2AAnswer{}
	out := response{JSONRPC: "2.0", ID: q.id, Result: result}
	if err != nil {
		out.Result = nil
		out.Error, answer.RetryAfter = errorOf(err)
		answer.Overloaded = run.Overloaded(err)
	}
	if answer.Body, err = json.Marshal(out); err != nil {
		out.Result = nil
		out.Error, _ = errorOf(err)
		answer.Body, _ = json.Marshal(out)
	}
	return answer
}

// Acts implements runs.A2A.
func (Protocol) Acts(method string) bool {
	if current, ok := formerMethods[method]; ok {
		method = current
	}
	return method == "SendMessage" || method == "SendStreamingMessage" || method == "CancelTask"
}

// check checks what all requests have.
func (q *request) check() (err error) {
	if len(q.ID) > 0 {
		q.id = q.ID
	}
	if q.Malformed != nil {
		return q.Malformed
	}
	if q.version != v1 && q.version != v03 {
		return &protocolError{versionNotSupported, "The A2A-Version header must be 1.0 or 0.3."}
	}
	if q.method = q.version.method(q.Method); q.method == "" {
		return &protocolError{methodNotFound, "Version " + string(q.version) + " of the A2A protocol does not support this " +
			"method. Set the version with the A2A-Version header (default 0.3)."}
	}
	q.api, err = runwatch.NewClient(q.API)
	return err
}

// follow sends the events of a task until it rests.
type follow func(ctx context.Context, emit emit) error

// emit sends one event. Its sequence is the number in the run's journal up to which the client then knows everything; 0 if it doesn't change that.
type emit func(sequence uint64, u update) error

// serve calls the request's method. It returns either a result or events.
func (q *request) serve(ctx context.Context) (any, follow, error) {
	switch q.method {
	case "SendMessage":
		result, err := q.send(ctx)
		return result, nil, err
	case "SendStreamingMessage":
		events, err := q.sendStreaming(ctx)
		return nil, events, err
	case "SubscribeToTask":
		events, err := q.subscribe(ctx)
		return nil, events, err
	case "GetTask":
		q.historyLength = maxHistory
		t, err := q.named(ctx)
		return t, nil, err
	case "CancelTask":
		t, err := q.cancel(ctx)
		return t, nil, err
	case "CreateTaskPushNotificationConfig", "GetTaskPushNotificationConfig", "ListTaskPushNotificationConfigs", "DeleteTaskPushNotificationConfig":
		return nil, nil, errNoPush
	case "ListTasks":
		page, err := q.list(ctx)
		return page, nil, err
	case "GetExtendedAgentCard":
		return nil, nil, &protocolError{unsupportedOperation, "This agent has no extended agent card."}
	}
	return nil, nil, &protocolError{methodNotFound, "Unknown A2A method."}
}

var errNoPush = &protocolError{pushNotSupported, "Push notifications are not supported; subscribe to the task, or " +
	"ask a tenant administrator to register a webhook."}

// stream returns how to send events as frames.
func (q *request) stream(events follow) func(context.Context, func([]byte) error) error {
	return func(ctx context.Context, send func([]byte) error) error {
		return events(ctx, func(sequence uint64, u update) error {
			raw, err := json.Marshal(response{JSONRPC: "2.0", ID: q.id, Result: q.version.event(u)})
			if err != nil {
				return err
			}
			return send(sse.EscapeBreaks(frame(sequence, raw)))
		})
	}
}
