package monitoring_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// sample returns the value of a time series that a node serves, written as in its metrics, or -1 if there is none.
func sample(t *testing.T, n *harness.Node, series string) float64 {
	t.Helper()
	text := harness.NewClient(n.AdminURL(), "").Want(t, 200, "GET", "/metrics", nil).Body
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindSubmatch(text)
	if found == nil {
		return -1
	}
	v, err := strconv.ParseFloat(string(found[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestMetrics checks the values of metrics on which alerts rest: a wrong one would raise no alert, or a false one.
//
// Requirements: M1.
func TestMetrics(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Build.Binary(t), &starter, 3, "--tool-networks", "127.0.0.0/8")
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer broken.Close()
	quotas := harness.UnlimitedQuotas()
	quotas["models"] = map[string]any{"token_budget": map[string]any{"window": "month", "max_tokens": 100}}
	tn := harness.NewTenant(t, c.Admin(t, 0), quotas)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_broken", map[string]any{"webhook": map[string]any{"url": broken.URL}})
	for status := 200; status != 429; {
		status = tn.Do(t, "POST", "/v1/chat/completions", map[string]any{"model": "builtin/echo-1", "max_tokens": 1, "messages": []any{map[string]any{"role": "user", "content": "x"}}}).Status
	}
	tn.Journal(t, tn.Create(t, "more than the budget has", nil))

	leader := c.Leader(t)
	label := `tenant="` + tn.ID + `"`
	for _, w := range []struct {
		series    string
		least, at float64
	}{
		{"agentos_cluster_voters", 3, 3},
		{"agentos_cluster_voters_alive", 3, 3},
		{`agentos_member_lag_entries{member="stk_n2"}`, 0, 100},
		{`agentos_member_clock_offset_seconds{member="stk_n3"}`, -0.5, 0.5},
		{`agentos_gossip_members{state="alive"}`, 3, 3},
		{`agentos_certificate_expiration_timestamp_seconds{certificate="node"}`, float64(time.Now().Add(80 * 24 * time.Hour).Unix()), 1e11},
		{`agentos_certificate_expiration_timestamp_seconds{certificate="ca"}`, float64(time.Now().Add(9 * 365 * 24 * time.Hour).Unix()), 1e11},
		{"agentos_start_time_seconds", float64(time.Now().Add(-bound).Unix()), float64(time.Now().Unix())},
		{"agentos_disk_free_bytes", 1, 1e18},
		{"agentos_disk_floor_bytes", 1, 1e12},
		{"agentos_store_size_bytes", 1, 1e9},
		{"agentos_search_index_lag_seconds", 0, 0},
		{"agentos_search_indexes_failing", 0, 0},
		{"agentos_budgets_exhausted", 1, 1},
		{`agentos_tenant_quota_used_ratio{quota="max_tokens",` + label + `}`, 0.95, 1},
		{`agentos_tenant_active_runs{` + label + `}`, 0, 0},
		{`agentos_model_circuits_open{backend="builtin"}`, 0, 0},
		{`agentos_delivery_backlog{receiver="webhooks"}`, 1, 1},
		{`agentos_delivery_failures_total{receiver="webhooks"}`, 1, 9},
		{`agentos_deliveries_total{receiver="webhooks"}`, 0, 0},
	} {
		var got float64
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			got = sample(t, leader, w.series)
			return got >= w.least && got <= w.at
		}) {
			t.Errorf("%s is %g, want %g to %g", w.series, got, w.least, w.at)
		}
	}
	failed := 0.0
	for _, n := range c.Nodes {
		failed += max(sample(t, n, `agentos_tenant_runs_total{status="failed",`+label+`}`), 0)
	}
	if failed != 1 {
		t.Errorf("%g runs of the tenant have failed, want 1", failed)
	}
	if v := sample(t, c.Follower(t), "agentos_cluster_voters"); v != -1 {
		t.Errorf("a follower says how many voters there are (%g), but asks none", v)
	}
}
