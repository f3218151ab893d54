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
	"github.com/nexixai/agentos/tenancy"
)

// Call is one request being handled.
type Call struct {
	// Checks repeats the checks that have admitted the request.
	Checks Checks
	Log    *zap.Logger
	node   *Node

	Writer  http.ResponseWriter
	Request *http.Request
	// Route is what handlers know of the route. It is zero until the route has been found.
	Route  Route
	Params httprouter.Params
	Query  url.Values

	RequestID, CorrelationID string
	// ForwardBody is the body of a forward, until its run is accepted.
	ForwardBody []byte
	// Traceparent is the call's own, and parentSpan the caller's, if it has sent one.
	Traceparent, parentSpan string
	// CorrelationChosen is set if the caller sent a correlation id in a header; one in the body is then ignored.
	CorrelationChosen bool

	Conn *connlimit.Conn // set while the call has pinned it

	Auth  *tenancy.Auth
	Peer  *CallingPeer // the calling node, on the federation listener
	Index uint64
	Stale bool
	Wrote bool // the response has been started
	// CatchingUp is set if this node had not caught up with its leader before the call read anything.
	CatchingUp bool
	// Excused is the error of a wait in spite of which the route's rule has admitted the request.
	Excused error
	// UserID is the user for whom the call is made: a tenant member itself, or else whom the headers name, or "".
	UserID string
	// Hijacked is set once the connection has been taken over: nothing may be written through w any more.
	Hijacked bool
	// Audited is set if a refusal need not be audited here, usually because another package has recorded it.
	Audited bool
	// Handed is set once a run that a peer forwards may have been accepted.
	Handed bool
	// Ignored are the paths of the body's members that have no effect.
	Ignored []string
	// BodyWarnings are a put's warnings about what was sent, which the stored object doesn't show.
	BodyWarnings []string
	// NonRedacting are the rulesets of which the response warns that they redact nothing.
	NonRedacting []string
	// FieldName is Exchange.FieldName, or nil.
	FieldName func(parameter string) string
	// Strict is set if unknown fields of the body are refused.
	Strict bool
	// Scanned is the body that ScanBody has read, until passThrough has used it.
	Scanned *strictjson.Object
	// Planned is set while a put is only planned.
	Planned *PlannedObjects
	// ReadEdition is the state of the object from which a put was completed: see amend.
	ReadEdition string
	// ETags are the preconditions of the change: see tenancy.By.
	ETags          string
	Status         int
	Path           string          // without StackBPrefix, so that both paths of a route count as the same
	IdempotencyKey string          // the Idempotency-Key header
	large          bodyReservation // of Options.BodyMemory
	medium         bodyReservation // of Options.MediumBodyMemory
	Reading        bool            // the client has been told to send its body, if it asked
	Broken         bool            // the body can't be read any further
	Start          time.Time
	Took           time.Duration // for streams: the time until the response began
}

func (c *Call) Context() context.Context { return c.Request.Context() }

// Route is the part of a route that decides how its requests are read and answered.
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
