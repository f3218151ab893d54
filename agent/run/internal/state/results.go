package state

import (
	"bytes"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

func (k Keys) resultsKey() string { return k.join("/runs/", "/results") }

// NoteResults records the files that an event lists as the run's output, so that they go with the run.
func (k Keys) NoteResults(tx storage.Tx, t event.Type, completed []byte) error {
	if t != event.RunCompleted || !bytes.Contains(completed, []byte(`"artifacts"`)) || !feature.OutsideAgents.Enabled(tx) {
		return nil
	}
	var fileIDs []string
	for _, f := range file.Results(k.RunID, JSONMember(JSONMember(completed, "output"), "artifacts")) {
		fileIDs = append(fileIDs, f.ID)
	}
	return jsonkv.Set(tx, k.resultsKey(), fileIDs)
}

// DeleteResults deletes the files that the run has produced.
func (k Keys) DeleteResults(tx storage.Tx) error {
	fileIDs, err := FindRecord[[]string](tx, k.resultsKey())
	if Unreadable(err) { // they expire anyway
		return nil
	}
	for i := 0; err == nil && fileIDs != nil && i < len(*fileIDs); i++ {
		err = file.DeleteResult(tx, k.TenantID, (*fileIDs)[i])
	}
	return err
}
