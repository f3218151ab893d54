package client

import (
	"context"
	"net/http"
	"time"
)

// PostgresCopy is the state of a cluster's copy of runs in PostgreSQL.
type PostgresCopy struct {
	Backfill       string `json:"backfill"` // off, waiting, running or complete
	BackfilledRuns int64  `json:"backfilled_runs"`
	Content        bool   `json:"content"`
	// Backlog counts the new runs that wait to be copied, and LagMS is how long the oldest has waited.
	Backlog int64 `json:"backlog"`
	LagMS   int64 `json:"lag_ms"`
	// HeldRuns counts the expired runs that retention keeps because the database may lack them.
	HeldRuns int64 `json:"held_runs"`
	// RefusedRuns counts up to 10,000 runs that the database has refused, and Refused names the first ten.
	RefusedRuns int64             `json:"refused_runs"`
	Refused     []PostgresRefusal `json:"refused"`
	LastError   *PostgresError    `json:"last_error,omitempty"`
	// RunsMissing says that the database lacks runs that retention has deleted.
	RunsMissing bool `json:"runs_missing,omitempty"`
}

// PostgresRefusal names a run that could not be copied in full.
type PostgresRefusal struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	Reason   string `json:"reason"`
}

// PostgresError is the leader's last failure to copy runs.
type PostgresError struct {
	Message  string    `json:"message"`
	Time     time.Time `json:"time"`
	Resolved bool      `json:"resolved"` // a later attempt has succeeded
}

// PostgresRelease selects runs that retention may delete although the database lacks them.
type PostgresRelease struct {
	// Runs is refused, or uncopied for all runs that have ended so far. The value missing releases
	// no run, and only ends PostgresCopy.RunsMissing.
	Runs string `json:"runs"`
	// RunID, if set, selects one of the refused runs.
	RunID string `json:"run_id,omitempty"`
}

// RetryPostgresCopy has the refused runs copied again, and returns their number.
func (c *Client) RetryPostgresCopy(ctx context.Context) (refusedRuns int64, err error) {
	return c.resolveRefusals(ctx, Request{Method: http.MethodPost, Path: "/v1/admin/postgres-copy:retry", Slow: true})
}

// ReleasePostgresCopy lets retention delete the selected runs, and returns how many of them were refused.
func (c *Client) ReleasePostgresCopy(ctx context.Context, r PostgresRelease) (refusedRuns int64, err error) {
	return c.resolveRefusals(ctx, Request{Method: http.MethodPost, Path: "/v1/admin/postgres-copy:release", Body: r, Slow: true})
}

func (c *Client) resolveRefusals(ctx context.Context, r Request) (int64, error) {
	runs, err := request[int64](ctx, c, r, "refused_runs")
	if err != nil {
		return 0, err
	}
	return *runs, nil
}
