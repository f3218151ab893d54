package client

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Fetch asks for calls that a tool worker is to make. Package api/worker has the loop around it, so most programs don't need it.
type Fetch struct {
	// WorkerID has to be a new one at each start of the program, which fetches once at a time with it.
	WorkerID string `json:"worker_id"`
	// StartID is a random id of this start of the program. With it, calls that got lost on the way are given again also if their tools aren't
	// idempotent.
	StartID string `json:"start_id,omitempty"`
	Queue   string `json:"queue"`
	// Max is how many calls to get at most, up to 25. With 0, the answer only says which calls were canceled.
	Max int `json:"max"`
	// WaitMS is how long the node waits for something to answer, at most 30,000.
	WaitMS int64 `json:"wait_ms"`
	// Holding has the ids of all calls that the worker has got and whose results the node has not acknowledged.
	Holding []string `json:"holding,omitempty"`
	// Offers are the tools of the MCP server behind the worker; nil if there is none, or if they are as before.
	Offers []ToolOffer `json:"offers,omitempty"`
	// Sessions has the ids of up to 1,000 runs for which the worker keeps a session. If it isn't nil,
	// the worker gets all further calls of the runs whose calls it gets.
	Sessions []string `json:"sessions,omitzero"`
	// ListTools asks for Fetched.Tools.
	ListTools bool `json:"list_tools,omitempty"`
}

// ToolOffer is a tool of an MCP server behind a tool worker.
type ToolOffer struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
}

// Fetched is the answer to a Fetch.
type Fetched struct {
	Calls []FetchedCall `json:"calls"`
	// Canceled has the ids of those held calls whose results nobody waits for any more.
	Canceled []string `json:"canceled"`
	// Ended has those among Fetch.Sessions that have ended.
	Ended []string `json:"ended,omitempty"`
	// Tools are those with this queue, if Fetch.ListTools is set.
	Tools []QueueTool `json:"tools,omitempty"`
}

// QueueTool is what a worker learns of a tool whose calls are in its queue.
type QueueTool struct {
	ID string `json:"tool_id"`
	// SendCaller and Bind are as in Tool.
	SendCaller bool              `json:"send_caller,omitempty"`
	Bind       map[string]string `json:"bind,omitempty"`
}

// FetchedCall is a call that a tool worker has to make. Its result goes to ResolveCall, as an Output or an Error.
type FetchedCall struct {
	RunID  string `json:"run_id"`
	ID     string `json:"tool_call_id"`
	ToolID string `json:"tool_id"`
	// Name is what the MCP server behind the worker calls the tool; "" if the tool has a worker of its own.
	Name  string          `json:"name"`
	Input json.RawMessage `json:"input"`
	// IdempotencyKey stays the same if a model repeats a call that failed and may have had its effect.
	IdempotencyKey string `json:"idempotency_key"`
	// RemainingMS is how long the result is waited for, from now on.
	RemainingMS int64 `json:"remaining_ms"`
	// Caller is whom the call is made for, if the tool has send_caller; otherwise nil.
	Caller *Caller `json:"caller,omitempty"`
}

// Caller is whom a run works for.
type Caller struct {
	// Organization and TenantID are the host's own, or those of the partner that has sent the run.
	Organization string `json:"organization"`
	TenantID     string `json:"tenant_id"`
	// PrincipalID and UserID are unique only within that tenant. UserID is the claim of the run's creator.
	PrincipalID string `json:"principal_id"`
	UserID      string `json:"user_id,omitempty"`
	// AgentID is the agent that makes the call.
	AgentID string `json:"agent_id"`
	// Via has the trust domains that the run passed before the partner, as the partner reports them.
	Via []string `json:"via,omitempty"`
}

// FetchCalls gets the calls of a queue for a tool worker. It is not retried: if the answer is lost, the next fetch gets the same calls.
func (c *Client) FetchCalls(ctx context.Context, f Fetch) (*Fetched, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(f.WaitMS)*time.Millisecond+DefaultTimeout)
	defer cancel()
	return whole[Fetched](ctx, c, Request{Method: http.MethodPost, Path: "/v1/tools:fetch", Body: map[string]any{"fetch": f}, Slow: true})
}
