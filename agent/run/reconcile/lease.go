package reconcile

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
)

type reclaimArgs struct {
	SessionID string `json:"session_id"`
	// Leases are those to end, and EventIDs has one id for each.
	Leases   []run.Lease `json:"leases,omitempty"`
	EventIDs []string    `json:"event_ids"`
}

// evalReclaim ends leases of an ended session, and deletes the session with its last lease. It
// returns whether some are left.
func evalReclaim(tx storage.Tx, a reclaimArgs) (more bool, err error) {
	s, err := queue.GetSession(tx, a.SessionID)
	if err != nil || s == nil || !s.Ended {
		return false, err
	}
	for i, l := range a.Leases {
		if held, err := queue.HasLease(tx, l); err != nil {
			return false, err
		} else if !held {
			continue
		}
		st, err := state.ReadState(tx, state.KeysOf(l.TenantID, l.RunID))
		switch {
		case state.Unreadable(err):
			state.ScheduleCheckNow(tx, state.KeysOf(l.TenantID, l.RunID))
			_, err = queue.Release(tx, l)
		case err == nil && st.Session != l.SessionID:
			_, err = queue.Release(tx, l)
		case err == nil:
			err = service.Vacate(tx, st, a.EventIDs[i], outbound.Peer{})
		}
		if err != nil {
			return false, err
		}
	}
	left, err := queue.ListLeases(tx, a.SessionID, 1)
	if err != nil {
		return false, err
	}
	if more = len(left) > 0; !more {
		queue.DeleteSession(tx, a.SessionID)
	}
	_, err = state.Dispatch(tx, len(a.Leases))
	return more, err
}

type dispatchArgs struct {
	Limit int `json:"limit"`
	// Reclaimed lists ended sessions whose remaining leases can't be reclaimed now. Nobody waits for them.
	Reclaimed []string `json:"reclaimed,omitempty"`
}

// evalDispatch leases waiting runs to free workers, and returns whether there may be more to do.
func evalDispatch(tx storage.Tx, a dispatchArgs) (more bool, err error) {
	orphans := false
	err = queue.EachSession(tx, func(s *queue.Session) bool {
		orphans = s.Ended && s.Leased+s.Relays > 0 && !slices.Contains(a.Reclaimed, s.ID)
		return !orphans
	})
	if err != nil || orphans {
		return false, err // their runs have waited longest and are reclaimed first; the leader dispatches again afterwards
	}
	relays, err := leaseWaitingRelays(tx, a.Limit)
	if err != nil {
		return false, err
	}
	n, err := state.Dispatch(tx, a.Limit)
	return n >= a.Limit || relays >= a.Limit, err
}

// leaseWaitingRelays leases relays that wait for a session, at most limit of them, and returns how many.
func leaseWaitingRelays(tx storage.Tx, limit int) (n int, err error) {
	var waiting []state.Keys
	err = tx.Scan(storage.Prefix(state.RelayWaitKeys), func(key string, _ []byte) bool {
		if tenantID, runID, ok := strings.Cut(key[len(state.RelayWaitKeys):], "/"); ok {
			waiting = append(waiting, state.KeysOf(tenantID, runID))
		}
		return len(waiting) < limit
	})
	if err != nil {
		return 0, err
	}
	for _, k := range waiting {
		st, err := state.ReadState(tx, k)
		switch {
		case state.Unreadable(err):
			state.ScheduleCheckNow(tx, k)
			tx.Delete(k.RelayWaitKey())
			continue
		case err != nil:
			return n, err
		case st.Status.Final() && !st.Remote.AckPending():
			tx.Delete(k.RelayWaitKey())
			continue
		}
		if err := st.LeaseRelay(tx, "", ""); err != nil || st.Session == "" {
			return n, err // no session can take relays
		}
		st.Save(tx)
		n++
	}
	return n, nil
}
