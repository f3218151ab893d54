// Package fault defines the error type that all packages share and that is sent over the wire.
//
// An error gets its Code where it occurs. The callers above wrap it with what they were doing and leave the Code
// unchanged. Package api maps the Code to an HTTP status in one place, and api/client maps it back, so a caller on
// another machine gets the same error value.
package fault

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Code is the kind of an error. The set is closed; see the contract's section "Errors".
type Code string

// The codes of the wire contract. StepLimit occurs only as the error of a run, never in an HTTP response.
const (
	InvalidRequest        Code = "invalid_request"
	Unauthorized          Code = "unauthorized"
	Forbidden             Code = "forbidden"
	PolicyBlocked         Code = "policy_blocked"
	NotFound              Code = "not_found"
	MethodNotAllowed      Code = "method_not_allowed"
	Conflict              Code = "conflict"
	UnsupportedCapability Code = "unsupported_capability"
	PayloadTooLarge       Code = "payload_too_large"
	UnsupportedMediaType  Code = "unsupported_media_type"
	RateLimited           Code = "rate_limited"
	QuotaExceeded         Code = "quota_exceeded"
	Internal              Code = "internal_error"
	Unavailable           Code = "dependency_unavailable"
	Timeout               Code = "timeout"
	LoopDetected          Code = "loop_detected"
	StepLimit             Code = "step_limit"
)

// ContextLengthExceeded is OpenAI's code for an input that is too long. Package api writes it in place of
// QuotaExceeded on routes in OpenAI's format. No error inside a node has it, so it isn't Known.
const ContextLengthExceeded Code = "context_length_exceeded"

// Retryable reports whether the same request may succeed later without being changed. Whether it may be sent again also depends on
// the error; see Error.Retryable.
func (c Code) Retryable() bool {
	switch c {
	case RateLimited, Internal, Unavailable, Timeout:
		return true
	}
	return false
}

// Known reports whether c is one of the contract's codes.
func (c Code) Known() bool {
	switch c {
	case InvalidRequest, Unauthorized, Forbidden, PolicyBlocked, NotFound, MethodNotAllowed, Conflict,
		UnsupportedCapability, PayloadTooLarge, UnsupportedMediaType, RateLimited, QuotaExceeded, Internal,
		Unavailable, Timeout, LoopDetected, StepLimit:
		return true
	}
	return false
}

// Error is an error with a code, a message for the user, and details for the client program.
type Error struct {
	Code Code
	// Message says what happened and what to do about it. Tenants see it, unless Code is Internal.
	Message string
	// Details holds the members that the contract defines for the code (field, limit, service, …). It must never contain a
	// secret.
	Details map[string]any
	// RetryAfter, if positive, is sent as the Retry-After header, rounded up to whole seconds.
	RetryAfter time.Duration
	// CorrelationID identifies the request in the logs and the audit log of the node that rejected it. Package api/client sets
	// it on errors that it decodes. Errors created in this process have none, because the HTTP server knows the ID of its
	// request.
	CorrelationID string
	// Err is the cause, for logs only.
	Err error
}

// New returns an Error with a formatted message. The operand of a %w verb becomes the cause.
func New(code Code, format string, args ...any) *Error {
	e := &Error{Code: code}
	if strings.Contains(format, "%w") {
		err := fmt.Errorf(format, args...)
		e.Message, e.Err = err.Error(), errors.Unwrap(err)
		return e
	}
	if len(args) == 0 {
		e.Message = format
	} else {
		e.Message = fmt.Sprintf(format, args...)
	}
	return e
}

// Invalid returns an InvalidRequest error that names the invalid field.
func Invalid(field, format string, args ...any) *Error {
	return New(InvalidRequest, format, args...).With("field", field)
}

// With adds one detail and returns the same error, so that calls can be chained.
func (e *Error) With(key string, value any) *Error {
	if e.Details == nil {
		e.Details = make(map[string]any, 2)
	}
	e.Details[key] = value
	return e
}

// Unknown records that the action may have had its effect, or may still have it, although it failed for the caller: the error is
// then never Retryable. The message should say what to check first.
func (e *Error) Unknown() *Error { return e.With("outcome", "unknown") }

// Uncertain reports whether the action may have had its effect; see Unknown.
func (e *Error) Uncertain() bool { return e.Details["outcome"] == "unknown" }

// DetailActed is the detail of a run's error which says that one of the run's tools has had an effect.
// The error is then never Retryable.
const DetailActed = "acted"

// TooLarge records that a service has done its work, but that its response exceeded a limit of the
// node. The error is then never Retryable.
func (e *Error) TooLarge() *Error { return e.With("response_too_large", true) }

// ResponseTooLarge reports whether TooLarge was called.
func (e *Error) ResponseTooLarge() bool { return e.Details["response_too_large"] == true }

// Retryable reports whether the same request may be sent again unchanged: its code allows that, the
// failed one has had no effect, and its response wasn't too large.
func (e *Error) Retryable() bool {
	return e.Code.Retryable() && !e.Uncertain() && e.Details[DetailActed] != true && !e.ResponseTooLarge()
}

// After sets RetryAfter and returns the same error.
func (e *Error) After(d time.Duration) *Error {
	e.RetryAfter = d
	return e
}

// Because sets the cause and returns the same error.
func (e *Error) Because(err error) *Error {
	e.Err = err
	return e
}

// Error returns code, message and cause, for logs.
func (e *Error) Error() string {
	s := string(e.Code) + ": " + e.Message
	if e.Err != nil && !strings.Contains(e.Message, e.Err.Error()) {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Of returns the first *Error in err's chain. If there is none, it returns an Internal error with err as its cause and a
// message that reveals nothing about it. Of(nil) is nil.
func Of(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Code: Internal, Message: "Internal error; retry the request. If the error persists, give the " +
		"correlation id to the operator.", Err: err}
}

// CodeOf returns the code of err, Internal if err has none, and "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	return Of(err).Code
}

// Is reports whether err has the given code.
func Is(err error, code Code) bool { return err != nil && CodeOf(err) == code }

// Describe returns the message of err, after the field that it names, for use in another message.
func Describe(err error) string {
	e := Of(err)
	if field, _ := e.Details["field"].(string); field != "" {
		return fmt.Sprintf("%.200s: %s", field, e.Message)
	}
	return e.Message
}

// Enumerate lists names for a message.
func Enumerate(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
