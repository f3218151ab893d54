package runs

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
)

// The codes of JSON-RPC 2.0 (section 5.1) for a body that is not a valid request.
const (
	rpcParseError     = -32700
	rpcInvalidRequest = -32600
	rpcInvalidParams  = -32602
)

// maxRPCID is the maximum length of a request's id in bytes. Every event of a stream repeats it.
const maxRPCID = 1024

// RPCRequest is a request or a notification of JSON-RPC 2.0 with named parameters.
type RPCRequest struct {
	JSONRPC string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id,omitempty"`
	Method  string          `json:"method"`
	Params  json.RawMessage `json:"params,omitempty"`
}

// RPCError says why a body is not a valid RPCRequest.
type RPCError struct {
	// Code is the error code of JSON-RPC.
	Code  int
	Cause error
}

// Error implements error.
func (e *RPCError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause, which is a fault.Error.
func (e *RPCError) Unwrap() error { return e.Cause }

// readRPC reads the body. For a malformed body the error is an *RPCError, and the request has at
// most its id.
func (h Handler) readRPC() (RPCRequest, error) {
	var r RPCRequest
	raw, err := h.RawBody()
	if err == nil {
		err = h.Decode(raw, &r)
	}
	switch {
	case fault.Is(err, fault.InvalidRequest) && !(json.Valid(raw) && utf8.Valid(raw)):
		return RPCRequest{}, &RPCError{rpcParseError, err}
	case fault.Is(err, fault.InvalidRequest):
		_ = json.Unmarshal(raw, &r) // this decodes the id even if another field has the wrong type
		err = &RPCError{rpcInvalidRequest, err}
	case err == nil:
		err = r.validate()
	}

	idHasWrongType := len(r.ID) > 0 && strings.IndexByte("{[tf", r.ID[0]) >= 0
	if len(r.ID) > maxRPCID || idHasWrongType {
		err = fault.Invalid("id", "The JSON-RPC id must be a string or a number, at most %d bytes long.", maxRPCID)
		return RPCRequest{}, &RPCError{rpcInvalidRequest, err}
	}
	if err != nil {
		return RPCRequest{ID: r.ID}, err
	}
	return r, nil
}

func (r *RPCRequest) validate() error {
	switch {
	case r.JSONRPC != "2.0":
		const example = `{"jsonrpc":"2.0","id":1,"method":…,"params":…}`
		cause := fault.Invalid("jsonrpc", "The body must be a JSON-RPC 2.0 request: %s.", example)
		return &RPCError{rpcInvalidRequest, cause}
	case r.Method == "":
		return &RPCError{rpcInvalidRequest, fault.Invalid("method", "method is required.")}
	case len(r.Params) > 0 && r.Params[0] != '{' && string(r.Params) != "null":
		return &RPCError{rpcInvalidParams, fault.Invalid("params", "params must be an object.")}
	}
	return nil
}
