package query

import (
	"maps"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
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
