package request

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"

	"github.com/julienschmidt/httprouter"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/tenancy"
)

// Call is one request being handled.
type Call struct {
	// Checks repeats the checks that have admitted the request.
	Checks Checks
	Log    *zap.Logger
	node   *Node

	// The request.

	Request *http.Request
	// Route is what handlers know of the route. It is zero until the route has been found.
	Route  Route
	Params httprouter.Params
	Query  url.Values
	// Path is the path without StackBPrefix, so that both paths of a route count as the same.
	Path string
	// IdempotencyKey is the value of the Idempotency-Key header.
	IdempotencyKey string
	// RequestID is chosen by this node. CorrelationID may be chosen by the caller.
	RequestID, CorrelationID string
	// CorrelationChosen is set if the caller sent a correlation id in a header. A correlation id in
	// the body is then ignored.
	CorrelationChosen bool
	// Traceparent is the call's own traceparent. parentSpan is the caller's span, if the caller has
	// sent a traceparent.
	Traceparent, parentSpan string
	// Conn is the request's connection. It is set while the call has pinned the connection.
	Conn *connlimit.Conn
	// Start is when the request arrived.
	Start time.Time
	// CatchingUp is set if this node had not caught up with its leader before the call read anything.
	CatchingUp bool
	// Excused is the error of a wait in spite of which the route's rule has admitted the request.
	Excused error

	// The caller.

	Auth *tenancy.Auth
	// Peer is the calling node, on the federation listener.
	Peer *CallingPeer
	// UserID is the user for whom the call is made: a tenant member itself, or else the user whom the
	// headers name, or "".
	UserID string

	// The body.

	// Strict is set if unknown fields of the body are refused.
	Strict bool
	// Reading is set once the client has been told to send its body, if the client asked.
	Reading bool
	// Broken is set if the body can't be read any further.
	Broken bool
	// Scanned is the body that ScanBody has read, until passThrough in package models has used it.
	Scanned *strictjson.Object
	// ForwardBody is the body of a forward, until its run is accepted.
	ForwardBody []byte
	// Ignored are the paths of the body's fields that have no effect.
	Ignored []string
	// FieldName is models.Exchange.FieldName, or nil.
	FieldName func(parameter string) string
	large     bodyReservation // of Node.LargeBodies
	medium    bodyReservation // of Node.MediumBodies

	// turn is set if the request only reads, or has a large body.
	turn *turns.Turn
	// onlyReads is set by OnlyReads.
	onlyReads bool

	// The state of a put.

	// ETags are the preconditions of the change: see tenancy.By.
	ETags string
	// ReadEdition is the state of the object from which a put was completed: see Amend.
	ReadEdition string
	// Planned is set while a put is only planned.
	Planned *PlannedObjects
	// BodyWarnings are a put's warnings about what was sent, which the stored object doesn't show.
	BodyWarnings []string

	// The response.

	Writer http.ResponseWriter
	// Wrote is set once the response has been started, and Status is then its HTTP status.
	Wrote  bool
	Status int
	// Hijacked is set once the connection has been taken over: nothing may be written through Writer
	// any more.
	Hijacked bool
	// Index is the Raft index of the state that the response describes. 0 stands for the last index
	// that this node has applied.
	Index uint64
	// Stale is set if the response is to be marked as possibly outdated.
	Stale bool
	// NonRedacting are the rulesets of which the response warns that they redact nothing.
	NonRedacting []string
	// Handed is set once a run that a peer forwards may have been accepted.
	Handed bool
	// Audited is set if package api need not audit a refusal, usually because another package has
	// recorded the refusal.
	Audited bool
	// Took is the time until the response began. It is set for streams and for requests that wait.
	Took time.Duration
}

// Context returns the context of the request.
func (c *Call) Context() context.Context { return c.Request.Context() }

// Route is the part of a route that decides how its requests are read and its responses are written.
type Route struct {
	Method   string
	Template string
	// Scope is the scope that the route asks for.
	Scope tenancy.Scope
	// MaxBody is the maximum size of the body in bytes; 0 means the default.
	MaxBody int64
	// Admin is set for the routes of administrators, whose path may name another tenant.
	Admin bool
	// OpenAI is set if errors also have OpenAI's fields.
	OpenAI bool
	// TakesRuns is set if errors say whether a forwarded run has certainly not been accepted.
	TakesRuns bool
}
