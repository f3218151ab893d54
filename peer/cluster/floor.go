package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// FloorRaiser raises the version of a store that is below feature.Floor, once no member needs the
// former one. It isn't safe for concurrent use.
type FloorRaiser struct {
	m        *Membership
	patience time.Duration
	now      func() time.Time
	// silentSince has, by server id, since when the members below the floor haven't responded.
	silentSince map[string]time.Time
}

// NewFloorRaiser returns a FloorRaiser that takes a member for down once it has been silent for
// patience, as measured by now. The step is final, so one lost request must not cause it.
func (m *Membership) NewFloorRaiser(patience time.Duration, now func() time.Time) *FloorRaiser {
	return &FloorRaiser{m: m, patience: patience, now: now, silentSince: make(map[string]time.Time)}
}

// Try raises the version if that is safe. Otherwise it returns what the node waits for, in words for
// the operator. It returns nil if the version was raised, here or by another member.
func (f *FloorRaiser) Try(ctx context.Context) *fault.Error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	inUse, members, err := f.announceAndRead(ctx)
	if err != nil {
		clear(f.silentSince)
		return waitsFor("This node is waiting for a leader, or for a copy of the cluster's data. " +
			"If members are down, start them with this release.")
	}
	if inUse >= feature.Floor {
		return nil
	}

	outdated := registry.BelowFloor(members)
	responding, recentlySilent := f.probe(ctx, outdated)
	switch {
	case len(responding) > 0:
		return waitsFor("Store version %d can't be upgraded node by node. Stop %s, and start %s with this release.",
			inUse, listOf(responding), pronounFor(responding))
	case len(recentlySilent) > 0:
		return waitsFor("Store version %d is about to be upgraded without %s.", inUse, listOf(recentlySilent))
	}

	atFloor := func(m registry.Member) bool { return m.State != registry.Removed && m.StoreVersion == feature.Floor }
	return f.raise(ctx, inUse, len(outdated) == 0 && slices.ContainsFunc(members, atFloor))
}

// announceAndRead records this node's store version, and reads the cluster's current state.
func (f *FloorRaiser) announceAndRead(ctx context.Context) (inUse int, members []registry.Member, err error) {
	store := f.m.o.Store
	if store.Status().Leader == "" {
		return 0, nil, errNoLeader()
	}
	if err := f.m.Announce(ctx); err != nil {
		return 0, nil, err
	}

	err = store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if inUse, err = feature.StoreVersion(r); err != nil {
			return err
		}
		members, err = registry.Members(r)
		return err
	})
	return inUse, members, err
}

// probe returns the stack ids of the members that respond, and of those that aren't taken for down yet.
func (f *FloorRaiser) probe(ctx context.Context, members []registry.Member) (responding, recentlySilent []string) {
	if len(members) == 0 {
		return nil, nil
	}

	states := f.m.probeAll(ctx, describeTimeout)
	followers := f.m.o.Log.Followers() // an overloaded member may miss its probes, and still replicate
	for _, member := range members {
		responds := states.of(member.ServerID) != nil || followers[member.ServerID].KeptUp > 0
		silence := since(f.silentSince, member.ServerID, !responds, f.now())

		switch {
		case responds:
			responding = append(responding, member.StackID)
		case silence < f.patience:
			recentlySilent = append(recentlySilent, member.StackID)
		}
	}
	return responding, recentlySilent
}

// raise proposes the new version. Only the leader leaves members behind, because a follower may merely
// be cut off from them. A follower uses the command that a leader of the previous release knows.
// That command raises the store to the members' lowest version, which must therefore be the floor.
func (f *FloorRaiser) raise(ctx context.Context, inUse int, lowestIsFloor bool) *fault.Error {
	o := f.m.o
	status := o.Store.Status()

	command := o.Commands.RaiseToFloor
	if status.Role != storage.Leader {
		leader := StackOf(status.Leader)
		if !lowestIsFloor {
			return waitsFor("Store version %d is upgraded by the leader. If %s runs an earlier release, start it with this one.",
				inUse, leader)
		}
		command = o.Commands.RaiseVersion
	}

	by := tenancy.By{Principal: "operator/" + o.Self().StackID, CorrelationID: id.New(id.Correlation)}
	f.m.log.Info("upgrading the store", zap.Int("from", inUse), zap.Int("to", feature.Floor))
	if _, _, err := command.Do(ctx, o.Store, "", by); err != nil {
		f.m.log.Warn("failed to upgrade store format version; will retry", zap.Error(err))
		return waitsFor("Store version %d could not be upgraded yet: %s", inUse, fault.Of(err).Message)
	}
	return nil
}

func waitsFor(format string, args ...any) *fault.Error {
	return fault.New(fault.Unavailable, format, args...).With("service", "version").After(time.Second)
}

func errNoLeader() error {
	return fault.New(fault.Unavailable, "The cluster has no leader.").With("service", "quorum")
}

// listOf returns "a, b and c". There must be at least one stack id.
func listOf(stackIDs []string) string {
	last := len(stackIDs) - 1
	if last == 0 {
		return stackIDs[0]
	}
	return strings.Join(stackIDs[:last], ", ") + " and " + stackIDs[last]
}

func pronounFor(stackIDs []string) string {
	if len(stackIDs) == 1 {
		return "it"
	}
	return "them"
}
