package runs

import (
	"net/http"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
)

// ListCalls responds with a page of the tool calls that wait for an outcome.
func (h Handler) ListCalls() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	f := query.CallFilter{
		Needs: run.Needs(h.Query.Get("needs")), RunID: h.Query.Get("run_id"), AgentID: h.Query.Get("agent_id"),
		Owner: h.Auth.Owner(),
	}
	calls, next, index, err := h.services.RunQueries.ListCalls(h.Context(), read, h.Auth.TenantID, f, cursor, limit)
	for i := range calls {
		if by := calls[i].RequestedBy; by != nil && !h.Auth.SeesPrincipal(by.PrincipalID) {
			calls[i].RequestedBy = nil
		}
	}
	return h.Result(index, err, http.StatusOK, reply.List("calls", calls), reply.Cursor(next))
}

// anyCall is the operation to which an idempotency key applies if an adapter gives an answer. The
// message of its client may name no call, so a repetition must be recognised at any.
const anyCall = "resolve"

// ResolveCall gives a waiting tool call its outcome.
func (h Handler) ResolveCall() error {
	runID, callID, outcome, err := h.ReadOutcome()
	if err != nil {
		return err
	}

	by := h.Actor()
	if by.Idem != nil && h.Outer() != nil {
		by.Idem.Operation = anyCall
	}

	resolved, index, err := h.services.Runs.ResolveCall(h.Context(), by, runID, callID, outcome)
	return h.Result(index, err, http.StatusOK, reply.Of("call", resolved))
}

// ReadOutcome reads a request that gives a call its outcome.
func (h Handler) ReadOutcome() (runID, callID string, outcome run.Resolve, err error) {
	if runID, err = h.PathID("run_id"); err != nil {
		return "", "", outcome, err
	}
	if callID, err = h.PathID("tool_call_id"); err != nil {
		return "", "", outcome, err
	}
	var body struct {
		Resolve *run.Resolve `json:"resolve"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return "", "", outcome, err
	}
	if body.Resolve == nil {
		return "", "", outcome, fault.Invalid("resolve", "The body must have the form {\"resolve\": {…}}.")
	}
	return runID, callID, *body.Resolve, nil
}
