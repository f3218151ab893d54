package node_test

import "github.com/nexixai/agentos/api/client"

// Ended runs expire, also while conversations, parents, peers and webhooks still refer to them. The
// other features' invariants must hold all the same.
var _ = register(feature{name: "retention", actions: []action{{1, setRetention}}})

func setRetention(d *draw) step {
	org, ms := d.org(), oneOf(d, nil, new(int64(1000)), new(int64(20_000)))
	update := client.TenantUpdate{RunRetentionMS: client.Some(ms)}
	return newStep(func(w *world) {
		_, err := w.orgs[org].operator.UpdateTenant(w.ctx(), busyTenantID, update)
		w.accepted(err)
	}, "%s sets %s", orgNames[org], toJSON(update))
}
