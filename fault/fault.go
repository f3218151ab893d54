// Package fault holds the errors that extensions of a node return: kinds of tools, model backends
// and store engines. The code of an error decides what the node does next, such as asking another
// backend, and which status a client sees.
package fault

import "github.com/nexixai/agentos/internal/fault"

type (
	// Error has a code, a message for the user, details for programs, and a cause for the log.
	Error = fault.Error
	// Code is the kind of an error. The Schemas Appendix defines the meaning of each.
	Code = fault.Code
)

// The codes that extensions return.
const (
	InvalidRequest        = fault.InvalidRequest
	Unauthorized          = fault.Unauthorized
	Forbidden             = fault.Forbidden
	PolicyBlocked         = fault.PolicyBlocked
	NotFound              = fault.NotFound
	Conflict              = fault.Conflict
	UnsupportedCapability = fault.UnsupportedCapability
	PayloadTooLarge       = fault.PayloadTooLarge
	RateLimited           = fault.RateLimited
	QuotaExceeded         = fault.QuotaExceeded
	Internal              = fault.Internal
	Unavailable           = fault.Unavailable
	Timeout               = fault.Timeout
)

// New returns an Error with a formatted message, which tenants see unless the code is Internal.
func New(code Code, format string, args ...any) *Error { return fault.New(code, format, args...) }

// Invalid returns an InvalidRequest error that names the invalid field.
func Invalid(field, format string, args ...any) *Error { return fault.Invalid(field, format, args...) }

// Of returns the Error in err's chain. Any other error counts as Internal, and nil stays nil.
func Of(err error) *Error { return fault.Of(err) }

// Is reports whether err has this code.
func Is(err error, code Code) bool { return fault.Is(err, code) }
