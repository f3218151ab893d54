package service

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// CanMove reports whether Move would give a run to another member, by this node's copy of the store.
func (s *Service) CanMove(ctx context.Context, l run.Lease) (can bool, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := history.ReadLeased(r, l)
		if err != nil {
			return err
		}

		can, err = st.CanMove(r)
		return err
	})
	return can, err
}

// Move is Release for a run whose member can't reach its model or a tool. The run continues at a member
// that hasn't tried it, whose worker makes the unsent calls. If all those have gone since CanMove, it
// continues at any member.
func (s *Service) Move(ctx context.Context, l run.Lease, unsent []run.UnsentCall) error {
	_, _, err := s.commands.move.Do(ctx, s.store, "", moveArgs{Lease: l, EventID: NewEventIDs(1)[0], Unsent: unsent})
	return err
}

type moveArgs struct {
	Lease   run.Lease        `json:"lease"`
	EventID string           `json:"event_id"`
	Unsent  []run.UnsentCall `json:"unsent,omitempty"`
}

// evalMove does nothing if the lease has ended, so it may be repeated.
func (c *Commands) evalMove(tx storage.Tx, a moveArgs) (none struct{}, err error) {
	st, err := state.ReadState(tx, state.KeysOf(a.Lease.TenantID, a.Lease.RunID))
	if state.Unreadable(err) {
		return none, nil
	}
	if err != nil || !st.LeasedTo(a.Lease) {
		return none, err
	}

	st.BeginMove(a.Unsent)
	if err := Vacate(tx, st, a.EventID, c.peer); err != nil {
		return none, err
	}

	_, err = state.Dispatch(tx, 2) // this run, and another for the worker that it has freed
	return none, err
}
