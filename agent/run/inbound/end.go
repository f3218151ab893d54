package inbound

import (
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
)

// The journal at a run's origin decides how the run ended. An executor shows the end that the run has here at once. If the origin
// then reports another one, or none in time, the result here is superseded.

// CheckReport marks the end of a run as superseded whose origin has not reported its own within the grace period: as far as this
// cluster can know, the run was given up there. If there is still time, unreported schedules the next check.
func CheckReport(tx storage.Tx, st *state.State, a service.Grace) error {
	if late := max(st.DeadlineMS, st.CompletedMS, a.ListeningMS) + a.GraceMS; tx.Now().UnixMilli() < late {
		st.SetCheckTime(tx, late)
		return nil
	}
	in, err := state.ReadInbound(tx, st.Keys)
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
func tellExecutor(tx storage.Tx, st *state.State, again bool) error {
	if !st.Status.Final() || !st.Remote.ToPeer() {
		return nil
	}
	if again {
		f, err := state.ReadForwarding(tx, st.Keys)
		if err != nil || f.Phase == run.Held || !f.Target().FinalAck {
			return err
		}
		if st.OweAck(); st.Session != "" {
			return st.RenewRelay(tx)
		}
	}
	if !st.Remote.AckPending() || st.Session != "" {
		return nil
	}
	return st.LeaseRelay(tx, "", "")
}

// Conclusion says how a run ended at its origin, as reported by the organisation that forwarded it.
type Conclusion struct {
	Origin   run.Origin `json:"origin"`
	TenantID string     `json:"tenant_id"` // the local one
	RunID    string     `json:"run_id"`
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
	Status      *run.Status `json:"status"`
	CompletedAt *time.Time  `json:"completed_at"`
	// Superseded says that the run has not ended here as it did there.
	Superseded bool `json:"superseded"`
}

// Conclude records how another organisation's run ended at its origin. It must be part of a command that has authenticated the
// sender. If the run ended differently there, the local result is superseded. A run that has not arrived yet will be refused.
// Calling Conclude again with the same values changes nothing.
func (c *Commands) Conclude(tx storage.Tx, a Conclusion) (Concluded, error) {
	done := Concluded{RunID: a.RunID, Superseded: true}
	key := note.Key(&a.Origin, a.RunID)
	k, err := state.FindRecord[note.Note](tx, key)
	if err != nil {
		return done, err
	}
	if k == nil || k.TenantID == "" {
		if k != nil && k.Concluded {
			return done, nil
		}
		return done, (&note.Note{Canceled: true, Concluded: true}).Save(tx, key)
	}
	at := state.KeysOf(a.TenantID, a.RunID)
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
		in.Superseded, in.Final = done.Superseded, &state.FinalEvent{Sequence: a.Sequence, ID: a.FinalID}
		if err := in.Save(tx, at); err != nil {
			return done, err
		}
		if err := st.ReleaseResults(tx); err != nil {
			return done, err
		}
	}
	if a.Stop && !st.Status.Final() {
		cancel := service.CancelArgs{TenantID: a.TenantID, RunID: a.RunID, EventID: a.EventID, By: a.By, CorrelationID: a.CorrelationID, Peer: a.Origin.TrustDomain}
		if err := service.Cancel(tx, st, &cancel, outbound.Peer{}); err != nil {
			return done, err
		}
	}
	st.Save(tx)
	done.Status, done.CompletedAt = &st.Status, query.TimeOrNil(st.CompletedMS)
	return done, nil
}

// concludable reads a run whose end is reported, and returns fault.NotFound if the sender is not the run's origin.
func concludable(r storage.Reader, at state.Keys, k *note.Note, a *Conclusion) (*state.State, *state.InboundRecord, error) {
	if k.TenantID != a.TenantID {
		return nil, nil, state.ErrNoRun()
	}
	st, err := state.ReadState(r, at)
	if err != nil {
		return nil, nil, err
	}
	in, err := state.ReadInbound(r, at)
	if err == nil && !in.Owns(a.Origin) {
		err = state.ErrNoRun()
	}
	return st, in, err
}

// endedOtherwise reports whether the run has not ended here with the event that ended it at its origin.
func endedOtherwise(r storage.Reader, st *state.State, a *Conclusion) (bool, error) {
	if !st.Status.Final() || st.Sequence != a.Sequence {
		return true, nil
	}
	same, err := service.EndedBy(r, st, a.FinalID)
	return !same, err
}

// markConcluded notes the origin's first report for the line of a run that has ended before it.
func markConcluded(tx storage.Tx, st *state.State) error {
	if !st.Remote.ReceiptIn() || !st.Status.Final() {
		return nil
	}
	key, flags := st.MarkerKey(run.AsExecutor), state.MarkerConcluded
	pending, err := tx.Get(key)
	if err != nil {
		return err
	}
	if pending == nil {
		flags |= state.MarkerRepeated
	}
	tx.Set(key, []byte{byte(flags)})
	return nil
}
