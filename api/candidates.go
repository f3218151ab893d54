package api

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// tryAgent creates a run with its own definition.
func (c *call) tryAgent() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	var body struct {
		Agent json.RawMessage `json:"agent"`
		Run   json.RawMessage `json:"run_request"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if !isSet(body.Agent) {
		return fault.Invalid("agent", "The field \"agent\" is required and must contain the agent definition to test.")
	}
	if !isSet(body.Run) {
		return fault.Invalid("run_request", "run_request is required.")
	}
	var req run.Request
	if err := c.part("run_request", body.Run, &req); err != nil {
		return err
	}
	if req.Options.DryRun {
		return fault.Invalid("run_request.run_options.dry_run",
			"dry_run is not supported when running a candidate definition; to validate the definition, use POST "+
				"/v1/agents/{agent_id}:plan.")
	}
	meta := c.meta()
	if meta.Candidate, err = c.candidate(agentID, body.Agent); err != nil {
		return err
	}
	return c.createOrDryRun(agentID, req, meta)
}

func isSet(raw json.RawMessage) bool { return len(raw) > 0 && string(raw) != "null" }

// candidate decodes and validates a definition as a put of the agent would.
func (c *call) candidate(agentID string, raw json.RawMessage) (*agent.Agent, error) {
	a := new(agent.Agent)
	if err := c.part("agent", raw, a); err != nil {
		return nil, err
	}
	a.Revision, a.CreatedAt, a.UpdatedAt, a.ManagedBy = 0, time.Time{}, time.Time{}, ""
	r := c.agents()
	if err := r.accept(c, agentID, a); err != nil {
		return nil, err
	}
	return a, c.s.o.Catalog.CheckAgent(c.ctx(), c.actor(), a)
}

// replayRun creates a replay of a run.
func (c *call) replayRun() error {
	runID, err := c.sourceRunID()
	if err != nil {
		return err
	}
	var body struct {
		Replay struct {
			Agent      json.RawMessage `json:"agent"`
			LooseTools []string        `json:"loose_tools"`
			MaxCostUSD *float64        `json:"max_cost_usd"`
		} `json:"replay"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	req := replay.Request{LooseTools: body.Replay.LooseTools, MaxCostUSD: body.Replay.MaxCostUSD, IdempotencyKey: c.key}
	if isSet(body.Replay.Agent) {
		source, _, err := c.s.o.RunQueries.Get(c.ctx(), storage.Read{}, c.auth.TenantID, runID)
		if err != nil {
			return err
		}
		if req.Candidate, err = c.candidate(source.AgentID, body.Replay.Agent); err != nil {
			return within("replay", err)
		}
	}
	by := c.actor()
	by.Idem = nil // the run stores its own key
	r, repeated, index, err := c.s.o.Replays.Create(c.ctx(), by, runID, req, c.meta())
	if err != nil {
		return err
	}
	return c.replyCreated(r, repeated, index)
}
