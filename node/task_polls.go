package node

import (
	"context"
	"encoding/json"
	"math/rand/v2"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/peer/cluster"
)

// clusterAgents follows the tasks of outside agents for the leader. If the leader gets no connection to an
// agent, other members make the request: the run may have moved to them for just that reason.
type clusterAgents struct {
	n   *Node
	own storedAgents
}

// taskRequest asks a member to poll or cancel a task. Tool is in its stored form.
type taskRequest struct {
	Tool   *agent.Tool     `json:"tool"`
	State  json.RawMessage `json:"state"`
	Cancel bool            `json:"cancel,omitempty"`
	IfOpen bool            `json:"if_open,omitempty"`
}

// taskResponse has an agent.TaskStatus, or the result of a cancel.
type taskResponse struct {
	Output      json.RawMessage `json:"output,omitempty"`
	Truncated   bool            `json:"truncated,omitempty"`
	Error       *payload.Error  `json:"error,omitempty"`
	Question    json.RawMessage `json:"question,omitempty"`
	State       json.RawMessage `json:"state,omitempty"`
	Unreachable bool            `json:"unreachable,omitempty"`
	Confirmed   bool            `json:"confirmed,omitempty"`
	CancelAgain bool            `json:"cancel_again,omitempty"`
	// Unsent says that the member had no connection to the agent either.
	Unsent bool `json:"unsent,omitempty"`
}

// Poll implements reconcile.OutsideAgents.
func (a clusterAgents) Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) agent.TaskStatus {
	var sent sending.Trace
	own := a.own.Poll(sent.Watch(ctx), t, state)
	if !own.Unreachable || !sent.Unsent() {
		return own
	}

	r := a.askOthers(ctx, taskRequest{Tool: t, State: state})
	if r == nil {
		return own
	}

	status := agent.TaskStatus{Output: r.Output, Truncated: r.Truncated, Question: r.Question, State: r.State, Unreachable: r.Unreachable}
	status.CancelAgain = r.CancelAgain
	if e := r.Error; e != nil {
		status.Err = &fault.Error{Code: e.Code, Message: string(e.Message), Details: e.Details}
	}
	return status
}

// Cancel implements reconcile.OutsideAgents.
func (a clusterAgents) Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) agent.TaskStatus {
	var sent sending.Trace
	own := a.own.Cancel(sent.Watch(ctx), t, state, ifOpen)
	if !sent.Unsent() {
		return own
	}

	r := a.askOthers(ctx, taskRequest{Tool: t, State: state, Cancel: true, IfOpen: ifOpen})
	if r == nil {
		return own
	}
	return agent.TaskStatus{Canceled: r.Confirmed, CancelAgain: r.CancelAgain}
}

// askOthers returns the response of a member that has reached the agent, or nil. It asks as many members
// as a run can move to.
func (a clusterAgents) askOthers(ctx context.Context, q taskRequest) *taskResponse {
	raw, err := json.Marshal(q)
	if err != nil {
		return nil
	}

	others := a.n.otherMembers()
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })

	for _, name := range others[:min(len(others), run.MaxMoves)] {
		answer, err := a.n.callMember(ctx, name, cluster.Request{Task: raw})
		if err != nil {
			continue
		}

		var r taskResponse
		if json.Unmarshal(answer, &r) == nil && !r.Unsent {
			return &r
		}
	}
	return nil
}

// serve answers the leader's taskRequest.
func (a clusterAgents) serve(ctx context.Context, request json.RawMessage) (json.RawMessage, error) {
	var q taskRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}

	var sent sending.Trace
	ctx = sent.Watch(ctx)

	if q.Cancel {
		status := a.own.Cancel(ctx, q.Tool, q.State, q.IfOpen)
		return json.Marshal(taskResponse{Confirmed: status.Canceled, CancelAgain: status.CancelAgain, Unsent: sent.Unsent()})
	}

	status := a.own.Poll(ctx, q.Tool, q.State)
	r := taskResponse{
		Output: status.Output, Truncated: status.Truncated, Question: status.Question, State: status.State,
		Unreachable: status.Unreachable, CancelAgain: status.CancelAgain, Unsent: sent.Unsent(),
	}
	if status.Err != nil {
		r.Error = new(payload.ErrorOf(fault.Of(status.Err)))
	}
	return json.Marshal(r)
}
