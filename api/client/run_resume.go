package client

import (
	"context"
	"net/http"
	"net/url"
)

// ResumeRun creates a run that continues a failed or canceled one after its last completed step. The
// options that o sets replace the source's; o may be nil. Limits count only the new run's work.
// If a retry of the source may have acted, the call needs Call.ConfirmRepeat.
func (c *Client) ResumeRun(ctx context.Context, runID string, o *RunOptions) (*Run, error) {
	body := struct {
		Options *RunOptions `json:"run_options,omitempty"`
	}{o}

	resume, err := at(http.MethodPost, "/v1/runs/{run_id}:resume", body, runID)
	if err != nil {
		return nil, err
	}

	resume.Query = url.Values{}
	return c.repeat(ctx, resume, func(reader *Client) error { return reader.checkResume(ctx, runID) })
}

// Resumable reports whether r is of a kind that can be resumed. The node makes further checks.
func (r *Run) Resumable() bool {
	return r.Final() && r.Status != "completed" && !r.Candidate &&
		r.ResumedBy+r.ReplacedBy+r.ReplayOf+r.ParentRunID+r.Placement.ForwardedFrom == ""
}
