package forward

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/limiter"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// send sends the run until it is known to have been accepted, or definitely has not been.
func (r *relay) send() error {
	defer r.returnTurn()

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

// errNoTurn says that the run's upload has to wait for its turn.
var errNoTurn = errors.New("forward: too many uploads to the peer are in progress")

// trySend makes one attempt of send, or returns errNoTurn.
func (r *relay) trySend(prepared *content) error {
	changed := r.f.peersChanged()
	target := r.it.Target()
	lost := r.confirmLost()
	peer, ok := r.node()

	stranded := !ok && r.outstanding > 0 // no other target may get the run
	unserved := ok && r.f.onlyUnready(target, r.tries)
	if lost || stranded || unserved {
		if err := r.unreachable(target); err != nil {
			return err
		}
	}

	switch {
	case lost && r.outstanding == 0 && len(r.files) > 0: // it takes no run before it has the files
		return r.withdraw(target.StackID, fault.Unavailable, "The peer stopped responding during the upload of the run's files.",
			false)
	case lost:
		return r.giveUp(nil)
	case r.outstanding > 0 && r.revoked():
		return r.giveUp(r.errRevoked())
	case stranded:
		r.tries++
		return r.idle(changed, longPause)
	case !ok:
		return r.withdraw(target.StackID, fault.Unavailable, "None of the peer's nodes can be reached.", false)
	case r.it.Canceled && r.outstanding == 0: // nobody has it, and nobody should get it
		return r.withdraw(peer.StackID, fault.Conflict, "The run was canceled before it was sent.", true)
	case r.outstanding == 0 && target.Terms.Priced() && r.f.o.Recovering != nil && r.f.o.Recovering(target.PeeringID):
		return r.withdraw(peer.StackID, fault.Unavailable, "Receipts are still being recovered after a restore.", false)
	}
	if err := r.valid(); err != nil {
		return err
	}
	if !r.inTime() {
		return r.overdue(&peer)
	}
	if r.outstanding == 0 && !r.admit(target) { // it was offered when it was created
		return r.recordRefusal(run.Refusal{StackID: peer.StackID, Code: fault.RateLimited, Message: busyMessage}, true)
	}

	err := r.prepare(prepared)
	if fault.Is(err, fault.NotFound) { // a file of an earlier turn has just been deleted
		return cmp.Or(r.idle(nil, firstPause), r.load())
	}
	if bucket.Unavailable(err) {
		return r.awaitBucket()
	}
	if err != nil {
		return err
	}

	if r.turn == nil {
		r.turn = r.windows().runs.Enqueue(r.it.TenantID, len(prepared.run))
	}
	if !r.turn.Admitted() {
		return errNoTurn
	}

	body, err := r.request(&peer, prepared)
	if err != nil {
		return err
	}

	began := time.Now()
	answer, err := r.forward(&peer, body)
	r.endTurn(err)
	r.recordResult(&peer, err)

	no, refused := errors.AsType[*refusal](err)
	if err == nil || refused {
		r.lastSeen = r.f.o.Now()
	}
	switch {
	case err == nil:
		r.tries = 0
		return r.accepted(&peer, answer)
	case r.ctx.Err() != nil:
		return errDone
	case refused && no.reason == filesMissing:
		return r.sendFiles(&peer, no.received)
	case refused && (no.attempt >= r.it.Attempt || r.outstanding == 0 && no.sure()):
		r.f.observe(target.Organization, "refused", began)
		return r.refused(&peer, no)
	case refused && no.reason == TenantDeleted: // it may have taken the run before
		return r.giveUp(r.errDeleted())
	case !refused && r.f.o.Wire.Unsent(err) && r.outstanding == 0:
		r.f.observe(target.Organization, "unreachable", began)
		return r.withdraw(peer.StackID, fault.Unavailable, fmt.Sprintf("The peer could not be reached at %s.",
			carrier.Describe(peer.Address)), false)
	case refused && !no.sure(), !refused && !r.f.o.Wire.Unsent(err):
		r.outstanding++
	}
	r.log().Info("peer did not acknowledge forwarded run; sending the run again",
		zap.String("peer_stack_id", peer.StackID), zap.String("address", peer.Address), zap.Error(err))
	r.tries++
	return r.idle(nil, r.again(longPause))
}

// refused records a peer's refusal, from which the limiter learns if the peer is busy.
func (r *relay) refused(peer *registry.Peer, no *refusal) error {
	var advice limiter.Advice
	if no.code == fault.RateLimited && no.reason != quota.ReasonGrantBudget { // a cheaper run may fit the budget
		advice = r.ticket.Done(limiter.Result{Outcome: limiter.Refused, Concurrent: no.limit == event.GrantSlots})
	}
	return r.recordRefusal(run.Refusal{
		StackID: peer.StackID, Code: no.code, Message: no.message, ResetsAt: no.resetsAt, Reason: no.publicReason(),
		Permanent: !no.code.Retryable() && no.code != fault.Unauthorized, // a peering may return
	}, advice.Limited && r.tries < maxRequeues)
}

// withdraw records that the run has definitely not been taken, so that it can go to another target.
func (r *relay) withdraw(stackID string, code fault.Code, message string, permanent bool) error {
	return r.recordRefusal(run.Refusal{StackID: stackID, Code: code, Message: message, Permanent: permanent}, false)
}

// recordRefusal is withdraw for a refusal by the current target. requeue says that the limiter
// times the next attempt.
func (r *relay) recordRefusal(why run.Refusal, requeue bool) error {
	r.returnTicket()
	why.Organization = r.it.Target().Organization
	r.log().Info("failed to forward run to peer",
		zap.String("organization", why.Organization), zap.String("peer_stack_id", why.StackID),
		zap.String("code", string(why.Code)), zap.String("reason", why.Message))
	if err := r.store(func() error { return r.f.o.Runs.Withdraw(r.ctx, r.lease, r.it.Attempt, why) }); err != nil {
		return err
	}
	if r.tries++; requeue {
		return r.load()
	}
	most := refusedPause
	if !decides(why.Code) {
		most = longPause // a temporary problem, such as an election
	}
	if err := r.idle(nil, retry.Backoff(firstPause, most, r.tries)); err != nil {
		return err
	}
	return r.load()
}

// accepted handles the peer's confirmation, after which the run is followed.
func (r *relay) accepted(peer *registry.Peer, answer []byte) error {
	target := r.it.Target()
	var body struct {
		Forwarded Forwarded `json:"forwarded"`
	}
	// In a stream, every event names the run, and is checked.
	if r.opened == nil && (json.Unmarshal(answer, &body) != nil || body.Forwarded.RunID != r.lease.RunID) {
		return r.giveUp(fault.New(fault.Unavailable,
			"Failed to forward the run: forwarded.run_id in the response from peer %s must be the run's id.", target.Organization).
			With("service", "peer").With("peer", target.Organization))
	}
	r.f.observe(target.Organization, "accepted", r.it.CreatedAt)
	r.log().Info("peer accepted forwarded run",
		zap.String("organization", target.Organization), zap.String("peer_stack_id", peer.StackID))
	r.it.Phase = run.Accepted // the store is updated with the first event that comes back
	return nil
}

// sendCancel sends a cancel to the executor until that confirms it, or the relay ends. If the executor doesn't serve the run's origin any more, the
// run ends here: nobody waits for its result, and the executor is told as soon as it listens again.
func (r *relay) sendCancel(it *outbound.Forward) {
	target, tries := it.Target(), 0
	_ = retry.Do(r.ctx, func() error {
		peer, ok := r.f.node(target, tries)
		if tries++; !ok || r.valid() != nil {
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
func (r *relay) inTime() bool { return time.Until(r.it.Deadline) >= time.Millisecond }

// overdue handles a run whose deadline has passed before a peer has confirmed that it has the run. Sending it now would only lead
// to a refusal.
func (r *relay) overdue(peer *registry.Peer) error {
	if r.outstanding == 0 {
		return r.withdraw(peer.StackID, fault.Unavailable, "The run timed out before it could be sent.", false)
	}
	_, err := r.f.call(r.ctx, r.it, peer, http.MethodGet, runPath+r.it.RunID, nil)
	if err == nil { // it was accepted, and its end will arrive
		r.lastSeen, r.tries = r.f.o.Now(), 0
		r.it.Phase = run.Accepted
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
	t, took := r.it.Target(), r.it.Deadline.Sub(r.it.CreatedAt)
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
