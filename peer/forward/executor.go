package forward

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Caller is a node of another organisation that acts on behalf of a tenant, authenticated by its certificate and its token.
type Caller struct {
	// Stream, if set, is called when a new run has been accepted. If it reports that it has answered with
	// the run's events, Accept doesn't read the run, and returns nil.
	Stream  func(runID string, index uint64) bool
	Peering registry.Peering
	StackID string
	// TenantID is the tenant at the peer for which it calls; "" if that isn't known.
	TenantID string
	// Auth contains the rights that both the grant and the token give, for the local tenant.
	Auth   *tenancy.Auth
	Claims *trust.ForwardClaims
}

// origin returns where the caller's runs come from.
func (by *Caller) origin() run.Origin {
	return run.Origin{
		PeeringID: by.Peering.ID, Organization: by.Peering.Organization, TrustDomain: by.Peering.TrustDomain, ClusterID: by.Peering.ClusterID, StackID: by.StackID,
		TenantID: by.TenantID,
	}
}

// inCluster reports whether the caller's token and its peering both name the cluster.
func (by *Caller) inCluster(clusterID string) bool {
	via := by.Claims.Via()
	return by.Peering.IsLocal() || len(via) > 0 && clusterID == via[len(via)-1] && clusterID == by.Peering.ClusterID
}

// ExecutorOptions configure an Executor.
type ExecutorOptions struct {
	Store    storage.Store
	Commands *Commands
	Runs     *service.Service
	Queries  *query.Service
	Inbound  *inbound.Service
	Outbound *outbound.Service
	// ClusterID is the id of this cluster.
	ClusterID string
}

// Executor is the receiving side, at which forwarded runs arrive.
type Executor struct{ o ExecutorOptions }

// NewExecutor returns an Executor.
func NewExecutor(o ExecutorOptions) *Executor { return &Executor{o: o} }

// notTaken is an error of Accept after which there is certainly no run.
type notTaken struct{ error }

func (e notTaken) Unwrap() error { return e.error }

// NotTaken reports whether err, returned by Accept, means that the call has definitely not created a run.
func NotTaken(err error) bool { return errors.As(err, new(notTaken)) }

// Accept accepts a run that a node of another organisation forwards. A repeated request gets the same answer, and replayed
// reports that. A refusal with refused_attempt in its details is recorded: that attempt will not be accepted, however late it
// arrives again. See NotTaken for other errors.
func (e *Executor) Accept(ctx context.Context, by *Caller, req *Request, agentID string, create run.Request, meta run.Meta) (_ *Forwarded, replayed bool, index uint64, err error) {
	a, err := e.arrival(by, req, agentID, create, meta)
	if err == nil {
		err = e.restrictRoutes(ctx, &by.Peering, a)
	}
	if err == nil {
		err = e.addMemoryScopes(ctx, by, a)
	}
	if err != nil {
		return nil, false, 0, notTaken{err}
	}

	taken, index, err := e.take(ctx, by, a)
	if err != nil {
		return nil, false, index, err
	}

	if !taken.Replayed && by.Stream != nil && by.Stream(taken.RunID, index) {
		return nil, false, index, nil
	}

	now, at, err := e.o.Queries.GetForPeer(ctx, storage.Read{MinIndex: index}, by.Auth.TenantID, taken.RunID)
	if err != nil {
		return nil, false, index, afterAccepting(err)
	}

	return &Forwarded{
		TenantID: now.TenantID, RunID: now.ID, EventsURL: EventsPath(now.ID), RemoteStackID: now.Placement.StackID, RemoteRunID: now.ID,
		RemoteEventsURL: EventsPath(now.ID), Status: now.Status,
	}, taken.Replayed, max(index, at), nil
}

// afterAccepting returns an error that the origin can't take for a refusal, because the run exists.
func afterAccepting(err error) error {
	if !decides(fault.CodeOf(err)) {
		return err
	}

	return fault.New(fault.Unavailable, "The run was accepted, but can't be read now; send it again.").
		With("service", "store").Because(err)
}

// take has the store accept a run, or record its refusal. The store knows a run that it has accepted
// before, and returns that instead of creating a second one. The error is meant for the peer.
func (e *Executor) take(ctx context.Context, by *Caller, a *inbound.Arrival) (taken inbound.Result, index uint64, err error) {
	in, unfit := e.o.Inbound.PrepareInbound(ctx, a)
	switch {
	case unfit == nil:
		args := acceptArgs{Token: tokenOf(by), Run: *in}
		taken, index, err = e.o.Commands.accept.Do(ctx, e.o.Store, id.New(id.Command), args)

	case decides(fault.CodeOf(unfit)) && id.Valid(a.RunID):
		f := fault.Of(unfit)
		taken, index, err = e.o.Commands.refuse.Do(ctx, e.o.Store, id.New(id.Command), refuseArgs{
			Token: tokenOf(by), Origin: a.Origin, AgentID: a.AgentID, RunID: a.RunID, Attempt: a.Attempt,
			Why: run.Error{Code: string(f.Code), Message: f.Message, Details: f.Details},
		})

	default:
		return taken, 0, notTaken{e.o.Queries.ErrorForPeer(unfit)}
	}

	switch {
	case err != nil:
		return taken, index, e.o.Queries.ErrorForPeer(err)

	case taken.Received != nil:
		return taken, index, notTaken{errFilesMissing(taken.Received)}

	case taken.Refused != nil:
		why := taken.Refused.Error
		f := &fault.Error{Code: fault.Code(why.Code), Message: why.Message, Details: why.Details}
		if unfit != nil {
			f.RetryAfter = fault.Of(unfit).RetryAfter
		}
		cause := errors.Unwrap(unfit) // for this side only, and not recorded
		return taken, index, e.o.Queries.ErrorForPeer(f).With("refused_attempt", taken.Refused.Attempt).Because(cause)
	}

	return taken, index, nil
}

// decides reports whether an error with this code is a decision against the run. The other codes mean that nothing could be
// decided at the time, or that the decision is unknown.
func decides(code fault.Code) bool {
	switch code {
	case fault.Internal, fault.Unavailable, fault.Timeout:
		return false
	}
	return true
}

// checkSender checks what a forward says about its origin against the verified caller.
func (e *Executor) checkSender(by *Caller, o *Sender) error {
	if o == nil {
		return fault.Invalid("forward.origin", "forward.origin is required when a node forwards a run.")
	}

	otherNode := !by.inCluster(o.ClusterID) || o.StackID != by.StackID
	otherTenant := by.TenantID != "" && o.TenantID != by.TenantID

	switch {
	case otherNode || otherTenant:
		return fault.New(fault.Forbidden,
			"forward.origin must have the sender's cluster_id (%s), stack_id (%s) and tenant_id (the token's caller_tenant_id).",
			by.Peering.ClusterID, by.StackID).With("field", "forward.origin")

	case o.Attempt == 0:
		return fault.Invalid("forward.origin.attempt", "attempt must be greater than 0.")

	case o.RemainingMS <= 0:
		return fault.Invalid("forward.origin.remaining_ms", "remaining_ms must be greater than 0.")

	case o.MaxTimeoutMS < 0, o.MaxTimeoutMS > 0 && !o.DefaultDeadline:
		return fault.Invalid("forward.origin.max_timeout_ms",
			"max_timeout_ms must not be negative, and must be omitted unless default_deadline is true.")

	case o.CapacityWaitMS < 0:
		return fault.Invalid("forward.origin.capacity_wait_ms", "capacity_wait_ms must not be negative.")

	case o.FirstOrigin != "" && !id.Valid(o.FirstOrigin):
		return fault.Invalid("forward.origin.first_origin",
			"first_origin must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)

	case slices.Contains(by.Claims.Via(), e.o.ClusterID):
		return fault.New(fault.LoopDetected, "Forwarding loop detected: the run has already passed through this cluster.").
			With("via", by.Claims.Via())
	}

	return nil
}

// arrival describes a forwarded run as this cluster sees it.
func (e *Executor) arrival(by *Caller, req *Request, agentID string, create run.Request, meta run.Meta) (*inbound.Arrival, error) {
	o := req.Origin
	if err := e.checkSender(by, o); err != nil {
		return nil, err
	}

	origin := by.origin()
	origin.TenantID = o.TenantID

	if grant, ok := by.Peering.Export(o.TenantID); ok {
		meta.Limited = grant.Budget() != nil || grant.MaxRunCost() != nil
	}

	meta.Hops = new(by.Claims.Hops)
	meta.MultiHopWaiting = o.MultiHopWaiting
	meta.ResumeOf = o.ResumeOf
	meta.BacklogExempt = o.BacklogExempt

	var via []string
	for _, actor := range by.Claims.Actors {
		if id.IsLocalPeering(actor.ClusterID) && !by.Peering.IsLocal() {
			return nil, fault.Invalid("forward.origin", "The token's act claim must name clusters, not local peerings.")
		}
		meta.Via = append(meta.Via, run.Hop{Node: actor.Node, ClusterID: actor.ClusterID})
		domain, _, _ := strings.Cut(strings.TrimPrefix(actor.Node, "spiffe://"), "/")
		via = append(via, domain)
	}

	if accepted := o.AcceptedSchema; accepted != nil && string(accepted.Output) == "null" {
		accepted.Output = nil
	}

	return &inbound.Arrival{
		Inbound: inbound.Inbound{
			Origin: origin, Attempt: o.Attempt, RemainingMS: o.RemainingMS, FinalAck: o.FinalAck, Waiting: o.RunWaiting,
			Terms: o.Terms, Settlement: o.Settlement && len(o.ReceiptSalt) > 0, Via: via[:len(via)-1], Turn: o.Conversation,
			Brokering:   run.Brokering{FirstOrigin: o.FirstOrigin, SeparateMemory: o.SeparateMemory && o.FirstOrigin != ""},
			BuyerFaults: o.BuyerFaults,
			RefinedFees: o.RefinedFees && o.BuyerFaults,
			TimeLimit:   o.TimeLimit,

			AcceptedSchema: o.AcceptedSchema,
			CapacityWaitMS: min(o.CapacityWaitMS, agent.MaxTimeoutMS),
		},
		RunID: o.RunID, AgentID: agentID, By: tenancy.Actor{Auth: by.Auth, CorrelationID: meta.CorrelationID},
		Request: create, Journal: o.Journal, Meta: meta,
		Described: o.Files, Salt: o.ReceiptSalt,
	}, nil
}

// Cancel cancels a run at the request of the peer that forwarded it. If the run has not arrived yet, the request is remembered.
func (e *Executor) Cancel(ctx context.Context, by *Caller, runID, correlationID string) (index uint64, err error) {
	if !id.Valid(runID) {
		return 0, fault.Invalid("run_id", "A run id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	if !by.Auth.Has(tenancy.RunsCancel) {
		return 0, fault.New(fault.Forbidden,
			"Cannot cancel the forwarded run: both the grant and the origin's token must have the scope %s.",
			tenancy.RunsCancel).With("scope", string(tenancy.RunsCancel))
	}
	_, index, err = e.o.Commands.cancel.Do(ctx, e.o.Store, id.New(id.Command), cancelArgs{
		Token: tokenOf(by), Origin: by.origin(),
		TenantID: by.Auth.TenantID, RunID: runID, EventID: id.New(id.Event), By: by.Auth.Principal.ID, CorrelationID: correlationID,
	})
	return index, err
}

// Conclude records how runs ended at the peer that forwarded them, and returns their state here. If a run is still in progress
// here, it is canceled, provided that the caller has the right to do so. A run that has not arrived yet will be refused. The
// first run must belong to the caller, otherwise the error is fault.NotFound; others that don't are left out of the answer.
func (e *Executor) Conclude(ctx context.Context, by *Caller, ends []Final, correlationID string) ([]inbound.Concluded, uint64, error) {
	all := make([]inbound.Conclusion, len(ends))
	for i, end := range ends {
		field := "final"
		if i > 0 {
			field = fmt.Sprintf("also[%d]", i-1)
		}
		switch {
		case !id.Valid(end.RunID):
			return nil, 0, fault.Invalid(strings.TrimPrefix(field+".run_id", "final."),
				"A run id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
		case end.Sequence == 0:
			return nil, 0, fault.Invalid(field+".sequence", "The run's final event must have a sequence number greater than 0.")
		case !id.Valid(end.EventID):
			return nil, 0, fault.Invalid(field+".event_id", "The run's final event must have a valid event_id.")
		}
		all[i] = inbound.Conclusion{
			Origin: by.origin(), TenantID: by.Auth.TenantID, RunID: end.RunID, Sequence: end.Sequence, FinalID: end.EventID,
			Stop: by.Auth.Has(tenancy.RunsCancel), By: by.Auth.Principal.ID, EventID: id.New(id.Event), CorrelationID: correlationID,
		}
	}
	done, index, err := e.o.Commands.conclude.Do(ctx, e.o.Store, id.New(id.Command), concludeArgs{Token: tokenOf(by), End: all[0], Also: all[1:]})
	return append([]inbound.Concluded{done.Concluded}, done.Also...), index, err
}

// Sender returns the peer's tenant for which the run was forwarded, or "" if no such run has come to tenantID from that peering.
func (e *Executor) Sender(ctx context.Context, peeringID, tenantID, runID string) (string, error) {
	var origin run.Origin
	err := storage.Find(ctx, e.o.Store, storage.Read{}, func(v storage.Snapshot) (err error) {
		origin, _, err = inbound.OriginOf(v, tenantID, runID)
		return err
	})
	if fault.Is(err, fault.NotFound) || err == nil && origin.PeeringID != peeringID {
		return "", nil
	}
	return origin.TenantID, err
}

// Position identifies an event of a journal by its sequence number and its id.
type Position struct {
	Sequence uint64
	EventID  string // not compared if ""
}

// Owns returns nil if by has forwarded the run, for the tenant on whose behalf it acts. For others, the run does not exist. If at
// is given and the journal has a different event at that place, the error is fault.Conflict: the two journals have diverged.
func (e *Executor) Owns(ctx context.Context, r storage.Read, by *Caller, runID string, at *Position) error {
	lacking := false
	err := storage.Find(ctx, e.o.Store, r, func(v storage.Snapshot) error {
		o, foreign, err := inbound.OriginOf(v, by.Auth.TenantID, runID)
		if err == nil && (!foreign || !o.Owns(by.origin())) {
			err = errNoRun()
		}
		if err != nil || at == nil || at.EventID == "" || at.Sequence == 0 {
			return err
		}
		raw, err := event.Get(v, by.Auth.TenantID, runID, at.Sequence)
		if err != nil {
			return err
		}
		if lacking = raw == nil; lacking {
			return errNoRun() // makes Find retry, because this node's copy may only be behind
		}
		if have, err := event.ScanOwn(raw); err != nil || string(have.ID) != at.EventID {
			return errParted(at)
		}
		return nil
	})
	if lacking && fault.Is(err, fault.NotFound) {
		return errParted(at)
	}
	return err
}

func errParted(at *Position) error {
	return fault.New(fault.Conflict,
		"Journal mismatch: the origin and the executor have different versions of the run's event %d.",
		at.Sequence).With("reason", "diverged")
}

func errNoRun() error { return fault.New(fault.NotFound, "There is no such run.") }
