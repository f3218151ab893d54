package run

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// The end of a run that crossed to or from a peer with receipts leaves a marker for each crossing.
// The ledger turns markers into lines outside of the writer, and the run is kept until it has.

// MarkerKeys is the prefix of all markers: receipt-due/{tenant}/{run}/{side}.
const MarkerKeys = "receipt-due/"

// Side is this cluster's role in a crossing. A cluster in the middle of a chain has both.
type Side string

// The sides of a crossing.
const (
	AsOrigin   Side = "origin"
	AsExecutor Side = "executor"
)

// Marker identifies a line that is due.
type Marker struct {
	TenantID string `json:"tenant_id"` // the local one
	RunID    string `json:"run_id"`
	Side     Side   `json:"side"`
	// Concluded says, at the executor, that the origin has reported how the run ended there. At the
	// origin it says that the executor has answered that the run never arrived.
	Concluded bool `json:"concluded,omitempty"`
}

// MarkerFlags is the value of a marker. All else is read from the run, to spare the writer.
type MarkerFlags byte

// The flags of a marker.
const (
	MarkerConcluded MarkerFlags = 1 << iota
	MarkerRepeated              // an earlier marker was cleared before the run was concluded
	MarkerGivenUp               // the origin has ended the run without its executor's final event
)

func flagsOf(value []byte) MarkerFlags {
	if len(value) == 0 {
		return 0
	}
	return MarkerFlags(value[0])
}

// MarkerKey returns the key of the marker for the run's receipt on one side.
func (k Keys) MarkerKey(side Side) string {
	return MarkerKeys + k.TenantID + "/" + k.RunID + "/" + string(side)
}

// markLines writes the markers of a run that has just ended.
func (st *State) markLines(tx storage.Tx) {
	if st.Remote&ReceiptOut != 0 {
		var flags MarkerFlags
		if st.endedHere {
			flags = MarkerGivenUp
		}
		tx.Set(st.MarkerKey(AsOrigin), []byte{byte(flags)})
	}
	if st.Remote&ReceiptIn != 0 {
		var flags MarkerFlags
		if !st.Remote.ReportPending() {
			flags = MarkerConcluded
		}
		tx.Set(st.MarkerKey(AsExecutor), []byte{byte(flags)})
	}
}

// markConcluded notes the origin's first report for the line of a run that has ended before it.
func markConcluded(tx storage.Tx, st *State) error {
	if st.Remote&ReceiptIn == 0 || !st.Status.Final() {
		return nil
	}
	key, flags := st.MarkerKey(AsExecutor), MarkerConcluded
	pending, err := tx.Get(key)
	if err != nil {
		return err
	}
	if pending == nil {
		flags |= MarkerRepeated
	}
	tx.Set(key, []byte{byte(flags)})
	return nil
}

// ClearMarker deletes a marker, in the command that stores its line. It reports false if the marker
// is gone, or has been concluded since it was read; the line must not be stored then.
func ClearMarker(tx storage.Tx, m Marker) (cleared bool, err error) {
	key := KeysOf(m.TenantID, m.RunID).MarkerKey(m.Side)
	value, err := tx.Get(key)
	if err != nil || value == nil || (flagsOf(value)&MarkerConcluded != 0) != m.Concluded {
		return false, err
	}
	tx.Delete(key)
	return true, nil
}

// HasMarker reports whether a run's line is due.
func HasMarker(r storage.Reader, tenantID, runID string, side Side) (bool, error) {
	value, err := r.Get(KeysOf(tenantID, runID).MarkerKey(side))
	return value != nil, err
}

// OpenAtOrigin reports whether the line of a run that was sent to a peer is still to come.
func OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error) {
	if !id.Valid(tenantID) || !id.Valid(runID) {
		return false, nil
	}
	st, err := ReadState(r, KeysOf(tenantID, runID))
	switch {
	case Unreadable(err):
		return false, nil
	case err != nil:
		return false, err
	case !st.Status.Final():
		return st.Remote&ReceiptOut != 0, nil
	}
	return HasMarker(r, tenantID, runID, AsOrigin)
}

// AwaitsLine reports whether a run that has ended still has a marker.
func (st *State) AwaitsLine(r storage.Reader) (bool, error) {
	for _, side := range st.ReceiptSides() {
		if marker, err := r.Get(st.MarkerKey(side)); marker != nil || err != nil {
			return marker != nil, err
		}
	}
	return false, nil
}

// ReceiptSides returns the sides on which the run gets a receipt.
func (st *State) ReceiptSides() (sides []Side) {
	if st.Remote&ReceiptOut != 0 {
		sides = append(sides, AsOrigin)
	}
	if st.Remote&ReceiptIn != 0 {
		sides = append(sides, AsExecutor)
	}
	return sides
}

// ListMarkers returns up to limit markers of a tenant. Only their flags and Marker are set.
func ListMarkers(r storage.Reader, tenantID string, limit int) (found []Facts, err error) {
	prefix := MarkerKeys + tenantID + "/"
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		runID, side, _ := strings.Cut(strings.Clone(key[len(prefix):]), "/")
		flags := flagsOf(value)
		found = append(found, Facts{
			Marker:   Marker{TenantID: tenantID, RunID: runID, Side: Side(side), Concluded: flags&MarkerConcluded != 0},
			Repeated: flags&MarkerRepeated != 0, Superseded: flags&MarkerGivenUp != 0,
		})
		return len(found) < limit
	})
	return found, err
}

// markedTenants returns up to limit tenants that have markers, beginning after one and wrapping around.
func markedTenants(r storage.Reader, after string, limit int) (tenants []string, err error) {
	split := storage.PrefixEnd(MarkerKeys + after + "/")
	for _, span := range []storage.Range{{From: split, To: storage.PrefixEnd(MarkerKeys)}, {From: MarkerKeys, To: split}} {
		for found := true; found && span.From < span.To && len(tenants) < limit; {
			found = false
			rest := span
			err := r.Scan(rest, func(key string, _ []byte) bool {
				tenantID, _, _ := strings.Cut(strings.Clone(key[len(MarkerKeys):]), "/")
				tenants, found = append(tenants, tenantID), true
				span.From = storage.PrefixEnd(MarkerKeys + tenantID + "/")
				return false
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return tenants, nil
}

// PendingFacts returns the facts of up to limit markers, and none only if there is no marker. Tenants
// get equal shares and take turns: next is the afterTenant of the following call. It reads and hashes
// journals, so r should be a snapshot.
func PendingFacts(r storage.Reader, afterTenant string, limit int) (facts []Facts, next string, err error) {
	tenants, err := markedTenants(r, afterTenant, limit)
	if err != nil {
		return nil, "", fmt.Errorf("run: list markers: %w", err)
	}
	for i, tenantID := range tenants {
		found, err := ListMarkers(r, tenantID, (limit-len(facts))/(len(tenants)-i))
		if err != nil {
			return nil, "", fmt.Errorf("run: list markers: %w", err)
		}
		facts, next = append(facts, found...), tenantID
	}
	for i := range facts {
		if err := facts[i].read(r); Unreadable(err) {
			facts[i] = Facts{Marker: facts[i].Marker, Damaged: true}
		} else if err != nil {
			return nil, "", err
		}
	}
	return facts, next, nil
}

// NoReceipt returns why a run has no receipt as fault.NotFound, or nil if it has or will soon have one.
func NoReceipt(r storage.Reader, tenantID, runID string) error {
	if !id.Valid(runID) {
		return ErrNoRun()
	}
	st, err := ReadState(r, KeysOf(tenantID, runID))
	if err != nil {
		return err
	}
	crossed := st.Remote.FromPeer()
	if st.Remote.ToPeer() {
		f, err := ReadForwarding(r, st.Keys)
		if err != nil {
			return err
		}
		if !crossed && f.Ending == NeverArrived {
			return fault.New(fault.NotFound, "The run has no receipt, because it never reached %s.", f.Target().Organization).
				With("reason", "not_forwarded")
		}
		crossed = crossed || f.Phase != Held
	}
	switch {
	case !st.Status.Final() && st.Remote != 0:
		return fault.New(fault.NotFound, "The run has no receipt yet, because it hasn't ended.").With("reason", "run_open")
	case len(st.ReceiptSides()) > 0:
		return nil
	case crossed && !st.IsCheck():
		return fault.New(fault.NotFound, "The run has no receipt, because one of the two organisations ran a version without receipts.").
			With("reason", "peer_without_receipts")
	}
	return fault.New(fault.NotFound, "The run has no receipt: only runs that another organisation sent or executed have one.").
		With("reason", "not_forwarded")
}
