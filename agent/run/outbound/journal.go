package outbound

import (
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Relay is a part of a journal, as reported by the run's executor.
type Relay struct {
	run.Lease
	Attempt uint64 `json:"attempt"`
	// After is the sequence number that the relay believes to be the last.
	After uint64 `json:"after"`
	// Events are envelopes that CheckRelayed has accepted, in order.
	Events [][]byte `json:"events"`
	// Input is the digest of the input with which the relay has sent the run, or nil. It is stored with
	// the first events.
	Input *run.InputDigest `json:"input,omitempty"`
	// Hints are for restoring values in the last event.
	Hints placeholder.Hints `json:"hints,omitzero"`
	// Restores says that the run was offered with placeholders, so that its events may grow.
	Restores bool `json:"-"`
	// MayReplace says that the last event is run.failed, and that the run's route replaces failed runs.
	MayReplace bool `json:"-"`
}

// maxJournal limits the number of events in the journal of a run that another organisation executes.
const maxJournal = 100_000

// evalRelay adds events from the executor to the origin's journal. Retrying with the same events returns the same answer.
func evalRelay(tx storage.Tx, a Relay) (last uint64, err error) { return a.apply(tx, nil) }

// apply is evalRelay. failure is set if the only event is a failure that may lead to a replacement.
func (a *Relay) apply(tx storage.Tx, failure *failureArgs) (last uint64, err error) {
	if st, err := state.ReadState(tx, state.KeysOf(a.TenantID, a.RunID)); err != nil {
		return 0, err
	} else if a.After < st.Sequence && a.inJournal(tx, st) {
		return st.Sequence, nil
	}
	return a.After + uint64(len(a.Events)), updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		switch {
		case f.Phase == run.Held || f.Attempt != a.Attempt:
			return errPhase(f)
		case a.After != st.Sequence:
			return fault.New(fault.Conflict, "The run's journal was modified concurrently; reload it and retry.").With("last_sequence", st.Sequence)
		}

		events := make([][]byte, len(a.Events))
		for i, raw := range a.Events {
			restored, err := restorePrincipal(tx, st, raw)
			if err != nil {
				return err
			}
			events[i] = restored
		}
		if err := restoreValues(tx, st, a.After, events, a.Hints); err != nil {
			return err
		}

		for last, value := range event.Repack(events, a.After) { // an error below discards them
			tx.Set(event.Key(st.TenantID, st.RunID, last), value)
		}
		for _, raw := range events {
			if err := copyEvent(tx, st, f, raw, true, failure); err != nil {
				return err
			}
		}
		if f.Phase == run.Offered {
			if err := markAccepted(tx, st, f); err != nil {
				return err
			}
			if f.Sent != nil {
				f.Sent.Input = a.Input
			}
			if err := st.SaveForwarding(tx, f); err != nil {
				return err
			}
		}
		if st.Status.Final() {
			return st.Finish(tx)
		}
		return enforceSlice(tx, st)
	})
}

// CompletedWithin is how long after its deadline a run may still be completed by another organisation. It allows for the time
// that the run took to get there, which an executor can't see.
const CompletedWithin = time.Second

// CompletedLate reports whether another organisation completed a run too late to count. ended is the time of completion by that
// organisation's clock, and came is when this cluster learned of it. A result that arrived in time was completed in time,
// whatever the other clock says.
func CompletedLate(deadline, ended, came time.Time) bool {
	last := deadline.Add(CompletedWithin)
	return came.After(last) && ended.After(last)
}

// copyEvent adds an envelope to the journal unchanged, unless it is stored already, and applies it to the run.
func copyEvent(tx storage.Tx, st *state.State, f *run.Forwarding, raw []byte, stored bool, failure *failureArgs) error {
	v, err := event.ScanOwn(raw)
	if err != nil {
		return fault.Invalid("events", "An event is malformed.").Because(err)
	}
	at, err := time.Parse(time.RFC3339, string(v.Time))
	if v.Sequence > maxJournal {
		return fault.Invalid("events", "A run must have at most %d events.", maxJournal)
	}
	if err != nil || v.Sequence != st.Sequence+1 {
		return fault.Invalid("events",
			"Cannot append event %d to the run's journal after event %d: invalid sequence number or timestamp.",
			v.Sequence, st.Sequence).Because(err)
	}
	if err := CheckReadable(event.Type(v.Type), v.Payload); err != nil {
		return fault.Invalid("events", "The payload of a %s event is invalid: %v", v.Type, err)
	}
	if err := checkClientCalls(f, event.Type(v.Type), v.Payload); err != nil {
		return err
	}
	before := st.TotalSpend()
	if err := st.NoteEffect(tx, event.Type(v.Type), v.Payload); err != nil {
		return err
	}
	if err := st.Next(event.Type(v.Type), v.Payload, at); err != nil {
		return fault.Invalid("events", "%s", err.Error())
	}
	if !stored {
		tx.Set(event.Key(st.TenantID, st.RunID, st.Sequence), raw)
	}
	if st.Status.Final() {
		followTotalUsage(st, v.Payload)
	}
	if err := st.NoteResults(tx, event.Type(v.Type), v.Payload); err != nil {
		return err
	}
	if err := st.NotifyOrigin(tx, event.Type(v.Type)); err != nil {
		return err
	}
	if event.Type(v.Type) == event.RunForwarded {
		if err := followForward(tx, st, f, v.Payload); err != nil {
			return err
		}
	}
	if event.Type(v.Type) == event.RunExtended {
		if err := adoptDeadline(tx, st, f, v.Payload); err != nil {
			return err
		}
	}
	if err := st.FollowSlice(tx, f, event.Type(v.Type), v.Payload); err != nil {
		return err
	}
	if err := noteObstacle(tx, f, st.Keys, event.Type(v.Type), v.Payload); err != nil {
		return err
	}
	if err := followWait(tx, st, f, event.Type(v.Type), v.Payload, at); err != nil {
		return err
	}
	if err := st.AddSpendToAncestors(tx, before); err != nil {
		return err
	}
	if failure != nil { // before webhooks are told, which name the replacement
		if err := replaceFailed(tx, st, f, failure, raw); err != nil {
			return err
		}
	}
	return st.Notify(tx, string(v.ID), event.Type(v.Type), v.Payload, at)
}

// CheckReadable refuses payloads from other organisations that readers of the run could not use: a final event has to say how the run
// ended, and one of a run that waits what it waits for.
func CheckReadable(t event.Type, payload []byte) error {
	if t == event.RunWaiting {
		_, err := remoteWait(payload)
		return err
	}
	if !t.Final() {
		return nil
	}
	o, err := run.DecodeOutcome(payload)
	switch {
	case err != nil:
		return err
	case t == event.RunCompleted && o.Output == nil:
		return errors.New("the field \"output\" is required")
	case t == event.RunFailed && (o.Error == nil || !fault.Code(o.Error.Code).Known()):
		return errors.New("the field \"error.code\" is required")
	case t == event.RunFailed && o.Error.Details["replaced_by"] != nil: // clients would follow it
		return errors.New("an event from a peer must not contain the field error.details.replaced_by")
	}
	return nil
}

// inJournal reports whether the journal already contains a's events at the place where a would have put them.
func (a *Relay) inJournal(r storage.Reader, st *state.State) bool {
	if a.After+uint64(len(a.Events)) > st.Sequence {
		return false
	}
	for i, raw := range a.Events {
		have, err := readAsReceived(r, st, a.After+1+uint64(i))
		if err != nil || !sameEvent(have, raw) {
			return false
		}
	}
	return true
}

// Pushed is an event as pushed by the executor of a run.
type Pushed struct {
	RunID string `json:"run_id"`
	Raw   []byte `json:"raw"`
	// Misfit marks a run.completed whose answer doesn't fit the run's output schema.
	Misfit bool `json:"misfit,omitempty"`
}

// Verdict is the result for a pushed event: accepted (Reason is ""), or the reason why not.
type Verdict struct {
	Reason event.Reason `json:"reason,omitempty"`
	// Expected is the sequence number that would have been accepted, if the reason is a gap.
	Expected uint64 `json:"expected,omitempty"`
}

// Pusher is another organisation that pushes events of the runs that it executes for TenantID. It knows the tenant as TheirTenant.
type Pusher struct {
	PeeringID, TenantID, TheirTenant string
	// Only says that the pusher acts for TheirTenant alone, and not for whoever executes the runs there.
	Only bool
}

// Ingest adds events that another organisation pushes to the journals of the runs that it executes. It must be part of a command
// that has authenticated the pusher. Events that were pushed before are reported as duplicates.
func (c *Commands) Ingest(tx storage.Tx, by Pusher, events []Pushed) ([]Verdict, error) {
	in := ingest{tx: tx, by: by, at: make(map[string]*ingested)}
	out := make([]Verdict, len(events))
	for i := range events {
		v, err := in.one(&events[i])
		if err != nil {
			return nil, err
		}
		out[i] = v
	}
	return out, in.save()
}

type ingest struct {
	tx storage.Tx
	by Pusher
	at map[string]*ingested
	// restored is the size of the events in which values were restored.
	restored int
	// values is the size of the values that were put into events, also into those that became too large.
	values int
}

// ingested is a run that events were pushed for. st is nil if the pusher doesn't execute the run.
type ingested struct {
	st      *state.State
	fwd     *run.Forwarding
	before  run.Status
	waited  bool // for calls there, before the events
	touched bool

	restorer *placeholder.Restorer // nil if the run restores no values
}

// run returns the run, with a nil st unless the pusher executes it.
func (in *ingest) run(runID string) (*ingested, error) {
	if r := in.at[runID]; r != nil {
		return r, nil
	}
	r := new(ingested)
	in.at[runID] = r
	st, err := state.ReadState(in.tx, state.KeysOf(in.by.TenantID, runID))
	if fault.Is(err, fault.NotFound) || err == nil && !st.Remote.ToPeer() {
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	a, err := state.ReadForwarding(in.tx, st.Keys)
	if err == nil && a.Phase != run.Held && a.Target().PeeringID == in.by.PeeringID && (!in.by.Only || a.Target().TenantID == in.by.TheirTenant) {
		r.st, r.fwd, r.before, r.waited = st, a, st.Status, st.Phase() == state.AwaitingCalls
		r.restorer = placeholder.NewRestorer(in.tx, st, placeholder.Hints{})
	}
	return r, err
}

func (in *ingest) one(p *Pushed) (Verdict, error) {
	r, err := in.run(p.RunID)
	if err != nil {
		return Verdict{}, err
	}
	if r.st == nil {
		return Verdict{Reason: event.NotOwner}, nil
	}
	st := r.st
	head := st.Head()
	after := st.Sequence
	v, err := event.Scan(p.Raw)
	if err == nil && v.Sequence <= st.Sequence {
		after = v.Sequence - 1 // it may be in the journal already
	}
	if head.TenantID = in.by.TheirTenant; string(v.TenantID) == in.by.TenantID {
		head.TenantID = in.by.TenantID // a pusher may use this cluster's name for the tenant
	}
	v, kept, err := event.CheckRelayed(p.Raw, &head, after, in.by.TenantID)
	var no *event.Rejection
	switch {
	case kept != nil && v.Sequence <= st.Sequence:
		return in.again(r, v.Sequence, kept)
	case errors.As(err, &no) && (no.Reason == event.Gap || kept != nil) && st.Status.Final():
		return Verdict{Reason: event.AfterFinal}, nil
	case errors.As(err, &no):
		verdict := Verdict{Reason: no.Reason}
		if no.Reason == event.Gap {
			verdict.Expected = st.Sequence + 1
		}
		return verdict, nil
	case st.Status.Final() || event.Type(v.Type) == event.RunCompleted && completedLate(in.tx, st, &v):
		return Verdict{Reason: event.AfterFinal}, nil
	case p.Misfit:
		return Verdict{Reason: event.TypeNotAllowed}, nil
	}
	if kept, err = restorePrincipal(in.tx, st, kept); err != nil {
		return Verdict{}, err
	}
	return in.add(r, v.Sequence, kept)
}

// add appends a checked event to the journal.
func (in *ingest) add(r *ingested, sequence uint64, received []byte) (Verdict, error) {
	later := Verdict{Reason: event.Gap, Expected: sequence} // the pusher sends it again
	if r.restorer != nil && in.values > maxRestoredIngest {
		return later, nil
	}

	before := r.restorer.Size()
	restored, err := r.restorer.Restore(received)
	if fault.Is(err, fault.InvalidRequest) {
		return Verdict{Reason: event.TypeNotAllowed}, nil
	}
	if err != nil {
		return Verdict{}, err
	}
	in.values += r.restorer.Size() - before

	kept := received
	if restored != nil {
		if in.restored+len(restored) > maxRestoredIngest {
			return later, nil
		}
		in.restored += len(restored)
		kept = restored
	}

	if err := copyEvent(in.tx, r.st, r.fwd, kept, false, nil); err != nil {
		return Verdict{Reason: event.TypeNotAllowed}, nil //nolint:nilerr // the verdict is the answer
	}
	if restored != nil {
		placeholder.SaveReceived(in.tx, r.st.Keys, sequence, received)
	}

	r.touched, r.fwd.Pushed = true, sequence
	return Verdict{}, markAccepted(in.tx, r.st, r.fwd)
}

// completedLate reports whether v completes the run too late to count. Its relay or the leader's deadline task then ends the run
// as failed.
func completedLate(tx storage.Tx, st *state.State, v *event.View) bool {
	at, err := time.Parse(time.RFC3339, string(v.Time))
	return err == nil && CompletedLate(state.TimeOf(st.DeadlineMS), at, tx.Now())
}

// again judges an event whose sequence number the journal already has.
func (in *ingest) again(r *ingested, sequence uint64, kept []byte) (Verdict, error) {
	have, err := readAsReceived(in.tx, r.st, sequence)
	switch {
	case err != nil:
		return Verdict{}, err
	case !sameEvent(have, kept):
		return Verdict{Reason: event.BodyChanged}, nil
	case sequence <= r.fwd.Pushed:
		return Verdict{Reason: event.Duplicate}, nil
	}
	r.touched, r.fwd.Pushed = true, sequence // relayed earlier, and now pushed for the first time
	return Verdict{}, nil
}

func (in *ingest) save() error {
	for _, r := range in.at {
		if !r.touched {
			continue
		}
		if err := r.st.SaveForwarding(in.tx, r.fwd); err != nil {
			return err
		}
		if r.st.Status.Final() && !r.before.Final() {
			if err := r.st.RenewRelay(in.tx); err != nil {
				return err
			}
			if err := r.st.Finish(in.tx); err != nil {
				return err
			}
		}
		if !r.st.Status.Final() && r.waited && r.st.Phase() == state.Active && r.st.Session == "" {
			if err := r.st.LeaseRelay(in.tx, "", ""); err != nil {
				return err
			}
		}
		if err := enforceSlice(in.tx, r.st); err != nil {
			return err
		}
		r.st.Save(in.tx)
	}
	return nil
}

// followTotalUsage applies the total_usage in the final event of a forwarded run, if it has a valid one.
func followTotalUsage(st *state.State, body []byte) {
	if total, err := run.UsageIn(body, "total_usage"); err == nil && total != (run.Spend{}) {
		st.HasChildren, st.Below = true, total.Minus(st.Spend())
	}
}

// recordEnding sets the ending of a run that is about to be ended here. why is nil if the executor is lost.
func recordEnding(f *run.Forwarding, st *state.State, why *run.Error) {
	switch {
	case f.Phase == run.Held || !f.Target().Settlement:
	case why != nil && why.Details["reason"] != nil && why.Details["peer_lost"] != true &&
		fault.Code(why.Code) == fault.Unavailable: // invalid events
	case st.CancelMS != 0 || why != nil && fault.Code(why.Code) == fault.Forbidden:
		f.Ending = run.EndedByBuyer
	default:
		f.Ending = run.EndedVoid
	}
}

// PeerRestored is the details.reason of a run that was open between two organisations when the
// cluster of one of them was restored. The two journals may have diverged, and a run that the
// backup shows as unsent may have been executed since, so none of them continues.
const PeerRestored = state.PeerRestored
