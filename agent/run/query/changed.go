package query

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// Changed returns when a run has ended, or else when it or a run below it has last begun or ceased to
// wait for calls, or else when it has started, or else when it was created.
func (s *Service) Changed(ctx context.Context, tenantID, runID string) (at time.Time, err error) {
	err = s.store.View(ctx, storage.Read{}, func(v storage.Snapshot) error {
		st, err := state.ReadState(v, state.KeysOf(tenantID, runID))
		if err == nil {
			at, err = changedAt(v, st)
		}
		return err
	})
	return at, err
}

func changedAt(r storage.Reader, st *state.State) (time.Time, error) {
	ms := cmp.Or(st.CompletedMS, st.StartedMS, st.CreatedMS)
	if st.Status.Final() || !st.HasCalls {
		return state.TimeOf(ms), nil
	}

	tree, err := st.UnfinishedTree(r)
	if err != nil {
		return time.Time{}, err
	}
	for _, one := range tree {
		calledMS, err := callsChangedMS(r, one)
		if err != nil && !state.Unreadable(err) {
			return time.Time{}, err
		}
		ms = max(ms, calledMS)
	}
	return state.TimeOf(ms), nil
}

// callsChangedMS returns when the calls that a run waits for may have last changed, or 0.
func callsChangedMS(r storage.Reader, st *state.State) (ms int64, err error) {
	open, err := st.OpenCalls(r)
	if err != nil || !st.HasCalls {
		return 0, err
	}
	for _, c := range open { // a peer's event has the peer's time, and may have arrived much later
		ms = max(ms, c.RequestedAt.UnixMilli())
	}

	for sequence := st.Sequence; sequence > 0; sequence-- {
		v, err := st.ReadEvent(r, sequence)
		if err != nil {
			return ms, err
		}

		switch event.Type(v.Type) {
		case event.RunWaiting, event.ToolCallDecided, event.ToolCallAnswered, event.ToolCallCompleted:
			at, _ := time.Parse(time.RFC3339, string(v.Time)) // it was checked before it was stored
			return max(ms, at.UnixMilli()), nil
		}
	}
	return ms, nil
}
