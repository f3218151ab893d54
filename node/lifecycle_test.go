// The lifecycle test is a model-based test of runs and of everything that acts on them.
//
// A case is up to three organisations in one synctest bubble. Their nodes are wired as in
// production (lifecycle_node_test.go), and are driven through the HTTP API. Raft, gossip, sockets
// and the servers of tools and webhooks are replaced by parts in memory. A model follows what the
// nodes store and send, and the invariants are checked after every step and every second.
//
// To add a feature, add a file lifecycle_feature_NAME_test.go that registers a value of type feature:
// its actions, its directives for the built-in model, and its invariants. It keeps its state with
// stateOf. It is then drawn together with all others, and their invariants apply to it.
// lifecycle_feature_memory_test.go is a short example.
//
// Goroutines are not scheduled deterministically, so an invariant must hold for every interleaving.
// Compare ticks, not times; use setting for what steps change, and world.late for anything that is due.

package node_test

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// TestLifecycle runs random cases, each with the seed after that of the one before. A failure shows the
// steps that are needed for it; AGENTOS_TEST_SEED repeats its case first. The number of cases is fixed,
// unless AGENTOS_LIFECYCLE_TIME says for how long new ones begin. AGENTOS_LIFECYCLE_SHRINK=0 shows a
// failed case unshortened. AGENTOS_LIFECYCLE_FEATURES limits the cases to a list of features.
//
// Requirements: N6, A1.
func TestLifecycle(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		// The race detector of Go 1.26 has one context for all timers of a bubble, and crashes if two
		// threads run timers at once.
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	for _, name := range focusedFeatures() {
		if !slices.ContainsFunc(features, func(f *feature) bool { return f.name == name }) {
			t.Fatalf("AGENTOS_LIFECYCLE_FEATURES: there is no feature %q", name)
		}
	}
	first, tally := seed.Get(t), map[string]int{}
	cases, duration := lifecycleBudget(t)
	for began := time.Now(); tally["cases"] < cases && time.Since(began) <= duration; tally["cases"]++ {
		caseSeed := first + uint64(tally["cases"])
		w := execute(t, caseSeed, plans.Example(int(caseSeed)))
		if w.violation != nil {
			found := time.Since(began).Round(100 * time.Millisecond)
			if os.Getenv("AGENTOS_LIFECYCLE_SHRINK") != "0" {
				w = shrink(t, w)
			}
			t.Fatalf("violated: %s\n%s\nfound after %v; repeat it with AGENTOS_TEST_SEED=%d\nfeatures: %v\n%s",
				w.violation.invariant, w.violation.details, found, caseSeed, w.plan.features, strings.Join(w.trace, "\n"))
		}
		for what, n := range w.tally {
			tally[what] += n
		}
	}
	t.Log(strings.TrimPrefix(fmt.Sprint(tally), "map"))
}

// lifecycleBudget returns how many cases to run at most, and for how long new ones begin.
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
			w := execute(t, failed.seed, &shorter)
			if w.violation != nil && w.violation.invariant == failed.violation.invariant {
				failed = w
			}
		}
	}
	return failed
}
