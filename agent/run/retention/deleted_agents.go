package retention

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// hasRuns reports whether any run of an agent is stored.
func hasRuns(r storage.Reader, tenantID, agentID string) (found bool, err error) {
	err = r.Scan(storage.Prefix(state.AgentPrefix(tenantID, agentID)), func(string, []byte) bool {
		found = true
		return false
	})
	return found, err
}

// dropUnusedPeriods deletes the periods of the tenant's deleted agents whose last run is gone.
func dropUnusedPeriods(tx storage.Tx, tenantID string) error {
	periods, err := agent.KeptPeriods(tx, tenantID)
	if err != nil {
		return err
	}

	for _, kept := range periods {
		inUse, err := hasRuns(tx, tenantID, kept.AgentID)
		if err != nil {
			return err
		}
		if !inUse {
			agent.DropKeptPeriod(tx, tenantID, kept.AgentID)
		}
	}
	return nil
}
