//go:build simulation

package lifecycle_test

import (
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Ended runs expire, also while conversations, parents, peers and webhooks still refer to them. The
// other features' invariants must hold all the same.
var _ = register(feature{
	name:     "retention",
	counters: []string{"expired runs"},
	// The client gives each run an idempotency key, which would keep it for a day.
	configure: func(d *draw) { d.plan.unkeyed = d.chance(80) },
	actions:   []action{{2, setRetention}, {1, omitAgentPeriod}},
	atRest:    countExpiredRuns,
})

func setRetention(d *draw) step {
	org, ms := d.org(), oneOf(d, nil, new(int64(1000)), new(int64(20_000)))
	update := client.TenantUpdate{RunRetentionMS: client.Some(ms)}
	return newStep(func(w *world) {
		_, err := w.orgs[org].operator.UpdateTenant(w.ctx(), busyTenantID, update)
		w.accepted(err)
	}, "%s sets %s", orgNames[org], toJSON(update))
}

// omitAgentPeriod gives an agent a period, which has to survive a put that omits it, and removes the period again.
func omitAgentPeriod(d *draw) step {
	org := d.org()
	return newStep(func(w *world) {
		admin := w.orgs[org].admin
		a, err := admin.GetAgent(w.ctx(), agentOf(org))
		if !w.accepted(err) || len(a.HostedBy) > 0 {
			return
		}

		putWith := func(ms *int64, named bool) *client.Agent {
			a.RunRetentionMS = ms
			a.Explicit.RunRetentionMS = named
			stored, err := admin.PutAgent(w.ctx(), a.ID, *a)
			w.accepted(err)
			return stored
		}

		if putWith(new(int64(60_000)), true) == nil {
			return
		}
		if stored := putWith(nil, false); stored != nil && stored.RunRetentionMS == nil {
			w.violate("a put keeps the period that it omits", "%s has lost its period", a.ID)
		}
		putWith(nil, true)
	}, "%s puts its agent with and without a period", orgNames[org])
}

func countExpiredRuns(w *world) {
	for _, r := range w.runs {
		r.org.read(func(s storage.Snapshot) error {
			record, err := s.Get(tenancy.TenantKey(r.tenantID, "runs", r.id))
			if record == nil && !r.org.deleting {
				w.tally["expired runs"]++
			}
			return err
		})
	}
}
