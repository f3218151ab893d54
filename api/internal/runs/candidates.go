package runs

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// TryAgent creates a run with the agent definition that the request contains.
func (h Handler) TryAgent() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}
	var body struct {
		Agent json.RawMessage `json:"agent"`
		Run   json.RawMessage `json:"run_request"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if !isSet(body.Agent) {
		return fault.Invalid("agent", "The field \"agent\" is required and must contain the agent definition to test.")
	}
	if !isSet(body.Run) {
		return fault.Invalid("run_request", "run_request is required.")
	}
	var req run.Request
	if err := h.DecodePart("run_request", body.Run, &req); err != nil {
		return err
	}
	if req.Options.DryRun {
		return fault.Invalid("run_request.run_options.dry_run",
			"dry_run is not supported when running a candidate definition; to validate the definition, use POST "+
				"/v1/agents/{agent_id}:plan.")
	}
	meta := h.RunMeta()
	if meta.Candidate, err = h.candidate(agentID, body.Agent); err != nil {
		return err
	}
	return h.createOrDryRun(agentID, req, meta)
}

func isSet(raw json.RawMessage) bool { return len(raw) > 0 && string(raw) != "null" }

// candidate decodes and validates a definition as a put of the agent would.
func (h Handler) candidate(agentID string, raw json.RawMessage) (*agent.Agent, error) {
	a := new(agent.Agent)
	if err := h.DecodePart("agent", raw, a); err != nil {
		return nil, err
	}
	a.Revision, a.CreatedAt, a.UpdatedAt, a.ManagedBy = 0, time.Time{}, time.Time{}, ""
	r := h.Agents()
	if err := r.Accept(h.Call, agentID, a); err != nil {
		return nil, err
	}
	return a, h.services.Catalog.CheckAgent(h.Context(), h.Actor(), a)
}

// ReplayRun creates a replay of a run.
func (h Handler) ReplayRun() error {
	runID, err := h.sourceRunID()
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
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}
	req := replay.Request{
		LooseTools: body.Replay.LooseTools, MaxCostUSD: body.Replay.MaxCostUSD, IdempotencyKey: h.IdempotencyKey,
	}
	if isSet(body.Replay.Agent) {
		source, _, err := h.services.RunQueries.Get(h.Context(), storage.Read{}, h.Auth.TenantID, runID)
		if err != nil {
			return err
		}
		if req.Candidate, err = h.candidate(source.AgentID, body.Replay.Agent); err != nil {
			return request.Within("replay", err)
		}
	}
	by := h.Actor()
	by.Idem = nil // the run stores its own key
	r, repeated, index, err := h.services.Replays.Create(h.Context(), by, runID, req, h.RunMeta())
	if err != nil {
		return err
	}
	return h.replyCreated(r, repeated, index)
}
