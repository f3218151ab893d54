package monitoring_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestReceivers_Alerts has everything hang at once that a cluster sends something to: the database, the collector of traces, and a webhook. An alert
// names each receiver. That runs don't wait meanwhile is shown in tests/onenode/faults.
//
// Requirements: M3.
func TestReceivers_Alerts(t *testing.T) {
	// The database and the collector are retried ever more rarely, so it takes minutes until each has failed twice.
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "prometheus")
	pit := harness.Silent(t)
	database := write(t, filepath.Join(t.TempDir(), "postgres.url"), "postgres://agentos@"+pit+"/agentos")
	d := harness.Up(t, suite.Build.Binary(t), "AGENTOS_OTLP_ENDPOINT=http://"+pit, "AGENTOS_POSTGRES_URL_FILE="+database)
	tn := harness.NewTenant(t, d.Admin(t), nil)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_hangs", map[string]any{"webhook": map[string]any{"url": "http://" + pit}})
	tn.Create(t, "/say done", nil)
	prometheus := newPrometheus(t, []string{d.Node().AdminURL}, harness.Silent(t), true)

	want, got := []string{"postgres", "postgres_records", "traces", "webhooks"}, []string(nil)
	if !harness.Poll(2*bound, 500*time.Millisecond, func() bool {
		a := prometheus.Want(t, 200, "GET", `/api/v1/query?query=ALERTS%7Balertname="AgentOSDeliveryFailing",alertstate="firing"%7D`, nil)
		found, _ := a.At("data.result").([]any)
		got = nil
		for _, alert := range found {
			got = append(got, fmt.Sprint(harness.At(alert, "metric.receiver")))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}) {
		t.Errorf("alerts name %s, want %s", strings.Join(got, ", "), strings.Join(want, ", "))
	}
	if !harness.Poll(bound, 500*time.Millisecond, func() bool {
		a := prometheus.Want(t, 200, "GET", `/api/v1/query?query=ALERTS%7Balertname="AgentOSLeaderTaskFailing",task="postgres_records"%7D`, nil)
		return a.At("data.result.0") != nil
	}) {
		t.Error("no alert names the task that copies records to the database")
	}
}
