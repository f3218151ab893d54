package forward

import (
	"context"
	"errors"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Pauses between attempts.
const (
	firstPause = 50 * time.Millisecond
	longPause  = 2 * time.Second
	// refusedPause is the longest pause before a peer that has temporarily refused the run, or to let its origin see it, is asked again.
	refusedPause = 10 * time.Second
)

// relay handles one forwarded run for as long as this node has its lease.
type relay struct {
	f     *Forwarder
	lease run.Lease
	ctx   context.Context
	end   context.CancelFunc
	wake  chan struct{} // capacity 1: check the run

	// run is the run as last loaded, and with what this relay has appended since.
	run      *outbound.Forward
	delivery delivery
	liveness liveness
	upload   upload

	// transmitted says that a request of the current attempt may have left this cluster.
	transmitted bool
	// tries counts the requests since the run last made progress.
	tries int
	// unavailableNodes are the target's nodes that could not take the current attempt.
	unavailableNodes []string
	// ticket is held while the run is queued for a peer, or occupies it.
	ticket *limiter.Ticket
	// backlogs are the run's entries in the backlogs of peers.
	backlogs []queue.Item
	// capacityWait is how long this relay has held the run because its targets had no room.
	capacityWait time.Duration
	// unreachableSince is since when no target of the held run has been reachable, by Options.Now;
	// zero if one is.
	unreachableSince time.Time
	// reviewedAt is when the held run's targets were last reviewed; zero if they never were.
	reviewedAt time.Time

	// input is the digest of the latest request's input, until it has been stored with the first events.
	input *run.InputDigest
	// firstInput is that of the first request that may have been delivered; nil if another node sent it.
	firstInput *run.InputDigest
	deltas     deltaRelay
	// modelFailed says that a model call has failed at the executor, and that abandon has yet to act on that.
	modelFailed bool
	// opened is the event stream with which the executor has answered the forward, until follow reads it.
	opened   *http.Response
	openedAt registry.Peer

	// waits is set while the run waits for calls at its executor. The relay lets go of it at letGoAt,
	// by Options.Now.
	waits   bool
	letGoAt time.Time
	// sending has the calls whose outcomes are being sent to the executor.
	sending map[string]bool
	// canceling says that a cancel is being sent to the executor.
	canceling bool
	// finished says that this relay has appended the final event, and has all that the report of it needs.
	finished bool
}

// errDone ends a relay: there is nothing left to do for its run, or the run belongs to another node.
var errDone = errors.New("forward: this node is no longer responsible for the forwarded run")

// errLeft ends a relay that has given up its lease: the run waits at its executor, or was handed over.
var errLeft = errors.New("forward: this node has stopped relaying the run")

func newRelay(f *Forwarder, l run.Lease) *relay {
	r := &relay{f: f, lease: l, wake: make(chan struct{}, 1), liveness: liveness{now: f.o.Now}}
	r.ctx, r.end = context.WithCancel(f.ctx)
	return r
}

func (r *relay) key() string { return r.lease.TenantID + "/" + r.lease.RunID }

func (r *relay) log() *zap.Logger {
	return r.f.log.With(zap.String("tenant_id", r.lease.TenantID), zap.String("run_id", r.lease.RunID), zap.Uint64("epoch", r.lease.Epoch))
}

// work handles the run until there is nothing left to do for it here. While the lease is valid, no other node does so; work
// therefore starts over after an unexpected error.
func (r *relay) work() {
	r.liveness.reset()
	_ = retry.Do(r.ctx, r.advance, func(err error) error {
		if errors.Is(err, errDone) || errors.Is(err, errLeft) || r.ctx.Err() != nil {
			return errDone
		}
		r.log().Error("unexpected error while handling forwarded run; retrying", zap.Error(err))
		return r.valid()
	})
}

// advance takes the run through its phases, to the end.
func (r *relay) advance() error {
	isNew := r.run == nil
	err := r.load()

	// The leader ends a run whose peer is silent at the deadline, and gives it a new relay. An older end
	// has been reported by the relay that had the run before a restart.
	if err == nil && isNew && r.run.Ended && r.run.Lost && time.Since(r.run.CompletedAt) < time.Minute {
		r.f.givenUp(r.run)
	}

	// Another node may have sent the run, and crashed before recording more. Unsent rules that out: the
	// run was created and offered under this very lease.
	if err == nil && r.run.Phase != run.Held && !r.run.Unsent {
		r.delivery = maybeDelivered
	}

	for err == nil && !r.run.Ended {
		err = r.step()
	}
	r.returnTicket()
	r.leaveBacklogs(false)

	if err := r.loadEnd(err); err != nil {
		return err
	}
	if !r.run.Ended {
		return errors.New("forward: this node's store replica is lagging")
	}

	return r.conclude()
}

// step does the next piece of work in the run's phase.
func (r *relay) step() error {
	if err := r.leaveIfClockIsWrong(); err != nil {
		return err
	}
	r.confirm()

	switch r.run.Phase {
	case run.Held:
		return r.offer()
	case run.Offered:
		return r.send()
	default:
		return r.follow()
	}
}

// loadEnd brings r.run up to date after the last step has returned stepErr. If the run has ended, its
// executor may have to be told.
func (r *relay) loadEnd(stepErr error) error {
	if r.finished {
		ended := *r.run // other goroutines may still read that
		ended.Ended = true
		ended.CompletedAt = time.Now()

		r.run = &ended
		r.finished = false
		return nil
	}

	if !errors.Is(stepErr, errDone) || r.run == nil {
		return stepErr
	}

	if err := r.valid(); err != nil {
		return err
	}

	return r.load()
}

// load reads the run, and starts to forward a cancel if one was requested. It ends a run whose creator
// has lost its rights. It returns errDone if there is nothing left to do.
func (r *relay) load() error {
	err := r.store(func() error {
		it, err := r.f.o.Runs.LoadForward(r.ctx, r.lease)
		if err != nil {
			return err
		}
		if had := r.run; had != nil && had.Phase == run.Accepted && had.Attempt == it.Attempt && !it.Ended {
			it.Phase = run.Accepted // the store learns that from the first event that comes back
			if it.Last < had.Last {
				it.Last, it.LastID, it.Waits = had.Last, had.LastID, r.waits // this node's copy of the store is behind
			}
		}
		r.run = it
		r.setWaits(it.Waits)
		if it.Canceled && !it.Ended && it.Phase != run.Held && !r.canceling {
			r.canceling = true
			r.f.relays.Go(func() { r.sendCancel(it) })
		}
		if it.Phase == run.Accepted && it.Forbidden == nil && !it.GrantClosed {
			r.sendOutcomes(it)
		}
		return nil
	})
	if err == nil && r.run.Forbidden != nil {
		return r.endHere("ended", r.run.Forbidden)
	}
	return err
}

// valid is confirmLease for the relay's own goroutine. The wait doesn't count as the peer's silence.
func (r *relay) valid() error {
	defer r.liveness.excuse(r.f.o.Now())

	if err := r.confirmLease(); err != nil {
		return err
	}
	return r.leaveIfClockIsWrong()
}

// confirmLease waits while the lease may have passed to another node, and returns errDone if the lease
// is lost. It is safe for concurrent use.
func (r *relay) confirmLease() error {
	if r.f.o.Leases.Valid(r.ctx, r.lease) != nil {
		return errDone
	}
	return nil
}

// store repeats an operation of the store while that is only unavailable and the lease is valid. If the run has ended or belongs to
// another node, it returns errDone. A conflict that says how far the journal has advanced is returned as it is.
func (r *relay) store(op func() error) error {
	err := retry.Do(r.ctx, op, func(err error) error {
		coded, _ := errors.AsType[*fault.Error](err)
		switch {
		case fault.Is(err, fault.NotFound), fault.Is(err, fault.Conflict) && (coded.Details["reason"] == "final" || coded.Details["reason"] == "fenced"):
			return errDone
		case !retry.Transient(err):
			return err
		}
		return r.confirmLease()
	})
	if err != nil && r.ctx.Err() != nil {
		return errDone
	}
	return err
}

// idle waits for a change of the peers, for a signal, or for about d.
func (r *relay) idle(changed <-chan struct{}, d time.Duration) error {
	r.upload.returnTurn()

	t := time.NewTimer(retry.Jitter(d))
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	case <-r.wake:
		return r.load()
	case <-r.ctx.Done():
		return errDone
	}
	return nil
}

// again returns the pause before asking a peer that may have the run, up to most. It is short if the route tolerates little silence, so that
// no peer is considered lost without having been asked.
func (r *relay) again(most time.Duration) time.Duration {
	pause := retry.Backoff(firstPause, most, r.tries)
	if after := r.tolerance(); after > 0 {
		pause = min(pause, after/4)
	}
	return pause
}

// offer chooses a target and records that in the store before a byte is sent.
func (r *relay) offer() error {
	if !r.inTime() {
		r.returnTicket()
		return r.idle(nil, longPause) // nobody has it, and the store ends it
	}

	changed := r.f.peersChanged()
	if reviewed, err := r.review(); err != nil || reviewed {
		return err
	}

	target, peer, busy := r.choose()
	if target < 0 && r.tries == 0 {
		if err := r.screen(); err != nil {
			return err
		}
	}

	if target < 0 && len(busy) == 0 {
		r.leaveBacklogs(false)
		r.tries++
		if err := r.targetsUnreachable(); err != nil {
			return err
		}
		return r.hold(changed)
	}

	r.unreachableSince = time.Time{}
	if len(busy) > 0 {
		return r.queue(changed, busy)
	}

	return r.beginAttempt(target, peer.StackID)
}

// beginAttempt offers a held run to a target. The store gives the attempt a new number, and refuses
// unless this relay has the lease.
func (r *relay) beginAttempt(target int, stackID string) error {
	if err := r.valid(); err != nil {
		return err
	}

	offerID := id.New(id.Event)
	skipped := r.skipped(target)
	err := r.store(func() error { return r.f.o.Runs.Offer(r.ctx, r.lease, target, stackID, offerID, skipped...) })
	if quota.OnlyReserved(err) { // a cheaper target may fit first
		r.run.Next = (target + 1) % len(r.run.Targets)
	}
	if fault.Is(err, fault.RateLimited) { // other runs have reserved the rest of its limit
		r.returnTicket()
		return r.idle(nil, run.LimitRetry)
	}
	if err != nil {
		return err
	}

	r.delivery = notDelivered
	r.transmitted = false
	r.unavailableNodes = nil
	r.upload.failedPieces = 0
	r.liveness.reset()

	return r.load()
}

// screen returns errDone if the run has failed because it must not be sent. Such a run doesn't wait for a peer.
func (r *relay) screen() error {
	failed := false
	err := r.store(func() (err error) {
		failed, err = r.f.o.Runs.Screen(r.ctx, r.lease)
		return err
	})
	if err == nil && failed {
		return errDone
	}
	return err
}

// tolerance returns for how long the route lets the peer be silent; 0 for as long as it likes.
func (r *relay) tolerance() time.Duration {
	return time.Duration(r.run.Target().LostAfterMS) * time.Millisecond
}

// lost reports whether the peer has been silent for longer than the route allows. While the run only waits there, it may be.
func (r *relay) lost() bool {
	after := r.tolerance()
	return after > 0 && r.liveness.silent() > after && !r.idles()
}

// giveUp ends the run because its peer is lost (failure is nil) or not trustworthy. The peer may have
// the run, so no other target gets it.
func (r *relay) giveUp(failure *fault.Error) error {
	t := r.run.Target()
	if failure != nil {
		r.log().Error("forwarded run failed because of a peer error",
			zap.String("organization", t.Organization), zap.String("peer_stack_id", t.StackID), zap.Error(failure))
		return r.endHere("disbelieved", failure)
	}
	r.log().Warn("forwarded run failed: timed out waiting for peer",
		zap.String("organization", t.Organization), zap.Duration("silent", r.liveness.silent()))
	return r.endHere("lost", nil)
}

// endHere ends the run without its peer.
func (r *relay) endHere(outcome string, failure *fault.Error) error {
	if err := r.store(func() error { return r.f.o.Runs.GiveUp(r.ctx, r.lease, r.run.Attempt, failure) }); err != nil {
		return err
	}
	r.f.observe(r.run.Target().Organization, outcome, r.run.CreatedAt)
	r.f.givenUp(r.run)
	return errDone
}
