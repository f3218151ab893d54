package repeat

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// InputHash identifies an agent and an encoded input.
func InputHash(agentID string, input []byte) string {
	return run.Hash(agentID, string(input))[:32]
}

// InputIndex is the key of a list of runs with one InputHash. It has those runs of events that a repeated
// event may retry. By it, a retry is recognised even if its client only sends the same input again.
type InputIndex string

// InputIndexOf returns the index for an InputHash.
func InputIndexOf(tenantID, hash string) InputIndex {
	return InputIndex("tenant/" + tenantID + "/run-retry/" + hash)
}

// Read returns the ids of the runs, the oldest first.
func (x InputIndex) Read(r storage.Reader) ([]string, error) {
	raw, err := r.Get(string(x))
	return strings.Fields(string(raw)), err
}

// Write replaces the ids of the runs.
func (x InputIndex) Write(tx storage.Tx, runIDs []string) {
	if len(runIDs) == 0 {
		tx.Delete(string(x))
		return
	}
	tx.Set(string(x), []byte(strings.Join(runIDs, " ")))
}

// LeaveInputIndex removes a run that is being deleted from its InputIndex.
func LeaveInputIndex(tx storage.Tx, st *state.State) error {
	if !st.InputIndexed {
		return nil
	}

	record, err := tx.Get(st.RecordKey())
	if err != nil {
		return err
	}

	input := state.JSONMember(state.JSONMember(record, "request"), "input")
	index := InputIndexOf(st.TenantID, InputHash(st.AgentID, input))
	runIDs, err := index.Read(tx)
	if at := slices.Index(runIDs, st.RunID); at >= 0 {
		index.Write(tx, slices.Delete(runIDs, at, at+1))
	}
	return err
}
