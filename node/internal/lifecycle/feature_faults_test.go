//go:build simulation

package lifecycle_test

import (
	"bytes"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Leaders change, nodes are killed and start again, and organisations lose their connection.
var _ = register(feature{
	name:      "faults",
	needs:     []string{"forwarding"},
	counters:  []string{"kills"},
	configure: func(d *draw) { d.plan.nodes = oneOf(d, 1, 2) },
	actions:   []action{{1, changeLeader}, {2, killNode}, {1, disconnect}},
	windDown:  awaitLostEmbeddings,
})

// awaitLostEmbeddings waits until the reservations of embedding calls on killed nodes have expired.
// Such a call belongs to no step of a run, so no other node settles it.
func awaitLostEmbeddings(w *world) bool {
	if w.tally["kills"] == 0 {
		return true
	}

	reserved := false
	for _, o := range w.orgs {
		o.read(func(s storage.Snapshot) error {
			reservations := storage.Prefix(tenancy.TenantKey(busyTenantID, "reservation", ""))
			return s.Scan(reservations, func(_ string, record []byte) bool {
				reserved = reserved || bytes.Contains(record, []byte("/embed"))
				return !reserved
			})
		})
	}

	return !reserved
}

// elect makes a running node the leader, if there is one.
func (o *org) elect(choice int) {
	if running := o.running(); len(running) > 0 {
		o.store.appoint(running[choice%len(running)].store)
	}
}

func changeLeader(d *draw) step {
	org, choice, outage, repeats := d.org(), d.choice(), oneOf(d, 0, 2*time.Second, 12*time.Second), oneOf(d, 0, 3, 30)
	return newStep(func(w *world) {
		o := w.orgs[org]
		o.store.appoint(nil)
		w.tookEffect()
		w.disturbed = time.Now()
		w.after(outage, func() {
			o.store.repeat(repeats)
			o.elect(choice)
		})
	}, "%s has no leader for %v, and then repeats %d commands", orgNames[org], outage, repeats)
}

// killNode kills a node now, or between the commit of one of its next commands and the answer.
func killNode(d *draw) step {
	org, index, commands := d.org(), d.below(d.plan.nodes), oneOf(d, 0, 1+d.below(4), 1+d.below(20))
	down := oneOf(d, time.Second, time.Second, 15*time.Second)
	return newStep(func(w *world) { w.kill(w.orgs[org], index, commands, down) },
		"node %d of %s is killed after %d commands, for %v", index+1, orgNames[org], commands, down)
}

func (w *world) kill(o *org, index, commands int, down time.Duration) {
	p := o.nodes[index].Load()
	if p.doomed {
		return
	}
	p.doomed = true
	if p.killIn.Store(int64(commands)); commands == 0 {
		p.kill()
	}
	var awaitDeath func()
	awaitDeath = func() {
		if p.alive.Err() == nil {
			w.after(checkEvery, awaitDeath)
			return
		}
		w.log("%s is dead", o.stackID(index))
		w.tally["kills"]++
		w.tookEffect()
		if leader, _ := o.store.currentLeader(); leader == nil {
			o.elect(0)
		}
		w.after(down, func() { o.restart(index) })
	}
	w.after(checkEvery, awaitDeath)
}

func (o *org) restart(index int) {
	o.w.log("%s starts", o.stackID(index))
	p := o.assemble(index)
	if leader, _ := o.store.currentLeader(); leader == nil {
		o.store.appoint(p.store)
	}
	o.serve(index, p)
}

func disconnect(d *draw) step {
	org, duration := d.org(), oneOf(d, 0, 3*time.Second, 20*time.Second)
	return newStep(func(w *world) { w.disconnect(w.orgs[org], duration) },
		"%s is disconnected for %v", orgNames[org], duration)
}

func (w *world) disconnect(o *org, duration time.Duration) {
	if line := o.uplink.Load(); line.Err() == nil && len(w.orgs) > 1 {
		line.cut()
		w.tookEffect()
		w.disturbed = time.Now()
		w.after(duration, o.connect)
	}
}
