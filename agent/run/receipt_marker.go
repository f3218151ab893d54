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

// markerFlags is the value of a marker. All else is read from the run, to spare the writer.
type markerFlags byte

const (
	concluded markerFlags = 1 << iota
	repeated              // an earlier marker was cleared before the run was concluded
	givenUp               // the origin has ended the run without its executor's final event
)

func flagsOf(value []byte) markerFlags {
	if len(value) == 0 {
		return 0
	}
	return markerFlags(value[0])
}

func (k keys) marker(side Side) string {
	return MarkerKeys + k.tenantID + "/" + k.runID + "/" + string(side)
}

// markLines writes the markers of a run that has just ended.
func (st *state) markLines(tx storage.Tx) {
	if st.Remote&receiptOut != 0 {
		var flags markerFlags
		if st.endedHere {
			flags = givenUp
		}
		tx.Set(st.marker(AsOrigin), []byte{byte(flags)})
	}
	if st.Remote&receiptIn != 0 {
		var flags markerFlags
		if !st.Remote.awaits() {
			flags = concluded
		}
		tx.Set(st.marker(AsExecutor), []byte{byte(flags)})
	}
}

// markConcluded notes the origin's first report for the line of a run that has ended before it.
func (st *state) markConcluded(tx storage.Tx) error {
	if st.Remote&receiptIn == 0 || !st.Status.Final() {
		return nil
	}
	key, flags := st.marker(AsExecutor), concluded
	pending, err := tx.Get(key)
	if err != nil {
		return err
	}
	if pending == nil {
		flags |= repeated
	}
	tx.Set(key, []byte{byte(flags)})
	return nil
}

// ClearMarker deletes a marker, in the command that stores its line. It reports false if the marker
// is gone, or has been concluded since it was read; the line must not be stored then.
func ClearMarker(tx storage.Tx, m Marker) (cleared bool, err error) {
	key := keys{m.TenantID, m.RunID}.marker(m.Side)
	value, err := tx.Get(key)
	if err != nil || value == nil || (flagsOf(value)&concluded != 0) != m.Concluded {
		return false, err
	}
	tx.Delete(key)
	return true, nil
}

// HasMarker reports whether a run's line is due.
func HasMarker(r storage.Reader, tenantID, runID string, side Side) (bool, error) {
	value, err := r.Get(keys{tenantID, runID}.marker(side))
	return value != nil, err
}

// OpenAtOrigin reports whether the line of a run that was sent to a peer is still to come.
func OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error) {
	if !id.Valid(tenantID) || !id.Valid(runID) {
		return false, nil
	}
	st, err := readState(r, keys{tenantID, runID})
	switch {
	case unreadable(err):
		return false, nil
	case err != nil:
		return false, err
	case !st.Status.Final():
		return st.Remote&receiptOut != 0, nil
	}
	return HasMarker(r, tenantID, runID, AsOrigin)
}

// awaitsLine reports whether a run that has ended still has a marker.
func (st *state) awaitsLine(r storage.Reader) (bool, error) {
	for _, side := range st.sides() {
		if marker, err := r.Get(st.marker(side)); marker != nil || err != nil {
			return marker != nil, err
		}
	}
	return false, nil
}

// sides returns the sides on which the run gets a receipt.
func (st *state) sides() (sides []Side) {
	if st.Remote&receiptOut != 0 {
		sides = append(sides, AsOrigin)
	}
	if st.Remote&receiptIn != 0 {
		sides = append(sides, AsExecutor)
	}
	return sides
}

// listMarkers returns up to limit markers of a tenant. Only their flags and Marker are set.
func listMarkers(r storage.Reader, tenantID string, limit int) (found []Facts, err error) {
	prefix := MarkerKeys + tenantID + "/"
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		runID, side, _ := strings.Cut(strings.Clone(key[len(prefix):]), "/")
		flags := flagsOf(value)
		found = append(found, Facts{
			Marker:   Marker{TenantID: tenantID, RunID: runID, Side: Side(side), Concluded: flags&concluded != 0},
			Repeated: flags&repeated != 0, Superseded: flags&givenUp != 0,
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
		found, err := listMarkers(r, tenantID, (limit-len(facts))/(len(tenants)-i))
		if err != nil {
			return nil, "", fmt.Errorf("run: list markers: %w", err)
		}
		facts, next = append(facts, found...), tenantID
	}
	for i := range facts {
		if err := facts[i].read(r); unreadable(err) {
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
		return errNoRun()
	}
	st, err := readState(r, keys{tenantID, runID})
	if err != nil {
		return err
	}
	crossed := st.Remote.in()
	if st.Remote.out() {
		f, err := readForwarding(r, st.keys)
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
	case len(st.sides()) > 0:
		return nil
	case crossed && !st.isCheck():
		return fault.New(fault.NotFound, "The run has no receipt, because one of the two organisations ran a version without receipts.").
			With("reason", "peer_without_receipts")
	}
	return fault.New(fault.NotFound, "The run has no receipt: only runs that another organisation sent or executed have one.").
		With("reason", "not_forwarded")
}
