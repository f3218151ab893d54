package forward

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

type resolveArgs struct {
	Token     token             `json:"token"`
	PeeringID string            `json:"peering_id"`
	Outcome   service.Resolving `json:"outcome"`
}

func (c *Commands) evalResolve(tx storage.Tx, a resolveArgs) (run.Call, error) {
	if _, err := admit(tx, a.PeeringID, &a.Token); err != nil {
		return run.Call{}, err
	}
	return c.runs.Resolve(tx, a.Outcome)
}

// Resolve gives a call of a run its outcome, at the request of the peer that forwarded the run. by must own the run (Owns).
// The actor has the request's correlation id and idempotency key.
func (e *Executor) Resolve(
	ctx context.Context, by *Caller, runID, callID string, r run.Resolve, actor tenancy.Actor,
) (*run.Call, uint64, error) {
	actor.Auth = by.Auth
	call, index, err := e.resolve(ctx, by, runID, callID, r, actor)
	if err != nil && fault.Of(err).Details["reason"] == service.SeparateApprover {
		// Without a scope, origins take 403 for a withdrawn grant and send the approval again and again.
		err = fault.Of(err).With("scope", string(tenancy.CallsApprove))
	}
	call, err = e.o.Queries.ResolvedForPeer(ctx, by.Auth.TenantID, runID, call, err)
	return call, index, err
}

func (e *Executor) resolve(
	ctx context.Context, by *Caller, runID, callID string, r run.Resolve, actor tenancy.Actor,
) (*run.Call, uint64, error) {
	lifted, err := e.o.Inbound.FindLifted(ctx, by.Auth.TenantID, runID, callID)
	if err != nil {
		return nil, 0, err
	}
	if lifted != nil {
		runID, callID = lifted.RunID, lifted.CallID
	}
	outcome, err := e.o.Runs.PrepareResolve(ctx, actor, runID, callID, r, true)
	if err != nil {
		return nil, 0, err
	}
	call, index, err := e.o.Commands.resolve.Do(ctx, e.o.Store, id.New(id.Command), resolveArgs{Token: tokenOf(by), PeeringID: by.Peering.ID, Outcome: *outcome})
	if err == nil {
		err = e.o.Runs.AwaitVerdict(ctx, outcome, index)
	}
	if lifted != nil {
		call = lifted.Show(&call)
	}
	return &call, index, err
}

// sendOutcomes sends the outcomes that people here have given to calls at the executor.
func (r *relay) sendOutcomes(it *outbound.Forward) {
	for i := range it.Outcomes {
		c := &it.Outcomes[i]
		if r.sending[c.ID] {
			continue
		}
		if r.sending == nil {
			r.sending = make(map[string]bool)
		}
		r.sending[c.ID] = true
		r.f.relays.Go(func() { r.sendOutcome(it, c) })
	}
}

// sendOutcome sends one outcome until the executor has answered, or the relay ends.
func (r *relay) sendOutcome(it *outbound.Forward, c *run.Call) {
	o, target, tries := c.Resolved, it.Target(), 0
	body, err := storage.Encode(map[string]run.Resolve{"resolve": {Decision: o.Decision, Reason: o.Reason, Output: o.Output, Error: o.Error, Input: o.Input}})
	if err != nil {
		r.log().Error("failed to encode tool call result or approval decision", zap.Error(err))
		return
	}
	isThis := func(other run.Call) bool { return other.ID == c.ID && other.Resolved.At.Equal(o.At) }
	_ = retry.Do(r.ctx, func() error {
		if tries > 0 { // the run may have ended meanwhile, or its creator may have lost its rights
			if now, err := r.f.o.Runs.LoadForward(r.ctx, r.lease); err != nil || now.Ended || now.Canceled || now.Forbidden != nil {
				retry.Signal(r.wake)
				return err
			} else if now.GrantClosed {
				return service.ErrGrantClosed
			} else if !slices.ContainsFunc(now.Outcomes, isThis) { // it has arrived, and the call may be asking again
				return nil
			}
		}
		peer, ok := r.f.node(target, tries)
		if tries++; !ok || r.confirmLease() != nil {
			return errNoNode
		}
		call := r.f.to(it, &peer, http.MethodPost, runPath+it.RunID+"/calls/"+c.ID+":resolve", body)
		call.Header = http.Header{"Idempotency-Key": {o.At.Format(time.RFC3339Nano)}}
		call.Claims.Subject = it.Pseudonyms.Principal(o.By)
		if o.Decision != "" {
			call.Claims.Scopes = append(call.Claims.Scopes, tenancy.CallsApprove)
		}
		_, err := r.f.exchange(r.ctx, call)
		no, refused := errors.AsType[*refusal](err)
		switch {
		case err == nil:
			r.log().Info("sent tool call result or approval decision to peer",
				zap.String("organization", target.Organization), zap.String("tool_call_id", c.ID))
		case refused && (no.code == fault.Conflict || no.code == fault.NotFound): // its events say how the call has ended
		case refused && no.permanent():
			r.log().Warn("peer rejected the approval or answer for a waiting tool call",
				zap.String("organization", target.Organization), zap.String("tool_call_id", c.ID), zap.Error(err))
			return r.f.o.Runs.ReopenCall(r.ctx, r.lease, c.ID, &run.CallError{Code: string(no.code), Message: no.message})
		default:
			r.log().Info("failed to send tool call result or approval decision to peer; will retry",
				zap.String("tool_call_id", c.ID), zap.Error(err))
			return err
		}
		if o.Decision != "" && target.MultiHop { // a decision that came before ours may be refused too
			r.watchDecision(it, c.ID)
		}
		return nil
	}, func(error) error { return r.ctx.Err() })
}

// watchDecision reopens a call that needs an approval again at the peer, although the peer has taken a
// decision for it: the organisation to which it has passed the run on has refused that, and no event
// says so. It returns once the journal has a decision, or the relay ends.
func (r *relay) watchDecision(it *outbound.Forward, callID string) {
	for tries, pause := 0, longPause; ; tries, pause = tries+1, min(2*pause, refusedPause) {
		select {
		case <-time.After(pause):
		case <-r.ctx.Done():
			return
		}
		now, err := r.f.o.Runs.LoadForward(r.ctx, r.lease)
		if err != nil {
			continue
		}
		if !slices.ContainsFunc(now.Outcomes, func(c run.Call) bool { return c.ID == callID }) {
			return
		}
		if r.needsApproval(it, callID, tries) && r.f.o.Runs.ReopenCall(r.ctx, r.lease, callID, nil) == nil {
			r.log().Warn("tool call needs approval again: the organisation executing the run did not accept the previous decision",
				zap.String("organization", it.Target().Organization), zap.String("tool_call_id", callID))
			return
		}
	}
}

// needsApproval reports whether the peer says that a call of the run waits for an approval.
func (r *relay) needsApproval(it *outbound.Forward, callID string, tries int) bool {
	peer, ok := r.f.node(it.Target(), tries)
	if !ok || r.confirmLease() != nil {
		return false
	}
	answer, err := r.f.call(r.ctx, it, &peer, http.MethodGet, runPath+it.RunID, nil)
	var body struct {
		Run struct {
			Waiting run.Waiting `json:"waiting"`
		} `json:"run"`
	}
	if err != nil || strictjson.DecodeTolerant(answer, &body) != nil {
		return false
	}
	return slices.ContainsFunc(body.Run.Waiting.Calls, func(c run.WaitingCall) bool {
		return c.ID == callID && c.Needs == run.NeedsApproval
	})
}
