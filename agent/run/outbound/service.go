package outbound

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands of relays.
type Commands struct {
	runs *service.Commands

	offer    storage.Call[offerArgs, struct{}]
	withdraw storage.Call[withdrawArgs, struct{}]
	retarget storage.Call[retargetArgs, struct{}]
	relay    storage.Call[Relay, uint64]
	giveUp   storage.Call[giveUpArgs, struct{}]
	ackEnd   storage.Call[ackArgs, struct{}]
	letGo    storage.Call[letGoArgs, bool]
	reopen   storage.Call[reopenArgs, struct{}]

	relayFailure storage.Call[failureArgs, uint64]
	abandon      storage.Call[abandonArgs, struct{}]
}

// Define adds the commands to reg. runs must belong to the same registry.
func Define(reg *storage.Registry, runs *service.Commands) *Commands {
	c := &Commands{runs: runs}
	c.offer = storage.Define(reg, "run.offer", c.evalOffer)
	c.withdraw = storage.Define(reg, "run.withdraw", c.evalWithdraw)
	c.retarget = storage.Define(reg, "run.retarget", evalRetarget)
	c.relay = storage.Define(reg, "run.relay", evalRelay)
	c.giveUp = storage.Define(reg, "run.give_up", evalGiveUp)
	c.abandon = storage.Define(reg, "run.abandon", evalAbandon)
	c.relayFailure = storage.Define(reg, "run.relay_failure", evalRelayFailure)
	c.ackEnd = storage.Define(reg, "run.told", evalAck)
	c.letGo = storage.Define(reg, "run.let_go", evalLetGo)
	c.reopen = storage.Define(reg, "run.reopen_call", evalReopen)
	return c
}

// Options configure the Service.
type Options struct {
	Commands *Commands
	Runs     *service.Service
	// Screener also provides the store, the files and the cluster's id.
	Screener     *Screener
	Organization string
	// Placer places held runs again, and the replacements of runs.
	Placer run.Placer
	// CheckValue, if set, checks the answers of other organisations against the schemas of their runs.
	CheckValue func(schema, value json.RawMessage) error
}

// Service is the store of forwarded runs, as relays use it. It is safe for concurrent use.
type Service struct {
	*Screener
	commands *Commands
	runs     *service.Service
	org      string
	placer   run.Placer
	values   func(schema, value json.RawMessage) error
}

// New returns the Service.
func New(o Options) *Service {
	return &Service{
		Screener: o.Screener, commands: o.Commands, runs: o.Runs, org: o.Organization, placer: o.Placer, values: o.CheckValue,
	}
}

// Forward is everything a relay needs to know about a run that another organisation executes.
type Forward struct {
	run.Assignment
	run.Forwarding
	// Unsent says that no other node can have sent the run in this attempt, because it was created and offered under this very
	// lease.
	Unsent bool
	// Ended says that the run has ended, but its executor must still be told so. CompletedAt is when it ended. For a run that came from
	// another organisation, Last and LastID then identify the event that ended it at its origin.
	Ended       bool
	CompletedAt time.Time
	// FollowsVerdicts says that the run is held, and that ReviewTargets applies to it.
	FollowsVerdicts bool
	// UpstreamWait is how long a partner's run that is offered had waited for capacity before it came here.
	UpstreamWait time.Duration
	// Canceled says that a cancel was requested.
	Canceled bool
	// TenantDeleted says that the run has ended, and that its tenant is being deleted here.
	TenantDeleted bool
	// Waits says that the run waits for calls at its executor.
	Waits bool
	// Forbidden is set if the run's creator lost its rights while the run waited. Nothing more may be sent.
	Forbidden *fault.Error
	// GrantClosed is set while the grant that a waiting run came by is withdrawn, suspended or full.
	// Its outcomes are kept until the grant has room for it.
	GrantClosed bool
	// ExplicitTooling says that the run's lists of tools were written for it, here or at its origin.
	ExplicitTooling bool
	// Outcomes are those that people here have given to calls at the executor and that its journal doesn't have yet.
	Outcomes []run.Call
	// Last is the journal's last sequence number, and LastID the id of that event.
	Last   uint64
	LastID string
	// Input is what the executor gets as the run's input: the request's, after what was said before in its conversation.
	Input run.Input
	// Turn is set while a turn of a conversation is offered.
	Turn *run.TurnOf
	// ResumeOf is the run that the executor is to continue, or "".
	ResumeOf string
	// Brokering is set for a run that works for another organisation. It has what the executor is
	// told, and the scopes that it must not get.
	Brokering run.Brokering
	// Pseudonyms replace the names of the run's origin in all that is sent. They are nil if it has none.
	Pseudonyms *Pseudonyms
	// Values is nil unless the run is offered with placeholders.
	Values *placeholder.Table
	// Answers is nil unless Values is set.
	Answers *Answers
	// Prefix is the journal as it was when the run was offered; empty while the run is held.
	Prefix [][]byte

	slice   *allowance.Amount // the limits that the run is sent with, or nil
	history []model.Message   // of which Input has as much as fits

	deadlineRule deadlineRule // set while the run is offered
}

// Head returns the fields that all of the run's events share.
func (f *Forward) Head() event.Head {
	return event.Head{TenantID: f.TenantID, AgentID: f.AgentID, RunID: f.RunID, Traceparent: f.Traceparent}
}

// Options returns the options that the request contained. The executor chooses the others.
func (f *Forward) Options() agent.RunDefaults {
	o := f.Given.Select(f.Request.Options)
	if hops, subcontracts := f.Onward(); subcontracts {
		o.MaxHops = &hops
	}
	if f.slice != nil {
		o.MaxTokens, o.MaxCostUSD = f.slice.Options()
	}
	return o
}

// LoadForward reads what a relay needs from this node's copy of the store. The error is fault.Conflict if l is no longer the
// run's lease, or if there is nothing left to do for the run.
func (s *Service) LoadForward(ctx context.Context, l run.Lease) (*Forward, error) {
	f := new(Forward)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, fwd, err := readRelayed(r, l)
		if err != nil {
			return err
		}
		f.Forwarding = *fwd
		if err := f.checkFollowsVerdicts(r); err != nil {
			return err
		}
		if f.Assignment, err = service.ReadAssignment(r, st); err != nil {
			return err
		}
		if f.slice, err = sliceLimit(r, st); err != nil {
			return err
		}
		if err := f.LoadInput(r, st); err != nil {
			return err
		}
		if f.Phase == run.Offered {
			if f.deadlineRule, err = readDeadlineRule(r, st, fwd); err != nil {
				return err
			}
			if f.UpstreamWait, err = upstreamWait(r, st); err != nil {
				return err
			}
			if f.Turn, err = turnAt(r, st, f.Target()); err != nil {
				return err
			}
		}
		if f.ResumeOf, err = sourceAtPeer(r, st); err != nil {
			return err
		}
		if f.Brokering, err = brokering(r, st, &f.Assignment); err != nil {
			return err
		}
		if f.Pseudonyms, err = readPseudonyms(r, st, &f.Assignment); err != nil {
			return err
		}
		f.Unsent = f.Phase == run.Offered && f.Attempt == 1 && f.FirstEpoch == l.Epoch
		if f.Waits = st.Phase() == state.AwaitingCalls; !st.Status.Final() {
			if f.Outcomes, err = unsentOutcomes(r, st); err != nil {
				return err
			}
		}
		if f.ExplicitTooling = !f.Request.Tooling.Empty() && !f.Child; f.ExplicitTooling && f.Origin != "" {
			in, err := state.FindRecord[state.InboundRecord](r, st.OriginKey())
			if err != nil {
				return err
			}
			f.ExplicitTooling = in != nil && !in.InheritedTooling && f.Target().Settlement
		}
		f.GrantClosed = f.Origin != "" && st.Slotless
		f.Canceled, f.Ended, f.CompletedAt = st.CancelMS != 0, st.Status.Final(), state.TimeOf(st.CompletedMS)
		for n := uint64(1); n <= f.Mark && f.Phase != run.Held; n++ {
			raw, err := event.Get(r, l.TenantID, l.RunID, n)
			if err == nil {
				raw, err = forTarget(&f.Forwarding, st.AgentID, raw)
			}
			if err != nil {
				return err
			}
			f.Prefix = append(f.Prefix, raw)
		}
		if f.Ended {
			if f.TenantDeleted, err = tenancy.Deleting(r, l.TenantID); err != nil {
				return err
			}
		}
		last, err := st.LastEvent(r)
		f.Last, f.LastID = st.Sequence, string(last.ID)
		if err != nil || !f.Ended || !st.Remote.FromPeer() {
			return err
		}
		in, err := state.ReadInbound(r, st.Keys)
		if err == nil && in.Final != nil {
			f.Last, f.LastID = in.Final.Sequence, in.Final.ID
		}
		return err
	})
	if f.Values != nil {
		f.Answers = s.newAnswers(f)
	}

	if err == nil && f.Waited && !f.Ended && (f.Phase == run.Offered || f.Waits || len(f.Outcomes) > 0) {
		if f.Auth, err = s.runs.Reauthorize(ctx, &f.Assignment); fault.Is(err, fault.Forbidden) {
			f.Forbidden, err = fault.Of(err), nil
		} else if errors.Is(err, service.ErrGrantClosed) && f.Phase == run.Accepted {
			f.GrantClosed, err = true, nil
		} else if errors.Is(err, service.ErrGrantClosed) { // a run that is being offered has no wait to be held in
			f.Forbidden, err = fault.New(fault.Forbidden,
				"The run can't resume: its grant was withdrawn while the run was waiting."), nil
		}
	}
	return f, err
}

// Offer records that a run is about to be sent to the target with this index, at its node stackID ("" for the one that the target
// names). Send nothing before Offer has returned. Retrying with the same offerID is harmless. If the tenant's policy
// doesn't let the run leave, Offer fails the run instead. skipped says why the targets before this one aren't asked.
func (s *Service) Offer(ctx context.Context, l run.Lease, target int, stackID, offerID string, skipped ...run.PassedTarget) error {
	how, failed, err := s.screenHeld(ctx, l, target)
	if err != nil || failed {
		return err
	}

	args := offerArgs{
		Lease: l, EventID: offerID, Target: target, StackID: stackID, ClusterID: s.clusterID,
		Redaction: how.redaction, Values: how.values, Skipped: skipped,
	}
	_, _, err = s.commands.offer.Do(ctx, s.store, "", args)
	return err
}

// Withdraw withdraws an offer that has definitely not been taken, and records why.
func (s *Service) Withdraw(ctx context.Context, l run.Lease, attempt uint64, why run.Refusal) error {
	args := withdrawArgs{Lease: l, Attempt: attempt, Why: why, EventID: id.New(id.Event)}
	_, _, err := s.commands.withdraw.Do(ctx, s.store, "", args)
	return err
}

// Relay adds events from the executor to the journal and returns the journal's last sequence number. fault.Conflict has the same
// meaning as for Append. Events whose values are restored are stored in parts; with an error, last is
// the sequence number before the part that failed.
func (s *Service) Relay(ctx context.Context, r Relay) (last uint64, err error) {
	if r.MayReplace {
		return s.relayFailure(ctx, r)
	}

	for {
		part := r
		if r.Restores {
			part.Events = r.Events[:fitting(r.Events)]
		}
		if len(part.Events) < len(r.Events) {
			part.Hints = placeholder.Hints{}
		}

		last, _, err = s.commands.relay.Do(ctx, s.store, "", part)
		if err != nil {
			return r.After, err
		}
		if len(part.Events) == len(r.Events) {
			return last, nil
		}

		r.After += uint64(len(part.Events))
		r.Events = r.Events[len(part.Events):]
	}
}

// GiveUp ends a run whose executor is lost (failure is nil) or no longer trustworthy.
func (s *Service) GiveUp(ctx context.Context, l run.Lease, attempt uint64, failure *fault.Error) error {
	args := giveUpArgs{Lease: l, Attempt: attempt, EventID: id.New(id.Event)}
	if failure != nil {
		args.Failure = &run.Error{Code: string(failure.Code), Message: failure.Message, Details: failure.Details}
	}
	var err error
	if failure == nil || failure.Details["peer_lost"] == true {
		if args.Replacement, err = s.planReplacement(ctx, l, peerLost); err != nil {
			return err
		}
	}
	_, _, err = s.commands.giveUp.Do(ctx, s.store, "", args)
	return err
}

// RecordAck records that the executor of a run has been told how the run ended, or can't be told. late is the executor's own result,
// if the run had been given up as lost but ended there after all.
func (s *Service) RecordAck(ctx context.Context, l run.Lease, late *run.LateResult) error {
	_, _, err := s.commands.ackEnd.Do(ctx, s.store, "", ackArgs{Lease: l, Late: late})
	return err
}

// RecordNoLine is RecordAck for an executor that will send no line for the run: it can no longer be
// reached, or has said that the run never arrived.
func (s *Service) RecordNoLine(ctx context.Context, l run.Lease, neverArrived bool) error {
	_, _, err := s.commands.ackEnd.Do(ctx, s.store, "", ackArgs{Lease: l, NoLine: true, NeverArrived: neverArrived})
	return err
}

// CheckOutput returns an *event.Rejection unless the payload of a run.completed event from another
// organisation has an answer that fits schema, which may be empty.
func (s *Service) CheckOutput(schema json.RawMessage, payload []byte) error {
	if len(schema) == 0 || s.values == nil {
		return nil
	}
	o, err := run.DecodeOutcome(payload)
	if err != nil || o.Output == nil || o.Output.Type != "json" || len(o.Output.Value) == 0 || !json.Valid([]byte(o.Output.Text)) {
		return &event.Rejection{Reason: event.OutputSchema, Detail: "the run's output is not valid JSON"}
	}
	err = s.values(schema, o.Output.Value)
	if text := []byte(o.Output.Text); err == nil && !bytes.Equal(text, o.Output.Value) {
		err = s.values(schema, text)
	}
	if err == nil {
		return nil
	}
	detail := "the run's output doesn't match the schema"
	if mismatch, found := errors.AsType[*fault.SchemaError](err); found {
		detail += ": " + mismatch.Reasons + "."
	}
	return &event.Rejection{Reason: event.OutputSchema, Detail: detail}
}

// OutputFits is CheckOutput for a run of the tenant, and a payload that doesn't have its values yet. It
// reports true if there is no such run.
func (s *Service) OutputFits(ctx context.Context, tenantID, runID string, payload []byte) (bool, error) {
	var schema json.RawMessage
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err != nil {
			return err
		}
		rec, err := state.ReadRecord(r, st.Keys)
		if err != nil {
			return err
		}
		req, err := rec.DecodeRequest()
		if err != nil {
			return err
		}

		if schema = req.AnswerSchema(payload); len(schema) > 0 {
			payload, err = placeholder.NewRestorer(r, st, placeholder.Hints{}).Completion(payload)
		}
		return err
	})
	if state.Unreadable(err) {
		return true, nil
	}
	return err == nil && s.CheckOutput(schema, payload) == nil, err
}
