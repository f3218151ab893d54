package api

import (
	"fmt"
	"net/http"
	"sort"
	"strings"

	"github.com/julienschmidt/httprouter"

	"github.com/nexixai/agentos/api/internal/request"
)

// router finds routes. The API's paths may end in ":verb" after a parameter, which httprouter can't represent in one tree. So
// there is one tree for plain paths and one for each verb, and the verb is cut off before the lookup.
type router struct {
	trees map[string]*httprouter.Router // by verb, "" for plain paths
}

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
		"{model_id}", "*model_id", "{name}.yaml", ":name", "peers/{organization}/{stack_id}", "peers/:stack_id/:"+request.QualifiedNode,
		"a2a/{tenant_id}/{agent_id}", "a2a/:agent_id/:"+request.QualifiedAgent, "{", ":", "}", "",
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

// cutA2AVerb cuts WholeVerb and CardPath off a path of the Agent2Agent protocol. CardPath counts as
// a verb, because it may follow one parameter or two. The verb is "" if the path has neither.
func cutA2AVerb(path string) (short, verb string) {
	if !strings.HasPrefix(path, "/a2a/") {
		return path, ""
	}

	short, isCard := strings.CutSuffix(path, request.CardPath)
	short = strings.TrimSuffix(short, "/") // a base URL ends in a slash, and a client may add another
	short, isWhole := strings.CutSuffix(short, request.WholeVerb)

	if isWhole {
		verb = request.WholeVerb
	}
	if isCard {
		verb += request.CardPath
	}
	return short, verb
}
