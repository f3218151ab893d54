package worker

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// Sessions makes the calls of an MCP server that may keep state for each run. Its methods are called concurrently.
type Sessions interface {
	// Call is like Options.Call. Result.SessionLost counts also if there is an error.
	Call(ctx context.Context, c client.FetchedCall) (Result, error)
	// Runs returns the ids of the runs that have a session. If stateful is set, all calls of a run
	// come to the same worker for as long as that is heard of.
	Runs() (runIDs []string, stateful bool)
	// End is called when a run has ended. It must return at once.
	End(runID string)
}

// Result is the result of a call in a session.
type Result struct {
	// Output is JSON.
	Output json.RawMessage
	// Images has the bytes of the images that Output describes.
	Images [][]byte
	// SessionLost is set if the call was made in a new session, because the run's former one is gone.
	SessionLost bool
}

const (
	// maxNamed is the most sessions that a fetch may name. The node looks up each one, so more than
	// fewNamed are named only once in nameInterval.
	maxNamed     = 1000
	fewNamed     = 32
	nameInterval = time.Second
)

// nameSessions has a fetch ask which of the worker's sessions belong to runs that have ended.
func (w *worker) nameSessions(f *client.Fetch) {
	if w.o.Sessions == nil {
		return
	}
	runIDs, stateful := w.o.Sessions.Runs()
	if !stateful {
		return
	}
	f.Sessions = append([]string{}, runIDs...)
	w.mu.Lock()
	for _, c := range w.held { // their sessions may not be open yet
		if !c.runEnded {
			f.Sessions = append(f.Sessions, c.RunID)
		}
	}
	w.mu.Unlock()
	slices.Sort(f.Sessions)
	f.Sessions = slices.Compact(f.Sessions)
	if len(f.Sessions) <= fewNamed {
		return
	}
	limit := fewNamed
	if time.Since(w.named) >= nameInterval {
		limit, w.named = maxNamed, time.Now()
	}
	if all := f.Sessions; len(all) > limit { // the next fetch asks about others
		rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		f.Sessions, f.WaitMS = all[:limit], nameInterval.Milliseconds()
	}
}

func (w *worker) endSessions(runIDs []string) {
	for _, runID := range runIDs {
		w.o.Sessions.End(runID)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.held { // a fetch that named them again would never wait
		c.runEnded = c.runEnded || slices.Contains(runIDs, c.RunID)
	}
}
