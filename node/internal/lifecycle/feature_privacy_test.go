//go:build simulation

package lifecycle_test

import (
	"bytes"

	"github.com/nexixai/agentos/api/client"
)

// The channels of requests that the routes' ruleset denies and redacts.
const (
	deniedChannel   = "~denied~"
	redactedChannel = "~redacted~"
)

// Routes have a ruleset. What it denies or redacts is never stored by another organisation,
// whichever run carries it, and however often that is sent.
var _ = register(feature{
	name:     "privacy",
	needs:    []string{"forwarding"},
	counters: []string{"redacted requests at partners"},
	setup:    func(*draw) step { return newStep(protectRoutes, "all routes redact") },
	shape: func(d *draw, r *request) {
		if d.chance(perCase(d, "private requests", 10, 30)) {
			r.create.Context.Channel = oneOf(d, deniedChannel, redactedChannel, redactedChannel)
		}
	},
	onStored: func(w *world, c change) {
		named := w.requestsIn(c.value)
		if len(named) == 0 || named[len(named)-1].origin == c.org.index { // earlier ones are its history
			return
		}
		r := named[len(named)-1]
		if r.create.Context.Channel == redactedChannel {
			w.tally["redacted requests at partners"]++
		}
		if bytes.Contains(c.value, []byte(deniedChannel)) || bytes.Contains(c.value, []byte(redactedChannel)) {
			w.violate("what a route denies or redacts doesn't leave", "%s has the channel of request %d in %s", c.org.name, r.number, c.key)
		}
	},
})

func protectRoutes(w *world) {
	for _, o := range w.orgs {
		_, err := o.admin.PutRuleset(w.ctx(), "pol_outbound", client.Ruleset{
			Redact: []string{},
			Deny:   []client.Expression{{Name: "denied", Pattern: deniedChannel}},
			Custom: []client.Expression{{Name: "redacted", Pattern: redactedChannel}},
			Files:  "allow",
		})
		w.must(err)
		for page, err := range o.admin.Routes().Pages(w.ctx()) {
			w.must(err)
			for _, route := range page.Items {
				route.Redact = "pol_outbound"
				_, err = o.admin.PutRoute(w.ctx(), route.ID, route)
				w.must(err)
			}
		}
	}
}
