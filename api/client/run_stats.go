package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// RunStats counts the unfinished runs, and the ended ones that were created at From or later.
type RunStats struct {
	From      time.Time `json:"from"`
	Queued    int       `json:"queued"`
	Running   int       `json:"running"`
	Completed int       `json:"completed"`
	Failed    int       `json:"failed"`
	Canceled  int       `json:"canceled"`
	// CountLimit is the number at which each count stops.
	CountLimit int        `json:"count_limit"`
	Latency    RunLatency `json:"latency"`
}

// RunLatency is the time from creation to completion of the newest completed runs.
type RunLatency struct {
	Runs  int   `json:"runs"`
	P50MS int64 `json:"p50_ms"`
	P95MS int64 `json:"p95_ms"`
}

// RunStats returns the statistics of the tenant's runs. The zero time means 24 hours ago.
func (c *Client) RunStats(ctx context.Context, from time.Time) (*RunStats, error) {
	q := url.Values{}
	set(q, "from", stamp(from))
	return request[RunStats](ctx, c, Request{Method: http.MethodGet, Path: "/v1/run-stats", Query: q}, "run_stats")
}
