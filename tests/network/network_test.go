// Package network_test installs two production clusters with the commands of the manual, and forwards
// runs between them while their network fails silently. See docs/faults.md.
package network_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

var (
	suite   = harness.Suite{Target: "make faults PART=network"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// envScenarios selects scenarios by name, separated by commas.
const envScenarios = "AGENTOS_TEST_SCENARIOS"

const (
	// bound limits the wait for anything that has no target of its own.
	bound = 90 * time.Second
	// testBound limits the whole test.
	testBound = 30 * time.Minute
)

// A scenario injects a fault, and checks what must hold while it lasts. The network is repaired afterwards.
type scenario struct {
	name string
	run  func(*world)
}

var scenarios = []scenario{
	{"seller-power", (*world).sellerLosesPower},
	{"buyer-power", (*world).buyerLosesPower},
	{"freeze", (*world).memberFreezes},
	{"forget", (*world).firewallForgets},
	{"forget-all", (*world).allFirewallsForget},
	{"one-way", (*world).leaderUnreachable},
	{"partial", (*world).followerLosesLeader},
	{"one-path", (*world).onlyOneMemberReachesSeller},
	{"dead-end", (*world).memberReachesOnlyIsolatedSeller},
	{"outage", (*world).linkFails},
	{"first-name-server", (*world).firstNameServerFails},
	{"all-name-servers", (*world).allNameServersFail},
	{"address", (*world).addressChanges},
	{"narrow", (*world).backlogOnNarrowLink},
	{"loss", (*world).linkLosesPackets},
	{"replace", (*world).membersAreReplaced},
	{"seal-key", (*world).memberLacksSealKey},
}

// world is two organisations, the network between them, and the runs that the buyer has acknowledged.
type world struct {
	t       *testing.T
	rand    *rand.Rand
	network *harness.Network
	link    *link
	names   *nameServers
	// bin is the directory of the agentos command.
	bin string

	buyer, seller *organization
	machines      []*machine
	load          load
}

// TestNetwork runs all scenarios under load. The seed chooses their order, their victims, and the
// round-trip time between the organisations.
func TestNetwork(t *testing.T) {
	harness.NeedsRoot(t)
	harness.Needs(t, "nft", "tc", "ss", "openssl")
	if !harness.InNamespace(t, suite.Binary(t), testBound) {
		return
	}

	w := newWorld(t)
	for _, s := range w.chooseScenarios() {
		roundTrip := pick(w, []time.Duration{0, 40 * time.Millisecond, 150 * time.Millisecond})
		t.Logf("%s, %v round trip", s.name, roundTrip)

		w.link.set(conditions{roundTrip: roundTrip})
		w.startLoad()
		s.run(w)
		w.settle()

		w.repair()
		w.awaitHealth()
	}
	w.checkBills()
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, rand: seed.Rand(t), network: harness.NewNetwork(t, 0), names: new(nameServers)}
	w.prepareFileSystem()
	w.link = newLink(w)

	w.buyer = w.install("acme")
	w.seller = w.install("globex")
	w.pair()
	w.trade()
	w.awaitHealth()

	t.Cleanup(w.load.wait)
	return w
}

func (w *world) chooseScenarios() []scenario {
	var chosen []scenario
	for name := range strings.SplitSeq(os.Getenv(envScenarios), ",") {
		i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if i >= 0 {
			chosen = append(chosen, scenarios[i])
		} else if name != "" {
			w.t.Fatalf("%s must name scenarios, got %q", envScenarios, name)
		}
	}

	if chosen == nil {
		for _, i := range w.rand.Perm(len(scenarios)) {
			chosen = append(chosen, scenarios[i])
		}
	}
	return chosen
}

// repair ends all faults.
func (w *world) repair() {
	w.link.set(conditions{})
	w.names.setDelays(0, 0)
	for _, m := range w.machines {
		m.dropNothing()
	}

	for _, m := range w.members() {
		m.start()
	}
}

func (w *world) members() []*machine { return slices.Concat(w.buyer.members(), w.seller.members()) }

func (w *world) anyOrganization() *organization { return pick(w, []*organization{w.buyer, w.seller}) }

func pick[T any](w *world, from []T) T { return from[w.rand.IntN(len(from))] }

// await fails the test unless check returns nil in time.
func (w *world) await(limit time.Duration, check func() error) {
	w.t.Helper()

	var err error
	harness.Poll(limit, time.Second, func() bool {
		err = check()
		return err == nil
	})
	if err != nil {
		w.t.Fatalf("after %v: %v", limit, err)
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// command runs a command outside of the machines, where the switches are.
func (w *world) command(line string) {
	w.t.Helper()
	if out := harness.Command(w.t, bound, "", nil, strings.Fields(line)...); out.Code != 0 {
		w.t.Fatalf("%s: got the exit code %d, want 0\n%s", line, out.Code, out.Stderr)
	}
}
