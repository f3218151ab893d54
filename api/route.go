package api

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Route describes one endpoint, and who may call it.
type Route struct {
	Method   string
	Template string // as in the API documents, e.g. /v1/runs/{run_id}:cancel
	// Scope is the scope that the caller needs; "" with Open false means any authenticated caller.
	Scope tenancy.Scope
	// Or is another scope that lets a caller in, if it isn't "".
	Or tenancy.Scope
	// Members says whether the role tenant_member may call the route, and what it must own. By default it may not.
	Members ownership.Rule
	// Customers opens a route to the role tenant_customer, which may also use those of members.
	Customers bool
	// Viewers opens a route to the scope platform:read, for any tenant. The route must change nothing,
	// spend nothing, and show no content, instruction or secret.
	Viewers bool
	// Open routes need no credential.
	Open bool
	// Node routes of the federation listener need a peer's certificate, but no token.
	Node bool
	// Admin routes may be removed from the public listener.
	Admin bool
	// OpenAI routes also return errors in OpenAI's format.
	OpenAI bool
	// MaxBody is the maximum size of the body in bytes; 0 means the default.
	MaxBody int64

	serve func(*call) error
	// wait says whether a request waits until this node has every acknowledged change.
	wait waitRule
	// takes is set on routes that accept forwarded runs: their errors say if the run has certainly not been accepted
	// (request.Call.Handed).
	takes bool
	// endpoint is set on routes that clients are given as a base URL, to which some add a slash.
	endpoint bool
	// anonymous, if set, serves the requests that have no credential.
	anonymous func(*call) error
}

// open returns a route that needs no credential.
func open[H handler](method, path string, serve func(H) error) Route {
	return Route{Method: method, Template: path, Open: true, serve: by(serve)}
}

// at returns a route for callers with a scope.
func at[H handler](method, path string, scope tenancy.Scope, serve func(H) error) Route {
	return Route{Method: method, Template: path, Scope: scope, serve: by(serve)}
}

// tenantAdmin returns a route for the administrators of tenants.
func tenantAdmin[H handler](method, path string, serve func(H) error) Route {
	return Route{Method: method, Template: path, Scope: tenancy.TenantsAdmin, Admin: true, serve: by(serve)}
}

// platform returns a route for platform administrators.
func platform[H handler](method, path string, serve func(H) error) Route {
	return Route{Method: method, Template: path, Scope: tenancy.PlatformAdmin, Admin: true, serve: by(serve)}
}

// invoke returns a route that calls models, whose requests may be large.
func invoke[H handler](path string, openAI bool, serve func(H) error) Route {
	return Route{Method: "POST", Template: path, Scope: tenancy.ModelsInvoke, MaxBody: modelBody, OpenAI: openAI, serve: by(serve)}
}

// peerNode returns a route for every admitted peer.
func peerNode[H handler](path string, serve func(H) error) Route {
	return Route{Method: "GET", Template: path, Node: true, serve: by(serve)}
}

// inDrill returns a handler that a drill serves only with a permission.
func inDrill[H handler](permission string, serve func(H) error) func(*call) error {
	return func(c *call) error {
		if err := c.s.o.Drill.Check(permission); err != nil {
			return err
		}
		return serve(handlerOf[H](c))
	}
}

// members returns the route, opened to the role tenant_member under a rule.
func (r Route) members(rule ownership.Rule) Route {
	r.Members = rule
	return r
}

// viewers returns the route, opened to the scope platform:read: see Route.Viewers.
func (r Route) viewers() Route {
	r.Viewers = true
	return r
}

// customers returns the route, opened to the role tenant_customer.
func (r Route) customers() Route {
	r.Customers = true
	return r
}

// buyers returns the route, opened to the scope offers:use.
func (r Route) buyers() Route {
	r.Or = tenancy.OffersUse
	return r.customers()
}

// sellers returns the route, opened to the scope grants:write, whose holders must read what they change.
func (r Route) sellers() Route {
	r.Or = tenancy.GrantsWrite
	return r
}

// loginOwners returns the route, opened to everybody who may have a personal login.
func (r Route) loginOwners() Route {
	r.Or = tenancy.ToolsInvoke
	return r.members(ownership.Filtered)
}

// waits returns the route with another rule than its method's.
func (r Route) waits(rule waitRule) Route {
	r.wait = rule
	return r
}

func (r *Route) waitRule() waitRule {
	switch {
	case r.wait != byMethod:
		return r.wait
	case r.Method == http.MethodGet:
		return never
	case r.Method == http.MethodDelete:
		return unlessDiskFull
	}
	return always
}

// forOperators reports whether the admin listener serves the route.
func (r Route) forOperators() bool {
	return r.Admin || r.Viewers || r.Scope == "" || r.Scope == tenancy.PlatformAdmin
}

// showsCluster reports whether r returns the state of the cluster, which operators need when nothing else works.
func (r *Route) showsCluster() bool { return r.Method == "GET" && r.Template == "/v1/admin/cluster" }

func (r *Route) served() request.Route {
	return request.Route{
		Method: r.Method, Template: r.Template, Scope: r.Scope, MaxBody: r.MaxBody,
		Admin: r.Admin, OpenAI: r.OpenAI, TakesRuns: r.takes,
	}
}
