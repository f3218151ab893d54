package cluster

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// Transfer asks the leader to transfer leadership to a member, or to the most up-to-date one if to is "".
func (m *Membership) Transfer(ctx context.Context, by tenancy.Actor, to string) (replayed bool, index uint64, err error) {
	if err := m.eligible(ctx, to); err != nil {
		return false, 0, err
	}
	request := registry.TransferRequest{ID: id.New(id.Command), To: to, By: by.ForPlatform(), Request: registry.NewRequest(by, to)}
	done, index, err := m.o.Commands.RequestTransfer.Do(ctx, m.o.Store, id.New(id.Command), request)
	return err == nil && done.ID != request.ID, index, err
}

// eligible refuses a transfer for which there is no suitable member, because the caller would wait for it in vain.
func (m *Membership) eligible(ctx context.Context, to string) error {
	servers := m.o.Log.Configuration()
	if to == "" {
		if !slices.ContainsFunc(servers, func(s replica.Server) bool { return s.Voter && StackOf(s.ID) != StackOf(m.o.Status().Leader) }) {
			return fault.New(fault.Conflict, "Cannot transfer Raft leadership: the cluster has no other voter.")
		}
		return nil
	}
	member, known := m.o.Members.Member(to)
	if known && !slices.ContainsFunc(servers, func(s replica.Server) bool { return s.Voter && s.ID == member.ServerID }) {
		return fault.New(fault.Conflict, "Cannot transfer Raft leadership to node %s: it is not a voter.", to)
	}
	if !known {
		return nil // the command refuses it
	}

	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()

	st := new(m.o.Status())
	if to != st.StackID {
		st, _ = m.Probe(ctx, member) // the leader decides about a member that doesn't respond
	}
	if st != nil && st.Setup.Excluded() {
		return fault.New(fault.Conflict, "Cannot transfer Raft leadership to node %s. %s", to, st.Setup.Exclusion)
	}
	if st != nil && st.WrongClock {
		return fault.New(fault.Conflict, "Cannot transfer Raft leadership to node %s: its clock is wrong.", to)
	}
	return nil
}

// SetState drains a member, reactivates it, or removes it permanently.
func (m *Membership) SetState(ctx context.Context, by tenancy.Actor, stackID string, state registry.MemberState) (row *registry.Member, replayed bool, index uint64, err error) {
	if member, ok := m.o.Members.Member(stackID); ok && state != registry.Active && member.State != registry.Removed {
		if err = m.unblock(ctx, member.ServerID); err == nil && state == registry.Removed {
			err = m.prepareRemoval(ctx, by, member)
		}
		if err != nil {
			return nil, false, 0, err
		}
	}

	// This comes first, because a node that removes itself can't write afterwards. A node that is no member
	// can have a secret too: after a restore or a recovery, or if it has only fetched its files.
	revoked := 0
	if state == registry.Removed {
		if revoked, err = RevokeNodeSecrets(ctx, m.o.Store, m.o.Commands, by.ForPlatform(), stackID, ""); err != nil {
			return nil, false, 0, err
		}
	}

	change := registry.StateChange{ID: id.New(id.Command), StackID: stackID, State: state, By: by.ForPlatform(), Request: registry.NewRequest(by, stackID, state)}
	done, index, err := m.o.Commands.SetState.Do(ctx, m.o.Store, id.New(id.Command), change)
	if revoked > 0 && fault.Is(err, fault.NotFound) {
		return nil, false, 0, fault.New(fault.NotFound, "Node %s is not a member. Its join secret is now revoked.", stackID)
	}
	if own := m.o.Status().StackID; err != nil && state == registry.Removed && stackID == own {
		if gone, ok := m.awaitOwnRemoval(ctx); ok {
			return &gone, false, m.o.Status().Applied, nil
		}
	}
	return &done.Member, err == nil && done.ID != change.ID, index, err
}

// unblock lets an operator drain or remove the second of two voters while it acknowledges no command.
// Only the leader can: raft uses a configuration as soon as it is appended.
func (m *Membership) unblock(ctx context.Context, serverID string) error {
	own, _ := m.o.Members.Member(m.o.Status().StackID)
	if own.State != registry.Active || own.ServerID != m.o.Status().Leader || own.ServerID == serverID || !m.oneOfTwoVoters(serverID) {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	err := m.o.Store.View(wait, storage.Read{Consistency: storage.Linearizable}, func(storage.Snapshot) error { return nil })
	if wait.Err() == nil || ctx.Err() != nil { // the read appends an entry
		return err
	}
	m.log.Warn("demoting a voter that blocks writes, as an operator requested", zap.String("server_id", serverID))
	return m.o.Log.Demote(ctx, serverID)
}

func (m *Membership) oneOfTwoVoters(serverID string) bool {
	voters := votersOf(m.o.Log.Configuration())
	return len(voters) == 2 && (voters[0].ID == serverID || voters[1].ID == serverID)
}

// awaitOwnRemoval waits until this node has learned of its own removal from the store. The leader's answer doesn't arrive, because the
// other members close their connections to this node as soon as the removal is in force.
func (m *Membership) awaitOwnRemoval(ctx context.Context) (own registry.Member, removed bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_ = retry.Poll(ctx, 20*time.Millisecond, func() bool {
		own, _ = m.o.Members.Member(m.o.Status().StackID)
		return own.State == registry.Removed
	})
	return own, own.State == registry.Removed
}

// prepareRemoval ensures that the cluster can do without a member before it is removed, because from then on nobody communicates with it.
// The remaining members must have a quorum. The member must also not be the leader, because its last action would then be a
// change that nobody accepts from it.
func (m *Membership) prepareRemoval(ctx context.Context, by tenancy.Actor, member registry.Member) error {
	if err := m.checkRemainingVoters(ctx, member); err != nil {
		return err
	}

	seen, err := m.awaitHealthy(ctx, member.ServerID)
	if err != nil {
		return err
	}

	if !HasQuorumWithout(seen.servers, "", seen.healthy) {
		return fault.New(fault.Conflict,
			"Cannot remove the node: the cluster has no quorum. Restart the voters that are down. If they are permanently "+
				"lost, run 'agentos cluster recover' on a surviving node.")
	}
	if !seen.canSpare(member.ServerID) {
		return fault.New(fault.Conflict,
			"Cannot remove node %s: the cluster would lose quorum. First restart or remove the voters that are down, "+
				"or free their disks.",
			member.StackID)
	}

	healthyOther := func(id string) bool { return id != member.ServerID && seen.healthy(id) }
	if !HasQuorumWithout(seen.servers, "", healthyOther) {
		return m.demote(ctx, by, member)
	}

	if m.o.Status().Leader != member.ServerID {
		return nil
	}

	return m.replaceLeader(ctx, by, member)
}

// checkRemainingVoters refuses to remove the last active member, and one of two voters while other
// members could still get a vote.
func (m *Membership) checkRemainingVoters(ctx context.Context, member registry.Member) error {
	others := len(slices.DeleteFunc(slices.Clone(m.o.Members.Members()), func(o registry.Member) bool {
		return o.StackID == member.StackID || o.State != registry.Active
	}))
	if others == 0 {
		return fault.New(fault.Conflict,
			"Cannot remove node %s: it is the last active member. To delete the cluster, stop the node and delete its data directory.",
			member.StackID)
	}

	wait, stop := context.WithTimeout(ctx, 5*time.Second) // a member that has just joined is about to vote
	defer stop()

	enoughVoters := func() bool { return !m.oneOfTwoVoters(member.ServerID) }
	if others > 1 && retry.Poll(wait, 20*time.Millisecond, enoughVoters) != nil {
		return fault.New(fault.Conflict,
			"Cannot remove node %s: only one voter would be left. Wait until the non-voters have caught up, or remove them first.",
			member.StackID)
	}

	return nil
}

// replaceLeader takes the leadership from a member that is to be removed, and waits for the new leader.
func (m *Membership) replaceLeader(ctx context.Context, by tenancy.Actor, member registry.Member) error {
	if _, _, err := m.Transfer(ctx, tenancy.Actor{Auth: by.Auth, CorrelationID: by.CorrelationID}, ""); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	err := retry.Poll(ctx, 20*time.Millisecond, func() bool {
		now := m.o.Status().Leader
		return now != "" && now != member.ServerID
	})
	if err != nil {
		return fault.New(fault.Unavailable, "Cannot remove node %s yet: it is still the Raft leader; retry shortly.",
			member.StackID).
			With("service", "cluster").After(time.Second)
	}
	return nil
}

// survey is what the servers answered when they were asked whether they have applied an entry.
type survey struct {
	servers []replica.Server
	states  states
	index   uint64
}

func (s *survey) healthy(serverID string) bool {
	st := s.states.of(serverID)
	return st != nil && st.Applied >= s.index
}

// canSpare reports whether the cluster can write without a server. The disk space of a server that
// is still applying the entry counts: otherwise the cluster would seem to have nothing to lose.
func (s *survey) canSpare(serverID string) bool {
	return HasQuorumWithout(s.servers, serverID, s.healthy) && canWriteWithout(s.servers, serverID, func(id string) health {
		st := s.states.of(id)
		return health{healthy: st != nil, full: st != nil && st.DiskFull}
	})
}

// awaitHealthy finds out which servers respond and apply a new entry. It waits for that until the
// others are a quorum without leaving, at most for requestTimeout.
func (m *Membership) awaitHealthy(ctx context.Context, leaving string) (seen survey, err error) {
	enough := func() bool {
		seen.states = m.probeAll(ctx, describeTimeout)
		seen.servers = m.o.Log.Configuration()
		return HasQuorumWithout(seen.servers, "", seen.healthy) && HasQuorumWithout(seen.servers, leaving, seen.healthy)
	}
	if !enough() {
		return seen, nil
	}
	err = m.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(s storage.Snapshot) error { // appends an entry
		seen.index = s.Index()
		return nil
	})
	if err == nil {
		wait, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_ = retry.Poll(wait, 50*time.Millisecond, enough)
	}
	return seen, err
}

// demote drains a voter that the quorum depends on, such as one of two, and waits until it has lost its
// vote. If it were removed first, the others would refuse it while they still need it for an election.
func (m *Membership) demote(ctx context.Context, by tenancy.Actor, member registry.Member) error {
	by = tenancy.Actor{Auth: by.Auth, CorrelationID: by.CorrelationID}
	if _, _, _, err := m.SetState(ctx, by, member.StackID, registry.Draining); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := retry.Poll(ctx, 20*time.Millisecond, func() bool {
		return !slices.ContainsFunc(m.o.Log.Configuration(), func(s replica.Server) bool { return s.Voter && s.ID == member.ServerID })
	})
	if err != nil {
		return fault.New(fault.Unavailable,
			"Cannot remove node %s yet: it is draining and is still a Raft voter; retry shortly.", member.StackID).
			With("service", "cluster").After(time.Second)
	}
	return nil
}

// HasQuorumWithout reports whether, once a server has left, more than half of the remaining voters respond; leaving is "" if none
// leaves.
func HasQuorumWithout(servers []replica.Server, leaving string, responds func(serverID string) bool) bool {
	voters, responding := 0, 0
	for _, s := range servers {
		if s.Voter && s.ID != leaving {
			voters++
			if responds(s.ID) {
				responding++
			}
		}
	}
	return responding > voters/2
}
