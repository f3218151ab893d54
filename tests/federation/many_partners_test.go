package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestManyPartners kills five of a buyer's 30 partners, and freezes five. Inspecting a healthy one must stay
// quick, and the offers of all ten must be marked.
//
// Requirements: P3.
func TestManyPartners(t *testing.T) {
	form.RequireLong(t)
	const partners, failing = 30, 10

	h := newHub(t, suite.Binary(t))
	for i := range partners {
		s := h.addSeller(t, suite.Binary(t), fmt.Sprintf("org%02d", i), "--timing=standard")
		s.sell(t, "agt_other", 0.5)
		if i < failing {
			s.sell(t, "agt_third", 0.5)
		}
		s.sell(t, "agt_translate", float64(partners-i)/100)
	}
	for _, s := range h.sellers {
		h.awaitReport(t, s, "agt_translate")
	}

	got := h.command(t, "offers list --agent agt_translate")
	if strings.Count(got, "/agt_translate agent available $") != partners || !strings.Contains(got, "DESCRIPTION org29/") {
		t.Errorf("got %s\nwant %d sellers, the cheapest first", got, partners)
	}

	inspect := func() (times []time.Duration) {
		for _, s := range h.sellers[failing:] {
			began := time.Now()
			mentions(t, h.command(t, "peers get "+s.Organization), "usable yes", "health healthy")
			times = append(times, time.Since(began))
		}
		return times
	}
	before := slices.Sorted(slices.Values(inspect()))
	t.Logf("before the failures, peers get took %v in the median, and at most %v", before[len(before)/2], slices.Max(before))

	for i, s := range h.sellers[:failing] {
		if i%2 == 0 {
			s.Nodes[0].Kill(t)
		} else {
			s.Nodes[0].Signal(t, syscall.SIGSTOP)
			defer s.Nodes[0].Kill(t)
		}
	}
	failedAt := time.Now()

	times := inspect()

	marked := harness.Poll(90*time.Second-time.Since(failedAt), time.Second, func() bool {
		got = h.command(t, "offers list --all")
		return strings.Count(got, " - unreachable $") == 3*failing
	})
	took := time.Since(failedAt)

	times = append(times, inspect()...)
	slices.Sort(times)
	slowest := slices.Max(times)

	t.Logf("peers get took %v in the median, and at most %v; all offers were marked after %v", times[len(times)/2], slowest, took)
	if slowest > time.Second {
		t.Errorf("peers get took up to %v, want at most 1s", slowest)
	}
	if !marked || took > 90*time.Second || strings.Count(got, " agent available $") != 2*(partners-failing) {
		t.Errorf("after %v, got %s\nwant the offers of exactly %d partners marked within 90s", took, got, failing)
	}
}
