package api

import (
	"fmt"
	"net/http"
	"sort"
	"strings"

	"github.com/julienschmidt/httprouter"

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
	// (call.handed).
	takes bool
	// endpoint is set on routes that clients are given as a base URL, to which some add a slash.
	endpoint bool
	// anonymous, if set, serves the requests that have no credential.
	anonymous func(*call) error
}

func (r *Route) served() servedRoute {
	return servedRoute{
		Method: r.Method, Template: r.Template, Scope: r.Scope, MaxBody: r.MaxBody,
		Admin: r.Admin, OpenAI: r.OpenAI, TakesRuns: r.takes,
	}
}

// router finds routes. The API's paths may end in ":verb" after a parameter, which httprouter can't represent in one tree. So
// there is one tree for plain paths and one for each verb, and the verb is cut off before the lookup.
type router struct {
	trees map[string]*httprouter.Router // by verb, "" for plain paths
}

// qualifiedNode is the parameter that holds NODE of a peer's name ORG/NODE. ORG is then in stack_id,
// because httprouter allows only one parameter name at each position.
const qualifiedNode = "node"

// qualifiedAgent is the parameter that holds AGENT of /a2a/TENANT/AGENT. TENANT is then in agent_id.
const qualifiedAgent = "agent"

func newRouter(routes []Route) (*router, error) {
	rt := &router{trees: make(map[string]*httprouter.Router)}
	for i := range routes {
		if err := rt.add(&routes[i]); err != nil {
			return nil, err
		}
	}
	return rt, nil
}

func (rt *router) add(r *Route) (err error) {
	defer func() { // httprouter panics on routes that it can't represent, which is an error in the table
		if p := recover(); p != nil {
			err = fmt.Errorf("api: failed to register route %s %s: %v", r.Method, r.Template, p)
		}
	}()
	path, verb := cutVerb(r.Template, nil)
	tree := rt.trees[verb]
	if tree == nil {
		tree = httprouter.New()
		tree.RedirectTrailingSlash, tree.RedirectFixedPath, tree.HandleMethodNotAllowed = false, false, false
		rt.trees[verb] = tree
	}
	pattern := strings.NewReplacer(
		"{model_id}", "*model_id", "{name}.yaml", ":name", "peers/{organization}/{stack_id}", "peers/:stack_id/:"+qualifiedNode,
		"a2a/{tenant_id}/{agent_id}", "a2a/:agent_id/:"+qualifiedAgent, "{", ":", "}", "",
	).Replace(path)
	found := func(w http.ResponseWriter, _ *http.Request, _ httprouter.Params) { w.(*match).route = r }
	tree.Handle(r.Method, pattern, found)
	if r.endpoint {
		tree.Handle(r.Method, pattern+"/", found)
	}
	return nil
}

// match receives the result of a lookup: it is passed to the httprouter handle as the ResponseWriter, and nothing is written to
// it.
type match struct {
	http.ResponseWriter
	route *Route
}

// find returns the route of a request, or else the methods that its path allows.
func (rt *router) find(method, path string) (*Route, httprouter.Params, []string) {
	short, verb := cutVerb(path, rt.trees)
	tree := rt.trees[verb]
	if tree == nil { // this router has only paths with verbs
		return nil, nil, nil
	}
	if h, ps, _ := tree.Lookup(method, short); h != nil {
		m := match{}
		h(&m, nil, ps)
		return m.route, ps, nil
	}
	var allowed []string
	for _, other := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
		if other != method {
			if h, _, _ := tree.Lookup(other, short); h != nil {
				allowed = append(allowed, other)
			}
		}
	}
	sort.Strings(allowed)
	return nil, nil, allowed
}

// cutVerb cuts off the text after the last ':' of the last path segment. If known isn't nil, only a verb that has a tree is cut
// off.
func cutVerb(path string, known map[string]*httprouter.Router) (short, verb string) {
	if short, verb = cutA2AVerb(path); verb != "" {
		return short, verb
	}

	colon := strings.LastIndexByte(path, ':')
	if colon < 0 || strings.IndexByte(path[colon:], '/') >= 0 {
		return path, ""
	}
	verb = path[colon+1:]
	if known != nil && known[verb] == nil {
		return path, ""
	}
	return path[:colon], verb
}

// cutA2AVerb cuts wholeVerb and cardPath off a path of the Agent2Agent protocol. cardPath counts as
// a verb, because it may follow one parameter or two. The verb is "" if the path has neither.
func cutA2AVerb(path string) (short, verb string) {
	if !strings.HasPrefix(path, "/a2a/") {
		return path, ""
	}

	short, isCard := strings.CutSuffix(path, cardPath)
	short = strings.TrimSuffix(short, "/") // a base URL ends in a slash, and a client may add another
	short, isWhole := strings.CutSuffix(short, wholeVerb)

	if isWhole {
		verb = wholeVerb
	}
	if isCard {
		verb += cardPath
	}
	return short, verb
}
