package restarts_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// stepsOf returns the steps of an agent's runs, including those of their children. "" stands for a
// run that was only just created.
func stepsOf(agentID string) []step {
	steps := []step{firstModelCall, payment, secondModelCall, ""}
	if agentID == manager || agentID == broker {
		steps = append(steps, managerAsks, managerAnswers)
	}
	return steps
}

// TestStop_AtEveryStep sends SIGTERM to each node of a buyer and of a seller, while local and bought
// runs are in each of their steps, and restarts it. The steps end at random times around the signal.
// Nothing may differ from an undisturbed run, although the buyer's route has a fallback.
//
// Requirements: N5, P5.
func TestStop_AtEveryStep(t *testing.T) {
	form.ParallelIfShort(t)

	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			o := newOffice(t)
			m := &stopTrial{
				random: seed.Rand(t),
				buyer:  newCompany(t, o, "acme", members, patient),
				seller: newCompany(t, o, "globex", members, patient),
				want:   make(map[string]outcome),
			}
			m.buyer.buyFrom(t, m.seller)
			m.buyer.route(t, "local", "--on-failure", "avoid")
			m.buyer.awaitSeller(t, m.seller)

			for _, agentID := range []string{clerk, manager, sold, broker} {
				m.want[agentID] = m.buyer.undisturbed(t, agentID)
			}
			if got := m.want[sold]; got.Targets[0] != "globex" || got.Bills[0] != "agreed 0.25" {
				t.Fatalf("got %+v, want a run that was bought from globex", got)
			}

			for range form.Pick(1, 8) {
				for _, stopped := range []*company{m.buyer, m.seller} {
					for _, member := range m.random.Perm(members) {
						m.restart(t, stopped, member)
					}
				}
			}
		})
	}
}

type stopTrial struct {
	random        *rand.Rand
	buyer, seller *company
	want          map[string]outcome // by agent
}

// restart stops and starts one member, and compares the runs that were under way.
func (m *stopTrial) restart(t *testing.T, stopped *company, member int) {
	t.Helper()
	const (
		signalAfter = 100 * time.Millisecond
		latestEnd   = 600 * time.Millisecond
	)

	jobs := m.beginJobs(t, stopped, member)

	var releases sync.WaitGroup
	for _, j := range jobs {
		if j.hold != nil {
			after := time.Duration(m.random.Int64N(int64(latestEnd)))
			releases.Go(func() {
				pass(after)
				j.hold.release()
			})
		}
	}

	pass(time.Duration(m.random.Int64N(int64(signalAfter))))
	n := stopped.Nodes[member]
	n.Signal(t, syscall.SIGTERM)
	releases.Wait()

	awaitExit(t, n)
	stopped.start(t, member)
	stopped.AwaitVoters(t, len(stopped.Nodes))

	for _, j := range jobs {
		if diff := cmp.Diff(m.want[j.agentID], m.buyer.outcome(t, j.runID, j.order)); diff != "" {
			t.Errorf("%s stopped while %s was in the step %q (-want +got):\n%s", n.Name, j.agentID, j.held, diff)
		}
	}
	m.buyer.awaitSeller(t, m.seller)
}

// beginJobs begins a run of each agent for each step. A member prefers its own workers, so the buyer's
// runs begin at the one that stops, and those for the seller at each in turn.
func (m *stopTrial) beginJobs(t *testing.T, stopped *company, member int) (jobs []job) {
	t.Helper()
	agents, origins := []string{clerk, manager, sold, broker}, []int{member}
	if stopped == m.seller {
		agents, origins = []string{sold, broker}, m.random.Perm(len(m.buyer.Nodes))
	}

	// A seller without a second member is really down, so runs that it hasn't accepted use the fallback.
	sellerIsDown := stopped == m.seller && len(m.seller.Nodes) == 1

	var justCreated []func() job
	for _, origin := range origins {
		for _, agentID := range agents {
			for _, held := range stepsOf(agentID) {
				begin := func() job { return m.buyer.begin(t, origin, agentID, held) }

				switch {
				case sellerIsDown && slices.Contains([]step{"", managerAsks}, held):
				case held == "":
					justCreated = append(justCreated, begin)
				default:
					jobs = append(jobs, begin())
				}
			}
		}
	}

	for _, begin := range justCreated {
		jobs = append(jobs, begin())
	}
	return jobs
}
