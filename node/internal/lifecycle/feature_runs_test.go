//go:build simulation

package lifecycle_test

import (
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Runs are created and canceled, and time passes. Every run ends by its deadline, and gives back
// what it held.
var _ = register(feature{
	name:     "runs",
	always:   true,
	counters: []string{"runs", seen("request", toolSink)},
	actions:  []action{{11, createRun}, {2, createAgain}, {8, passTime}, {1, cancelRun}},
	directives: []directive{
		{4, func(d *draw) string { return "/wait " + habit(d, "model", "1s", "5s", "25s") }},
		{1, func(d *draw) string {
			if d.chance(20) {
				return "/error " + oneOf(d, "dependency_unavailable", "rate_limited", "invalid_request")
			}
			return "/wait 1ms"
		}},
	},
	flows:  map[string]flowRule{"request": ofRequest},
	check:  func(w *world) { checkDeadlines(w); checkLogs(w) },
	atRest: checkNothingHeld,
})

func createRun(d *draw) step {
	r := d.newRequest()
	d.created = append(d.created, r)
	return newStep(func(w *world) { w.submit(r) }, "create %v", r)
}

// createAgain repeats a recent request, which makes another run.
func createAgain(d *draw) step {
	if len(d.created) == 0 {
		return instead(createRun(d))
	}
	r := d.created[max(len(d.created)-1-d.below(3), 0)]
	return newStep(func(w *world) { w.submit(r) }, "create %v", r)
}

func passTime(d *draw) step {
	pause := oneOf(d, 100*time.Millisecond, time.Second, time.Second, 3*time.Second, 3*time.Second, 10*time.Second)
	return newStep(func(w *world) { w.pass(pause); w.tookEffect() }, "let %v pass", pause)
}

func cancelRun(d *draw) step {
	choice := d.choice()
	return newStep(func(w *world) {
		if runs := w.unfinished(); len(runs) > 0 && runs[choice%len(runs)].request != nil {
			r := runs[choice%len(runs)]
			w.log("    %v", r)
			_, err := r.org.admin.CancelRun(w.ctx(), r.id)
			w.accepted(err)
		}
	}, "cancel a run")
}

// grace is how long after its deadline a run may be left to its worker or its executor.
const grace = 15 * time.Second

func checkDeadlines(w *world) {
	for _, r := range w.unfinished() {
		if r.request == nil || w.waitsInChat(r.request) {
			continue
		}
		start := r.created.time
		if r.request.conversation() != "" && r.parent == nil && r.org.index == r.request.origin {
			start = w.turnOf(r)
		}
		if deadline := start.Add(r.request.limit() + r.request.personWait); w.late(deadline, grace+time.Second) {
			w.violate("every run ends by its deadline", "%v is %v overdue", r, time.Since(deadline))
		}
	}
}

// peerFailure is logged when a peer was revoked or lost, which steps bring about.
const peerFailure = "forwarded run failed because of a peer error"

// checkLogs fails for an error in the log of a node that runs: no valid request may cause one.
func checkLogs(w *world) {
	for _, l := range w.logs {
		for _, e := range l.entries.TakeAll() {
			if l.process.alive.Err() != nil {
				continue
			}
			text := fmt.Sprintf("%s logs %q %.300s", l.process.store.name, e.Message, fmt.Sprint(e.ContextMap()))
			if w.log("    %s", text); e.Level >= zap.ErrorLevel && e.Message != peerFailure {
				w.violate("nodes log no errors", "%s", text)
			}
		}
	}
}

func checkNothingHeld(w *world) {
	const invariant = "slots and reservations return to zero"
	for _, o := range w.orgs {
		awaitsLine := o.awaitsLineInVain()
		o.read(func(s storage.Snapshot) error {
			count := func(what string, n int64, err error) {
				if w.must(err); n != 0 {
					w.violate(invariant, "%s has %d %s", o.name, n, what)
				}
			}
			for _, tenantID := range []string{busyTenantID, quietTenantID} {
				slots, err := quota.RunSlots(s, tenantID)
				count("slots of "+tenantID, slots, err)
				waiting, err := quota.WaitingRuns(s, tenantID)
				count("waiting runs of "+tenantID, waiting, err)
				w.must(s.Scan(storage.Prefix(tenancy.TenantKey(tenantID, "reservation", "")), func(key string, held []byte) bool {
					if !awaitsLine {
						w.violate(invariant, "%s has %s = %q", o.name, key, held)
					}
					return false
				}))
				w.must(s.Scan(storage.Prefix(tenancy.TenantKey(tenantID, "quota", "grant/")), func(key string, n []byte) bool {
					if !strings.HasPrefix(string(n), "0 ") {
						w.violate(invariant, "%s has %s = %s", o.name, key, n)
					}
					return true
				}))
			}
			high, normal, low, err := queue.Depth(s)
			count("queued runs", int64(high+normal+low), err)
			return queue.EachSession(s, func(session *queue.Session) bool {
				count("busy workers at "+session.StackID, int64(session.Leased), nil)
				return true
			})
		})
	}
}
