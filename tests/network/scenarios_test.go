package network_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The causes that `cluster status` must name.
const (
	causeDown    = "down|respond|reach"
	causeLeader  = "leader"
	causeSealKey = "seal key"
)

// startLongRuns returns 12 runs of 8 s that the seller has begun.
func (w *world) startLongRuns() []*purchase {
	runs := w.buy(12, echoAgent, "/wait 8s\n/say done")

	w.await(bound, func() error {
		a := w.buyer.members()[0].api.Want(w.t, http.StatusOK, http.MethodGet, "/v1/runs?status=running", nil)
		if running, _ := a.At("runs").([]any); len(running) < len(runs) {
			return fmt.Errorf("got %d running runs, want %d", len(running), len(runs))
		}
		return nil
	})
	return runs
}

// within logs a measured duration, and compares it with its target.
func (w *world) within(what string, got, most time.Duration) {
	w.t.Helper()
	if got > most {
		w.t.Fatalf("%s: got %.1f s, want at most %.1f s", what, got.Seconds(), most.Seconds())
	}
	w.t.Logf("  %s: %.1f s", what, got.Seconds())
}

func (w *world) sellerLosesPower() {
	runs := w.startLongRuns()
	victim := pick(w, w.seller.members())
	victim.cutPower()

	w.complete(runs)
	var longest time.Duration
	for _, p := range runs {
		a := w.seller.others(victim)[0].api.Want(w.t, http.StatusOK, http.MethodGet, "/v1/runs/"+p.runID, nil)
		completedAt, err := time.Parse(time.RFC3339, a.Str("run.completed_at"))
		w.must(err)
		longest = max(longest, p.endedAt.Sub(completedAt))
	}
	w.within("the buyer has a result after the seller", longest, 15*time.Second)

	w.awaitWarning(w.seller.others(victim), victim, causeDown)
	w.runsGetThrough()
}

func (w *world) buyerLosesPower() {
	w.startLongRuns()
	victim := pick(w, w.buyer.members())
	victim.cutPower()

	w.awaitWarning(w.buyer.others(victim), victim, causeDown)
	w.runsGetThrough(victim)
}

// The kernel of a frozen process still accepts connections and acknowledges data.
func (w *world) memberFreezes() {
	runs := w.startLongRuns()
	victim := pick(w, w.members())
	victim.node.Signal(w.t, syscall.SIGSTOP)

	w.awaitWarning(victim.org.others(victim), victim, causeDown)
	w.complete(runs)
	w.runsGetThrough(victim)
}

func (w *world) firewallForgets() {
	w.complete(w.buy(60, echoAgent, "/wait 2s\n/say done")) // leaves many idle connections
	open := w.startLongRuns()

	began := forget(w.buyer.members(), w.seller.members())
	w.complete(slices.Concat(open, w.buy(6, echoAgent, "/say done")))
	w.within("runs flow again", time.Since(began), 20*time.Second)

	w.runsGetThrough()
}

// The connections between members, and those to the model server, are forgotten too.
func (w *world) allFirewallsForget() {
	w.complete(w.buy(12, hostedAgent, "Hello"))
	w.startLongRuns()

	machines := append(w.members(), w.seller.machine("models"))
	forget(machines, machines)

	w.complete(w.buy(12, hostedAgent, "Hello"))
	w.awaitHealth()
}

// The leader's own connections work, so it stays the leader, but no follower can send it a write.
func (w *world) leaderUnreachable() {
	w.startLongRuns()
	o := w.anyOrganization()
	leader := o.leader()
	leader.drop("tcp dport 8422")

	for _, follower := range o.others(leader) {
		w.awaitWarning(o.members(), follower, causeLeader)
	}
	w.runsGetThrough(o.others(leader)...)
}

func (w *world) followerLosesLeader() {
	w.startLongRuns()
	o := w.anyOrganization()
	leader := o.leader()
	victim := pick(w, o.others(leader))
	disconnect(leader, victim)

	w.await(reportBound, func() error {
		status, err := victim.status()
		if status.suggestsRecovery() {
			w.t.Fatalf("cluster status on %s: got %q, want no recovery while a member follows a leader", victim.name, status.Warnings)
		}
		if err == nil && victim.serves() == nil {
			return fmt.Errorf("%s: got a member that serves, want one that has lost its leader", victim.name)
		}
		return err
	})

	w.awaitWarning(o.others(leader), victim, causeLeader)
	w.awaitWarning([]*machine{leader}, victim, causeDown)
	w.runsGetThrough(victim)
}

func (w *world) onlyOneMemberReachesSeller() {
	w.startLongRuns()
	victims := w.buyer.others(pick(w, w.buyer.members()))
	for _, victim := range victims {
		for _, m := range w.seller.members() {
			disconnect(victim, m)
		}
	}

	failures := w.runsGetThrough(victims...).failures()
	for _, victim := range victims {
		if !slices.ContainsFunc(failures, func(s checkStep) bool { return s.Member == victim.stackID() }) {
			w.t.Fatalf("peers check: got the failures %+v, want one of %s", failures, victim.stackID())
		}
	}
}

// The only node of the seller that one of the buyer's members reaches has lost its own cluster.
func (w *world) memberReachesOnlyIsolatedSeller() {
	w.startLongRuns()
	victim := pick(w, w.buyer.members())
	isolated := pick(w, w.seller.members())
	for _, m := range w.seller.others(isolated) {
		disconnect(m, isolated)
		disconnect(m, victim)
	}

	w.awaitWarning(w.seller.others(isolated), isolated, causeDown)
	w.runsGetThrough(victim)
}

// There is no path at all, but for less than the route's 30 s.
func (w *world) linkFails() {
	w.startLongRuns()
	before := *w.link.conditions.Load()
	w.link.set(conditions{loss: 1})
	over := time.After(20 * time.Second)

	stuck := w.buy(1, echoAgent, "/say done")[0]
	if result := pick(w, w.buyer.members()).checkSeller(); result.forwards() || len(result.failures()) == 0 {
		w.t.Fatalf("peers check: got %+v, want failures and no run", result.Steps)
	}

	select {
	case <-stuck.done:
		w.t.Fatalf("got a run that has ended without a link (%v), want one that waits", stuck.err)
	case <-over:
	}

	w.link.set(before)
	w.runsGetThrough()
}

func (w *world) firstNameServerFails() {
	w.names.setDelays(never, 0)
	w.awaitHealth()

	for _, o := range []*organization{w.buyer, w.seller} {
		leader := o.leader()
		leader.stop(syscall.SIGTERM)
		leader.start()
	}

	w.awaitHealth()
	w.complete(w.buy(6, hostedAgent, "Hello"))
}

// The name servers are slow and then dead, while all connections to the peer have to be replaced.
func (w *world) allNameServersFail() {
	w.names.setDelays(4*time.Second, 4*time.Second)
	w.awaitHealth()

	w.names.setDelays(never, never)
	forget(w.buyer.members(), w.seller.members())
	w.runsGetThrough()

	asked := pick(w, w.members())
	w.awaitWarning([]*machine{asked}, asked, "can't resolve")
	w.awaitHealth()
}

func (w *world) addressChanges() {
	w.startLongRuns()
	pick(w, w.buyer.members()).changeAddress("10.99.0.101")
	pick(w, w.seller.members()).changeAddress("10.99.0.102")

	w.settle()
	w.awaitHealth()
}

func (w *world) backlogOnNarrowLink() {
	const (
		runs        = 60
		inputBytes  = 100 << 10
		minimumTime = runs * inputBytes * 8 * time.Second / 2_000_000
	)
	input := "/say done\n" + strings.Repeat("information ", inputBytes/len("information "))

	w.settle()
	w.command("tc qdisc add dev " + towardsSeller + " root tbf rate 2mbit burst 16k latency 200ms")
	defer w.command("tc qdisc del dev " + towardsSeller + " root")

	// Half of the seeds let the backlog wait for a seller that is down.
	if w.rand.IntN(2) == 0 {
		for _, m := range w.seller.members() {
			m.stop(syscall.SIGKILL)
		}
	}

	began := time.Now()
	before := w.link.toSeller.Load()
	backlog := w.buy(runs, echoAgent, input)
	for _, m := range w.seller.members() {
		m.start()
	}

	w.complete(backlog)
	w.within("the backlog completes", time.Since(began), minimumTime*5/2)

	ratio := float64(w.link.toSeller.Load()-before) / (runs * inputBytes)
	if ratio > 2 {
		w.t.Fatalf("the backlog's bytes: got %.2f times the input, want at most 2", ratio)
	}
	w.t.Logf("  the backlog's bytes: %.2f times the input", ratio)
}

func (w *world) linkLosesPackets() {
	w.link.set(conditions{roundTrip: 150 * time.Millisecond, loss: 0.02})

	for range 3 {
		large := w.buy(6, echoAgent, strings.Repeat("information ", 8<<10))
		w.complete(append(large, w.buy(24, echoAgent, "/wait 2s\n/tokens 200")...))
	}
	w.runsGetThrough()
}

// One organisation replaces a member with its cluster file, and the other one without.
func (w *world) membersAreReplaced() {
	byHand, err := os.ReadFile("testdata/by-hand.txt")
	w.must(err)

	const page = "../reference/cluster-files.md"
	ways := []struct{ add, afterRemoval string }{
		{w.section(page, "Add a node"), w.section(page, "Remove a node")},
		{add: string(byHand)},
	}
	if w.rand.IntN(2) == 0 {
		slices.Reverse(ways)
	}

	for i, o := range []*organization{w.buyer, w.seller} {
		o.follow(ways[i].add)
		o.setMembers("a", "b", "c", "d")
		w.await(bound, o.machine("d").serves)
		w.complete(w.buy(16, hostedAgent, "Hello"))

		old := o.machine("c")
		o.setMembers("a", "b", "d")
		if w.rand.IntN(2) == 0 {
			old.cutPower()
			w.awaitWarning(o.members(), old, causeDown)
			w.await(bound, o.machine("a").serves)
		}

		o.follow(w.section("members.md", "Replace or remove a node") + ways[i].afterRemoval)
		w.await(bound, o.healthy)

		if old.node != nil {
			old.awaitExpulsion()
		}
	}
	w.runsGetThrough()
}

// An operator adds a node to production with the command that suffices in the demo.
func (w *world) memberLacksSealKey() {
	admin := w.seller.machine("a")
	admin.sh("agentos cluster secret create --nodes stk_e --out e.secret")

	m := w.seller.machine("e")
	m.write("e.secret", admin.read("e.secret"))
	m.launch("agentos node run --join " + admin.name + ":8422 --join-secret-file e.secret --stack-id stk_e --data-dir data")

	w.await(bound, func() error {
		if peers := w.buyer.machine("a").sh("agentos peers get globex"); !strings.Contains(peers, m.stackID()) {
			return fmt.Errorf("peers get: got %s, want %s too\n%s", peers, m.stackID(), m.node.Output())
		}
		return nil
	})

	w.complete(w.buy(32, hostedAgent, "Hello"))
	w.awaitWarning(w.seller.members(), m, causeSealKey)
	w.runsGetThrough()

	admin.sh("agentos cluster remove stk_e --yes-really")
}
