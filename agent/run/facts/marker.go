package facts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// The end of a run that crossed to or from a peer with receipts leaves a marker for each crossing.
// The ledger turns markers into lines outside of the writer, and the run is kept until it has.

// Marker identifies a line that is due.
type Marker struct {
	TenantID string   `json:"tenant_id"` // the local one
	RunID    string   `json:"run_id"`
	Side     run.Side `json:"side"`
	// Concluded says, at the executor, that the origin has reported how the run ended there. At the
	// origin it says that the executor has answered that the run never arrived.
	Concluded bool `json:"concluded,omitempty"`
}

func flagsOf(value []byte) state.MarkerFlags {
	if len(value) == 0 {
		return 0
	}
	return state.MarkerFlags(value[0])
}

// ClearMarker deletes a marker, in the command that stores its line. It reports false if the marker
// is gone, or has been concluded since it was read; the line must not be stored then.
func ClearMarker(tx storage.Tx, m Marker) (cleared bool, err error) {
	key := state.KeysOf(m.TenantID, m.RunID).MarkerKey(m.Side)
	value, err := tx.Get(key)
	if err != nil || value == nil || (flagsOf(value)&state.MarkerConcluded != 0) != m.Concluded {
		return false, err
	}
	tx.Delete(key)
	return true, nil
}

// HasMarker reports whether a run's line is due.
func HasMarker(r storage.Reader, tenantID, runID string, side run.Side) (bool, error) {
	value, err := r.Get(state.KeysOf(tenantID, runID).MarkerKey(side))
	return value != nil, err
}

// OpenAtOrigin reports whether the line of a run that was sent to a peer is still to come.
func OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error) {
	if !id.Valid(tenantID) || !id.Valid(runID) {
		return false, nil
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	switch {
	case state.Unreadable(err):
		return false, nil
	case err != nil:
		return false, err
	case !st.Status.Final():
		return st.Remote.ReceiptOut(), nil
	}
	return HasMarker(r, tenantID, runID, run.AsOrigin)
}

// ListMarkers returns up to limit markers of a tenant. Only their flags and Marker are set.
func ListMarkers(r storage.Reader, tenantID string, limit int) (found []Facts, err error) {
	prefix := run.MarkerKeys + tenantID + "/"
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		runID, side, _ := strings.Cut(strings.Clone(key[len(prefix):]), "/")
		flags := flagsOf(value)
		found = append(found, Facts{
			Marker:   Marker{TenantID: tenantID, RunID: runID, Side: run.Side(side), Concluded: flags&state.MarkerConcluded != 0},
			Repeated: flags&state.MarkerRepeated != 0, Superseded: flags&state.MarkerGivenUp != 0,
		})
		return len(found) < limit
	})
	return found, err
}

// markedTenants returns up to limit tenants that have markers, beginning after one and wrapping around.
func markedTenants(r storage.Reader, after string, limit int) (tenants []string, err error) {
	split := storage.PrefixEnd(run.MarkerKeys + after + "/")
	for _, span := range []storage.Range{{From: split, To: storage.PrefixEnd(run.MarkerKeys)}, {From: run.MarkerKeys, To: split}} {
		for found := true; found && span.From < span.To && len(tenants) < limit; {
			found = false
			rest := span
			err := r.Scan(rest, func(key string, _ []byte) bool {
				tenantID, _, _ := strings.Cut(strings.Clone(key[len(run.MarkerKeys):]), "/")
				tenants, found = append(tenants, tenantID), true
				span.From = storage.PrefixEnd(run.MarkerKeys + tenantID + "/")
				return false
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return tenants, nil
}

// Pending returns the facts of up to limit markers, and none only if there is no marker. Tenants
// get equal shares and take turns: next is the afterTenant of the following call. It reads and hashes
// journals, so r should be a snapshot.
func Pending(r storage.Reader, afterTenant string, limit int) (facts []Facts, next string, err error) {
	tenants, err := markedTenants(r, afterTenant, limit)
	if err != nil {
		return nil, "", fmt.Errorf("run: failed to list runs with pending receipts: %w", err)
	}
	for i, tenantID := range tenants {
		found, err := ListMarkers(r, tenantID, (limit-len(facts))/(len(tenants)-i))
		if err != nil {
			return nil, "", fmt.Errorf("run: failed to list runs with pending receipts: %w", err)
		}
		facts, next = append(facts, found...), tenantID
	}
	for i := range facts {
		if err := facts[i].read(r); state.Unreadable(err) {
			facts[i] = Facts{Marker: facts[i].Marker, Damaged: true}
		} else if err != nil {
			return nil, "", err
		}
	}
	return facts, next, nil
}

// OnlyLocal reports whether there are fewer than limit markers, all of crossings between this cluster's
// tenants. It reads no journal, skips the runs in known, and adds those that it has checked.
func OnlyLocal(r storage.Reader, limit int, known map[string]bool) (bool, error) {
	var keys []string
	err := r.Scan(storage.Prefix(run.MarkerKeys), func(key string, _ []byte) bool {
		keys = append(keys, strings.Clone(key[len(run.MarkerKeys):]))
		return len(keys) < limit
	})
	if err != nil || len(keys) == limit {
		return false, err
	}
	for _, key := range keys {
		tenantID, rest, _ := strings.Cut(key, "/")
		runID, _, _ := strings.Cut(rest, "/")
		if known[key] {
			continue
		}
		all, err := Crossings(r, tenantID, runID)
		if err != nil || slices.ContainsFunc(all, func(c query.Crossing) bool { return !id.IsLocalPeering(c.PeeringID) }) {
			return false, err
		}
		known[key] = true
	}
	return true, nil
}

// NoReceipt returns why a run has no receipt as fault.NotFound, or nil if it has or will soon have one.
func NoReceipt(r storage.Reader, tenantID, runID string) error {
	if !id.Valid(runID) {
		return state.ErrNoRun()
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	if err != nil {
		return err
	}
	crossed := st.Remote.FromPeer()
	if st.Remote.ToPeer() {
		f, err := state.ReadForwarding(r, st.Keys)
		if err != nil {
			return err
		}
		if !crossed && f.Ending == run.NeverArrived {
			return fault.New(fault.NotFound, "The run has no receipt, because it was never delivered to the peer %s.",
				f.Target().Organization).
				With("reason", "not_forwarded")
		}
		crossed = crossed || f.Phase != run.Held
	}
	switch {
	case !st.Status.Final() && st.Remote.Crosses():
		return fault.New(fault.NotFound, "The run has no receipt yet, because it hasn't ended.").With("reason", "run_open")
	case len(st.ReceiptSides()) > 0:
		return nil
	case crossed && !st.IsCheck():
		return fault.New(fault.NotFound,
			"The run has no receipt: one of the two clusters was running an AgentOS version that predates receipts.").
			With("reason", "peer_without_receipts")
	}
	return fault.New(fault.NotFound, "The run has no receipt: receipts exist only for runs forwarded between organisations.").
		With("reason", "not_forwarded")
}

// ExpectEnd notes that a peer has sent the line of a run that is still open here, so the run has ended
// there. Unless its final event comes within the grace period, the run is lost: its line, and with it
// the whole ledger, must not wait for the run's deadline. Other runs are left alone.
func ExpectEnd(tx storage.Tx, peeringID, tenantID, runID string) error {
	err := state.Update(tx, state.KeysOf(tenantID, runID), func(st *state.State) error {
		if st.Status.Final() || !st.Remote.ReceiptOut() {
			return nil
		}
		f, err := state.ReadForwarding(tx, st.Keys)
		if err != nil || f.Target().PeeringID != peeringID {
			return err
		}
		st.SetCheckTime(tx, tx.Now().UnixMilli())
		if f.LineMS != 0 {
			return nil
		}
		f.LineMS = tx.Now().UnixMilli()
		return st.SaveForwarding(tx, f)
	})
	if state.Unreadable(err) {
		return nil
	}
	return err
}
