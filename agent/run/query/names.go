package query

import (
	"maps"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// ApproverNames returns the names of those who have resolved a run's calls, by principal id. They are
// not in the journal, which peers get, nor in the audit log, which can't be erased.
func ApproverNames(r storage.Reader, k state.Keys) (map[string]string, error) {
	names, err := state.FindRecord[map[string]string](r, k.NamesKey())
	if err != nil || names == nil {
		return nil, err
	}
	return maps.Clone(*names), nil
}

// maxApproverNames limits how many principals' names a run keeps. Further ones are shown by their ids.
const maxApproverNames = 100

// KeepApproverName stores the name of a principal who has resolved one of the run's calls.
func KeepApproverName(tx storage.Tx, k state.Keys, principalID, name string) error {
	if name == "" {
		return nil
	}

	names, err := ApproverNames(tx, k)
	if err != nil {
		return err
	}
	if names[principalID] == name || len(names) >= maxApproverNames {
		return nil
	}

	if names == nil {
		names = make(map[string]string)
	}
	names[principalID] = name
	return jsonkv.Set(tx, k.NamesKey(), names)
}
