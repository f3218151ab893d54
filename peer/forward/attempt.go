package forward

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
)

// delivery says whether the target of a run's current attempt may have the run. It decides whether
// another target may get the run, and thereby keeps a run from executing twice. It matters only while
// the run is offered: an accepted run is never withdrawn.
type delivery int

const (
	// notDelivered means that the target certainly doesn't have the run: no request of this attempt
	// has left this cluster, or the target has said of each that it created no run. The relay may
	// withdraw the run by itself.
	notDelivered delivery = iota

	// maybeDelivered means that the result of a request is unknown, or that another node may have
	// sent one. Only a refusal that the target has recorded for this attempt releases the run now.
	// Without that, the run stays with this target until it ends.
	maybeDelivered
)

// errNoTurn says that the run's upload has to wait for its turn.
var errNoTurn = errors.New("forward: too many uploads to the peer are in progress")

// trySend sends at most one request of the current attempt, or returns errNoTurn.
func (r *relay) trySend(prepared *content) error {
	peer, err := r.checkTarget()
	if peer == nil {
		return err
	}

	ready, err := r.checkRun(peer)
	if !ready {
		return err
	}

	body, err := r.requestBody(peer, prepared)
	if body == nil {
		return err
	}

	began := time.Now()
	answer, err := r.forward(peer, body)
	r.transmitted = r.transmitted || err == nil || !r.f.o.Wire.Unsent(err)
	r.upload.endTurn(err)
	r.liveness.recordResult(peer.StackID, err)

	return r.handleResult(peer, began, answer, err)
}

// checkTarget returns the node that gets the next request. If there is none, it has waited, withdrawn
// the run or ended it, and returns nil with the result of that.
func (r *relay) checkTarget() (*registry.Peer, error) {
	changed := r.f.peersChanged()
	target := r.run.Target()
	lost := r.confirmLost()
	peer, reachable := r.node()

	stranded := !reachable && r.delivery == maybeDelivered // no other target may get the run
	unserved := reachable && r.f.onlyUnready(target, r.tries)
	if lost || stranded || unserved {
		if err := r.unreachable(target); err != nil {
			return nil, err
		}
	}

	switch {
	case lost && r.delivery == notDelivered && len(r.upload.files) > 0: // it takes no run before it has the files
		return nil, r.withdrawUnreachable(target.StackID, "The peer stopped responding during the upload of the run's files.")

	case lost:
		return nil, r.giveUp(nil)

	case r.delivery == maybeDelivered && r.revoked():
		return nil, r.giveUp(r.errRevoked())

	case stranded:
		r.tries++
		return nil, r.idle(changed, longPause)

	case !reachable:
		return nil, r.withdrawUnreachable(target.StackID, unreachableMessage)
	}

	return &peer, nil
}

// checkRun reports whether the run may be sent now. If not, it has dealt with the reason, and returns
// the result of that.
func (r *relay) checkRun(peer *registry.Peer) (ready bool, err error) {
	target := r.run.Target()
	unsent := r.delivery == notDelivered

	if unsent && r.run.Canceled { // nobody has it, and nobody should get it
		return false, r.withdrawAndPause(run.Refusal{
			StackID:   peer.StackID,
			Code:      fault.Conflict,
			Message:   "The run was canceled before it was sent.",
			Permanent: true,
		})
	}

	if unsent && target.Terms.Priced() && r.f.recovering(target) {
		return false, r.withdraw(peer.StackID, "Receipts are still being recovered after a restore.")
	}

	if err := r.valid(); err != nil {
		return false, err
	}

	if !r.inTime() {
		return false, r.overdue(peer)
	}

	if unsent && !r.admit(target) { // it was offered when it was created
		return false, r.withdrawAndRequeue(run.Refusal{StackID: peer.StackID, Code: fault.RateLimited, Message: busyMessage})
	}

	return true, nil
}

// recovering reports whether budgets may lack the runs of a target's peering after a restore.
func (f *Forwarder) recovering(t *run.Target) bool {
	return f.o.Recovering != nil && f.o.Recovering(t.PeeringID)
}

// requestBody returns the body of the request, and takes a turn in the peer's window for it. It returns
// no body if the run can't be sent yet.
func (r *relay) requestBody(peer *registry.Peer, prepared *content) ([]byte, error) {
	err := r.prepare(prepared)
	switch {
	case fault.Is(err, fault.NotFound): // a file of an earlier turn has just been deleted
		return nil, cmp.Or(r.idle(nil, firstPause), r.load())
	case bucket.Unavailable(err):
		return nil, r.awaitBucket()
	case err != nil:
		return nil, err
	}

	if r.upload.turn == nil {
		r.upload.turn = r.windows().runs.Enqueue(r.run.TenantID, len(prepared.run))
	}
	if !r.upload.turn.Admitted() {
		return nil, errNoTurn
	}

	body, err := r.request(peer, prepared)
	if err != nil {
		return nil, err
	}

	return body, nil
}

// handleResult acts on the result of a request that was sent at began.
func (r *relay) handleResult(peer *registry.Peer, began time.Time, answer []byte, err error) error {
	if responded(err) {
		r.liveness.reset()
	}

	if err == nil {
		r.tries = 0
		return r.accepted(peer, answer)
	}

	if r.ctx.Err() != nil {
		return errDone
	}

	if refused, ok := errors.AsType[*refusal](err); ok {
		return r.handleRefusal(peer, began, refused, err)
	}

	return r.handleNoResponse(peer, began, err)
}

// handleRefusal acts on an error response. err is the error that contains it.
func (r *relay) handleRefusal(peer *registry.Peer, began time.Time, refused *refusal, err error) error {
	// The peer refuses every request of a recorded attempt, however late one arrives.
	recorded := refused.attempt >= r.run.Attempt

	// Any other refusal speaks only for its own request.
	noneAccepted := r.delivery == notDelivered && refused.sure()

	switch {
	case refused.reason == filesMissing:
		return r.sendFiles(peer, refused.received)

	case !recorded && noneAccepted && refused.code == fault.Unavailable && r.passOver(peer):
		return nil

	case recorded || noneAccepted:
		r.f.observe(r.run.Target().Organization, "refused", began)
		return r.refused(peer, refused)

	case refused.reason == TenantDeleted: // it may have taken the run before
		return r.giveUp(r.errDeleted())

	case refused.code == fault.Conflict:
		return r.followEarlierRequest(peer, err)

	case !refused.sure():
		r.delivery = maybeDelivered
	}

	return r.pauseBeforeResend(peer, err)
}

// followEarlierRequest follows the run if the peer has it from an earlier request with other content:
// a member of another release may have redacted it differently. The peer serves the events only if its
// journal continues ours.
func (r *relay) followEarlierRequest(peer *registry.Peer, conflict error) error {
	r.input = r.firstInput
	if _, err := r.f.call(r.ctx, r.run, peer, http.MethodGet, runPath+r.run.RunID, nil); err != nil {
		return r.pauseBeforeResend(peer, errors.Join(conflict, err))
	}

	r.tries = 0
	r.deltas.justAccepted = false
	r.markAccepted(peer)
	return nil
}

// handleNoResponse acts on a request that has failed without a response.
func (r *relay) handleNoResponse(peer *registry.Peer, began time.Time, err error) error {
	if !r.f.o.Wire.Unsent(err) {
		r.delivery = maybeDelivered
	}

	if r.delivery == notDelivered {
		if time.Since(began) < closedPortTime && r.passOver(peer) {
			return nil
		}

		r.f.observe(r.run.Target().Organization, "unreachable", began)
		return r.withdrawUnreachable(peer.StackID, fmt.Sprintf("The peer could not be reached at %s.", carrier.Describe(peer.Address)))
	}

	return r.pauseBeforeResend(peer, err)
}

// closedPortTime is how long a failure to connect may take that counts as a closed port. After a slower
// one, the path to the target's other nodes is probably broken too.
const closedPortTime = 2 * time.Second

// passOver notes that a node certainly hasn't taken the run, and reports whether the same attempt can
// go to another ready node of the target. A target that restarts one member is not unavailable.
func (r *relay) passOver(peer *registry.Peer) bool {
	if r.passedOver(*peer) {
		return false
	}
	r.unavailableNodes = append(r.unavailableNodes, peer.StackID)

	region := r.run.Auth.PolicyContext.Region
	return slices.ContainsFunc(r.f.nodes(r.run.Target()), func(other registry.Peer) bool {
		inRegion := region == "" || other.Region == region
		return other.Ready && inRegion && !r.passedOver(other)
	})
}

func (r *relay) passedOver(peer registry.Peer) bool {
	return slices.Contains(r.unavailableNodes, peer.StackID)
}

// pauseBeforeResend waits before the same attempt is sent to the same target again. A target that has
// the run recognises it by its id, and starts no second one.
func (r *relay) pauseBeforeResend(peer *registry.Peer, cause error) error {
	r.log().Info("peer did not acknowledge forwarded run; sending the run again",
		zap.String("peer_stack_id", peer.StackID), zap.String("address", peer.Address), zap.Error(cause))

	r.tries++
	return r.idle(nil, r.again(longPause))
}
