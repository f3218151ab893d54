//go:build simulation

package lifecycle_test

import (
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// A busy tenant is deleted in the middle of its work. The deletion ends, and nothing follows it.
var _ = register(feature{
	name:     "deletion",
	counters: []string{"deleted tenants"},
	actions:  []action{{1, deleteTenant}},
	windDown: awaitDeletions,
	onEffect: func(w *world, e effect) {
		deletion := e.run.org.deletion
		if deletion.tick != 0 && e.run.requested[e.callID] > deletion.tick && w.late(deletion.time, time.Second) {
			w.violate("no effect follows a tenant's deletion", "%v", e)
		}
	},
})

func deleteTenant(d *draw) step {
	if len(d.plan.steps) < stepsPerCase*2/3 { // little can happen afterwards
		return instead(passTime(d))
	}
	org := d.org()
	return newStep(func(w *world) {
		o := w.orgs[org]
		o.deleting = true
		if _, err := o.operator.DisableTenant(w.ctx(), busyTenantID); !w.accepted(err) {
			return
		}
		w.prepared()
		if _, err := o.operator.DeleteTenant(w.ctx(), busyTenantID); w.accepted(err) && o.deletion.tick == 0 {
			o.deletion = w.now()
			w.tally["deleted tenants"]++
		}
	}, "%s deletes its tenant", orgNames[org])
}

// cutOffByExecutor reports whether the next organisation has revoked its peering with o, or has
// reattached it to another cluster. To o it is then only unreachable, so a deletion at o may wait for
// an hour, which is longer than a case.
func (o *org) cutOffByExecutor() bool {
	executor := o.index + 1
	if executor == len(o.w.orgs) {
		return false
	}

	_, reattached := (*stateOf[originLost](o.w))[executor]
	return reattached || o.w.orgs[executor].revoked.tick != 0
}

// listedDeletion returns the busy tenant's deletion from the list, which alone says what it waits for.
// It is empty if the list can't be read.
func (o *org) listedDeletion() client.TenantDeletion {
	for deletion, err := range o.operator.TenantDeletions().All(o.w.ctx()) {
		if err == nil && deletion.TenantID == busyTenantID {
			return deletion
		}
	}
	return client.TenantDeletion{}
}

// deletionAwaitsOnlyExecutor reports whether the busy tenant's deletion says that it waits for nothing
// but the next organisation, and for at most an hour.
func (o *org) deletionAwaitsOnlyExecutor() bool {
	deletion := o.listedDeletion()
	if len(deletion.WaitsFor) != 1 {
		return false
	}

	runs := deletion.WaitsFor[0]
	bounded := runs.Until != nil && runs.Until.Sub(deletion.RequestedAt) <= time.Hour
	return runs.Peer == orgNames[o.index+1] && bounded
}

func awaitDeletions(w *world) (done bool) {
	done = true
	for _, o := range w.orgs {
		if o.deletion.tick == 0 {
			continue
		}
		deletion, err := o.operator.DeleteTenant(w.ctx(), busyTenantID) // which reports how far it is
		if client.Is(err, fault.NotFound) || err == nil && deletion.Status == "deleted" {
			o.deleted = true
			continue
		}
		if o.cutOffByExecutor() && o.deletionAwaitsOnlyExecutor() {
			continue
		}

		// Its runs may have to reach their deadlines, if their executor can't be told.
		if done = false; w.late(o.deletion.time, 5*time.Minute) {
			w.violate("a tenant's deletion ends", "at %s it is %s (%v), and waits for %v",
				o.name, toJSON(deletion), err, o.listedDeletion().WaitsFor)
		}
	}
	return done
}
