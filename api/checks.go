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

	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// call is one request, with what only the checks before its handler need.
type call struct {
	request.Call
	s     *Server
	route *Route
	// waitDeferred says that the wait for acknowledged changes is left to the handler.
	waitDeferred bool
	// waited is set once a JSON-RPC message has waited for the cluster's changes.
	waited *outerWait
}

func (s *Server) handler(rt *router) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &call{s: s}
		c.Call = s.node.NewCall(w, r, c)
		defer func() {
			c.EndTurn()
			c.ReleaseMemory()
			c.Conn.Unpin()
		}()
		defer func() {
			p := recover()
			switch {
			case p == nil:
			case p == http.ErrAbortHandler: //nolint:errorlint // the server's own sentinel, compared as it does
				c.finish(nil) // an aborted stream counts as answered all the same
				panic(p)
			default:
				s.log.Error("request handler panicked",
					zap.Any("panic", p), zap.String("correlation_id", c.CorrelationID), zap.ByteString("stack", debug.Stack()))
				c.finish(errors.New("panic"))
			}
		}()
		c.AwaitBody(request.BodyPatience)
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
	if c.Request.URL.RawQuery != "" {
		c.Query, broken = url.ParseQuery(c.Request.URL.RawQuery)
	}

	fromPeer := rt == c.s.federation
	if !c.route.Open && !fromPeer && !c.route.showsCluster() {
		if err := c.s.o.Diverged(); err != nil {
			return err
		}
	}

	if !c.route.Open && !c.route.showsCluster() {
		if err := c.s.o.CheckClock(c.Context()); err != nil {
			return err
		}
	}

	if err := c.awaitCurrent(fromPeer); err != nil {
		return err
	}

	if !c.route.Open {
		if h := c.Request.Header; c.route.anonymous != nil && h.Get("Authorization") == "" && h.Get("X-API-Key") == "" {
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
	if err := c.ReadPreconditions(); err != nil {
		return err
	}
	if err := c.checkOperation(fromPeer); err != nil {
		return err
	}

	c.countLoad()
	return c.route.serve(c)
}

// countLoad subjects what a tenant's request reads or redacts to the node's limits.
func (c *call) countLoad() {
	switch {
	case c.Auth == nil || c.Peer != nil:
	case c.route.Method == http.MethodGet:
		c.OnlyReads()
	case c.route.Scope == tenancy.ModelsInvoke || c.route.Scope == tenancy.PolicyCheck:
		c.CountRedaction()
	}
}

// authorize checks that the authenticated caller may use the route.
func (c *call) authorize() error {
	if c.Peer == nil {
		if err := cmp.Or(c.checkOwnership(), c.checkCustomer()); err != nil {
			return err
		}
	}
	return c.checkScope()
}

// checkScope checks that the caller has one of the scopes that the route accepts.
func (c *call) checkScope() error {
	hasOther := c.route.Or != "" && c.Auth.Has(c.route.Or)
	views := c.route.Viewers && c.Auth.Has(tenancy.PlatformRead)
	if scope := c.route.Scope; scope != "" && !c.Auth.Has(scope) && !hasOther && !views {
		return request.ErrScope(scope)
	}
	return nil
}

// refusedWhileStopping reports whether the node is stopping, and the request is new work.
func (c *call) refusedWhileStopping() bool {
	return c.s.draining.Load() && !c.route.Open && c.route.Method != http.MethodGet
}

// find looks up the request's route.
func (c *call) find(rt *router) error {
	c.Path = c.Request.URL.Path
	if rest, ok := strings.CutPrefix(c.Path, StackBPrefix+"/"); ok && rest != "v1/health" {
		c.Path = "/" + rest
	}
	method := c.Request.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	route, params, allowed := rt.find(method, c.Path)
	switch {
	case route == nil && len(allowed) > 0:
		if slices.Contains(allowed, http.MethodGet) {
			allowed = append(allowed, http.MethodHead)
		}
		c.Writer.Header().Set("Allow", strings.Join(allowed, ", "))
		if message := unsupportedRoute(method, c.Path); message != "" {
			return fault.New(fault.MethodNotAllowed, "%s", message)
		}
		return fault.New(fault.MethodNotAllowed, "Method %.16s is not allowed on this path; use %s.",
			c.Request.Method, strings.Join(allowed, " or "))
	case route == nil:
		return c.s.noPath(rt, method, c.Path)
	}
	c.route = route
	c.Route = route.served()
	c.Params = params
	// An escaped slash is part of a name, and only the names of models and peers may contain one. Any other name would be
	// split at the slash.
	mayHaveSlash := params.ByName("model_id") != "" || params.ByName(request.QualifiedNode) != ""
	if !mayHaveSlash && strings.Contains(strings.ToLower(c.Request.URL.RawPath), "%2f") {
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
	h := c.Request.Header
	if v := h.Values("X-Correlation-Id"); len(v) == 1 && request.WellFormed(v[0]) {
		c.CorrelationID, c.CorrelationChosen = v[0], true
	} else {
		c.CorrelationID = id.New(id.Correlation)
	}
	c.ContinueTrace(h.Get("traceparent"))
	if keys := h.Values("Idempotency-Key"); len(keys) > 1 || len(keys) == 1 && (keys[0] == "" || len(keys[0]) > tenancy.MaxIdempotencyKey) {
		return fault.Invalid("Idempotency-Key", "The Idempotency-Key header must be sent only once, with a value of 1 to %d bytes.",
			tenancy.MaxIdempotencyKey)
	}
	c.IdempotencyKey = h.Get("Idempotency-Key")
	return nil
}

// authenticate determines who calls, and for which tenant.
func (c *call) authenticate() error {
	h := c.Request.Header
	secret, err := credential(h)
	if err != nil {
		return err
	}
	if len(h.Values("X-Tenant-Id")) > 1 {
		return fault.Invalid("X-Tenant-Id", "The X-Tenant-Id header must be sent only once.")
	}
	auth, err := c.s.o.Tenants.Authenticate(c.Context(), secret, c.source())
	if err != nil {
		return err
	}
	c.Auth = auth

	acting, err := c.actingFor(h.Get("X-Tenant-Id"))
	if err != nil {
		return err
	}
	c.Auth = acting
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
	return tenancy.Source{IP: c.SourceIP(), UserAgent: c.Request.UserAgent(), MCP: c.viaMCP()}
}
