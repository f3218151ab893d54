package monitoring_test

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	// floodGrowth is how much a node's live heap may grow in a flood: a tenth of the unfinished bodies.
	// Resident memory also counts garbage, which gc-percent keeps proportional to the live heap.
	floodGrowth = 100 << 20
	// maxUploads is the documented number of unverified events that a node reads at a time.
	maxUploads = 512
)

// testFlood sends wrongly signed events to one node of the idle cluster.
func (c *triggerCluster) testFlood(t *testing.T) {
	c.putAgent(t, "flood")
	c.putTrigger(t, "flood", harness.JSON(`{"verify":"github","secret":%q,"max_per_hour":2}`, hookSecret))
	hooks := []string{c.hook("flood"), c.hook("unknown")}
	for _, verify := range []string{"standard", "slack", "bearer"} {
		c.putAgent(t, verify)
		c.putTrigger(t, verify, harness.JSON(`{"verify":%q,"secret":"whsec_%s"}`, verify, strings.Repeat("abcd", 8)))
		hooks = append(hooks, c.hook(verify))
	}

	sender := c.senders[0]
	idleHeap := settledHeap(t, c.Nodes[0])
	schedules := c.schedules(t)
	start := time.Now()
	index := c.appliedIndex(t)

	flood(t, sender, hooks, 10_000, 100)
	flood(t, sender, hooks, 100, 900<<10)
	flood(t, sender, hooks, 20, 64<<20)

	// The heap must stay level however many uploads have begun.
	for round := 1; round <= 8; round++ {
		stop := holdUnfinished(t, sender, c.hook("flood"))
		defer stop()

		growth := settledHeap(t, c.Nodes[0]) - idleHeap
		t.Logf("growth of the live heap after %d unfinished events: %d MiB", round*maxUploads, growth>>20)
		if growth > floodGrowth {
			t.Errorf("growth of the live heap: got %d MiB, want at most %d MiB", growth>>20, floodGrowth>>20)
		}
	}

	entries := c.appliedIndex(t) - index
	if want := c.idleEntries(time.Since(start)); entries > want {
		t.Errorf("log entries during the flood: got %d, want at most the %d of an idle cluster", entries, want)
	}
	if got := c.schedules(t); got != schedules {
		t.Errorf("triggers after the flood: got %s, want %s", got, schedules)
	}

	// The real sender has its whole limit, even while the unfinished events occupy the node.
	for i, want := range []int{202, 202, 503} {
		body := fmt.Sprintf(`{"number":%d}`, i)
		a := sender.Want(t, want, "POST", c.hook("flood"), body, signed(body)...)
		if want == 503 && a.Header.Get("Retry-After") == "" {
			t.Errorf("above the limit: got the headers %v, want Retry-After", a.Header)
		}
	}
}

// settledHeap returns a node's live heap once two samples agree. While the node still reads from
// its sockets, a sample includes the garbage that was allocated during the collection.
func settledHeap(t *testing.T, n *harness.Node) int64 {
	t.Helper()
	var previous, current int64
	settled := harness.Poll(bound, 100*time.Millisecond, func() bool {
		previous = current
		current = n.LiveHeap(t)
		return max(current-previous, previous-current) < 256<<10
	})

	if !settled {
		t.Fatalf("live heap: got %d bytes and then %d, want a steady size", previous, current)
	}
	return current
}

// idleEntries returns how many entries an idle cluster may append to its log in a period. Each node
// renews its session three times in ten seconds, and a linearizable read is an entry too.
func (c *triggerCluster) idleEntries(period time.Duration) int64 {
	const reads = 10
	renewals := int64(period/(10*time.Second/3)) + 1
	return int64(len(c.Nodes))*renewals + reads
}

// schedules returns the tenant's triggers, with their skips, as text.
func (c *triggerCluster) schedules(t *testing.T) string {
	t.Helper()
	return fmt.Sprint(c.tenant.Want(t, 200, "GET", "/v1/schedules", nil).At("schedules"))
}

// appliedIndex returns the index of the last entry in the cluster's log.
func (c *triggerCluster) appliedIndex(t *testing.T) int64 {
	t.Helper()
	c.Equal(t)
	index := c.Describe(t, 0).Int("cluster.members.0.applied_index")
	if index <= 0 {
		t.Fatalf("applied index: got %d, want a positive number", index)
	}
	return index
}

// wrongCredentials returns well-formed headers for every kind of verification, so that a node can't
// refuse a signed kind without reading the body.
func wrongCredentials() []string {
	now := strconv.FormatInt(time.Now().Unix(), 10)
	return []string{
		"Authorization", "Bearer not-the-secret-of-any-trigger",
		"X-Hub-Signature-256", "sha256=" + strings.Repeat("0", 64),
		"X-Slack-Request-Timestamp", now, "X-Slack-Signature", "v0=" + strings.Repeat("0", 64),
		"Webhook-Id", "msg_1", "Webhook-Timestamp", now, "Webhook-Signature", "v1," + strings.Repeat("A", 43) + "=",
	}
}

// flood sends count events of about size bytes to the hooks in turn. Each event must get 401.
func flood(t *testing.T, sender *harness.Client, hooks []string, count, size int) {
	const connections = 10
	body := `{"text":"` + strings.Repeat("x", size) + `"}`

	var senders sync.WaitGroup
	for i := range connections {
		hook := hooks[i%len(hooks)]
		senders.Go(func() {
			for range count / connections {
				a, err := sender.Try(t.Context(), "POST", hook, body, wrongCredentials()...)
				cutOff := err != nil && size > 256<<10 // a server needn't read a large body that it refuses
				if a.Status != 401 && !cutOff {
					t.Errorf("%d bytes to %s: got %d %s (%v), want 401", size, hook, a.Status, a.Body, err)
					return
				}
			}
		})
	}
	senders.Wait()
}

// holdUnfinished begins many events that would just fit into a run's input, and keeps them open
// until stop is called.
func holdUnfinished(t *testing.T, sender *harness.Client, hook string) (stop func()) {
	const connections = maxUploads
	beginning := strings.Repeat(" ", 250<<10)
	ctx, cancel := context.WithCancel(t.Context())

	var senders sync.WaitGroup
	var sent atomic.Int64
	for range connections {
		body, w := io.Pipe()
		senders.Go(func() {
			_, _ = io.WriteString(w, beginning) // fails if the node refuses the event early
			sent.Add(1)
			<-ctx.Done()
			w.CloseWithError(ctx.Err())
		})
		senders.Go(func() {
			if a, err := sender.Try(ctx, "POST", hook, body, wrongCredentials()...); err == nil && a.Status < 400 {
				t.Errorf("unfinished event: got %d, want a refusal", a.Status)
			}
		})
	}

	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return sent.Load() == connections }) {
		t.Errorf("got %d unfinished events sent or refused, want %d", sent.Load(), connections)
	}
	return func() {
		cancel()
		senders.Wait()
	}
}
