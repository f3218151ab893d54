package inbound

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/partnerturn"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

const journalField = "forward.origin.journal"

// Accept accepts a run from another organisation, recognises one that was accepted before, or records a refusal. It must be part of
// a command that has authenticated and authorised the sender. A refusal must not undo the command's other writes, so it is
// returned as a value, not as an error.
func (c *Commands) Accept(tx storage.Tx, in Inbound) (Result, error) {
	key := note.Key(&in.Origin, in.Create.RunID)
	k, err := state.FindRecord[note.Note](tx, key)
	if err != nil {
		return Result{}, err
	}
	switch {
	case k != nil && k.TenantID != "":
		return in.again(tx, k)
	case k != nil && k.Canceled:
		return Result{}, fault.New(fault.Conflict,
			"The forwarded run was not started, because its origin has already canceled it.").With("reason", "canceled").With("refused_attempt", in.Attempt)
	case k != nil && k.Refused != nil && in.Attempt <= k.Refused.Attempt:
		return Result{Refused: k.Refused}, k.Save(tx, key) // remembered from now on: its origin may have sent more copies
	}
	if raw, err := tx.Get(state.KeysOf(in.Create.TenantID, in.Create.RunID).StateKey()); err != nil {
		return Result{}, err
	} else if raw != nil {
		return c.Refuse(tx, &in.Origin, in.Create.RunID, in.Attempt, errForeignRun())
	}
	received, err := c.admitWithFiles(tx, &in)
	if err == nil && received != nil {
		return Result{RunID: in.Create.RunID, Received: received}, nil
	}
	if err == nil {
		return Result{RunID: in.Create.RunID}, (&note.Note{TenantID: in.Create.TenantID}).Save(tx, key)
	}
	if fault.Is(err, fault.Internal) {
		return Result{}, err
	}
	return c.Refuse(tx, &in.Origin, in.Create.RunID, in.Attempt, err)
}

func errForeignRun() *fault.Error {
	return fault.New(fault.Conflict, "A different run with this id already exists.").With("field", "run_id")
}

// Refuse records a refusal, unless the run is already here: its acceptance can't be undone, whatever has changed since. The same
// command must not have written anything of the run before.
func (c *Commands) Refuse(tx storage.Tx, o *run.Origin, runID string, attempt uint64, why error) (Result, error) {
	key := note.Key(o, runID)
	k, err := state.FindRecord[note.Note](tx, key)
	switch {
	case err != nil:
		return Result{}, err
	case k == nil:
		k = new(note.Note)
	case k.TenantID != "":
		return Result{RunID: runID, Replayed: true}, nil
	case k.Refused != nil:
		attempt = max(attempt, k.Refused.Attempt)
	}
	f := fault.Of(why)
	k.Expected = nil
	k.Refused = &state.Refused{Attempt: attempt, Error: run.Error{Code: string(f.Code), Message: f.Message, Retryable: f.Retryable(), Details: f.Details}}
	return Result{Refused: k.Refused}, k.Save(tx, key)
}

// again answers for a run that is already here. It returns an error if that is a different run with the same id.
func (in *Inbound) again(r storage.Reader, k *note.Note) (Result, error) {
	at := state.KeysOf(in.Create.TenantID, in.Create.RunID)
	if k.TenantID != at.TenantID {
		return Result{}, errForeignRun()
	}
	have, err := state.ReadInbound(r, at)
	if err != nil {
		return Result{}, err
	}
	if have.Hash != in.Create.Hash || !have.Owns(in.Origin) {
		return Result{}, errForeignRun()
	}
	return Result{RunID: at.RunID, Replayed: true}, nil
}

// admitInbound creates the run. It makes all checks that may refuse the run before it writes anything.
func (c *Commands) admitInbound(tx storage.Tx, in *Inbound) error {
	a := &in.Create
	tenant, err := c.tenants.Tenant(tx, a.TenantID)
	switch {
	case fault.Is(err, fault.NotFound):
		return fault.New(fault.Forbidden, "There is no grant for this tenant.")
	case err != nil:
		return err
	case tenant.Status != tenancy.Active:
		return service.ErrTenantDisabled()
	case in.Withheld && a.ResumeOf != "":
		return state.ErrStepsWithheld()
	}
	options, err := c.runs.Admit(tx, a)
	if err != nil {
		return err
	}
	if in.RemainingMS <= 0 {
		return fault.New(fault.Timeout, "The forwarded run was not started, because its deadline has passed.")
	}
	if err := c.applyRules(tx, in, &options); err != nil {
		return err
	}
	limits, err := c.admitLimits(tx, in, &options)
	if err != nil {
		return err
	}
	st := a.NewState(tx, tenant, &options)
	st.Arrive(state.Arrival{
		Receipt: in.Receipt != nil, Report: in.FinalAck, MayWait: in.Waiting && (a.Forwarding == nil || a.Forwarding.MayWait()),
	})
	if err := in.prefix(st); err != nil {
		return err
	}
	g, err := state.ReadGrant(tx, a.TenantID, &in.Origin)
	if err == nil {
		err = g.Admit(tx, in.MaxRuns)
	}
	if err != nil {
		return err
	}
	if err := budget.CheckRun(tx, a.TenantID, budget.Subject{Per: budget.Buyer, ID: in.Origin.BuyerID()}); err != nil {
		return err
	}
	if err := quota.AdmitRun(tx, tenant); err != nil {
		return err
	}
	g.Runs++
	g.Save(tx)
	for i, raw := range in.Prefix {
		tx.Set(event.Key(st.TenantID, st.RunID, uint64(i)+1), raw)
	}
	from := state.InboundRecord{
		Origin: in.Origin, Hash: a.Hash, Withheld: in.Withheld, Terms: limits.terms(in.Terms), Hops: in.Hops,
		Receipt: in.Receipt, PrivateMemory: in.PrivateMemory, Via: in.Via, Brokering: in.Brokering,
	}
	from.InheritedTooling = in.Tooling != nil && !in.Tooling.Explicit && in.Settlement
	from.FetchesResults = in.Settlement // every origin with that feature does
	if in.Offer != nil {
		from.FixedSchema = in.Offer.FixedSchema
		from.Stream = in.Offer.Stream
		from.Contacts = in.Offer.Contacts
	}
	from.PseudonymKey = in.PseudonymKey
	from.Schemas = in.schemas
	from.LimitSources = in.sources
	from.Onward = in.onward
	from.RefinedFees = in.RefinedFees
	from.LiftsCalls, from.MayApprove = in.LiftsCalls, in.LiftsCalls && in.MayApprove
	if err := from.Save(tx, st.Keys); err != nil {
		return err
	}
	if err := in.continueTurns(tx, st); err != nil {
		return err
	}
	if err := limits.open(tx, st); err != nil {
		return err
	}
	if options.TimeoutMS > in.RemainingMS {
		if err := outbound.ReportDeadline(tx, st, a.EventID); err != nil {
			return err
		}
	}
	if err := a.Write(tx, st, &options, outbound.Peer{}); err != nil {
		return err
	}
	if err := in.recordCapacityWait(tx, st, &from); err != nil || len(in.Files) == 0 {
		return err
	}
	return in.adoptFiles(tx, st)
}

// continueTurns links the run to the earlier turns of the partner's conversation, if it has one.
func (in *Inbound) continueTurns(tx storage.Tx, st *state.State) error {
	if in.Turn == nil {
		return nil
	}

	input, err := history.DescribeTurn(in.Create.Record)
	if err != nil {
		return fault.New(fault.Internal, "Failed to read the record of the forwarded run.").Because(err)
	}
	return partnerturn.Continue(tx, st.Keys, &in.Origin, in.Turn.Earlier, input)
}

// prefix applies the journal that came with the run to st.
func (in *Inbound) prefix(st *state.State) error {
	if len(in.Prefix) == 0 || len(in.Prefix) > outbound.MaxPrefix {
		return fault.Invalid(journalField, "The journal of a forwarded run must contain 1 to %d events.", outbound.MaxPrefix)
	}
	for i, raw := range in.Prefix {
		v, err := event.ScanOwn(raw)
		if err != nil {
			return fault.Invalid(journalField, "Event %d of the journal is malformed.", i+1).Because(err)
		}
		at, err := time.Parse(time.RFC3339, string(v.Time))
		if err != nil || v.Sequence != uint64(i)+1 || event.Type(v.Type).Final() {
			return fault.Invalid(journalField,
				"Event %d in the forwarded run's journal is invalid; check its timestamp, sequence number and type.", i+1)
		}
		if err := st.Next(event.Type(v.Type), v.Payload, at); err != nil {
			return fault.Invalid(journalField, "%s", err.Error())
		}
	}
	if st.Status != run.Queued {
		return fault.Invalid(journalField, "Cannot accept a forwarded run with the status %s; the status must be queued.", st.Status)
	}
	return nil
}

// CancelInbound cancels a run at the request of the organisation that it came from. If the run has not arrived yet, the cancel is
// recorded and the run will be refused. by is the other organisation's principal.
func (c *Commands) CancelInbound(tx storage.Tx, o run.Origin, tenantID, runID, eventID, by, correlationID string) error {
	key := note.Key(&o, runID)
	k, err := state.FindRecord[note.Note](tx, key)
	if err != nil {
		return err
	}
	if k == nil || k.TenantID == "" {
		return (&note.Note{Canceled: true, Concluded: k != nil && k.Concluded}).Save(tx, key)
	}
	if k.TenantID != tenantID {
		return state.ErrNoRun()
	}
	if origin, foreign, err := OriginOf(tx, tenantID, runID); err != nil {
		return err
	} else if !foreign || !origin.Owns(o) {
		return state.ErrNoRun()
	}
	err = service.CancelRun(tx, service.CancelArgs{
		TenantID: tenantID, RunID: runID, EventID: eventID, By: by, CorrelationID: correlationID, Peer: o.TrustDomain,
	}, outbound.Peer{})
	if fault.Is(err, fault.Conflict) {
		return nil // it has ended; the origin will learn how
	}
	return err
}
