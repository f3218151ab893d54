package run

import (
	"time"

	"github.com/nexixai/agentos/storage"
)

// The journal at a run's origin decides how the run ended. An executor shows the end that the run has here at once. If the origin
// then reports another one, or none in time, the result here is superseded.

// CheckReport marks the end of a run as superseded whose origin has not reported its own within the grace period: as far as this
// cluster can know, the run was given up there. If there is still time, unreported schedules the next check.
func CheckReport(tx storage.Tx, st *State, a Grace) error {
	if late := max(st.DeadlineMS, st.CompletedMS, a.ListeningMS) + a.GraceMS; tx.Now().UnixMilli() < late {
		st.SetCheckTime(tx, late)
		return nil
	}
	in, err := ReadInbound(tx, st.Keys)
	if err != nil {
		return err
	}
	if err := st.EndReportWait(tx); err != nil {
		return err
	}
	in.Superseded = true
	if err := in.Save(tx, st.Keys); err != nil {
		return err
	}
	return tellExecutor(tx, st, false)
}

// tellExecutor leases a relay for a run that has ended, if the organisation to which it was passed on
// has yet to be told how. again says that it has to hear of another end, whatever it was told before.
func tellExecutor(tx storage.Tx, st *State, again bool) error {
	if !st.Status.Final() || !st.Remote.ToPeer() {
		return nil
	}
	if again {
		f, err := ReadForwarding(tx, st.Keys)
		if err != nil || f.Phase == Held || !f.Target().FinalAck {
			return err
		}
		if st.Remote |= AckPending; st.Session != "" {
			return st.RenewRelay(tx)
		}
	}
	if !st.Remote.AckPending() || st.Session != "" {
		return nil
	}
	return st.LeaseRelay(tx, "", "")
}

// EndReportWait ends the wait for the origin's report, whether or not the run has ended here.
func (st *State) EndReportWait(tx storage.Tx) error {
	st.Remote &^= ReportPending
	if st.Status.Final() {
		st.SetCheckTime(tx, 0)
	}
	return st.unhide(tx)
}

// unhide removes what nodes of the first release leave behind: they hide the end of such a run until its origin has reported it,
// and list the run under the status that it had before.
func (st *State) unhide(tx storage.Tx) error {
	mark, err := tx.Get(st.hiddenKey())
	if err != nil || mark == nil {
		return err
	}
	tx.Delete(st.hiddenKey())
	for _, former := range []Status{Queued, Running} {
		if former != st.Status {
			tx.Delete(StatusPrefix(st.TenantID, former) + st.ListEntry())
		}
	}
	tx.Set(StatusPrefix(st.TenantID, st.Status)+st.ListEntry(), nil)
	return nil
}

// Conclusion says how a run ended at its origin, as reported by the organisation that forwarded it.
type Conclusion struct {
	Origin   Origin `json:"origin"`
	TenantID string `json:"tenant_id"` // the local one
	RunID    string `json:"run_id"`
	// Sequence and FinalID identify the event that ended the run there.
	Sequence uint64 `json:"sequence"`
	FinalID  string `json:"final_id"`
	// Stop says that the run is to be canceled if it is still in progress here. By is then the principal, and EventID the id of
	// the event, if the run can be ended immediately.
	Stop          bool   `json:"stop"`
	By            string `json:"by"`
	EventID       string `json:"event_id"`
	CorrelationID string `json:"correlation_id"`
}

// Concluded is the local result of a run whose origin has reported its end.
type Concluded struct {
	RunID string `json:"run_id"`
	// Status and CompletedAt are the run's values here, or null for a run that never arrived.
	Status      *Status    `json:"status"`
	CompletedAt *time.Time `json:"completed_at"`
	// Superseded says that the run has not ended here as it did there.
	Superseded bool `json:"superseded"`
}

// Conclude records how another organisation's run ended at its origin. It must be part of a command that has authenticated the
// sender. If the run ended differently there, the local result is superseded. A run that has not arrived yet will be refused.
// Calling Conclude again with the same values changes nothing.
func (c *InboundCommands) Conclude(tx storage.Tx, a Conclusion) (Concluded, error) {
	done := Concluded{RunID: a.RunID, Superseded: true}
	key := NoteKey(&a.Origin, a.RunID)
	k, err := FindRecord[InboundNote](tx, key)
	if err != nil {
		return done, err
	}
	if k == nil || k.TenantID == "" {
		if k != nil && k.Concluded {
			return done, nil
		}
		return done, (&InboundNote{Canceled: true, Concluded: true}).Save(tx, key)
	}
	at := KeysOf(a.TenantID, a.RunID)
	st, in, err := concludable(tx, at, k, &a)
	if err != nil {
		return done, err
	}
	if done.Superseded, err = endedOtherwise(tx, st, &a); err != nil {
		return done, err
	}
	if st.Remote.ReportPending() {
		if err := st.EndReportWait(tx); err != nil {
			return done, err
		}
	}
	if in.Final == nil {
		if err := markConcluded(tx, st); err != nil {
			return done, err
		}
	}
	if err := tellExecutor(tx, st, in.Final == nil && done.Superseded); err != nil {
		return done, err
	}
	if in.Superseded != done.Superseded || in.Final == nil {
		in.Superseded, in.Final = done.Superseded, &FinalEvent{Sequence: a.Sequence, ID: a.FinalID}
		if err := in.Save(tx, at); err != nil {
			return done, err
		}
	}
	if a.Stop && !st.Status.Final() {
		cancel := CancelArgs{TenantID: a.TenantID, RunID: a.RunID, EventID: a.EventID, By: a.By, CorrelationID: a.CorrelationID, Peer: a.Origin.TrustDomain}
		if err := Cancel(tx, st, &cancel, OutboundPeer{}); err != nil {
			return done, err
		}
	}
	st.Save(tx)
	done.Status, done.CompletedAt = &st.Status, TimeOrNil(st.CompletedMS)
	return done, nil
}

// concludable reads a run whose end is reported, and returns fault.NotFound if the sender is not the run's origin.
func concludable(r storage.Reader, at Keys, k *InboundNote, a *Conclusion) (*State, *InboundRecord, error) {
	if k.TenantID != a.TenantID {
		return nil, nil, ErrNoRun()
	}
	st, err := ReadState(r, at)
	if err != nil {
		return nil, nil, err
	}
	in, err := ReadInbound(r, at)
	if err == nil && !in.Owns(a.Origin) {
		err = ErrNoRun()
	}
	return st, in, err
}

// endedOtherwise reports whether the run has not ended here with the event that ended it at its origin.
func endedOtherwise(r storage.Reader, st *State, a *Conclusion) (bool, error) {
	if !st.Status.Final() || st.Sequence != a.Sequence {
		return true, nil
	}
	same, err := EndedBy(r, st, a.FinalID)
	return !same, err
}
