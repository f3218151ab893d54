package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
)

// idsPerConnection is the size of the range of request ids that a call's own connection gets.
const idsPerConnection = 2 * maxPages

// exchange collects what the transport observes of one request. It travels in the request's context.
type exchange struct {
	// method is that of the request whose result is kept.
	method string
	// result is the result as the server sent it: the SDK's types lose the order of members.
	result atomic.Pointer[json.RawMessage]
	// status is the HTTP status of the last POST.
	status atomic.Int32
	// written is set once the request was handed to the transport.
	written atomic.Bool
	// exceeded is set if a response was longer than MaxMessage, or had more than maxValues.
	exceeded atomic.Bool
	// discoveryErr is why a handshake's server/discover has failed, if a later attempt may succeed.
	discoveryErr error
	// finished is set after a handshake, whose context lives on in its connection.
	finished atomic.Bool
}

type exchangeKey struct{}

func (x *exchange) attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, exchangeKey{}, x)
}

// exchangeOf returns the exchange of a request, or a new one if nobody observes it.
func exchangeOf(ctx context.Context) *exchange {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok && !x.finished.Load() {
		return x
	}
	return new(exchange)
}

// suggestsSSE reports whether a handshake was refused as a server of the HTTP+SSE transport refuses it.
func (x *exchange) suggestsSSE() bool {
	status := x.status.Load()
	return status == http.StatusBadRequest || status == http.StatusNotFound || status == http.StatusMethodNotAllowed
}

// connection sits between a client of the SDK and its transport. It keeps raw results for their
// exchanges, and shifts request ids so that those of a session's connections don't collide.
type connection struct {
	sdk.Connection
	transport sdk.Transport
	client    *sdk.ClientSession
	offset    int64
	// canceled has capacity 1. It is signaled when the server was told of a canceled request.
	canceled chan struct{}
	pending  sync.Map // of *exchange, by the client's request id
}

// Connect implements sdk.Transport.
func (c *connection) Connect(ctx context.Context) (_ sdk.Connection, err error) {
	c.Connection, err = c.transport.Connect(ctx)
	return c, err
}

// Write implements sdk.Connection.
func (c *connection) Write(ctx context.Context, msg jsonrpc.Message) error {
	req, ok := msg.(*jsonrpc.Request)
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
		defer cancel()
		return c.write(ctx, msg)
	}
	shifted := *req
	if req.Method == "notifications/cancelled" {
		shifted.Params = c.cancellation(req.Params)
		defer retry.Signal(c.canceled)
	}
	if x := exchangeOf(ctx); x.method == req.Method {
		x.written.Store(true)
		c.pending.Store(req.ID, x)
	}
	shifted.ID = shift(req.ID, c.offset)
	err := c.write(ctx, &shifted)
	if err != nil {
		c.pending.Delete(req.ID)
	}
	return err
}

// write keeps the connection usable after a POST of the HTTP+SSE transport has failed.
func (c *connection) write(ctx context.Context, msg jsonrpc.Message) error {
	err := c.Connection.Write(ctx, msg)
	if _, sse := c.transport.(*sdk.SSEClientTransport); sse && err != nil {
		return fmt.Errorf("%w: %w", &jsonrpc.Error{Code: rejected}, err)
	}
	return err
}

// cancellation returns the parameters of a cancellation with the id that the server knows.
func (c *connection) cancellation(raw json.RawMessage) json.RawMessage {
	var params sdk.CancelledParams
	if json.Unmarshal(raw, &params) != nil {
		return raw
	}
	id, _ := jsonrpc.MakeID(params.RequestID) // the SDK has written it
	c.pending.Delete(id)
	params.RequestID = shift(id, c.offset).Raw()
	raw, _ = json.Marshal(&params)
	return raw
}

// Read implements sdk.Connection.
func (c *connection) Read(ctx context.Context) (jsonrpc.Message, error) {
	msg, err := c.Connection.Read(ctx)
	switch msg := msg.(type) {
	case *jsonrpc.Response:
		return c.response(*msg), err // the transport still reads the original
	case *jsonrpc.Request:
		if areCostlyParams(msg.Params) {
			return &jsonrpc.Request{ID: msg.ID, Method: msg.Method}, err
		}
	}
	return msg, err
}

// response keeps the result of a response for its exchange, and returns what the SDK may decode.
func (c *connection) response(resp jsonrpc.Response) *jsonrpc.Response {
	resp.ID = shift(resp.ID, -c.offset)
	x := new(exchange)
	if pending, ok := c.pending.LoadAndDelete(resp.ID); ok {
		x = pending.(*exchange)
	}
	if resp.Error != nil {
		return &resp
	}

	sent := resp.Result
	if x.method == "tools/call" {
		resp.Result = withoutContent(sent)
	}
	if hasTooManyValues(resp.Result) {
		x.exceeded.Store(true)
		return &jsonrpc.Response{ID: resp.ID, Error: errTooMuch}
	}

	x.result.Store(&sent)
	return &resp
}

func hasTooManyValues(raw []byte) bool { return rawjson.CountValues(raw, maxValues) > maxValues }

// areCostlyParams reports whether the SDK must not decode the parameters of a server's request. It decodes
// requests concurrently, so a limit on the values of each isn't enough.
func areCostlyParams(raw []byte) bool {
	return hasTooManyValues(raw) || strictjson.CheckExpansion(raw, reflect.TypeFor[any]()) != nil
}

// withoutContent returns the fields of a call's result by which a server asks for more input. The
// rest is read by decodeResult.
func withoutContent(result json.RawMessage) json.RawMessage {
	var fields struct {
		ResultType    json.RawMessage `json:"resultType,omitempty"`
		InputRequests json.RawMessage `json:"inputRequests,omitempty"`
		RequestState  json.RawMessage `json:"requestState,omitempty"`
	}
	_ = json.Unmarshal(result, &fields) // decodeResult refuses what is no object
	return rawjson.MustMarshal(fields)
}

func shift(id jsonrpc.ID, by int64) jsonrpc.ID {
	if n, ok := id.Raw().(int64); ok {
		id, _ = jsonrpc.MakeID(float64(n + by)) // a number is a valid id
	}
	return id
}

func (s *Session) streamable(send roundTripFunc) sdk.Transport {
	return &sdk.StreamableClientTransport{
		Endpoint: s.o.URL, HTTPClient: &http.Client{Transport: send},
		MaxRetries: reconnects, DisableStandaloneSSE: true, MaxEventSize: MaxMessage,
	}
}

// handshake opens the first connection of a session. revision is the one to offer; "" means the latest.
func (s *Session) handshake(ctx context.Context, transport sdk.Transport, revision string) (_ *connection, err error) {
	c := &connection{transport: transport}
	client := s.newClient(nil)
	client.AddSendingMiddleware(s.negotiate, answerPinned)
	c.client, err = client.Connect(ctx, c, &sdk.ClientSessionOptions{ProtocolVersion: revision})
	return c, err
}

// negotiate adjusts the handshake of revisions with sessions, and notes the agreed revision for the
// headers of later requests.
func (s *Session) negotiate(next sdk.MethodHandler) sdk.MethodHandler {
	return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
		if p, ok := req.GetParams().(*sdk.InitializeParams); ok && p.Capabilities != nil && !s.o.HeldQuestions {
			p.Capabilities.Elicitation = nil
		}
		result, err := next(ctx, method, req)
		if method == "server/discover" && err != nil {
			s.noteDiscovery(ctx, err)
		}
		if agreed, ok := result.(*sdk.InitializeResult); ok && err == nil {
			s.state.Store(&State{Revision: agreed.ProtocolVersion})
		}
		return result, err
	}
}

// noteDiscovery keeps the error of a discovery, unless the server has refused the request as an older one does.
func (s *Session) noteDiscovery(ctx context.Context, err error) {
	x := exchangeOf(ctx)
	explained := s.explain(ctx, x, err, "connect")

	_, isCoded := errors.AsType[*fault.Error](err)
	status := x.status.Load()
	isRefused := !isCoded && status >= 300 && status != http.StatusRequestTimeout
	if !isRefused && !fault.Is(explained, fault.InvalidRequest) {
		x.discoveryErr = explained
	}
}

// join connects a client to the open session without sending anything. Questions that arrive
// through it belong to call, if that isn't nil.
func (s *Session) join(transport sdk.Transport, call *openCall) (*sdk.ClientSession, error) {
	client := s.newClient(call)
	client.AddSendingMiddleware(func(next sdk.MethodHandler) sdk.MethodHandler {
		return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
			switch method {
			case "initialize":
				return &sdk.InitializeResult{ProtocolVersion: s.state.Load().Revision}, nil
			case "notifications/initialized":
				return nil, nil
			}
			return next(ctx, method, req)
		}
	})
	return client.Connect(context.Background(), transport, &sdk.ClientSessionOptions{ProtocolVersion: sessionRevision})
}

// withClient runs the requests of one call, or of one listing if call is nil.
func (s *Session) withClient(ctx context.Context, call *openCall, do func(*sdk.ClientSession) error) (err error) {
	if s.shared != nil {
		return do(s.shared.client)
	}
	c := &connection{
		transport: s.streamable(s.roundTrip), offset: s.lastOffset.Add(idsPerConnection), canceled: make(chan struct{}, 1),
	}
	if c.client, err = s.join(c, call); err != nil {
		return err
	}
	err = do(c.client)
	abandoned := err != nil && ctx.Err() != nil
	s.tasks.Go(func() {
		if abandoned { // the SDK tells the server in the background
			select {
			case <-c.canceled:
			case <-time.After(time.Second):
			}
		}
		_ = c.client.Close()
	})
	return err
}

func (s *Session) newClient(call *openCall) *sdk.Client {
	o := &sdk.ClientOptions{
		Capabilities:   new(sdk.ClientCapabilities), // neither sampling nor roots
		MultiRoundTrip: &sdk.MultiRoundTripOptions{Disabled: true},
	}
	if s.o.Questions {
		o.Capabilities.Elicitation = &sdk.ElicitationCapabilities{Form: &sdk.FormElicitationCapabilities{}}
	}
	if s.o.Command != nil && s.o.ToolsChanged != nil {
		o.ToolListChangedHandler = func(context.Context, *sdk.ToolListChangedRequest) { s.o.ToolsChanged(s) }
	}
	client := sdk.NewClient(&sdk.Implementation{Name: "agentos", Version: s.o.Version}, o)
	client.AddReceivingMiddleware(func(next sdk.MethodHandler) sdk.MethodHandler {
		return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
			if method == "ping" || strings.HasPrefix(method, "notifications/") {
				return next(ctx, method, req)
			}
			if params, ok := req.GetParams().(*sdk.ElicitParams); ok && params != nil && s.holdsQuestions() {
				return s.elicit(ctx, call, params)
			}
			return nil, &jsonrpc.Error{Code: jsonrpc.CodeMethodNotFound, Message: "this client does not support " + method}
		}
	})
	return client
}
