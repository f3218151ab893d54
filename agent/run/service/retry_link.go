package service

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// maxIndexedRuns limits the unfinished runs with one input that each further one has to read.
const maxIndexedRuns = 100

// linkRetry makes the new run st the retry of the failed runs of events that had its input. It also
// indexes st if a repeated event may retry it.
func (a *CreateArgs) linkRetry(tx storage.Tx, st *state.State) error {
	continuesOrTests := a.ResumeOf != "" || a.ReplayOf != "" || a.Candidate != nil
	if a.InputHash == "" || continuesOrTests {
		return nil
	}

	index := repeat.InputIndexOf(a.TenantID, a.InputHash)
	indexed, err := index.Read(tx)
	if err != nil {
		return err
	}

	unfinished, err := linkIndexed(tx, st, indexed)
	if err != nil {
		return err
	}
	if a.EventMayRetry && len(unfinished) < maxIndexedRuns {
		unfinished = append(unfinished, st.RunID)
		st.InputIndexed = true
	}

	if !slices.Equal(unfinished, indexed) {
		index.Write(tx, unfinished)
	}
	return nil
}

// linkIndexed makes st the retry of those runs that have failed, and returns those that may still fail.
func linkIndexed(tx storage.Tx, st *state.State, runIDs []string) (unfinished []string, err error) {
	for _, runID := range runIDs {
		earlier, err := ReadLatest(tx, state.KeysOf(st.TenantID, runID))
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}

		switch {
		case !earlier.Status.Final():
			unfinished = append(unfinished, runID)
		case earlier.Status == run.Failed && earlier.RetriedBy == "":
			earlier.RetriedBy = st.RunID
			earlier.Save(tx)
		}
	}
	return unfinished, nil
}
