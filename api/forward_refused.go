package api

import (
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/peer/refusal"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/audit"
)

// countForward counts a peer's forward, unless it belongs to a check.
func (c *call) countForward(agentID, outcome string) {
	if c.s.o.Received != nil && agentID != run.CheckAgent {
		c.s.o.Received(c.peer.peering.Organization, outcome)
	}
}

// refusedRun returns the audit details for a peer's forward that has ended with f, wherever that was
// decided. It returns nil for other requests, and beyond the peer's rate.
func (c *call) refusedRun(f *fault.Error) map[string]any {
	if c.peer == nil || !c.served.TakesRuns {
		return nil
	}
	undecided := c.handed && f.Details["refused_attempt"] == nil && (f.Code.Retryable() || f.Code == fault.Internal)
	if undecided || f.Details["received"] != nil { // "received" asks for the run's files
		return nil
	}
	if !c.reading { // the token or the grant was refused
		c.forwardBody, _ = c.rawBody()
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
	_ = json.Unmarshal(c.forwardBody, &body) // a malformed body may still have the ids
	p, runID, agentID := c.peer, body.Forward.Origin.RunID, body.Forward.Run.AgentID
	if c.countForward(agentID, "refused"); !id.Valid(runID) || !id.Valid(agentID) || agentID == run.CheckAgent {
		return nil
	}
	omitted, ok := c.s.refusedRuns.Allow(p.peering.ID, runID, f.Code)
	if !ok {
		return nil
	}
	details := map[string]any{
		"run_id": runID, "organization": p.peering.Organization, "agent_id": agentID, "omitted": omitted,
		"reason": truncate.Text(refusal.Reason(f), maxReason),
	}
	if c.auth == nil && p.claims != nil {
		details["claimed_tenant_id"] = p.claims.TenantID
	}
	c.s.log.Info("refused forwarded run", zap.String("run_id", runID), zap.String("agent_id", agentID),
		zap.String("organization", p.peering.Organization), zap.String("code", string(f.Code)))
	return details
}

// explainMissingRun returns why a run that doesn't exist was refused, or else notFound.
func (c *call) explainMissingRun(runID string, notFound error) error {
	var rec *audit.Record
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) (err error) {
		rec, err = refusal.Find(r, c.auth.TenantID, runID)
		return err
	})
	if rec == nil {
		return notFound
	}
	agentID, _ := rec.Details["agent_id"].(string)
	e := fault.New(fault.NotFound, "This cluster refused the run of %s from %v at %s (%s): %v",
		agentID, rec.Details["organization"], rec.Time.UTC().Format(time.RFC3339), rec.Outcome, rec.Details["reason"])
	if _, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, c.auth.TenantID, agentID); fault.Is(err, fault.NotFound) {
		e.Message += " The agent " + agentID + " does not exist in this tenant."
	}
	return e.With("reason", "refused").With("peer", rec.Details["organization"])
}
