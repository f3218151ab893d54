package outbound

import (
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/internal/trail"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Begin marks a new run as forwarded and leases it to a node as its relay. An offer means that the node of the named session
// can send the run immediately: if that node gets the lease, the run is offered in this command and need not wait for another.
func (Peer) Begin(tx storage.Tx, st *state.State, f *run.Forwarding, session string, offer service.FirstOffer) error {
	st.Forward()
	f.Phase = run.Held
	f.Attempt = 0 // an evaluation whose entry was lost may have changed f
	f.LastOffered = ""
	if err := st.LeaseRelay(tx, session, ""); err != nil {
		return err
	}
	if offer.EventID != "" && session != "" && st.Session == session {
		if err := reserveSlice(tx, st, f.Target(), offer.EventID); sliceRefused(err) {
			if quota.OnlyReserved(err) {
				f.LastRefusal = new(reservedAt(f.Target(), fault.Of(err)))
			}
			return st.SaveForwarding(tx, f) // the relay's offer waits, or moves on
		} else if err != nil {
			return err
		}
		f.FirstEpoch = st.Epoch
		if err := recordOffer(tx, f, st, offer.EventID, screening{offer.Redaction, offer.Values}); err != nil {
			return err
		}
	}
	return st.SaveForwarding(tx, f)
}

// Hold marks a new run as forwarded that is parked. It gets its relay when it continues.
func (Peer) Hold(tx storage.Tx, st *state.State, f *run.Forwarding) error {
	st.Forward()
	f.Phase = run.Held
	return st.SaveForwarding(tx, f)
}

// maxOffers is the journal length up to which another event about an offer may be added. The limit exists because the peer receives
// the whole journal.
const maxOffers = MaxPrefix - 8

// recordOffer records that the run is about to be sent to the current target, in the journal too unless the last such event says the same.
// f is not saved.
func recordOffer(tx storage.Tx, f *run.Forwarding, st *state.State, offerID string, how screening) error {
	f.Redaction = how.redaction
	if how.values != nil {
		st.OfferPlaceholders()
		if err := how.values.Save(tx, st.Keys); err != nil {
			return err
		}
	}

	if err := auditMove(tx, st, f, (*trail.Run).RecordOffer); err != nil {
		return err
	}

	t := f.Target()
	to := t.Organization + "/" + t.StackID
	if ruleset := f.RedactedBy(); ruleset != "" { // the ruleset may be edited between two offers
		to += "/" + ruleset
	}

	if f.LastOffered != to && st.Sequence < maxOffers {
		f.LastOffered = to
		body, err := payload.Encode(forwardedEvent(f, st))
		if err != nil {
			return fmt.Errorf("run: failed to encode run.forwarded event: %w", err)
		}
		if err := st.Append(tx, &event.Draft{ID: offerID, Type: event.RunForwarded, Payload: body}); err != nil {
			return err
		}
	}
	f.Phase, f.Mark, f.OfferID = run.Offered, st.Sequence, offerID
	f.Attempt++
	receipt := t.Receipts && f.Salt != nil
	if st.Offer(t.FinalAck, receipt); receipt {
		f.Sent = &run.SentOffer{Attempt: f.Attempt}
	}
	return nil
}

// readRelayed reads a forwarded run for its relay. The error is fault.Conflict if l is no longer the run's lease, or if the run has ended
// and its peer need not be told.
func readRelayed(r storage.Reader, l run.Lease) (*state.State, *run.Forwarding, error) {
	st, err := state.ReadState(r, state.KeysOf(l.TenantID, l.RunID))
	switch {
	case err != nil:
		return nil, nil, err
	case st.Status.Final() && !st.Remote.AckPending():
		return nil, nil, state.ErrFinal(st)
	case !st.Remote.ToPeer() || !st.LeasedTo(l):
		return nil, nil, state.ErrFenced()
	}
	f, err := state.ReadForwarding(r, st.Keys)
	return st, f, err
}

// updateRelayed is like update, for an unfinished run that l is the relay of. It doesn't save f.
func updateRelayed(tx storage.Tx, l run.Lease, change func(st *state.State, f *run.Forwarding) error) error {
	st, f, err := readRelayed(tx, l)
	if err == nil && st.Status.Final() {
		err = state.ErrFinal(st)
	}
	if err == nil {
		err = change(st, f)
	}
	if err == nil {
		st.Save(tx)
	}
	return err
}

func errPhase(f *run.Forwarding) error {
	return fault.New(fault.Conflict, "Cannot update the forwarded run: its forwarding state has changed (now %s, attempt %d).",
		f.Phase, f.Attempt).With("reason", "phase")
}

type offerArgs struct {
	run.Lease
	EventID string `json:"event_id"`
	Target  int    `json:"target"`
	StackID string `json:"stack_id"` // the node that is asked, if it isn't the one that the target names
	// Redaction is how this offer's request is redacted, or nil.
	Redaction *run.Redaction `json:"redaction,omitempty"`
	// Values is set if the request has placeholders.
	Values *placeholder.Table `json:"values,omitempty"`
	// ClusterID is this cluster's, which a restore may have changed since the run was created.
	ClusterID string `json:"cluster_id,omitempty"`
	// Skipped says why the targets before this one aren't asked.
	Skipped []run.PassedTarget `json:"skipped,omitempty"`
}

// evalOffer records that a run is about to be sent to a target, or queues the run here if this cluster is the target. A retry is
// harmless, even if the offer has been withdrawn since.
func (c *Commands) evalOffer(tx storage.Tx, a offerArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		if f.OfferID == a.EventID {
			return nil
		}
		if f.Phase != run.Held || a.Target < 0 || a.Target >= len(f.Targets) {
			return errPhase(f)
		}
		if len(a.Skipped) > 0 {
			f.Skipped = run.WithPassed(f.Skipped, a.Skipped...)
		}
		if f.Next = a.Target; f.Target().Local {
			return c.proceed(tx, st, f, a.EventID)
		}
		if a.StackID != "" {
			f.Target().StackID = a.StackID
		}
		switch err := reserveSlice(tx, st, f.Target(), a.EventID); {
		case fault.Is(err, fault.QuotaExceeded):
			return c.skipTarget(tx, st, f, fault.Of(err), a.EventID)
		case quota.OnlyReserved(err):
			return c.awaitBudget(tx, st, f, fault.Of(err), a.EventID)
		case err != nil:
			return err
		}
		if f.AwaitsBudget() {
			f.LastRefusal = nil
		}
		if f.Salt != nil {
			f.ClusterID = a.ClusterID
		}
		if err := recordOffer(tx, f, st, a.EventID, screening{a.Redaction, a.Values}); err != nil {
			return err
		}
		return st.SaveForwarding(tx, f)
	})
}

type withdrawArgs struct {
	run.Lease
	Attempt uint64      `json:"attempt"`
	Why     run.Refusal `json:"why"`
	EventID string      `json:"event_id"` // of the run's final event, if the run ends
}

// evalWithdraw withdraws an offer that has definitely not been taken, so that the next target can be asked, or the run queued
// here. If every target has permanently refused, the run ends.
func (c *Commands) evalWithdraw(tx storage.Tx, a withdrawArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		if f.Phase == run.Held && f.Attempt == a.Attempt {
			return nil
		}
		if f.Phase != run.Offered || f.Attempt != a.Attempt || st.Sequence != f.Mark {
			return errPhase(f)
		}
		if err := releaseSlice(tx, st); err != nil {
			return err
		}
		if !a.Why.Unsent {
			if err := linkRefuser(tx, st, f); err != nil {
				return err
			}
		}
		f.Phase, f.Sent = run.Held, nil
		st.WithdrawOffer()
		left := recordRefusal(f, a.Why)
		if canceled := st.CancelMS != 0; !canceled && left && tx.Now().UnixMilli() < st.DeadlineMS {
			return c.proceed(tx, st, f, a.EventID)
		} else if err := st.SaveForwarding(tx, f); err != nil {
			return err
		} else if canceled { // requested while it was unknown whether the run had been taken
			return st.EndCanceled(tx, a.EventID)
		}
		if !left {
			return st.EndFailed(tx, a.EventID, errRefused(f))
		}
		return st.EndFailed(tx, a.EventID, errNotTaken(f, st)) // the deadline task has skipped it, as the peer might have had it
	})
}

// proceed leaves a held run to its relay, which offers it to the next target, or queues it here if this cluster is the next target. If
// the run can't be executed here, it goes on to the following target, and ends if there is none. proceed saves f.
func (c *Commands) proceed(tx storage.Tx, st *state.State, f *run.Forwarding, eventID string) error {
	left := true
	if t := f.Target(); t.Local {
		formerMS := st.DeadlineMS
		err := c.executeHere(tx, st, f)
		if err == nil && st.Remote.FromPeer() && st.DeadlineMS > formerMS {
			if err := ReportDeadline(tx, st, eventID); err != nil {
				return err
			}
		}
		if err == nil {
			return recordReturn(tx, st, f, eventID)
		}
		if fault.Is(err, fault.Internal) {
			return err
		}
		why := fault.Of(err)
		left = recordRefusal(f, refusedHere(t, why))
	}
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	if !left {
		return st.EndFailed(tx, eventID, errRefused(f))
	}
	return nil
}

// executeHere queues a run in this cluster that was to be forwarded and that definitely nobody else has. From then on it is like any
// other run of this cluster, with the agent's defaults for the options that its request left open. Its quota slot, journal and
// idempotency key already exist here. If it returns an error other than fault.Internal, the run is refused here
// and nothing has been written.
func (c *Commands) executeHere(tx storage.Tx, st *state.State, f *run.Forwarding) error {
	rec, err := state.ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	args := service.CreateArgs{
		TenantID: st.TenantID, AgentID: st.AgentID, Options: *rec.Options, Given: f.Given, PolicyContext: tenancy.PolicyContext{Region: st.Region},
	}
	options, err := c.runs.Admit(tx, &args)
	if err != nil {
		return err
	}
	limit := allowance.LimitOf(&options)
	if rec.Replaces != "" { // it has only the time that was left
		options.TimeoutMS = min(options.TimeoutMS, rec.Options.TimeoutMS)
	}
	if st.Remote.FromPeer() { // the origin's time limit is all that it has
		if options.TimeoutMS, err = fallbackTimeoutMS(tx, st, options.TimeoutMS); err != nil {
			return err
		}
		if limit, err = c.runs.AgentLimit(tx, args); err != nil { // a peer's limits don't replace the agent's
			return err
		}
	}
	if err := st.AddLimit(tx, limit); err != nil {
		return err
	}
	if err := args.WriteDefinition(tx, st); err != nil {
		return err
	}
	waited := st.WaitedMS // for its turn
	st.SetOptions(&options)
	st.PersonWaitMS = max(st.PersonWaitMS, args.PersonWaitMS)
	st.DeadlineMS, st.MaxWaitMS = st.DeadlineMS+waited, st.MaxWaitMS+waited
	rec.Options, rec.DeadlineMS = &options, st.DeadlineMS
	rec.Route = &run.LocalRoute{RouteID: f.RouteID, PassedOver: f.PassedOver()}
	raw, err := storage.Encode(rec)
	if err != nil {
		return err
	}
	tx.Set(st.RecordKey(), raw)
	session := st.Session
	if session != "" {
		if _, err := st.ReleaseLease(tx); err != nil {
			return err
		}
	}
	if wanted := f.Target().StackID; wanted != "" {
		if session, err = queue.CurrentSession(tx, wanted); err != nil {
			return err
		}
	}
	if err := auditMove(tx, st, f, (*trail.Run).RecordReturn); err != nil {
		return err
	}
	tx.Delete(st.ForwardKey())
	st.TakeBack()
	st.StackID = ""
	st.SetCheckTime(tx, st.DeadlineMS)
	return state.LeaseOrQueue(tx, st, session)
}

type giveUpArgs struct {
	run.Lease
	Attempt uint64     `json:"attempt"`
	EventID string     `json:"event_id"`
	Failure *run.Error `json:"failure"` // nil means that the peer is lost
	// Replacement is set for a lost run whose route replaces it.
	Replacement *replacementPlan `json:"replacement,omitempty"`
}

// evalGiveUp ends a run whose peer is lost or no longer trustworthy. Whatever that peer reports later does not count. A run that was to be canceled ends
// as canceled. A held run has no peer to lose, but may fail because it must not be sent.
func evalGiveUp(tx storage.Tx, a giveUpArgs) (none struct{}, err error) {
	return none, updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		if f.Phase == run.Held && a.Failure == nil || f.Attempt != a.Attempt {
			return errPhase(f)
		}
		f.Attempt++
		f.Lost = a.Failure == nil
		recordEnding(f, st, a.Failure)
		if err := st.SaveForwarding(tx, f); err != nil {
			return err
		}
		if st.CancelMS != 0 {
			return st.EndCanceled(tx, a.EventID)
		}
		if f.Lost {
			return endLost(tx, st, f, a.Replacement, a.EventID, errLost(f, st))
		}
		why := &fault.Error{Code: fault.Code(a.Failure.Code), Message: a.Failure.Message, Details: a.Failure.Details}
		if why.Details["peer_lost"] == true {
			return endLost(tx, st, f, a.Replacement, a.EventID, why)
		}
		return st.EndFailed(tx, a.EventID, why)
	})
}

// recordRefusal records why the current target does not take the run, and moves on to the next one that has not permanently refused. It
// returns false if there is none. After a temporary refusal, only the relay moves on to a higher tier.
func recordRefusal(f *run.Forwarding, why run.Refusal) bool {
	earlier, refusedBefore := f.Refusals[f.Next]
	sentBefore := refusedBefore && !earlier.Unsent
	why.Unsent = why.Unsent && !sentBefore

	if f.Refusals == nil {
		f.Refusals = make(map[int]run.Refusal)
	}
	f.Refusals[f.Next], f.LastRefusal = why, &why

	tier := f.Target().Tier
	for range f.Targets {
		f.Next = (f.Next + 1) % len(f.Targets)
		inTier := why.Permanent || f.Target().Tier <= tier
		if inTier && !f.Refusals[f.Next].Permanent {
			return true
		}
	}
	return false
}

// refusedHere returns the permanent refusal of a target that this cluster has ruled out itself.
func refusedHere(t *run.Target, why *fault.Error) run.Refusal {
	return run.Refusal{Organization: t.Organization, StackID: t.StackID, Code: why.Code, Message: why.Message, Permanent: true, Unsent: true}
}

// errNotTaken says that nobody took the run before its deadline.
func errNotTaken(f *run.Forwarding, st *state.State) *fault.Error {
	if f.AwaitsBudget() {
		e := fault.New(fault.RateLimited, "The run could not start before its deadline. %s", f.LastRefusal.Message)
		return withRefusals(f, e.With("limit", quota.ReservedLimit))
	}

	t := f.Target()
	waited := time.Duration(st.DeadlineMS-st.CreatedMS) * time.Millisecond
	e := fault.New(fault.Unavailable,
		"No peer accepted the run within %v. The last peer tried was %s; run 'agentos peers check %[2]s' to find the cause.",
		waited, t.Organization)
	if id.IsLocalPeering(t.PeeringID) {
		e.Message = fmt.Sprintf("The seller did not accept the run within %v. Retry later, or ask the seller to check "+
			"its limits on concurrent runs.", waited)
	}
	return withRefusals(f, e.With("service", "peer").With("peer", t.Organization))
}

// errRefused says that every target has permanently refused the run.
func errRefused(f *run.Forwarding) *fault.Error {
	last := f.LastRefusal
	e := fault.PeerRefused(last.Code, last.Organization, last.Message)
	if last.Code == fault.NotFound || last.Code == fault.Forbidden {
		cause := fault.WithoutListHint(e.Message)
		e.Message = strings.TrimSuffix(cause, ".") + ". To learn more, send the run id to the seller."
	}
	if last.Reason != "" {
		e = e.With("reason", last.Reason)
	}
	if last.ResetsAt != nil {
		e = e.With("resets_at", last.ResetsAt.UTC().Format(time.RFC3339))
	}
	return withRefusals(f, e.With("peer", last.Organization))
}

// withRefusals adds each target's last refusal to the error of a run, unless the run's buyer would read them.
func withRefusals(f *run.Forwarding, e *fault.Error) *fault.Error {
	if len(f.Via) > 0 {
		return e
	}

	var list []run.Refusal
	for i := range f.Targets {
		if r, ok := f.RefusalOf(i); ok {
			list = append(list, r)
		}
	}
	if len(list) == 0 {
		return e
	}
	return e.With("refusals", list)
}

// errLost says that the peer that has the run, or may have it, did not respond in time.
func errLost(f *run.Forwarding, st *state.State) *fault.Error {
	t := f.Target()
	known := "accepted"
	if f.Phase == run.Offered {
		known = "may have received"
	}

	e := fault.New(fault.Unavailable,
		"The peer %s %s the run but did not respond in time. Any later result will be ignored. Check whether the run "+
			"had side effects before you retry.", t.Organization, known)
	return e.With("service", "peer").With("peer", t.Organization).With("peer_lost", true).With("last_sequence", st.Sequence).Unknown()
}

// forwardHops sets how far a run may go beyond the organisation that it is sent to.
func forwardHops(f *run.Forwarding, c *run.Constraints, asked *run.Placing, placed *run.Placed) {
	hops, own := asked.Hops, asked.Request.Options.MaxHops != nil
	if placed.MaxHops != nil {
		hops, own = min(hops, *placed.MaxHops), true
	}
	f.Hops, f.Via = hops-1, c.Via
	f.Subcontracts = c.Subcontracts || own && c.Origin == ""
}

// MaxPrefix limits the number of events in the journal that a run is forwarded with.
const MaxPrefix = 256
