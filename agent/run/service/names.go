package service

import (
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// maxApproverNames limits how many principals' names a run keeps. Further ones are shown by their ids.
const maxApproverNames = 100

// keepApproverName stores the name of a principal who has resolved one of the run's calls.
func keepApproverName(tx storage.Tx, k state.Keys, principalID, name string) error {
	if name == "" {
		return nil
	}

	names, err := query.ApproverNames(tx, k)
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
