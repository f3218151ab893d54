package query

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

const (
	// A run that has waited long needs timeMargin times as long as the slowest of its agent's last
	// timedRuns completed runs. They are looked for among the searchedRuns runs before it.
	timeMargin   = 2
	timedRuns    = 16
	searchedRuns = 256
)

// TooLate reports whether a partner's run has waited for capacity for so long that it would probably
// take effect and then time out. in is its record. A run that has started is never too late.
func TooLate(r storage.Reader, st *state.State, in *state.InboundRecord, now time.Time) (bool, error) {
	if st.StartedMS != 0 || !in.CapacityWait.Long(now.UnixMilli()) {
		return false, nil
	}

	longestMS, known, err := longestRecentRun(r, st)
	neededMS := timeMargin * longestMS
	if !known {
		neededMS = in.CapacityWait.ShareMS
	}
	return st.DeadlineMS-now.UnixMilli() < neededMS, err
}

// longestRecentRun returns how much of its timeout the slowest of the agent's recent runs has used
// after its start.
func longestRecentRun(r storage.Reader, st *state.State) (longestMS int64, known bool, err error) {
	prefix := state.AgentPrefix(st.TenantID, st.AgentID)
	created, _, _ := strings.Cut(st.ListEntry(), "/")
	end := prefix + created + "0" // after all runs of that millisecond, which may start in any order

	var runIDs []string
	err = r.Scan(storage.Range{From: prefix, To: end, Reverse: true}, func(key string, _ []byte) bool {
		_, runID, _ := strings.Cut(key[len(prefix):], "/")
		runIDs = append(runIDs, strings.Clone(runID))
		return len(runIDs) < searchedRuns
	})
	if err != nil {
		return 0, false, err
	}

	timed := 0
	for i := 0; i < len(runIDs) && timed < timedRuns; i++ {
		earlier, err := state.ReadState(r, state.KeysOf(st.TenantID, runIDs[i]))
		if err != nil && !state.Unreadable(err) {
			return 0, false, err
		}
		if err == nil && earlier.Status == run.Completed {
			longestMS = max(longestMS, earlier.CompletedMS-earlier.StartedMS-earlier.WaitedMS)
			timed++
		}
	}
	return longestMS, timed > 0, nil
}
