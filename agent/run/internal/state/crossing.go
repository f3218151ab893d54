package state

// Remote says how a run crosses organisations: not at all, to another one, from another one, or through this one.
// Only the methods of State in this file change it.
type Remote struct{ flags uint8 }

// The flags of Remote. They are stored.
const (
	toPeer uint8 = 1 << iota
	fromPeer
	reportPending
	ackPending
	mayWait
	receiptOut
	receiptIn
	restores
)

// Crosses reports whether another organisation has a part in the run.
func (r Remote) Crosses() bool { return r.flags != 0 }

// ToPeer reports whether another organisation executes the run.
func (r Remote) ToPeer() bool { return r.flags&toPeer != 0 }

// FromPeer reports whether the run came from another organisation.
func (r Remote) FromPeer() bool { return r.flags&fromPeer != 0 }

// ReportPending reports whether the run's origin has yet to report how the run ended there.
func (r Remote) ReportPending() bool { return r.flags&reportPending != 0 }

// MayWait reports whether a run from another organisation may wait for calls.
func (r Remote) MayWait() bool { return r.flags&mayWait != 0 }

// AckPending reports whether an executor must still be told how the run ended.
func (r Remote) AckPending() bool { return r.flags&ackPending != 0 }

// ReceiptOut reports whether the executor that the run was offered to issues a receipt.
func (r Remote) ReceiptOut() bool { return r.flags&receiptOut != 0 }

// ReceiptIn reports whether this cluster issues a receipt to the run's origin.
func (r Remote) ReceiptIn() bool { return r.flags&receiptIn != 0 }

// Restores reports whether the run's executor has got placeholders, whose values are stored with the run.
func (r Remote) Restores() bool { return r.flags&restores != 0 }

func (r *Remote) setIf(flag uint8, set bool) {
	if set {
		r.flags |= flag
	}
}

// Arrival says what the origin of a run has announced.
type Arrival struct {
	// Receipt asks for a receipt, Report promises to report the run's end, and MayWait lets it wait for calls.
	Receipt, Report, MayWait bool
}

// Arrive marks a new run as another organisation's.
func (st *State) Arrive(a Arrival) {
	st.Remote.flags |= fromPeer
	st.Remote.setIf(receiptIn, a.Receipt)
	st.Remote.setIf(reportPending, a.Report)
	st.Remote.setIf(mayWait, a.MayWait)
}

// Forward marks a new run as one that another organisation executes.
func (st *State) Forward() { st.Remote.flags |= toPeer }

// Offer records that the run is sent to an executor, which may expect to be told how it ends, and may
// issue a receipt.
func (st *State) Offer(expectsAck, issuesReceipt bool) {
	st.Remote.setIf(ackPending, expectsAck)
	st.Remote.setIf(receiptOut, issuesReceipt)
}

// OfferPlaceholders records that the offer has placeholders.
func (st *State) OfferPlaceholders() { st.Remote.flags |= restores }

// WithdrawOffer undoes Offer and OfferPlaceholders after a refusal.
func (st *State) WithdrawOffer() { st.Remote.flags &^= ackPending | receiptOut | restores }

// TakeBack undoes Forward, so that this cluster executes the run.
func (st *State) TakeBack() { st.Remote.flags &^= toPeer | ackPending }

// OweAck records that the executor must be told again how the run ended.
func (st *State) OweAck() { st.Remote.flags |= ackPending }

// SettleAck records that the executor needn't be told any more.
func (st *State) SettleAck() { st.Remote.flags &^= ackPending }

func (st *State) endReport() { st.Remote.flags &^= reportPending }
