package cluster

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/replica"
)

// MaxVoters is the maximum number of voting members. With five voters, two may fail.
const MaxVoters = 5

// Log manages the store's own list of servers, which the reconciler keeps consistent with the member list.
type Log interface {
	Configuration() []replica.Server
	Followers() map[string]replica.Follower
	AddVoter(ctx context.Context, id, address string) error
	AddNonvoter(ctx context.Context, id, address string) error
	Demote(ctx context.Context, id string) error
	Remove(ctx context.Context, id string) error
	Transfer(ctx context.Context, id string) error
}

// ReconcilerOptions configure a Reconciler.
type ReconcilerOptions struct {
	// Stable is how long a member must have kept up with the log before it gets a vote, once there are
	// three voters. Dead is how long a voter may fail to keep up before a stable non-voter replaces it.
	Stable, Dead time.Duration
	// Now returns the time by which Dead is measured. It stands still while this process is stopped (package running).
	Now func() time.Time
}

// Reconciler is the leader's task for managing members. New members are added to the log's configuration, first without a vote. Those
// that have kept up with the log for a while get a vote, up to the largest odd number of members and at most MaxVoters. Removed
// members are taken out. The reconciler makes one change at a time, and none that would leave less than a quorum. When all members
// have supported a higher store version for long enough, it raises the cluster's version. When all have followed a new CA, it gives up the former one.
type Reconciler struct {
	o    ReconcilerOptions
	m    *Membership
	log  *zap.Logger
	task *leader.Task

	// Only task uses these.
	unhealthy map[string]time.Time // server id → since when it hasn't kept up
	lastView  time.Time            // when unhealthy was last brought up to date
}

// NewReconciler returns a Reconciler for the members of m, and registers it to run while this node
// leads. The store must not have been started.
func NewReconciler(m *Membership, o ReconcilerOptions) *Reconciler {
	r := &Reconciler{o: o, m: m, log: m.log, unhealthy: make(map[string]time.Time)}
	r.task = leader.Start(leader.Options{
		Store: m.o.Store, Name: "members", Pass: r.pass, MaxBackoff: checkInterval, Logger: m.log,
		Begin: r.resumeTimes,
	})
	m.o.Members.Subscribe(r.Wake)
	return r
}

// resumeTimes continues each server's time as unhealthy where this node's last term left it. With a
// dead voter, any delay of another one ends a term, so the terms may all be shorter than Dead.
func (r *Reconciler) resumeTimes() {
	now := r.o.Now()
	for server, began := range r.unhealthy {
		r.unhealthy[server] = now.Add(-r.lastView.Sub(began))
	}
	r.lastView = now
}

// Wake makes the reconciler check the members now, because something has changed.
func (r *Reconciler) Wake() { r.task.Wake() }

// checkInterval is the interval at which the leader checks its members while a change is pending, and idleInterval the interval when
// nothing is. Regular checks are needed because nobody else reports a silent voter.
const (
	checkInterval = 250 * time.Millisecond
	idleInterval  = 5 * time.Second
	// afterChange is the pause after a change, in which a new member of a small store catches up.
	afterChange = 50 * time.Millisecond
	// lowRoom is the disk space above its floor that a member could use up within idleInterval.
	lowRoom = 1 << 30
)

// pass makes at most one change, and returns the time until the next check.
func (r *Reconciler) pass(ctx context.Context) (time.Duration, error) {
	if t, ok := r.m.o.Members.TransferRequest(); ok {
		return checkInterval, r.transfer(ctx, t.To)
	}
	u := r.m.o.Members.Upgrade()
	pending := u.InUse >= feature.Floor && u.Supported > u.InUse // below the floor, FloorRaiser decides
	if pending && time.Since(u.Since) >= r.m.o.FinalizeAfter {
		if err := r.m.raiseVersion(ctx); err != nil && ctx.Err() == nil {
			r.log.Warn("failed to upgrade store format version; will retry", zap.Error(err))
		}
	}
	if err := r.m.finishRotation(ctx); err != nil && ctx.Err() == nil {
		r.log.Warn("failed to retire the old CA after CA rotation; will retry", zap.Error(err))
	}
	v := r.view(ctx)
	c := v.plan()
	switch {
	case c.kind != changeNone:
		return afterChange, r.apply(ctx, c)
	case v.waiting() || v.lowOnRoom || v.excluded:
		return checkInterval, nil
	}
	return idleInterval, nil
}

// transfer transfers leadership to the member with that stack id, or to any if it is "".
func (r *Reconciler) transfer(ctx context.Context, to string) error {
	if _, _, err := r.m.o.Commands.RequestTransfer.Do(ctx, r.m.o.Store, "", registry.TransferRequest{}); err != nil { // it is fulfilled once
		return err
	}
	var target registry.Member
	if to != "" {
		var ok bool
		if target, ok = r.m.o.Members.Member(to); !ok || target.ServerID == r.m.o.Self().ServerID {
			return nil
		}
		if _, err := r.m.Probe(ctx, target); err != nil { // never to a member that doesn't answer: the transfer would hang
			return err
		}
	}
	r.log.Info("transferring Raft leadership", zap.String("to", to))
	return r.m.o.Log.Transfer(ctx, target.ServerID)
}

func (r *Reconciler) apply(ctx context.Context, c change) error {
	r.log.Info("changing the Raft configuration", zap.String("change", string(c.kind)), zap.String("server_id", c.server), zap.String("address", c.address))
	switch c.kind {
	case changeAdd:
		return r.m.o.Log.AddNonvoter(ctx, c.server, c.address)
	case changeVote:
		return r.m.o.Log.AddVoter(ctx, c.server, c.address)
	case changeDemote:
		return r.m.o.Log.Demote(ctx, c.server)
	case changeRemove:
		return r.m.o.Log.Remove(ctx, c.server)
	case changeStepDown:
		return r.m.o.Log.Transfer(ctx, c.server)
	}
	return nil
}

// view collects the current state of all members.
func (r *Reconciler) view(ctx context.Context) *view {
	v := &view{self: r.m.o.Status().ServerID, members: r.m.o.Members.Members(), health: make(map[string]health)}
	responses := r.m.probeAll(ctx, requestTimeout)
	v.servers = r.m.o.Log.Configuration() // after the probes, which may take seconds
	v.excluded = r.m.o.Status().Setup.Excluded()
	followers, now := r.m.o.Log.Followers(), r.o.Now()
	r.lastView = now

	stableAfter := r.o.Stable
	if len(votersOf(v.servers)) < 3 { // until then the cluster survives no failure, so waiting is the greater risk
		stableAfter = 0
	}

	for _, s := range v.servers {
		if s.ID == v.self {
			v.health[s.ID] = health{healthy: true, stable: true, full: r.m.o.Status().DiskFull}
			continue
		}
		st, keptUp := responses.of(s.ID), followers[s.ID].KeptUp
		healthy := st != nil && keptUp > 0
		if room, known := st.room(); known && room < lowRoom {
			v.lowOnRoom = true
		}
		v.health[s.ID] = health{
			healthy: healthy,
			mayLead: healthy && st.Ready && st.Unmet["node"] == "",
			full:    healthy && st.DiskFull,
			stable:  healthy && keptUp >= stableAfter && !st.DiskFull,
			dead:    since(r.unhealthy, s.ID, !healthy, now) >= r.o.Dead,
		}
	}
	return v
}

// since records whether a condition holds for a server now, and returns for how long it has held.
func since(times map[string]time.Time, server string, holds bool, now time.Time) time.Duration {
	if !holds {
		delete(times, server)
		return 0
	}
	if _, ok := times[server]; !ok {
		times[server] = now
	}
	return now.Sub(times[server])
}
