//go:build simulation

package lifecycle_test

import (
	"slices"

	"github.com/nexixai/agentos/api/client"
)

// Keys, grants and peerings are revoked. A run that is executing may finish its stretch, but once
// it has waited, neither it nor a run below it has another effect.
var _ = register(feature{
	name:     "revocation",
	needs:    []string{"forwarding"},
	counters: []string{"effects of runs whose key is revoked"},
	actions:  []action{{3, revoke}},
	onEffect: func(w *world, e effect) { checkKeyAfterWait(w, e); checkGrantsAfterWait(w, e) },
	check:    checkNoneWaitsForRevokedPeer,
})

func revoke(d *draw) step {
	if !d.has("forwarding") || d.chance(70) {
		index := oneOf(d, 0, 0, 0, d.below(len(userPolicies)))
		return newStep(func(w *world) { w.revokeKey(index) }, "revoke the key of user %d", index)
	}
	org := d.executor()
	switch d.below(8) {
	case 0:
		return newStep(func(w *world) {
			w.accepted(w.orgs[org-1].operator.RevokePeering(w.ctx(), peeringOf(org)))
		}, "%s revokes its peering with its executor %s", orgNames[org-1], orgNames[org])
	case 1, 2:
		return newStep(func(w *world) {
			if w.accepted(w.orgs[org].operator.RevokePeering(w.ctx(), peeringOf(org))) && w.orgs[org].revoked.tick == 0 {
				w.orgs[org].revoked = w.now()
			}
		}, "%s revokes its peering with its origin %s", orgNames[org], orgNames[org-1])
	}
	g, pause := drawGrant(d), oneOf(d, 2*checkEvery, 10*checkEvery, 30*checkEvery)
	return newStep(func(w *world) {
		w.grant(org, nil)
		w.after(pause, func() { w.returnGrant(org, g) })
	}, "%s withdraws its grant for %v", orgNames[org], pause)
}

// returnGrant ends a withdrawal, and tries again if a fault prevents that. Without a grant, the origin
// can't report how its runs have ended, so their lines would stay open for 7 days.
func (w *world) returnGrant(org int, g *client.Grant) {
	w.log("%s grants %s", orgNames[org], toJSON(g))

	acknowledged := w.grant(org, g)
	if !acknowledged && !w.orgs[org].healthy() {
		w.after(checkEvery, func() { w.returnGrant(org, g) })
	}
}

func (w *world) revokeKey(index int) {
	if u, ok := w.user(0, index); ok {
		u.retired = true
		if w.accepted(w.orgs[0].operator.RevokeKey(w.ctx(), busyTenantID, u.keyID)) {
			u.revoked = w.tick()
		}
	}
}

// lastWait returns when the latest wait ended that an effect follows from: one of its own run before
// the call, or of a run above it before the child was created. ends lists those of one run.
func lastWait(e effect, ends func(*lineage) []tick) (last tick) {
	before := e.run.requested[e.callID]
	for l := e.run.lineage; l != nil; l, before = l.parent, l.created {
		for _, end := range ends(l) {
			if end < before {
				last = max(last, end)
			}
		}
	}
	return last
}

// resumedAt returns the ends of the waits of a run, if o executes it.
func (w *world) resumedAt(o *org, l *lineage) []tick {
	if r := w.byID[runKey{o, l.id}]; r != nil && !r.forwarded {
		return r.resumed
	}
	return nil
}

// checkKeyAfterWait considers the waits that the origin takes part in, since only it knows the key.
func checkKeyAfterWait(w *world, e effect) {
	creator, origin := e.run.root().creator, w.orgs[e.run.request.origin]
	if creator == nil || creator.revoked == 0 {
		return
	}
	w.tally["effects of runs whose key is revoked"]++
	waited := lastWait(e, func(l *lineage) []tick {
		ends := slices.Concat(w.resumedAt(origin, l), l.answered)
		if before := w.byID[runKey{origin, l.follows}]; before != nil {
			ends = append(ends, before.ended.tick)
		}
		return ends
	})
	if waited > creator.revoked {
		w.violate("no effect follows a revocation", "%v followed a wait, before whose end its key was revoked", e)
	}
}

func checkNoneWaitsForRevokedPeer(w *world) {
	for _, r := range w.unfinished() {
		revoked := r.org.revoked
		if revoked.tick != 0 && r.underGrant() && r.parent == nil && !r.parked.IsZero() &&
			w.late(r.parked, allowedDelay) && w.late(revoked.time, allowedDelay) {
			w.violate("a waiting run of a revoked peering ends", "%v still waits", r)
		}
	}
}

func checkGrantsAfterWait(w *world, e effect) {
	for _, o := range w.orgs[e.run.request.origin+1 : e.run.org.index+1] {
		waited := lastWait(e, func(l *lineage) []tick { return w.resumedAt(o, l) })
		granted := stateOf[grants](w)[o.index].ever(waited, e.tick, func(g *client.Grant) bool { return g != nil })
		if !granted || o.revoked.tick != 0 && waited > o.revoked.tick {
			w.violate("no effect follows a revocation", "%v followed a wait, before whose end %s revoked its rights", e, o.name)
		}
	}
}
