package forward

import (
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// send sends one request of an offered run. advance repeats it until the run is known to have been
// accepted, or definitely has not been.
func (r *relay) send() error {
	defer r.upload.returnTurn()

	var prepared content
	err := r.trySend(&prepared)
	if !errors.Is(err, errNoTurn) {
		return err
	}

	if r.awaitTurn() != nil {
		return r.load()
	}
	return r.trySend(&prepared) // the peer's nodes and the run's remaining time have changed meanwhile
}

// refused records a peer's refusal, from which the limiter learns if the peer is busy.
func (r *relay) refused(peer *registry.Peer, response *refusal) error {
	var advice limiter.Advice
	overBudget := response.reason == quota.ReasonGrantBudget // a cheaper run may fit the budget
	busy := response.code == fault.RateLimited && !overBudget
	if busy {
		r.joinBacklog(r.run.Target().PeeringID, true)
		advice = r.ticket.Done(limiter.Result{Outcome: limiter.Refused, Concurrent: response.limit == event.GrantSlots})
	}

	why := run.Refusal{
		StackID:   peer.StackID,
		Code:      response.code,
		Message:   response.message,
		ResetsAt:  response.resetsAt,
		Reason:    response.publicReason(),
		Permanent: !response.code.Retryable() && response.code != fault.Unauthorized, // a peering may return
	}
	if advice.Limited && r.tries < maxRequeues {
		return r.withdrawAndRequeue(why)
	}

	if busy {
		defer r.countCapacityWait(r.f.o.Now())
	}
	return r.withdrawAndPause(why)
}

// withdraw takes the run back from a target that is unavailable, and certainly doesn't have it.
func (r *relay) withdraw(stackID, message string) error {
	return r.withdrawAndPause(run.Refusal{StackID: stackID, Code: fault.Unavailable, Message: message})
}

const unreachableMessage = "None of the peer's nodes can be reached."

// withdrawUnreachable is withdraw for a target that doesn't respond.
func (r *relay) withdrawUnreachable(stackID, message string) error {
	return r.withdrawAndPause(run.Refusal{StackID: stackID, Code: fault.Unavailable, Reason: string(run.VerdictUnreachable), Message: message})
}

// withdrawAndPause records a refusal, and backs off before the next attempt.
func (r *relay) withdrawAndPause(why run.Refusal) error {
	if err := r.recordRefusal(why); err != nil {
		return err
	}

	longest := refusedPause
	if !decides(why.Code) {
		longest = longPause // a temporary problem, such as an election
	}
	if err := r.idle(nil, retry.Backoff(firstPause, longest, r.tries)); err != nil {
		return err
	}

	return r.load()
}

// withdrawAndRequeue records the refusal of a busy target. The limiter times the next attempt.
func (r *relay) withdrawAndRequeue(why run.Refusal) error {
	if err := r.recordRefusal(why); err != nil {
		return err
	}

	return r.load()
}

// recordRefusal ends the current attempt, and the run is held again. This is the only way for a run to
// reach a second target, so the caller must know that the current one will never execute the attempt.
func (r *relay) recordRefusal(why run.Refusal) error {
	r.returnTicket()
	if why.Code != fault.RateLimited {
		r.leaveBacklogs(false)
	}

	why.Organization = r.run.Target().Organization
	why.Unsent = r.delivery == notDelivered && !r.transmitted
	r.log().Info("failed to forward run to peer",
		zap.String("organization", why.Organization), zap.String("peer_stack_id", why.StackID),
		zap.String("code", string(why.Code)), zap.String("reason", why.Message))

	if err := r.store(func() error { return r.f.o.Runs.Withdraw(r.ctx, r.lease, r.run.Attempt, why) }); err != nil {
		return err
	}

	r.tries++
	return nil
}

// accepted handles the peer's confirmation, after which the run is followed.
func (r *relay) accepted(peer *registry.Peer, answer []byte) error {
	target := r.run.Target()
	var body struct {
		Forwarded Forwarded `json:"forwarded"`
	}
	// In a stream, every event names the run, and is checked.
	if r.opened == nil && (json.Unmarshal(answer, &body) != nil || body.Forwarded.RunID != r.lease.RunID) {
		return r.giveUp(fault.New(fault.Unavailable,
			"Failed to forward the run: forwarded.run_id in the response from peer %s must be the run's id.", target.Organization).
			With("service", "peer").With("peer", target.Organization))
	}

	r.markAccepted(peer)
	return nil
}

func (r *relay) markAccepted(peer *registry.Peer) {
	target := r.run.Target()
	r.f.observe(target.Organization, "accepted", r.run.CreatedAt)
	r.log().Info("peer accepted forwarded run",
		zap.String("organization", target.Organization), zap.String("peer_stack_id", peer.StackID))
	r.joinBacklog(target.PeeringID, false)
	r.unavailableNodes = nil
	r.run.Phase = run.Accepted // the store is updated with the first event that comes back
}

// sendCancel sends a cancel to the executor until that confirms it, or the relay ends. If the executor doesn't serve the run's origin any more, the
// run ends here: nobody waits for its result, and the executor is told as soon as it listens again.
func (r *relay) sendCancel(it *outbound.Forward) {
	target, tries := it.Target(), 0
	_ = retry.Do(r.ctx, func() error {
		peer, ok := r.f.node(target, tries)
		if tries++; !ok || r.confirmLease() != nil {
			return errNoNode
		}
		_, err := r.f.call(r.ctx, it, &peer, http.MethodPost, runPath+it.RunID+":cancel", nil)
		if no, ok := errors.AsType[*refusal](err); ok && no.status == http.StatusForbidden {
			r.log().Info("peer refused to cancel forwarded run; ending the run on this cluster only",
				zap.String("organization", target.Organization), zap.Error(err))
			if err = r.store(func() error { return r.f.o.Runs.GiveUp(r.ctx, r.lease, it.Attempt, nil) }); err == nil || errors.Is(err, errDone) {
				retry.Signal(r.wake)
				return nil
			}
		}
		if err != nil {
			r.log().Info("failed to send run cancellation to peer; will retry",
				zap.String("peer_stack_id", peer.StackID), zap.Error(err))
			return err
		}
		r.log().Info("sent run cancellation to peer",
			zap.String("organization", target.Organization), zap.String("peer_stack_id", peer.StackID))
		return nil
	}, func(error) error { return r.ctx.Err() })
}

var errNoNode = errors.New("forward: no peer node is available")

// inTime reports whether the run has any time left.
func (r *relay) inTime() bool { return time.Until(r.run.Deadline) >= time.Millisecond }

// overdue handles a run whose deadline has passed before a peer has confirmed that it has the run. Sending it now would only lead
// to a refusal.
func (r *relay) overdue(peer *registry.Peer) error {
	if r.delivery == notDelivered {
		return r.withdraw(peer.StackID, "The run timed out before it could be sent.")
	}
	_, err := r.f.call(r.ctx, r.run, peer, http.MethodGet, runPath+r.run.RunID, nil)
	if err == nil { // it was accepted, and its end will arrive
		r.liveness.reset()
		r.tries = 0
		r.run.Phase = run.Accepted
		return nil
	}
	if no, ok := errors.AsType[*refusal](err); ok && no.status == http.StatusNotFound { // if it still arrives there, it is refused: it has ended here
		return r.timeOut(fault.Unavailable, "%s did not accept the run within the timeout of %v.")
	}
	r.tries++
	return r.idle(nil, r.again(longPause))
}

// timeOut ends the run because its deadline has passed. format says what the peer has failed to do; its arguments are the
// organisation and the run's time limit.
func (r *relay) timeOut(code fault.Code, format string) error {
	t, took := r.run.Target(), r.run.Deadline.Sub(r.run.CreatedAt)
	why := fault.New(code, format, t.Organization, took).With("peer", t.Organization)
	if code == fault.Unavailable {
		why = why.With("service", "peer")
	} else {
		why = why.With("timeout_ms", took.Milliseconds())
	}
	r.log().Info("forwarded run timed out",
		zap.String("organization", t.Organization), zap.String("peer_stack_id", t.StackID), zap.Error(why))
	return r.endHere("ended", why)
}
