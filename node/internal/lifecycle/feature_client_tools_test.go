//go:build simulation

package lifecycle_test

// Chat clients offer a tool of their own, and all routes withhold it. The tool's description stays
// in the organisation that the client has called.
var _ = register(feature{
	name:     clientTools,
	needs:    []string{"accounts", "chats", "forwarding"},
	counters: []string{seen(clientToolMarker, modelSink)},
	started:  withholdClientTools,
	flows:    map[string]flowRule{clientToolMarker: staysAtOrigin},
})

const (
	clientTools      = "clienttools"
	clientToolMarker = "clienttool"
)

func withholdClientTools(w *world) {
	for _, o := range w.orgs {
		for route, err := range o.admin.Routes().All(w.ctx()) {
			w.must(err)

			route.NoClientTools = true
			_, err = o.admin.PutRoute(w.ctx(), route.ID, route)
			w.must(err)
		}
	}
}

// clientToolsOf returns the member of a chat request with the client's tools, and its comma. It is ""
// without this feature.
func clientToolsOf(w *world, r *request) string {
	if !w.plan.has(clientTools) {
		return ""
	}

	description := mark(clientToolMarker, r.number)
	return `"tools":[{"type":"function","function":{"name":"search_notes","description":"` + description + `"}}],`
}

func staysAtOrigin(w *world, n []int, at sink) bool {
	atOrigin := at.org.index == w.plan.requests[n[0]].origin
	return atOrigin && at.kind != partnerSink && ofRequest(w, n, at)
}
