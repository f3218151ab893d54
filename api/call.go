package api

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/julienschmidt/httprouter"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// call is one request being handled.
type call struct {
	s     *Server
	w     http.ResponseWriter
	r     *http.Request
	route *Route
	// served is what handlers know of the route. It is zero until the route has been found.
	served servedRoute
	params httprouter.Params
	query  url.Values

	requestID, correlationID string
	// forwardBody is the body of a forward, until its run is accepted.
	forwardBody []byte
	// traceparent is the call's own, and parentSpan the caller's, if it has sent one.
	traceparent, parentSpan string
	// chosen is set if the caller sent a correlation id in a header; one in the body is then ignored.
	chosen bool

	conn *connlimit.Conn // set while the call has pinned it

	auth  *tenancy.Auth
	peer  *callingPeer // the calling node, on the federation listener
	index uint64
	stale bool
	wrote bool // the response has been started
	// catchingUp is set if this node had not caught up with its leader before the call read anything.
	catchingUp bool
	// waitDeferred says that the wait for acknowledged changes is left to the handler.
	waitDeferred bool
	// excused is the error of a wait in spite of which the route's rule has admitted the request.
	excused error
	// waited is set once a JSON-RPC message has waited for the cluster's changes.
	waited *outerWait
	// userID is the user for whom the call is made: a tenant member itself, or else whom the headers name, or "".
	userID string
	// hijacked is set once the connection has been taken over: nothing may be written through w any more.
	hijacked bool
	// audited is set if a refusal need not be audited here, usually because another package has recorded it.
	audited bool
	// handed is set once a run that a peer forwards may have been accepted.
	handed bool
	// ignored are the paths of the body's members that have no effect.
	ignored []string
	// bodyWarnings are a put's warnings about what was sent, which the stored object doesn't show.
	bodyWarnings []string
	// nonRedacting are the rulesets of which the response warns that they redact nothing.
	nonRedacting []string
	// fieldName is Exchange.FieldName, or nil.
	fieldName func(parameter string) string
	// strict is set if unknown fields of the body are refused.
	strict bool
	// scanned is the body that scanBody has read, until passThrough has used it.
	scanned *strictjson.Object
	// planned is set while a put is only planned.
	planned *plannedObjects
	// readEdition is the state of the object from which a put was completed: see amend.
	readEdition string
	// etags are the preconditions of the change: see tenancy.By.
	etags   string
	status  int
	path    string          // without StackBPrefix, so that both paths of a route count as the same
	key     string          // the Idempotency-Key header
	large   bodyReservation // of Options.BodyMemory
	medium  bodyReservation // of Options.MediumBodyMemory
	reading bool            // the client has been told to send its body, if it asked
	broken  bool            // the body can't be read any further
	start   time.Time
	took    time.Duration // for streams: the time until the response began
}

// servedRoute is the part of a route that decides how its requests are read and answered.
type servedRoute struct {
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

func (c *call) ctx() context.Context { return c.r.Context() }

func (c *call) param(name string) string { return strings.TrimPrefix(c.params.ByName(name), "/") }

// ident returns a path parameter that has to be an identifier.
func (c *call) ident(name string) (string, error) {
	v := c.params.ByName(name)
	return v, validID(name, v)
}

// validID returns an error that names the field if v is no identifier.
func validID(field, v string) error {
	if id.Valid(v) {
		return nil
	}
	return fault.Invalid(field, "%s must be 1 to %d characters of [A-Za-z0-9._-].", field[strings.LastIndexByte(field, '.')+1:], id.MaxLen)
}

// seconds returns a duration that a body gives in seconds. What receives it decides which are too long; this bound avoids an overflow.
func seconds(field string, n int64) (time.Duration, error) {
	if n < 0 || n > int64(365*24*time.Hour/time.Second) {
		return 0, fault.Invalid(field, "%s must be between 0 and 2592000 (30 days).", field)
	}
	return time.Duration(n) * time.Second, nil
}

// read returns the consistency and the index that the caller requests. It waits until this node has reached that index.
func (c *call) read() (storage.Read, error) {
	var r storage.Read
	switch v := c.query.Get("consistency"); {
	case v == "default", !c.query.Has("consistency"):
	case v == "stale":
		r.Consistency = storage.Stale
	case v == "linearizable":
		r.Consistency = storage.Linearizable
	default:
		return r, fault.Invalid("consistency", "consistency must be default, stale or linearizable, not %.32q.", v)
	}
	if h := c.r.Header.Get("X-AgentOS-Index"); h != "" {
		n, err := strconv.ParseUint(h, 10, 64)
		if err != nil {
			return r, fault.Invalid("X-AgentOS-Index", "X-AgentOS-Index must be a whole number.")
		}
		if err := c.await(n); err != nil {
			return r, err
		}
		r.MinIndex = n
	}
	c.stale = c.stale || r.Consistency == storage.Stale
	return r, nil
}

// readOne is read for one object. It also returns the object's id, which is the path parameter param.
func (c *call) readOne(param string) (objectID string, read storage.Read, err error) {
	if objectID, err = c.ident(param); err == nil {
		read, err = c.read()
	}
	return objectID, read, err
}

// indexWait is how long a request waits for this node's copy to reach the requested index.
const indexWait = 5 * time.Second

// await returns when this node's copy has reached index, or an error after indexWait, as a caller may request an index that is
// never reached.
func (c *call) await(index uint64) error {
	if c.s.o.Store.Status().Applied >= index {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx(), indexWait)
	defer cancel()
	err := c.s.o.Store.View(ctx, storage.Read{MinIndex: index}, func(storage.Snapshot) error { return nil })
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.Timeout,
			"Timed out waiting for this node to reach Raft index %d; retry later, or omit the X-AgentOS-Index header.",
			index).With("field", "X-AgentOS-Index").Because(err)
	}
	return err
}

// page returns what the query of a list asks for: how to read (see read), the cursor and the limit.
// The limit is 1 to 500; the default is 50.
func (c *call) page() (read storage.Read, cursor string, limit int, err error) {
	if read, err = c.read(); err != nil {
		return read, "", 0, err
	}
	if v := c.query.Get("limit"); v != "" {
		if limit, err = strconv.Atoi(v); err != nil || limit < 1 || limit > 500 {
			return read, "", 0, fault.Invalid("limit", "limit must be a whole number from 1 to 500.")
		}
	} else {
		limit = 50
	}
	return read, c.query.Get("cursor"), limit, nil
}

// actor returns who requests a change and, for a POST with an idempotency key, the key and the operation that it applies to.
func (c *call) actor() tenancy.Actor {
	a := tenancy.Actor{Auth: c.auth, CorrelationID: c.correlationID, Editions: cmp.Or(c.readEdition, c.etags)}
	if c.key != "" && c.r.Method == http.MethodPost {
		a.Idem = &tenancy.Idempotency{Operation: c.r.Method + " " + c.path, Key: c.key}
	}
	return a
}

// time parses an RFC 3339 time or a date in UTC from the query; it returns the zero time if the parameter is missing.
func (c *call) time(name string) (time.Time, error) {
	v := c.query.Get(name)
	if v == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, v)
	if err != nil {
		t, err = time.Parse(time.DateOnly, v)
	}
	if err != nil {
		return t, fault.Invalid(name, "%s must be a date or a timestamp, such as 2026-01-31T12:00:00Z.", name)
	}
	return t.UTC(), nil
}

// sourceIP returns the address from which the request comes, without the port.
func (c *call) sourceIP() string {
	host, _, err := net.SplitHostPort(c.r.RemoteAddr)
	if err != nil {
		return c.r.RemoteAddr
	}
	return host
}
