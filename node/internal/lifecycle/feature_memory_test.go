//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// Runs keep values in their user's memory. Users of different organisations are different users,
// and a grant with only one memory scope denies the other tool.
var _ = register(feature{
	name:     "memory",
	counters: []string{"values read from memory"},
	setup: func(*draw) step {
		return newStep(func(w *world) { w.addTool("tool.kv.put", nil); w.addTool("tool.kv.get", nil) }, "agents have a memory")
	},
	directives: []directive{
		{2, func(d *draw) string {
			return fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, d.request.person())
		}},
		{2, func(*draw) string { return `/call tool.kv.get {"key":"note"}` }},
	},
	shape:   func(d *draw, r *request) { r.create.Context.UserID = oneOf(d, "ann", "ann", "bob") },
	onEvent: checkMemory,
})

func (r *request) person() string { return r.create.Context.UserID + " of " + orgNames[r.origin] }

func checkMemory(w *world, r *modelRun, e *journalEvent) {
	p := &e.Payload
	if e.Type != event.ToolCallCompleted || !strings.HasPrefix(p.ToolID, "tool.kv.") || p.Status != "ok" || r.forwarded {
		return
	}
	var output struct{ Value string }
	if w.must(json.Unmarshal(p.Output, &output)); output.Value != "" && output.Value != r.request.person() && !sharesNotes(w) {
		w.violate("the origin binds all that derives from a request", "%v read the memory of %s", r, output.Value)
	}
	if output.Value != "" {
		w.tally["values read from memory"]++
	}
	for _, o := range w.orgs[r.request.origin+1 : r.org.index+1] {
		if o != r.org && stateOf[sales](w).offered { // a broker's offer includes separate memory at its supplier
			continue
		}
		if !stateOf[grants](w)[o.index].ever(r.root().created, e.tick, func(g *client.Grant) bool {
			if g == nil {
				return false
			}
			scope := map[string]string{"tool.kv.get": "memory:read", "tool.kv.put": "memory:write"}[p.ToolID]
			private := !slices.Contains(g.Scopes, "memory:write") // it has no memory scope
			return private || slices.Contains(g.Scopes, scope)
		}) {
			w.violate("a grant's scopes bind all that works under it", "%v used %s beyond the grant of %s", r, p.ToolID, o.name)
		}
	}
}
