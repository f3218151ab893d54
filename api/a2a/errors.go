package a2a

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/internal/fault"
)

// The error codes of JSON-RPC 2.0 and of the protocol (section 9.5).
const (
	methodNotFound          = -32601
	invalidParams           = -32602
	internalError           = -32603
	serverError             = -32000
	taskNotFound            = -32001
	taskNotCancelable       = -32002
	pushNotSupported        = -32003
	unsupportedOperation    = -32004
	contentTypeNotSupported = -32005
	versionNotSupported     = -32009
)

// reasons are the names of the protocol's own errors.
var reasons = map[int]string{
	taskNotFound: "TASK_NOT_FOUND", taskNotCancelable: "TASK_NOT_CANCELABLE", pushNotSupported: "PUSH_NOTIFICATION_NOT_SUPPORTED",
	unsupportedOperation: "UNSUPPORTED_OPERATION", contentTypeNotSupported: "CONTENT_TYPE_NOT_SUPPORTED", versionNotSupported: "VERSION_NOT_SUPPORTED",
}

// protocolError is an error that only this protocol has.
type protocolError struct {
	code    int
	message string
}

// Error implements error.
func (e *protocolError) Error() string { return e.message }

// rpcError is an error as clients get it.
type rpcError struct {
	Code    int         `json:"code"`
	Message string      `json:"message"`
	Data    []errorInfo `json:"data"`
}

// errorInfo is a google.rpc.ErrorInfo, in which the protocol tells programs what has happened.
type errorInfo struct {
	Type     string            `json:"@type"`
	Reason   string            `json:"reason"`
	Domain   string            `json:"domain"`
	Metadata map[string]string `json:"metadata,omitempty"`
}

// errorOf returns err as clients get it, and how long they should wait before they try again.
func errorOf(err error) (*rpcError, time.Duration) {
	info := errorInfo{Type: "type.googleapis.com/google.rpc.ErrorInfo", Domain: "a2a-protocol.org"}
	if e, ok := errors.AsType[*protocolError](err); ok {
		info.Reason = reasons[e.code]
		info.Reason = cmp.Or(info.Reason, "INVALID_REQUEST")
		return &rpcError{Code: e.code, Message: e.message, Data: []errorInfo{info}}, 0
	}
	f := fault.Of(err)
	code := serverError
	switch f.Code {
	case fault.NotFound:
		code = taskNotFound
	case fault.InvalidRequest, fault.PayloadTooLarge:
		code = invalidParams
	case fault.UnsupportedMediaType:
		code = contentTypeNotSupported
	case fault.Internal:
		code = internalError
	}
	if malformed, ok := errors.AsType[*runs.RPCError](err); ok {
		code = malformed.Code
	}
	info.Metadata = map[string]string{"code": string(f.Code)}
	if info.Reason = reasons[code]; info.Reason == "" {
		info.Reason = strings.ToUpper(string(f.Code))
	}
	if field, ok := f.Details["field"].(string); ok {
		info.Metadata["field"] = field
	}
	if f.CorrelationID != "" {
		info.Metadata["correlation_id"] = f.CorrelationID
	}
	return &rpcError{Code: code, Message: f.Message, Data: []errorInfo{info}}, f.RetryAfter
}
