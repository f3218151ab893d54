package file_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/storage"
)

// However many files the calls of a run return, one command can still conclude or delete the run.
func TestDeleteResults_Many(t *testing.T) {
	w := newWorld(t)
	runID := w.addRun("run_a")
	for i := range 150 * file.MaxResults {
		_, err := w.SaveResult(t.Context(), file.Result{TenantID: "tnt_b", RunID: runID, Content: fmt.Append(nil, i)})
		w.must(err)
	}
	_, _, err := w.do.Do(t.Context(), w.store, "", func(tx storage.Tx) error { return file.DeleteResults(tx, "tnt_b", runID) })
	w.must(err)
}
