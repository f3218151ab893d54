package fault

import (
	"fmt"
	"strings"
)

// These texts are protocol: released nodes and tool workers recognise an error by them, and stored
// journals have nothing else that identifies it. They must never change. A new decision uses a code,
// a detail or an error type instead.
const (
	runTimedOut        = "The run did not end within its "
	approvalExpired    = "The approval request for the tool call expired."
	oldApprovalExpired = "The call needs an approval, and nobody decided in time." // Previews 2 to 4
	callNotMade        = "The call was not made: "
	backendRejected    = "The model backend "
	noHopsLeft         = "No place may or can take this run; what is missing: hops."
	peerRefused        = " does not take the run: "
	listHint           = "; see GET "
	adviceSeparator    = ";"
	tenantDisabled     = " is disabled; ask a platform administrator to enable it."
)

// RunTimedOut returns the error of a run that has reached its deadline. The format continues the
// sentence "The run did not end within its".
func RunTimedOut(format string, args ...any) *Error {
	return &Error{Code: Timeout, Message: runTimedOut + fmt.Sprintf(format, args...)}
}

// IsRunTimedOut recognises RunTimedOut, on which the run's fee depends. A tool's own timeout has the
// same code and details.
func IsRunTimedOut(code Code, message string) bool {
	return code == Timeout && strings.HasPrefix(message, runTimedOut)
}

// ApprovalExpired returns the error of a tool call that nobody has approved in time.
func ApprovalExpired() *Error { return &Error{Code: Timeout, Message: approvalExpired} }

// IsApprovalExpired recognises ApprovalExpired, which is not a failure of the tool.
func IsApprovalExpired(message string) bool {
	return message == approvalExpired || message == oldApprovalExpired
}

// CallNotMade returns the error with which a tool worker reports a call that it could not pass on.
func CallNotMade(code Code, reason string) *Error {
	return &Error{Code: code, Message: callNotMade + reason}
}

// IsCallNotMade recognises CallNotMade. Such a call is not billed, and a resumed run may repeat it.
func IsCallNotMade(message string) bool { return strings.HasPrefix(message, callNotMade) }

// BackendRejected returns the error for a request that a model backend, but not its content filter,
// has rejected.
func BackendRejected(backend, reason string) *Error {
	return New(InvalidRequest, backendRejected+"%q rejected the request: %s", backend, reason)
}

// IsBackendRejected recognises BackendRejected, for which a buyer may get another code.
func IsBackendRejected(code Code, message string) bool {
	return code == InvalidRequest && strings.HasPrefix(message, backendRejected)
}

// NoHopsLeft returns the refusal of a run that lacks only its origin's consent to another hop. The
// explanation must name no supplier, because this error is not withheld from the origin.
func NoHopsLeft(explanation string) *Error {
	return &Error{Code: UnsupportedCapability, Message: noHopsLeft + " " + explanation}
}

// IsNoHopsLeft recognises NoHopsLeft.
func IsNoHopsLeft(message string) bool { return strings.HasPrefix(message, noHopsLeft) }

// PeerRefused returns the error that quotes another organisation's refusal of a run.
func PeerRefused(code Code, organization, message string) *Error {
	return &Error{Code: code, Message: organization + peerRefused + message}
}

// IsPeerRefused recognises PeerRefused, also within another message. Its advice is meant for the
// peer's own users.
func IsPeerRefused(message string) bool { return strings.Contains(message, peerRefused) }

// WithoutListHint removes the end of a peer's message that names a list of the API. That list would be
// the reader's own, and not the peer's.
func WithoutListHint(message string) string {
	cause, _, _ := strings.Cut(message, listHint)
	return cause
}

// WithoutAdvice returns what went wrong according to the message of a missing model, ruleset or tool,
// without what to do about it. A run reads such an error from its journal, which has only the text.
func WithoutAdvice(message string) string {
	cause, _, _ := strings.Cut(strings.TrimSuffix(message, "."), adviceSeparator)
	return cause
}

// TenantDisabled returns the error for work of a disabled tenant. tenantID may be "" for the caller's own.
func TenantDisabled(tenantID string) *Error {
	return &Error{Code: Forbidden, Message: strings.TrimSpace("The tenant "+tenantID) + tenantDisabled}
}

// IsTenantDisabled recognises TenantDisabled, which earlier releases have stored as the reason for
// pausing a schedule.
func IsTenantDisabled(message string) bool { return strings.HasSuffix(message, tenantDisabled) }
