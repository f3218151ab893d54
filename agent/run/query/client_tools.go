package query

import (
	"context"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// WithholdsClientTools reports whether a run goes to a peer without the client's tools. It reports false
// if the run can't be read: the answer only informs the caller that has just created the run.
func (s *Service) WithholdsClientTools(ctx context.Context, r storage.Read, tenantID, runID string) (withholds bool) {
	_ = storage.Find(ctx, s.store, r, func(v storage.Snapshot) error {
		keys := state.KeysOf(tenantID, runID)
		st, err := state.ReadState(v, keys)
		if err != nil || !st.Remote.ToPeer() {
			return err
		}

		f, err := state.ReadForwarding(v, keys)
		withholds = err == nil && f.Target().NoClientTools
		return err
	})
	return withholds
}
