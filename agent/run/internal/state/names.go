package state

import (
	"maps"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// maxApproverNames limits how many principals' names a run keeps. Further ones are shown by their ids.
const maxApproverNames = 100

func (k Keys) namesKey() string { return k.join("/runs/", "/names") }

// ApproverNames returns the names of those who have resolved the run's calls, by principal id. They are
// not in the journal, which peers get, nor in the audit log, which can't be erased.
func (k Keys) ApproverNames(r storage.Reader) (map[string]string, error) {
	names, err := FindRecord[map[string]string](r, k.namesKey())
	if err != nil || names == nil {
		return nil, err
	}
	return maps.Clone(*names), nil
}

// KeepApproverName stores the name of a principal who has resolved one of the run's calls.
func (k Keys) KeepApproverName(tx storage.Tx, principalID, name string) error {
	if name == "" || !feature.ApproverNames.Enabled(tx) {
		return nil
	}

	names, err := k.ApproverNames(tx)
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
	return jsonkv.Set(tx, k.namesKey(), names)
}
