package forward

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
)

// handOverPause precedes a handover. Members may disagree about who reaches the peer, and a run must
// not go round among them in a tight loop.
const handOverPause = 200 * time.Millisecond

// onlyUnready reports whether attempts keep failing, and this node reaches no ready node of the target.
// Those that it reaches may be cut off from their own cluster.
func (f *Forwarder) onlyUnready(t *run.Target, tries int) bool {
	return tries > 1 && !slices.ContainsFunc(f.nodes(t), func(p registry.Peer) bool { return p.Ready })
}

// unreachable handles a target that this node can't reach. If another member can, it hands the run
// over and returns errLeft. Otherwise it makes sure that the target's return is noticed soon.
func (r *relay) unreachable(t *run.Target) error {
	if r.f.o.Hurry != nil && !r.run.Ended {
		r.f.o.Hurry(t.PeeringID)
	}
	if r.f.o.OtherPath == nil || t.WithinCluster() || r.f.replaced(t) {
		return nil
	}

	sessionID := r.f.o.OtherPath(r.ctx, t.PeeringID)
	if sessionID == "" || !retry.Wait(r.ctx, nil, handOverPause) {
		return nil
	}

	if err := r.store(func() error { return r.f.o.Holder.HandOver(r.ctx, r.lease, sessionID) }); err != nil {
		return err
	}

	r.log().Info("handed forwarded run over to a member that reaches the peer", zap.String("organization", t.Organization))
	return errLeft
}

// targetsUnreachable is unreachable for all targets that could still take a held run.
func (r *relay) targetsUnreachable() error {
	for i := range r.run.Targets {
		t := &r.run.Targets[i]
		if r.run.RuledOut(i) || t.Local || len(r.f.nodes(t)) > 0 { // another member would get no further
			continue
		}

		if err := r.unreachable(t); err != nil {
			return err
		}
	}
	return nil
}

// leaveIfClockIsWrong returns the run to the queue and returns errDone, if this node's clock is wrong.
func (r *relay) leaveIfClockIsWrong() error {
	if r.f.o.Time == nil {
		return nil
	}
	if _, wrong := r.f.o.Time(); !wrong {
		return nil
	}

	if err := r.store(func() error { return r.f.o.Holder.Release(r.ctx, r.lease) }); err != nil {
		return err
	}
	return errDone
}
