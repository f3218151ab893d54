package service

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// inputHash identifies an agent and the input of an encoded request.
func inputHash(agentID string, request []byte) string {
	return run.Hash(agentID, string(state.JSONMember(request, "input")))[:32]
}

// inputIndex is the key of a list of runs with one inputHash. It has those runs of events that a repeated
// event may retry. By it, a retry is recognised even if its client only sends the same input again.
type inputIndex string

// inputIndexOf returns the index for an inputHash.
func inputIndexOf(tenantID, hash string) inputIndex {
	return inputIndex("tenant/" + tenantID + "/run-retry/" + hash)
}

// read returns the ids of the runs, the oldest first.
func (x inputIndex) read(r storage.Reader) ([]string, error) {
	raw, err := r.Get(string(x))
	return strings.Fields(string(raw)), err
}

// write replaces the ids of the runs.
func (x inputIndex) write(tx storage.Tx, runIDs []string) {
	if len(runIDs) == 0 {
		tx.Delete(string(x))
		return
	}
	tx.Set(string(x), []byte(strings.Join(runIDs, " ")))
}

// leaveInputIndex removes a run that is being deleted from its inputIndex.
func leaveInputIndex(tx storage.Tx, st *state.State) error {
	if !st.InputIndexed {
		return nil
	}

	record, err := tx.Get(st.RecordKey())
	if err != nil {
		return err
	}

	index := inputIndexOf(st.TenantID, inputHash(st.AgentID, state.JSONMember(record, "request")))
	runIDs, err := index.read(tx)
	if at := slices.Index(runIDs, st.RunID); at >= 0 {
		index.write(tx, slices.Delete(runIDs, at, at+1))
	}
	return err
}
