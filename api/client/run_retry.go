package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
)

// RetryRun creates a run with r's Request, and makes it r's RetriedBy. r has to come from GetRun.
// If the new run may repeat an effect, the call needs Call.ConfirmRepeat; see RepeatsEffect.
func (c *Client) RetryRun(ctx context.Context, r *Run) (*Run, error) {
	body := r.Request()
	body.Input.Type = cmp.Or(body.Input.Type, "text")

	create, err := at(http.MethodPost, "/v1/agents/{agent_id}/runs", body, r.AgentID)
	if err != nil {
		return nil, err
	}

	create.Query = url.Values{"retry_of": {r.ID}}
	return c.repeat(ctx, create, func(reader *Client) error { return reader.checkRetry(ctx, r, c.call.IdempotencyKey) })
}

// defaultTimeoutMS is the timeout that a forwarded run shows if its request had none.
const defaultTimeoutMS = 180_000

// Request returns the request that creates another run like r, with the same restrictions on its tools,
// cost and data. r has to come from GetRun, because lists leave these out.
func (r *Run) Request() RunCreate {
	req := RunCreate{
		Context: r.Context, Tooling: r.Tooling, Options: new(r.Options),
		OutputSchema: r.OutputSchema, PolicyContext: r.PolicyContext,
	}
	if r.Placement.Phase != "" && r.Options.TimeoutMS == defaultTimeoutMS { // the executor has decided, and is to again
		req.Options.TimeoutMS = 0
	}
	if r.Input != nil {
		req.Input = *r.Input
	}
	if r.ConversationID != "" {
		req.Conversation = &Conversation{ID: r.ConversationID}
	}
	return req
}

// RetryObstacle returns why r's Request shouldn't be sent again, or "". Some runs have restrictions that
// are not in their request.
func (r *Run) RetryObstacle() string {
	switch {
	case !r.Final():
		return "it has not ended"
	case r.ReplayOf != "" || r.Candidate:
		return "it was a test run, and a retry would use the stored agent and call real tools"
	case r.Placement.ForwardedFrom != "":
		return "only the organisation that forwarded it can retry it"
	case strings.HasPrefix(r.ConversationID, "tenant_member."):
		return "only the member whose conversation it belongs to can retry it"
	case r.ParentRunID != "":
		return "it is a child run"
	case r.ReplacedBy != "":
		return "another run has replaced it"
	case r.Input == nil:
		return "its input is not available"
	}
	return ""
}

// OutcomeUnknown reports whether r has failed with a call that may have had its effect.
func (r *Run) OutcomeUnknown() bool { return r.Error != nil && r.Error.Details["outcome"] == "unknown" }
