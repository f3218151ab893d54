package trail

import "github.com/nexixai/agentos/storage"

// RecordRecipient records that the run is about to send a message to the outside agent of a tool.
// withInput says that the run's files and its conversation go along.
func (r *Run) RecordRecipient(tx storage.Tx, toolID, host string, withInput bool) error {
	d := r.describeData()
	d["tool_id"] = toolID
	d["organization"] = host

	if !withInput {
		delete(d, "file_ids")
		delete(d, "previous_run_id")
	}
	return r.append(tx, "run.send", "ok", d)
}
