//go:build simulation

package lifecycle_test

import (
	"fmt"
	"testing"
	"time"
)

// leavingCustomers returns disabled customers, each with a run at the busy tenant.
func (a *aged) leavingCustomers(n int) (tenantIDs, runIDs []string) {
	for range n {
		tenantID, c := a.addCustomer()
		tenantIDs = append(tenantIDs, tenantID)
		runIDs = append(runIDs, a.run(c, plainAgent, "/say done"))
	}

	a.wait(eventWindow)
	for _, tenantID := range tenantIDs {
		a.disable(tenantID)
	}
	return tenantIDs, runIDs
}

// Without it, each erasure could have sweeps of its own again.
func TestAgeing_ErasuresShareSweeps(t *testing.T) {
	inAged(t, func(a *aged) {
		for range 300 {
			a.run(a.admin, plainAgent, "/say done")
		}
		tenantIDs, _ := a.leavingCustomers(11)

		keysFor := func(tenantIDs []string) int {
			a.store.reads.take()
			for _, tenantID := range tenantIDs {
				a.remove(tenantID, true)
				a.wait(150 * time.Millisecond)
			}
			a.wait(eventWindow)

			if left := a.pendingDeletions(); len(left) > 0 {
				a.t.Fatalf("got unfinished erasures %v, want none", left)
			}
			return a.store.reads.take()["tenant_deletion"].keys
		}

		one, ten := keysFor(tenantIDs[:1]), keysFor(tenantIDs[1:])
		a.t.Logf("one erasure reads %d keys, and ten read %d", one, ten)
		if ten > 3*one {
			a.t.Errorf("got %d keys for ten erasures, want at most three times the %d for one", ten, one)
		}
	})
}

// atView calls begin, stops the deletion task before its nth view of the store from then on, and calls during. It
// reports whether the task has got that far.
func (a *aged) atView(n int, begin, during func()) (reached bool) {
	stopped, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)

	member, _ := a.store.currentLeader()
	hook := func(task string) {
		if task != "tenant_deletion" {
			return
		}
		n--
		if n == -1 {
			close(stopped)
			<-resume
		}
	}
	member.beforeView.Store(&hook)
	defer member.beforeView.Store(nil)

	begin()
	select {
	case <-stopped:
		reached = true
	case <-time.After(eventWindow):
	}
	during()
	return reached
}

// An erasure that is requested at any step of another's must get a whole sweep, also if the leader
// changes then.
func TestAgeing_ErasureDuringSweep(t *testing.T) {
	for _, changeLeader := range []bool{false, true} {
		t.Run(fmt.Sprint("new leader ", changeLeader), func(t *testing.T) {
			inAged(t, func(a *aged) {
				_, staying := a.addCustomer()
				kept := a.run(staying, plainAgent, "/say done")

				for step, reached := 0, true; reached; step++ {
					tenantIDs, runIDs := a.leavingCustomers(2)
					a.remove(tenantIDs[1], false)
					a.wait(eventWindow)

					// The late customer's run is the newer one, so a sweep has passed it when it deletes the other.
					reached = a.atView(step, func() { a.remove(tenantIDs[0], true) }, func() {
						a.remove(tenantIDs[1], true)
						if changeLeader {
							member, _ := a.store.currentLeader()
							a.store.appoint(member)
						}
					})
					a.wait(eventWindow)

					left := a.pendingDeletions()
					first, late := a.has(a.admin, runIDs[0]), a.has(a.admin, runIDs[1])
					if len(left) > 0 || first || late || !a.has(a.admin, kept) {
						a.t.Fatalf("step %d: got the unfinished erasures %v, and their runs %t and %t; want only another's run",
							step, left, first, late)
					}
				}
			})
		})
	}
}
