package forward

import (
	"errors"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// absence is how long a peer must be unreachable before the run is shown as waiting for it.
const absence = time.Second

// follow reads the executor's events, starting at the end of the journal, until the run or the stream has ended.
func (r *relay) follow() error {
	defer r.closeOpened()

	changed := r.f.peersChanged()
	lost := r.confirmLost()
	peer, reachable := r.streamNode()

	if lost || !reachable || r.f.onlyUnready(r.run.Target(), r.tries) {
		if err := r.unreachable(r.run.Target()); err != nil {
			return err
		}
	}

	switch {
	case lost:
		return r.giveUp(nil)
	case r.revoked():
		return r.giveUp(r.errRevoked())
	case !reachable:
		return r.pauseBeforeReconnect(changed, longPause)
	}

	if err := r.valid(); err != nil {
		return err
	}

	err := r.stream(&peer)
	r.liveness.recordResult(peer.StackID, err)

	return r.handleStreamEnd(&peer, err)
}

// handleStreamEnd acts on the reason for which a stream has ended, or couldn't be opened.
func (r *relay) handleStreamEnd(peer *registry.Peer, err error) error {
	invalid, isInvalid := errors.AsType[*event.Rejection](err)
	refused, isRefused := errors.AsType[*refusal](err)

	switch {
	case errors.Is(err, errDone) || r.ctx.Err() != nil:
		return errDone

	case errors.Is(err, errLeft):
		return err

	case errors.Is(err, errLate):
		return r.handleLateCompletion()

	case isInvalid:
		return r.giveUp(r.errInvalidEvent(invalid))

	case isRefused && refused.reason == TenantDeleted:
		return r.giveUp(r.errDeleted())

	case isRefused && refused.deniesJournal():
		return r.giveUp(r.errJournalLost(refused))
	}

	if err != nil {
		r.log().Info("event stream of forwarded run interrupted; reconnecting to peer",
			zap.String("peer_stack_id", peer.StackID), zap.Uint64("last_sequence", r.run.Last), zap.Error(err))
	}

	if isRefused && refused.status == http.StatusForbidden {
		return r.pauseBeforeReconnect(nil, refusedPause) // a grant may be given back at any time
	}

	return r.pauseBeforeReconnect(nil, longPause)
}

// handleLateCompletion ends a run that its peer has completed after the deadline, unless that has moved.
func (r *relay) handleLateCompletion() error {
	extended, err := r.extended()
	if extended || err != nil {
		return err
	}

	var sources run.LimitSources
	if t := r.run.Target(); t.TimeLimits && r.run.Given&run.GivenTimeout == 0 {
		sources.Time = run.SetByRoute
		if t.AdoptTimeout {
			sources.Time = run.SetBySeller
		}
	}

	return r.timeOut(fault.Timeout, "%s did not complete the run within the timeout of %v; "+sources.TimeAdvice()+".")
}

// pauseBeforeReconnect waits for at most longest, or until changed is closed.
func (r *relay) pauseBeforeReconnect(changed <-chan struct{}, longest time.Duration) error {
	r.tries++
	if err := r.letGo(); err != nil {
		return err
	}

	r.missing()
	return r.idle(changed, r.again(longest))
}

// streamNode returns the node whose stream is already open, or else the node to ask for one.
func (r *relay) streamNode() (registry.Peer, bool) {
	if r.opened != nil {
		return r.openedAt, true
	}
	return r.node()
}

// revoked reports whether the peering with the run's executor was revoked. Nothing can come back from there any more, even if the organisations pair
// again.
func (r *relay) revoked() bool {
	return r.f.o.Peerings != nil && r.f.o.Peerings.Revoked(r.run.Target().PeeringID)
}

func (r *relay) errRevoked() *fault.Error {
	return r.errPeer("%s accepted the run, but peering %s was then revoked; this cluster ended the run after event %d.",
		r.run.Target().PeeringID).
		With("peer_lost", true).With("reason", "peering_revoked")
}

func (r *relay) errDeleted() *fault.Error {
	return r.errPeer("%s accepted the run, but then deleted the run's tenant %s; this cluster ended the run after event %d.",
		r.run.Target().TenantID).
		With("peer_lost", true).With("reason", TenantDeleted)
}

func (r *relay) errInvalidEvent(invalid *event.Rejection) *fault.Error {
	why := string(invalid.Reason) + ": " + clip(invalid.Detail)
	return r.errPeer("%s sent an invalid event (%s); this cluster ended the run after event %d.", why).
		With("reason", string(invalid.Reason))
}

func (r *relay) errJournalLost(refused *refusal) *fault.Error {
	return r.errPeer("%s accepted the run, but has lost it or has a different journal (%s); this cluster "+
		"ended the run after event %d.", string(refused.code)).
		With("peer_lost", true)
}

// errPeer returns the error of a run whose executor is given up. The arguments of format are the organisation, why, and the last event.
func (r *relay) errPeer(format, why string) *fault.Error {
	t := r.run.Target()
	e := fault.New(fault.Unavailable, format+" The run may have had side effects: check before you retry.", t.Organization, why, r.run.Last)
	return e.With("service", "peer").With("peer", t.Organization).With("last_sequence", r.run.Last).Unknown()
}

// missing records that the peer doesn't answer, once that has lasted for a moment, so that everybody can see why the run makes no
// progress.
func (r *relay) missing() {
	if r.liveness.absentSince.IsZero() {
		r.liveness.absentSince = r.f.o.Now()
	}
	if !r.liveness.absenceRecorded && r.f.o.Now().Sub(r.liveness.absentSince) > absence {
		r.liveness.absenceRecorded = r.recordWait(run.ForPeer)
	}
}

// back withdraws that record when the peer answers again.
func (r *relay) back() {
	r.liveness.absentSince = time.Time{}
	if r.liveness.absenceRecorded {
		r.liveness.absenceRecorded = !r.recordWait("")
	}
}

func (r *relay) recordWait(what run.WaitsFor) bool {
	err := r.f.o.Holder.RecordWait(r.ctx, service.Wait{Lease: r.lease, After: r.run.Last, For: what})
	if err != nil && r.ctx.Err() == nil {
		r.log().Info("failed to update the waiting status of a forwarded run", zap.Error(err))
	}
	return err == nil
}
