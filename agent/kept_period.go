package agent

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// KeptPeriod is the retention period of a deleted agent. It applies for as long as the agent has runs,
// and passes to a new agent with the same id. Later runs of a bought agent with that id don't keep it alive.
type KeptPeriod struct {
	AgentID        string `json:"agent_id"`
	RunRetentionMS int64  `json:"run_retention_ms"`
	DeletedMS      int64  `json:"deleted_ms"`
}

// HasRuns reports whether any run of a deleted agent is stored. The package that stores runs declares one
// in the registry.
type HasRuns func(r storage.Reader, tenantID string, kept KeptPeriod) (bool, error)

func keptPeriodKey(tenantID, agentID string) string {
	return tenancy.TenantKey(tenantID, "kept-retention", agentID)
}

// KeptPeriods returns the periods of a tenant's deleted agents.
func KeptPeriods(r storage.Reader, tenantID string) (periods []KeptPeriod, err error) {
	var damaged error
	err = r.Scan(storage.Prefix(keptPeriodKey(tenantID, "")), func(_ string, raw []byte) bool {
		var kept KeptPeriod
		damaged = json.Unmarshal(raw, &kept)
		periods = append(periods, kept)
		return damaged == nil
	})
	if damaged != nil {
		return nil, fmt.Errorf("agent: failed to decode the retention period of a deleted agent: %w", damaged)
	}
	return periods, err
}

// DropKeptPeriod deletes the period of a deleted agent. It must be part of a command.
func DropKeptPeriod(tx storage.Tx, tenantID, agentID string) {
	tx.Delete(keptPeriodKey(tenantID, agentID))
	tx.Set(tenancy.RetentionKeys+tenantID, nil)
}

// ownPeriod returns the period of an agent, which may have been deleted, or nil if the agent has none.
func (c *Commands) ownPeriod(r storage.Reader, tenantID, agentID string) (*int64, error) {
	a, err := c.agents.Get(r, tenantID, agentID)
	if err == nil {
		return a.RunRetentionMS, nil
	}
	if !fault.Is(err, fault.NotFound) {
		return nil, err
	}

	var kept KeptPeriod
	found, err := jsonkv.Get(r, keptPeriodKey(tenantID, agentID), &kept)
	if !found {
		return nil, err
	}
	return &kept.RunRetentionMS, err
}

// OwnPeriod returns the period that a put of an agent keeps if it names none, or nil.
func (c *Catalog) OwnPeriod(ctx context.Context, read storage.Read, tenantID, agentID string) (ms *int64, err error) {
	err = c.store.View(ctx, read, func(r storage.Snapshot) (err error) {
		ms, err = c.commands.ownPeriod(r, tenantID, agentID)
		return err
	})
	return ms, err
}

// keepPeriod records the period of an agent that is being deleted, if the agent has runs.
func (c *Commands) keepPeriod(tx storage.Tx, a *Agent) error {
	if a.RunRetentionMS == nil {
		return nil
	}

	kept := KeptPeriod{AgentID: a.ID, RunRetentionMS: *a.RunRetentionMS, DeletedMS: tx.Now().UnixMilli()}
	for _, hasRuns := range storage.Declared[HasRuns](c.reg) {
		found, err := hasRuns(tx, a.TenantID, kept)
		if err != nil || !found {
			return err
		}
	}

	return jsonkv.Set(tx, keptPeriodKey(a.TenantID, a.ID), kept)
}
