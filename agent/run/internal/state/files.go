package state

import (
	"bytes"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/storage"
)

// KeepFiles keeps files until the run's end.
func (st *State) KeepFiles(tx storage.Tx, fileIDs []string) error {
	st.hasFiles = st.hasFiles || len(fileIDs) > 0
	return file.Keep(tx, st.TenantID, st.RunID, fileIDs)
}

// NoteResults attaches the files that an event lists as the run's output. Old files were not
// attached when they were saved.
func (k Keys) NoteResults(tx storage.Tx, t event.Type, completed []byte) error {
	if t != event.RunCompleted || !bytes.Contains(completed, []byte(`"artifacts"`)) {
		return nil
	}
	var fileIDs []string
	for _, f := range file.Results(k.RunID, JSONMember(JSONMember(completed, "output"), "artifacts")) {
		fileIDs = append(fileIDs, f.ID)
	}
	return file.Attach(tx, k.TenantID, k.RunID, fileIDs...)
}

// ReleaseResults deletes the results of an ended run that has worked for a partner, once the partner
// has its own copies. Until then, those of a child run are attached to the partner's run.
func (st *State) ReleaseResults(tx storage.Tx) error {
	if !st.Status.Final() || st.ParentID == "" && !st.Remote.FromPeer() {
		return nil
	}
	fileIDs, err := file.Attached(tx, st.TenantID, st.RunID)
	if err != nil || len(fileIDs) == 0 {
		return err
	}
	root, in, err := st.InboundRoot(tx)
	switch {
	case Unreadable(err) || err == nil && (in == nil || !in.FetchesResults):
		return nil
	case err != nil:
		return err
	case in.Final == nil:
		return file.Attach(tx, st.TenantID, root.RunID, fileIDs...)
	}
	return file.DeleteResults(tx, st.TenantID, st.RunID)
}
