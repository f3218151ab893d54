package faults_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// The database, a webhook's receiver and the collector of traces hang at once. Requests and runs are as fast as before, and a metric for each says so.
//
// Requirements: M2, Q3.
func TestReceivers_hang(t *testing.T) {
	t.Parallel()
	traces := collector.New()
	defer traces.Close()
	released := make(chan struct{})
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-released }))
	defer hook.Close()
	defer close(released)
	url := filepath.Join(t.TempDir(), "postgres.url")
	if err := os.WriteFile(url, []byte("postgres://agentos@"+harness.Silent(t)+"/agentos?sslmode=disable"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := harness.Up(t, suite.Binary(t), "AGENTOS_OTLP_ENDPOINT="+traces.URL, "AGENTOS_POSTGRES_URL_FILE="+url)
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { tn.Complete(t, "hello", nil); return len(traces.Spans("")) > 0 }) {
		t.Fatal("the collector gets no traces")
	}
	before := median(t, tn)
	traces.Hang()
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_hangs", map[string]any{"webhook": map[string]any{"url": hook.URL}})
	hanging := func() (n int) {
		for _, receiver := range []string{"postgres", "webhooks", "traces"} {
			if metric(t, d, `agentos_delivery_failures_total{receiver="`+receiver+`"}`) > 0 {
				n++
			}
		}
		return n
	}
	worst := time.Duration(0)
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { worst = max(worst, median(t, tn)); return hanging() == 3 }) {
		t.Errorf("only %d metrics show that a receiver hangs", hanging())
	}
	t.Logf("a run took %v before, and at most %v while all hang", before, worst)

	// A run that waited for a receiver would take its timeout. Otherwise, five of nine runs would each have
	// to be stalled for so long.
	const receiverTimeout = 10 * time.Second
	if worst >= form.Pick(receiverTimeout, 10*before+250*time.Millisecond) {
		t.Errorf("a run took %v before, and %v while all hang", before, worst)
	}
}

// median returns how long it takes to create a run and read its journal to the end.
func median(t *testing.T, tn *harness.Tenant) time.Duration {
	t.Helper()
	took := make([]time.Duration, 9)
	for i := range took {
		began := time.Now()
		tn.Complete(t, "hello", nil)
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/2]
}
