package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
)

func (c *call) listCalls() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	f := query.CallFilter{Needs: run.Needs(c.query.Get("needs")), RunID: c.query.Get("run_id"), AgentID: c.query.Get("agent_id")}
	f.Owner = c.auth.Owner()
	calls, next, index, err := c.s.o.RunQueries.ListCalls(c.ctx(), read, c.auth.TenantID, f, cursor, limit)
	for i := range calls {
		if by := calls[i].RequestedBy; by != nil && !c.auth.SeesPrincipal(by.PrincipalID) {
			calls[i].RequestedBy = nil
		}
	}
	return c.result(index, err, http.StatusOK, listOf("calls", calls), cursorOf(next))
}

func (c *call) resolveCall() error {
	runID, callID, outcome, err := c.readOutcome()
	if err != nil {
		return err
	}
	resolved, index, err := c.s.o.Runs.ResolveCall(c.ctx(), c.actor(), runID, callID, outcome)
	return c.result(index, err, http.StatusOK, member{"call", resolved})
}

// resolveForwarded gives a call its outcome at the request of the peer that forwarded its run.
func (c *call) resolveForwarded() error {
	runID, callID, outcome, err := c.readOutcome()
	if err != nil {
		return err
	}
	if err := c.checkForwarded(nil); err != nil {
		return err
	}
	resolved, index, err := c.s.o.Executor.Resolve(c.ctx(), c.sender(), runID, callID, outcome, c.correlationID)
	return c.result(index, err, http.StatusOK, member{"call", resolved})
}

// readOutcome reads a request that gives a call its outcome.
func (c *call) readOutcome() (runID, callID string, outcome run.Resolve, err error) {
	if runID, err = c.ident("run_id"); err != nil {
		return "", "", outcome, err
	}
	if callID, err = c.ident("tool_call_id"); err != nil {
		return "", "", outcome, err
	}
	var body struct {
		Resolve *run.Resolve `json:"resolve"`
	}
	if err := c.body(&body); err != nil {
		return "", "", outcome, err
	}
	if body.Resolve == nil {
		return "", "", outcome, fault.Invalid("resolve", "The body must have the form {\"resolve\": {…}}.")
	}
	return runID, callID, *body.Resolve, nil
}
