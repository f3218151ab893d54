//go:build simulation

// The lifecycle test is a model-based test of runs and of everything that acts on them.
//
// A case is up to three organisations in one synctest bubble. Their nodes are wired as in
// production (node/simulation.go), and are driven through the HTTP API. Raft, gossip, sockets
// and the servers of tools and webhooks are replaced by parts in memory. A model follows what the
// nodes store and send, and the invariants are checked after every step and every second.
//
// To add a feature, add a file feature_NAME_test.go that registers a value of type feature:
// its actions, its directives for the built-in model, its invariants, and the counters that show that
// they were reached. It keeps its state with stateOf. It is then drawn together with all others, and
// their invariants apply to it.
// feature_memory_test.go is a short example. Every file needs the build tag simulation.
//
// Goroutines are not scheduled deterministically, so an invariant must hold for every interleaving.
// Compare ticks, not times; use setting for what steps change, and world.late for anything that is due.

package lifecycle_test

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// pinnedCases together find every bug of TestSeededBugs_Lifecycle in tests/mutants, which names the case
// to add if they don't. A case changes only with its own features and those that are always enabled.
var pinnedCases = []struct {
	features string
	seed     uint64
}{
	{"accounts,chats,forwarding,clienttools", 1},
	{"accounts,forwarding,retirements", 1},
	{"accounts,rulesets,credentials,readers,traces", 1},
	{"approvals", 2},
	{"auto_approve", 1},
	{"conversations,revocation", 2},
	{"customers,faults", 1},
	{"erasure,faults", 1},
	{"event_retries,triggers,resumes,forwarding,faults", 1},
	{"forwarding,children", 4},
	{"forwarding,conversations,policy", 4},
	{"forwarding,notes,withheld", 5},
	{"forwarding,offers,documents", 3},
	{"forwarding,offers,questions", 2},
	{"forwarding,offers,seller_failures", 6},
	{"forwarding,offers,seller_failures,faults", 67},
	{"forwarding,questions,revocation", 2},
	{"forwarding,privacy,questions,values", 1},
	{"forwarding,timers,revocation", 4},
	{"lag,forwarding,triggers,revocation,faults", 1},
	{"limits,approvals,webhooks", 15},
	{"limits,webhooks", 1},
	{"logins,triggers,members,forwarding,children,questions,retention", 1},
	{"moves,accounts,a2a,forwarding,conversations,approvals", 1},
	{"pseudonyms", 1},
	{"remembered,withheld", 1},
	{"reservations", 1},
}

// TestLifecycle runs the pinned cases, and random ones, each with the seed after that of the one before.
// A failure shows the steps that are needed for it. The number of random cases is fixed, unless
// AGENTOS_LIFECYCLE_TIME says for how long new ones begin. AGENTOS_LIFECYCLE_FEATURES limits them to a
// list of features. AGENTOS_LIFECYCLE_SHRINK=0 shows a failed case unshortened.
//
// Requirements: N6, A1.
func TestLifecycle(t *testing.T) {
	avoidRaceDetectorCrash(t)
	t.Run("pinned", func(t *testing.T) {
		for _, c := range pinnedCases {
			t.Run(fmt.Sprintf("%s,seed=%d", c.features, c.seed), func(t *testing.T) {
				runCase(t, drawPlan(c.seed, parseFeatures(t, c.features)))
			})
		}
	})
	t.Run("random", func(t *testing.T) {
		first, focus := seed.Get(t), parseFeatures(t, os.Getenv("AGENTOS_LIFECYCLE_FEATURES"))
		cases, duration := lifecycleBudget(t)
		for i, began := 0, time.Now(); i < cases && time.Since(began) <= duration && !t.Failed(); i++ {
			caseSeed := first + uint64(i)
			t.Run(fmt.Sprint("seed=", caseSeed), func(t *testing.T) { runCase(t, drawPlan(caseSeed, focus)) })
		}
	})
}

// runCase executes a plan, and ends the test if it violates an invariant.
func runCase(t *testing.T, p *plan) *world {
	w := execute(t, p)
	if w.violation != nil {
		if os.Getenv("AGENTOS_LIFECYCLE_SHRINK") != "0" {
			w = shrink(t, w)
		}
		t.Fatalf("violated: %s\n%s\nseed: %d\nfeatures: %v\n%s",
			w.violation.invariant, w.violation.details, p.seed, p.features, strings.Join(w.trace, "\n"))
	}
	return w
}

// parseFeatures returns the features of a comma-separated list, or nil if it is empty.
func parseFeatures(t *testing.T, list string) (names []string) {
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		if !slices.ContainsFunc(features, func(f *feature) bool { return f.name == name }) {
			t.Fatalf("there is no feature %q", name)
		}
		names = append(names, name)
	}
	return names
}

// avoidRaceDetectorCrash limits the test to one thread under the race detector. That of Go 1.26 has one
// context for all timers of a bubble, and crashes if two threads run timers at once.
func avoidRaceDetectorCrash(t *testing.T) {
	if form.RaceDetector() {
		threads := runtime.GOMAXPROCS(1)
		t.Cleanup(func() { runtime.GOMAXPROCS(threads) })
	}
}

// lifecycleBudget returns how many random cases to run at most, and for how long new ones begin.
func lifecycleBudget(t *testing.T) (cases int, duration time.Duration) {
	if text := os.Getenv("AGENTOS_LIFECYCLE_TIME"); text != "" {
		duration, err := time.ParseDuration(text)
		if err != nil || duration <= 0 {
			t.Fatalf("AGENTOS_LIFECYCLE_TIME: %q is no positive duration", text)
		}
		return math.MaxInt, duration
	}
	return form.Pick(2, 40), math.MaxInt64
}

// shrink removes steps from a failed case as long as it violates the same invariant, for up to a
// minute. Rapid's own shrinking needs failures that repeat exactly.
func shrink(t *testing.T, failed *world) *world {
	giveUp := time.Now().Add(time.Minute)
	for size := len(failed.plan.steps) / 2; size > 0; size /= 2 {
		for end := len(failed.plan.steps); end >= size && time.Now().Before(giveUp); end -= size {
			shorter := *failed.plan
			shorter.steps = slices.Delete(slices.Clone(shorter.steps), end-size, end)
			w := execute(t, &shorter)
			if w.violation != nil && w.violation.invariant == failed.violation.invariant {
				failed = w
			}
		}
	}
	return failed
}
