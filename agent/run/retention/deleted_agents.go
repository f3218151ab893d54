package retention

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// clockSlack allows for a run whose node has given it a later time than the leader gave its agent's deletion.
const clockSlack = time.Minute

// lastCreatedMS returns the latest time at which a run of a deleted agent can have been created.
func lastCreatedMS(kept agent.KeptPeriod) int64 { return kept.DeletedMS + clockSlack.Milliseconds() }

// hasRuns reports whether any run of a deleted agent is stored.
func hasRuns(r storage.Reader, tenantID string, kept agent.KeptPeriod) (found bool, err error) {
	prefix := state.AgentPrefix(tenantID, kept.AgentID)
	err = r.Scan(storage.Range{From: prefix, To: prefix + state.SortableMS(lastCreatedMS(kept)+1)}, func(string, []byte) bool {
		found = true
		return false
	})
	return found, err
}

// succeedsDeleted reports whether a run is that of a bought agent which has taken the id of a deleted agent.
// Such a run waits until the deleted agent's period is gone, and then gets its own period.
func succeedsDeleted(st *state.State, periods []agent.KeptPeriod) bool {
	return slices.ContainsFunc(periods, func(kept agent.KeptPeriod) bool {
		return kept.AgentID == st.AgentID && st.CreatedMS > lastCreatedMS(kept)
	})
}

// dropUnusedPeriods deletes the periods of the tenant's deleted agents whose last run is gone.
func dropUnusedPeriods(tx storage.Tx, tenantID string) error {
	periods, err := agent.KeptPeriods(tx, tenantID)
	if err != nil {
		return err
	}

	for _, kept := range periods {
		inUse, err := hasRuns(tx, tenantID, kept)
		if err != nil {
			return err
		}
		if !inUse {
			agent.DropKeptPeriod(tx, tenantID, kept.AgentID)
		}
	}
	return nil
}
