package federation

import (
	"encoding/json"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/peer/refusal"
)

// MaxReason is the maximum length of a recorded reason for a refusal, in bytes.
const MaxReason = 256

// countForward counts a peer's forward, unless it belongs to a check.
func (h Handler) countForward(agentID, outcome string) {
	if h.services.Received != nil && agentID != run.CheckAgent {
		h.services.Received(h.Peer.Peering.Organization, outcome)
	}
}

// RefusedRun returns the audit details for a peer's forward that has ended with f, wherever the
// refusal was decided. It returns nil for other requests, and beyond the peer's rate.
func (h Handler) RefusedRun(f *fault.Error) map[string]any {
	if h.Peer == nil || !h.Route.TakesRuns {
		return nil
	}
	inconclusive := f.Code.Retryable() || f.Code == fault.Internal
	undecided := h.Handed && f.Details["refused_attempt"] == nil && inconclusive
	if undecided || f.Details["received"] != nil { // "received" asks for the run's files
		return nil
	}
	if !h.Reading { // the token or the grant was refused
		h.ForwardBody, _ = h.RawBody()
	}
	var body struct {
		Forward struct {
			Origin struct {
				RunID string `json:"run_id"`
			}
			Run struct {
				AgentID string `json:"agent_id"`
			} `json:"run_request"`
		}
	}
	_ = json.Unmarshal(h.ForwardBody, &body) // a malformed body may still have the ids
	p, runID, agentID := h.Peer, body.Forward.Origin.RunID, body.Forward.Run.AgentID
	h.countForward(agentID, "refused")
	if !id.Valid(runID) || !id.Valid(agentID) || agentID == run.CheckAgent {
		return nil
	}
	omitted, ok := h.services.refusedRuns.Allow(p.Peering.ID, runID, f.Code)
	if !ok {
		return nil
	}
	details := map[string]any{
		"run_id": runID, "organization": p.Peering.Organization, "agent_id": agentID, "omitted": omitted,
		"reason": truncate.Text(refusal.Reason(f), MaxReason),
	}
	if h.Auth == nil && p.Claims != nil {
		details["claimed_tenant_id"] = p.Claims.TenantID
	}
	h.Log.Info("refused forwarded run", zap.String("run_id", runID), zap.String("agent_id", agentID),
		zap.String("organization", p.Peering.Organization), zap.String("code", string(f.Code)))
	return details
}
