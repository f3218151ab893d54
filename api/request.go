package api

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

func (s *Server) handler(rt *router) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{s: s, w: w, r: r, start: time.Now(), requestID: id.New(id.Request)}
		defer func() { c.release(); c.conn.Unpin() }()
		defer func() {
			p := recover()
			switch {
			case p == nil:
			case p == http.ErrAbortHandler: //nolint:errorlint // the server's own sentinel, compared as it does
				c.finish(nil) // an aborted stream counts as answered all the same
				panic(p)
			default:
				s.log.Error("request handler panicked",
					zap.Any("panic", p), zap.String("correlation_id", c.correlationID), zap.ByteString("stack", debug.Stack()))
				c.finish(errors.New("panic"))
			}
		}()
		c.awaitBody(bodyPatience)
		c.finish(c.run(rt))
	})
}

// run checks a request and passes it to its handler.
func (c *call) run(rt *router) error {
	if err := c.identify(); err != nil {
		return err
	}
	if err := c.checkWaiting(); err != nil {
		return err
	}
	if err := c.find(rt); err != nil {
		if rt == c.s.federation { // an unauthenticated caller must not even learn which paths exist
			return cmp.Or(c.admitPeer(), err)
		}
		return err
	}
	var broken error
	if c.r.URL.RawQuery != "" {
		c.query, broken = url.ParseQuery(c.r.URL.RawQuery)
	}

	fromPeer := rt == c.s.federation
	if !c.route.Open && !fromPeer && !c.route.showsCluster() {
		if err := c.s.o.Diverged(); err != nil {
			return err
		}
	}

	if !c.route.Open && !c.route.showsCluster() {
		if err := c.s.o.CheckClock(c.ctx()); err != nil {
			return err
		}
	}

	if err := c.awaitCurrent(fromPeer); err != nil {
		return err
	}

	if !c.route.Open {
		if h := c.r.Header; c.route.anonymous != nil && h.Get("Authorization") == "" && h.Get("X-API-Key") == "" {
			return c.route.anonymous(c)
		}
		prove := c.authenticate
		if fromPeer {
			prove = c.admitPeer
		}
		if err := prove(); err != nil {
			return err
		}
		if err := c.pinConnection(); err != nil {
			return err
		}
		if broken != nil { // ignoring it would return a list without its filter, or a stream from its beginning
			return fault.Invalid("query", "Invalid query string: parameters must be percent-encoded and separated by '&'.").Because(broken)
		}
		if err := c.authorize(); err != nil {
			return err
		}
	}
	if c.refusedWhileStopping() {
		return fault.New(fault.Unavailable, "This node is stopping; try another node, or retry later.").With("service", "node").After(time.Second)
	}
	if err := c.preconditions(); err != nil {
		return err
	}
	if err := c.checkOperation(fromPeer); err != nil {
		return err
	}
	return c.route.serve(c)
}

// authorize checks that the authenticated caller may use the route.
func (c *call) authorize() error {
	if c.peer == nil {
		if err := cmp.Or(c.checkOwnership(), c.checkCustomer()); err != nil {
			return err
		}
	}
	return c.checkScope()
}

// checkScope checks that the caller has one of the scopes that the route accepts.
func (c *call) checkScope() error {
	hasOther := c.route.Or != "" && c.auth.Has(c.route.Or)
	views := c.route.Viewers && c.auth.Has(tenancy.PlatformRead)
	if scope := c.route.Scope; scope != "" && !c.auth.Has(scope) && !hasOther && !views {
		return errScope(scope)
	}
	return nil
}

// refusedWhileStopping reports whether the node is stopping, and the request is new work.
func (c *call) refusedWhileStopping() bool {
	return c.s.draining.Load() && !c.route.Open && c.route.Method != http.MethodGet
}

// find looks up the request's route.
func (c *call) find(rt *router) error {
	c.path = c.r.URL.Path
	if rest, ok := strings.CutPrefix(c.path, StackBPrefix+"/"); ok && rest != "v1/health" {
		c.path = "/" + rest
	}
	method := c.r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	route, params, allowed := rt.find(method, c.path)
	switch {
	case route == nil && len(allowed) > 0:
		if slices.Contains(allowed, http.MethodGet) {
			allowed = append(allowed, http.MethodHead)
		}
		c.w.Header().Set("Allow", strings.Join(allowed, ", "))
		if message := unsupportedRoute(method, c.path); message != "" {
			return fault.New(fault.MethodNotAllowed, "%s", message)
		}
		return fault.New(fault.MethodNotAllowed, "Method %.16s is not allowed on this path; use %s.",
			c.r.Method, strings.Join(allowed, " or "))
	case route == nil:
		return c.s.noPath(rt, method, c.path)
	}
	c.route = route
	c.served = route.served()
	c.params = params
	// An escaped slash is part of a name, and only the names of models and peers may contain one. Any other name would be
	// split at the slash.
	if params.ByName("model_id") == "" && params.ByName(qualifiedNode) == "" && strings.Contains(strings.ToLower(c.r.URL.RawPath), "%2f") {
		return fault.Invalid("path", "A name in the URL path must not contain a slash; use only [A-Za-z0-9._-].")
	}
	return nil
}

// noPath is the error for a path that a listener doesn't serve. It names the node's other listener if that serves it, because the two are
// easily mixed up.
func (s *Server) noPath(rt *router, method, path string) error {
	served := func(by *router) bool {
		route, _, _ := by.find(method, path)
		return route != nil
	}
	switch {
	case rt == s.public && served(s.admin):
		return fault.New(fault.NotFound, "This endpoint is served only on the admin listener.").
			With("listener", "admin").With("port", s.o.AdminPort)
	case rt == s.admin && served(s.public):
		return fault.New(fault.NotFound, "This endpoint is not served on the admin listener; use the API listener.").With("listener", "api")
	case rt == s.public:
		message := cmp.Or(unsupportedRoute(method, path), "There is no such path."+rt.meantPath(method, path))
		return fault.New(fault.NotFound, "%s", message)
	}
	return fault.New(fault.NotFound, "There is no such path.")
}

// identify assigns the request's ids, and rejects ambiguous headers.
func (c *call) identify() error {
	h := c.r.Header
	if v := h.Values("X-Correlation-Id"); len(v) == 1 && wellFormed(v[0]) {
		c.correlationID, c.chosen = v[0], true
	} else {
		c.correlationID = id.New(id.Correlation)
	}
	c.continueTrace(h.Get("traceparent"))
	if keys := h.Values("Idempotency-Key"); len(keys) > 1 || len(keys) == 1 && (keys[0] == "" || len(keys[0]) > tenancy.MaxIdempotencyKey) {
		return fault.Invalid("Idempotency-Key", "The Idempotency-Key header must be sent only once, with a value of 1 to %d bytes.",
			tenancy.MaxIdempotencyKey)
	}
	c.key = h.Get("Idempotency-Key")
	return nil
}

// authenticate determines who calls, and for which tenant.
func (c *call) authenticate() error {
	h := c.r.Header
	secret, err := credential(h)
	if err != nil {
		return err
	}
	if len(h.Values("X-Tenant-Id")) > 1 {
		return fault.Invalid("X-Tenant-Id", "The X-Tenant-Id header must be sent only once.")
	}
	auth, err := c.s.o.Tenants.Authenticate(c.ctx(), secret, c.source())
	if err != nil {
		return err
	}
	c.auth = auth

	acting, err := c.actingFor(h.Get("X-Tenant-Id"))
	if err != nil {
		return err
	}
	c.auth = acting
	return nil
}

// credential returns the only secret of a request.
func credential(h http.Header) (string, error) {
	bearers, keys := h.Values("Authorization"), h.Values("X-API-Key")
	if len(bearers) > 1 || len(keys) > 1 {
		return "", fault.Invalid("Authorization", "The request must contain only one credential.")
	}
	var found string
	if len(bearers) == 1 {
		kind, value, ok := strings.Cut(bearers[0], " ")
		if !ok || !strings.EqualFold(kind, "Bearer") {
			return "", fault.New(fault.Unauthorized, "The Authorization header must be 'Bearer' followed by an API key.")
		}
		found = strings.TrimSpace(value)
	}
	if len(keys) == 1 {
		if found != "" && found != keys[0] {
			return "", fault.Invalid("X-API-Key",
				"The Authorization and X-API-Key headers contain different credentials; send only one.")
		}
		found = keys[0]
	}
	if found == "" {
		return "", fault.New(fault.Unauthorized, "An API key is required; send it as 'Authorization: Bearer …' or 'X-API-Key: …'.")
	}
	return found, nil
}

// source returns where the request comes from.
func (c *call) source() tenancy.Source {
	return tenancy.Source{IP: c.sourceIP(), UserAgent: c.r.UserAgent(), MCP: c.viaMCP()}
}
