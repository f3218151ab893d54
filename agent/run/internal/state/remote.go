package state

import (
	"strconv"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// ReadForwarding reads the forwarding of a run that another organisation executes.
func ReadForwarding(r storage.Reader, k Keys) (*run.Forwarding, error) {
	f, err := FindRecord[run.Forwarding](r, k.ForwardKey())
	if err == nil && (f == nil || len(f.Targets) == 0) {
		return nil, ErrDamaged("forward", k, nil)
	}
	return f, err
}

// SaveForwarding stores the forwarding of a run.
func (k Keys) SaveForwarding(tx storage.Tx, f *run.Forwarding) error {
	return jsonkv.Set(tx, k.ForwardKey(), f)
}

// MaxWaitingCalls is how many calls an executor may say that a run waits for: more than a model's answer may have open at a time.
const MaxWaitingCalls = 64

// LeaseRelayIfWaiting leases the relay of a run again that waits at its executor.
func (st *State) LeaseRelayIfWaiting(tx storage.Tx) error {
	if st.Session != "" || st.Phase() != AwaitingCalls {
		return nil
	}
	return st.LeaseRelay(tx, "", "")
}

// Refused is a recorded refusal: the same run in the same attempt is refused again, however late it arrives.
type Refused struct {
	Attempt uint64    `json:"attempt"`
	Error   run.Error `json:"error"`
}

// InboundRecord is the record of a run's origin, stored beside the run's record.
type InboundRecord struct {
	run.Origin
	Hash string `json:"hash"`
	// Terms are those of the offer under which the run was accepted; nil if there was none.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// Withheld and PrivateMemory are those of Inbound.
	Withheld      bool `json:"withheld,omitempty"`
	PrivateMemory bool `json:"private_memory,omitempty"`
	// Stream says that the origin gets the text of answers as it is generated, even if Withheld is set.
	Stream bool `json:"stream,omitempty"`
	// PseudonymKey is that of Inbound. It never changes, because a supplier recognises a repeated
	// forward by its principal and its context.
	PseudonymKey string `json:"pseudonym_key,omitempty"`
	// RefinedFees says that the run is billed under that feature. A run keeps the rules of its admission.
	RefinedFees bool `json:"refined_fees,omitempty"`
	// LimitSources says whose limits the run has.
	LimitSources run.LimitSources `json:"limit_sources,omitzero"`
	// Onward is what a supplier is told about the deadline. Its timeout counts from the run's arrival.
	Onward run.TimeLimit `json:"onward,omitzero"`
	// CapacityWait is zero for a run that has not waited for capacity.
	CapacityWait run.CapacityWait `json:"capacity_wait,omitzero"`
	// FixedSchema and Contacts are those of the run's offer.
	FixedSchema bool     `json:"fixed_schema,omitempty"`
	Contacts    []string `json:"contacts,omitempty"`
	// Schemas are those of the agent at the run's admission, if its offer fixes the schema.
	Schemas *agent.Schemas `json:"schemas,omitempty"`
	// InheritedTooling says that the origin didn't write the lists of tools for this run.
	InheritedTooling bool `json:"inherited_tooling,omitempty"`
	// Superseded says that the run's end here is not its end at the origin.
	Superseded bool `json:"superseded,omitempty"`
	// Hops is how many more organisations the run could cross when it arrived.
	Hops int `json:"hops,omitempty"`
	// Via is that of Inbound.
	Via []string `json:"via,omitempty"`
	run.Brokering
	// LiftsCalls and MayApprove are those of Inbound. Lifted is a digest of the calls below the run
	// that its last run.waiting event stands for.
	LiftsCalls bool   `json:"lifts_calls,omitempty"`
	MayApprove bool   `json:"may_approve,omitempty"`
	Lifted     string `json:"lifted,omitempty"`
	// FetchesResults says that the origin copies the files of the output before it reports the run's end.
	FetchesResults bool `json:"fetches_results,omitempty"`
	// Final is the event that ended the run at its origin, once the origin has reported it.
	Final *FinalEvent `json:"final,omitempty"`
	// Receipt is Inbound.Receipt.
	Receipt *ReceivedOffer `json:"receipt,omitempty"`
}

// FinalEvent identifies the event that ended a run.
type FinalEvent struct {
	Sequence uint64 `json:"sequence"`
	ID       string `json:"event_id"`
}

// ReadInbound reads the origin of a run that came from another organisation.
func ReadInbound(r storage.Reader, k Keys) (*InboundRecord, error) {
	in, err := FindRecord[InboundRecord](r, k.OriginKey())
	if err == nil && in == nil {
		err = ErrDamaged("origin", k, nil)
	}
	return in, err
}

// FirstOriginName returns the sender's name for the first origin, or "" if the run isn't brokered. A
// broker may send none, and then only the organisations behind it can be told apart.
func (in *InboundRecord) FirstOriginName() string {
	if in.FirstOrigin != "" || len(in.Via) == 0 {
		return in.FirstOrigin
	}
	return run.Hash(in.Via...)[:run.FirstOriginLen]
}

// Save stores the record of the run's origin.
func (in *InboundRecord) Save(tx storage.Tx, k Keys) error {
	return jsonkv.Set(tx, k.OriginKey(), in)
}

// EndReportWait ends the wait for the origin's report, whether or not the run has ended here.
func (st *State) EndReportWait(tx storage.Tx) error {
	st.endReport()
	if st.Status.Final() {
		st.SetCheckTime(tx, 0)
	}
	return st.unhide(tx)
}

// unhide removes the veil of an old run, which hides its end until its origin has reported it. Such a run
// is also listed under the status that it had before.
func (st *State) unhide(tx storage.Tx) error {
	mark, err := tx.Get(st.hiddenKey())
	if err != nil || mark == nil {
		return err
	}
	tx.Delete(st.hiddenKey())
	for _, former := range []run.Status{run.Queued, run.Running} {
		if former != st.Status {
			tx.Delete(StatusPrefix(st.TenantID, former) + st.ListEntry())
		}
	}
	tx.Set(StatusPrefix(st.TenantID, st.Status)+st.ListEntry(), nil)
	return nil
}

// NotifyOrigin records that the origin of a run that waits has to be told of an event which was just appended.
func (st *State) NotifyOrigin(tx storage.Tx, t event.Type) error {
	if st.ParentID != "" && st.changesCalls(t) {
		return st.CallsChanged(tx)
	}
	if st.Phase() != AwaitingCalls || !st.Remote.MayWait() {
		return nil
	}
	in, err := ReadInbound(tx, st.Keys)
	if err != nil {
		return err
	}
	n := run.News{TenantID: in.TenantID, RunID: st.RunID, LocalTenantID: st.TenantID}
	tx.Set(n.Key(in.PeeringID), strconv.AppendUint(nil, st.Sequence, 10))
	return nil
}

// ReceivedOffer is the executor's record of a run from a peer with receipts.
type ReceivedOffer struct {
	Salt      []byte          `json:"salt"`
	ClusterID string          `json:"cluster_id"` // this cluster's
	Attempt   uint64          `json:"attempt"`
	Input     run.InputDigest `json:"input"`
}

// PurchaseRecord is what remains of the slice of a priced run for its receipt.
type PurchaseRecord struct {
	Terms    negotiation.Terms `json:"terms"`
	Estimate *run.Estimate     `json:"estimate,omitempty"`
	// Charge and Open are Facts.Charge and Facts.Purchase.
	Charge *bill.Charge  `json:"charge,omitempty"`
	Open   *run.Purchase `json:"open,omitempty"`
}

// MarkerFlags is the value of a marker. All else is read from the run, to spare the writer.
type MarkerFlags byte

// The flags of a marker.
const (
	MarkerConcluded MarkerFlags = 1 << iota
	MarkerRepeated              // an earlier marker was cleared before the run was concluded
	MarkerGivenUp               // the origin has ended the run without its executor's final event
)

// MarkerKey returns the key of the marker for the run's receipt on one side.
func (k Keys) MarkerKey(side run.Side) string {
	return run.MarkerKeys + k.TenantID + "/" + k.RunID + "/" + string(side)
}

// markLines writes the markers of a run that has just ended.
func (st *State) markLines(tx storage.Tx) {
	if st.Remote.ReceiptOut() {
		var flags MarkerFlags
		if st.endedHere {
			flags = MarkerGivenUp
		}
		tx.Set(st.MarkerKey(run.AsOrigin), []byte{byte(flags)})
	}
	if st.Remote.ReceiptIn() {
		var flags MarkerFlags
		if !st.Remote.ReportPending() {
			flags = MarkerConcluded
		}
		tx.Set(st.MarkerKey(run.AsExecutor), []byte{byte(flags)})
	}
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
func (st *State) ReceiptSides() (sides []run.Side) {
	if st.Remote.ReceiptOut() {
		sides = append(sides, run.AsOrigin)
	}
	if st.Remote.ReceiptIn() {
		sides = append(sides, run.AsExecutor)
	}
	return sides
}
