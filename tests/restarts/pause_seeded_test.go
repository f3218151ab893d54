package restarts_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// pauseTrial stops and continues the processes of a buyer and of a seller.
type pauseTrial struct {
	random        *rand.Rand
	buyer, seller *company
	want          map[string]outcome // by agent
}

// newPauseTrial starts both companies. The long form has production timing. The short form has fast
// timing, whose sessions last 3 s.
func newPauseTrial(t *testing.T, members int) *pauseTrial {
	t.Helper()
	timing := form.Pick("--timing=fast", "--timing=standard")

	o := newOffice(t)
	m := &pauseTrial{
		random: seed.Rand(t),
		buyer:  newCompany(t, o, "acme", members, timing),
		seller: newCompany(t, o, "globex", members, timing),
		want:   make(map[string]outcome),
	}
	m.buyer.buyFrom(t, m.seller)
	m.buyer.mustCommand(t, m.buyer.tenant.Key, "routes", "put", "rte_globex_"+sold, "--agent", sold, "--to", "globex")
	m.buyer.awaitSeller(t, m.seller)

	for _, agentID := range []string{clerk, manager, sold, broker} {
		m.want[agentID] = m.buyer.undisturbed(t, agentID)
	}
	if got := m.want[sold]; got.Targets[0] != "globex" || got.Bills[0] != "agreed 0.25" {
		t.Fatalf("got %+v, want a run that was bought from globex", got)
	}
	return m
}

// lengths returns the pauses to try. The short form has one that outlasts a session. The long form has
// the bounds, and one of each kind between them: unnoticed, overdue, and longer than a session.
func (m *pauseTrial) lengths() []time.Duration {
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(m.random.Int64N(int64(most-least)))
	}

	if !form.Long() {
		return []time.Duration{between(3*time.Second, 4*time.Second)}
	}
	return []time.Duration{
		time.Second,
		between(time.Second, 7*time.Second),
		between(7*time.Second, 10*time.Second),
		between(10*time.Second, 30*time.Second),
		30 * time.Second,
	}
}

// beginJobs begins a run of each agent in each step. A member prefers its own workers, so the runs
// begin at the member that is going to pause.
func (m *pauseTrial) beginJobs(t *testing.T, origin int) (jobs []job) {
	t.Helper()
	agents := []string{clerk, manager, sold, broker}

	for _, agentID := range agents {
		for _, held := range stepsOf(agentID) {
			if held != "" {
				jobs = append(jobs, m.buyer.begin(t, origin, agentID, held))
			}
		}
	}
	for _, agentID := range agents { // the pause meets these anywhere between their steps
		jobs = append(jobs, m.buyer.begin(t, origin, agentID, ""))
	}
	return jobs
}

// pause stops a node for the length, and until meanwhile has returned. The held steps end at random
// times of the pause, or just after it.
func (m *pauseTrial) pause(t *testing.T, n *harness.Node, length time.Duration, jobs []job, meanwhile func()) {
	t.Helper()
	const (
		latestSignal = 20 * time.Millisecond
		latestEnd    = 300 * time.Millisecond
	)

	var releases sync.WaitGroup
	defer releases.Wait()

	pass(time.Duration(m.random.Int64N(int64(latestSignal))))
	n.Signal(t, syscall.SIGSTOP)
	defer n.Signal(t, syscall.SIGCONT)

	for _, j := range jobs {
		if j.hold != nil {
			after := time.Duration(m.random.Int64N(int64(length + latestEnd)))
			releases.Go(func() {
				pass(after)
				j.hold.release()
			})
		}
	}

	pass(length)
	meanwhile()
}

// TestPause_OneMember pauses the only node of a buyer and of a seller while local and bought runs are
// in each of their steps. No other node could take a run, so nothing may differ from an undisturbed run.
//
// Requirements: N6, P5.
func TestPause_OneMember(t *testing.T) {
	t.Parallel()
	m := newPauseTrial(t, 1)

	for _, length := range m.lengths() {
		for _, paused := range []*company{m.buyer, m.seller} {
			n := paused.Nodes[0]
			jobs := m.beginJobs(t, 0)
			m.pause(t, n, length, jobs, func() {})

			for _, j := range jobs {
				if diff := cmp.Diff(m.want[j.agentID], m.buyer.outcome(t, j.runID, j.order)); diff != "" {
					t.Errorf("%s paused for %v while %s was in the step %q (-want +got):\n%s",
						n.Name, length, j.agentID, j.held, diff)
				}
			}
			if strings.Contains(n.Output(), "lost its worker registration") {
				t.Errorf("%s has lost its registration after a pause of %v", n.Name, length)
			}
			m.buyer.awaitSeller(t, m.seller)
		}
	}
}

// TestPause_ThreeMembers pauses one member of a buyer and of a seller, whose runs the others may take
// over. The member can't record anything for such a run, so a call that it started all the same
// would be missing from the journal.
//
// Requirements: N6, P5.
func TestPause_ThreeMembers(t *testing.T) {
	t.Parallel()
	const members = 3
	m := newPauseTrial(t, members)

	m.pauseUntilTakenOver(t, m.random.IntN(members))

	for _, length := range m.lengths() {
		for _, paused := range form.Pick([]*company{m.seller}, []*company{m.buyer, m.seller}) {
			member := m.random.IntN(members)
			jobs := m.beginJobs(t, member)
			m.pause(t, paused.Nodes[member], length, jobs, func() {})
			m.checkEffects(t, paused, jobs)
		}
	}
}

// pauseUntilTakenOver pauses a member of the buyer until another has made the payment of its first run.
func (m *pauseTrial) pauseUntilTakenOver(t *testing.T, member int) {
	t.Helper()
	jobs := m.beginJobs(t, member)
	first := jobs[0]

	m.pause(t, m.buyer.Nodes[member], time.Second, jobs, func() {
		eventually(t, "another member to pay", func() bool {
			return m.buyer.office.requests(first.order)["acme: "+string(payment)] > 0
		})
	})
	m.checkEffects(t, m.buyer, jobs)

	if got := m.recorded(t, first.runID).attempts; got < 2 {
		t.Errorf("the first run had %d attempts, want a takeover", got)
	}
}

// checkEffects waits for the runs and for all members, and compares the office's counts with the journals.
func (m *pauseTrial) checkEffects(t *testing.T, paused *company, jobs []job) {
	t.Helper()
	for _, n := range paused.Nodes {
		n.AwaitReady(t) // then the paused member has a session again, and its former workers have stopped
	}

	for _, j := range jobs {
		got := m.buyer.outcome(t, j.runID, j.order)
		want := m.want[j.agentID]
		if got.Status != want.Status || !cmp.Equal(got.Bills, want.Bills) {
			t.Errorf("%s in the step %q: got %+v, want the status and the bills of %+v", j.agentID, j.held, got, want)
		}

		var payments, modelCalls int
		for request, count := range got.Requests {
			if strings.HasSuffix(request, string(payment)) {
				payments += count
			} else {
				modelCalls += count
			}
		}

		recorded := m.recorded(t, j.runID)
		if payments > 1 || payments > recorded.payments || modelCalls > recorded.modelCalls {
			t.Errorf("%s in the step %q: the office got %v, and the journals have %+v", j.agentID, j.held, got.Requests, recorded)
		}
	}
	m.buyer.awaitSeller(t, m.seller)
}

// records counts what the journals of a run and of its children announce.
type records struct{ attempts, modelCalls, payments int }

func (m *pauseTrial) recorded(t *testing.T, runID string) (all records) {
	t.Helper()
	runIDs := []string{runID}
	if childID := m.buyer.awaitEnd(t, runID).Str("run.children.0.run_id"); childID != "" {
		runIDs = append(runIDs, childID)
	}

	for _, runID := range runIDs {
		for _, e := range m.buyer.at(t, 0).Journal(t, runID) {
			switch e.Type {
			case "agentos.run.started":
				all.attempts++
			case "agentos.model.requested":
				all.modelCalls++
			case "agentos.tool.call.requested":
				if !slices.Contains([]string{"tool." + clerk, "tool." + sold}, e.Str("tool_id")) {
					all.payments++
				}
			}
		}
	}
	return all
}
