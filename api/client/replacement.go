package client

import (
	"context"
	"encoding/json"
	"iter"
)

// ReplacedBy returns the id of the run that replaces e's run, if e is the final event of a run that
// was replaced because its peer was lost. Otherwise it returns "".
func (e *Event) ReplacedBy() string {
	var p struct {
		Error RunError `json:"error"`
	}
	if e.Type != RunFailed || json.Unmarshal(e.Payload, &p) != nil {
		return ""
	}
	runID, _ := p.Error.Details["replaced_by"].(string)
	return runID
}

// FollowReplacements is like Follow, but after the final event of a run that was replaced it goes on
// with the first event of the replacement. Event.RunID tells the runs apart, and each has its own
// sequence numbers. To resume, pass the run and the sequence number of the last event seen; if that
// was a final event, pass its ReplacedBy and 0.
func (c *Client) FollowReplacements(ctx context.Context, runID string, after uint64) iter.Seq2[Frame, error] {
	return func(yield func(Frame, error) bool) {
		for next, after := runID, after; next != ""; after = 0 {
			frames := c.Follow(ctx, next, after)
			next = ""
			for f, err := range frames {
				if !yield(f, err) {
					return
				}
				if f.Event != nil {
					next = f.Event.ReplacedBy()
				}
			}
		}
	}
}

// LatestRun is like GetRun, but returns the last replacement of a run that was replaced.
func (c *Client) LatestRun(ctx context.Context, runID string) (*Run, error) {
	r, err := c.GetRun(ctx, runID)
	for err == nil && r.ReplacedBy != "" {
		r, err = c.GetRun(ctx, r.ReplacedBy)
	}
	return r, err
}
