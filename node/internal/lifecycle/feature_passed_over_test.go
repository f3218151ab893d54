//go:build simulation

package lifecycle_test

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// For a moment, the routes of the chain prefer an organisation that isn't paired, and whose name is a marker.
// The runs keep that target as passed over. Only their own tenant learns it: no journal, webhook, trace,
// model, supplier or buyer does, whatever the grant lets a buyer see.
var _ = register(feature{
	name:     "passed_over",
	needs:    []string{"forwarding"},
	counters: []string{seen("bypassed", readerSink)},
	actions:  []action{{2, passOverTarget}},
	flows: map[string]flowRule{
		"bypassed": func(_ *world, n []int, at sink) bool {
			// A database has the audit log, with the route's targets.
			tenantsOwn := at.kind == readerSink || at.kind == memberSink || at.kind == databaseSink
			return tenantsOwn && at.org.index == n[0] && at.tenantID != quietTenantID
		},
	},
})

const bypassRouteID = "rte_bypass"

var bypassLabels = map[string]string{"bypass": "yes"}

func passOverTarget(d *draw) step {
	if !d.has("forwarding") {
		return instead(passTime(d))
	}

	host := d.executor()
	r := d.newRequestWith(func(r *request) { r.origin, r.host, r.create.Context.Labels = 0, host, bypassLabels })
	marker, _, _ := strings.Cut(r.create.Input.Text, "\n")
	r.create.Input.Text = marker + "\n/say done"

	return newStep(func(w *world) {
		senders := w.orgs[:host]
		for _, o := range senders {
			w.putBypassRoute(o, host)
		}
		w.prepared()

		w.submit(r)
		w.pass(time.Second)

		for _, o := range senders {
			newest := readPath(w, o.admin, "/v1/runs?label=bypass:yes")
			w.checkFlow(sink{kind: readerSink, org: o, tenantID: busyTenantID, name: "/v1/runs"}, newest)
			w.accepted(o.admin.DeleteRoute(w.ctx(), bypassRouteID))
		}
	}, "create %v, whose routes prefer a stranger", r)
}

// putBypassRoute copies an organisation's route to a host, with its terms and its redaction.
func (w *world) putBypassRoute(o *org, host int) {
	route, err := o.admin.GetRoute(w.ctx(), "rte_"+orgNames[host])
	if !w.accepted(err) {
		return
	}

	route.ID = bypassRouteID
	route.Match.Labels = bypassLabels
	route.Targets[0].Weight = new(0)
	route.Targets = append(route.Targets, client.RouteTarget{Organization: markID("bypassed", o.index)})

	_, err = o.admin.PutRoute(w.ctx(), bypassRouteID, *route)
	w.accepted(err)
}
