package client

import (
	"context"
	"net/http"
)

// ResumeRun creates a run that continues a failed or canceled one after its last completed step. The
// options that o sets replace the source's; o may be nil. Limits count only the new run's work.
func (c *Client) ResumeRun(ctx context.Context, runID string, o *RunOptions) (*Run, error) {
	body := struct {
		Options *RunOptions `json:"run_options,omitempty"`
	}{o}
	return change[Run](ctx, c.keyed(), http.MethodPost, "run", "/v1/runs/{run_id}:resume", body, runID)
}

// Resumable reports whether r is of a kind that can be resumed. The node makes further checks.
func (r *Run) Resumable() bool {
	return r.Final() && r.Status != "completed" && !r.Candidate &&
		r.ResumedBy+r.ReplacedBy+r.ReplayOf+r.ParentRunID+r.Placement.ForwardedFrom == ""
}
