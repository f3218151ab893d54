package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// Configuration returns the members as this replica knows them. Several may have the same address.
func (s *Store) Configuration() []Server {
	var out []Server
	for _, server := range s.servers() {
		address := PlainAddress(string(server.Address))
		out = append(out, Server{ID: string(server.ID), Address: address, Voter: server.Suffrage == raft.Voter})
	}
	return out
}

// AddVoter adds the server id at address as a voter, or changes its address. It blocks until the change is committed. Only the
// leader can do this; other members return fault.Unavailable. A new voter counts towards the quorum at once: add it as a
// non-voter first, and wait until it has caught up.
func (s *Store) AddVoter(ctx context.Context, id, address string) error {
	return s.change(ctx, func() raft.Future {
		return s.raft.AddVoter(raft.ServerID(id), s.spell(raft.ServerID(id), address), 0, s.o.RequestTimeout)
	})
}

// AddNonvoter adds the server id at address without a vote; see AddVoter.
func (s *Store) AddNonvoter(ctx context.Context, id, address string) error {
	return s.change(ctx, func() raft.Future {
		return s.raft.AddNonvoter(raft.ServerID(id), s.spell(raft.ServerID(id), address), 0, s.o.RequestTimeout)
	})
}

// Demote turns the voter id into a non-voter; see AddVoter.
func (s *Store) Demote(ctx context.Context, id string) error {
	return s.change(ctx, func() raft.Future { return s.raft.DemoteVoter(raft.ServerID(id), 0, s.o.RequestTimeout) })
}

// Remove removes the member id; see AddVoter. A leader that removes itself steps down.
func (s *Store) Remove(ctx context.Context, id string) error {
	return s.change(ctx, func() raft.Future { return s.raft.RemoveServer(raft.ServerID(id), 0, s.o.RequestTimeout) })
}

// Transfer hands leadership to the voter id, or, if id is empty, to the first other voter that responds. It returns
// fault.Unavailable if no such voter keeps up and responds. It returns once this node is no longer the leader; whether id was
// elected is shown by Status.
func (s *Store) Transfer(ctx context.Context, id string) error {
	if s.stopped() || s.failed.Load() {
		return storage.Closed()
	}
	var voters []raft.Server
	for _, server := range s.servers() {
		if server.Suffrage == raft.Voter && (string(server.ID) == id || id == "" && string(server.ID) != s.o.ServerID) {
			voters = append(voters, server)
		}
	}
	if len(voters) == 0 {
		return fault.New(fault.NotFound, "The cluster has no voter %q to transfer leadership to.", id)
	}
	term := s.raft.CurrentTerm()
	if s.raft.State() != raft.Leader { // a leader that may not evaluate commands has to hand over too
		return errQuorum(raft.ErrNotLeader)
	}
	followers := s.Followers() // raft refuses all commands while it waits for the successor to catch up
	unfit := func(v raft.Server) bool {
		return followers[string(v.ID)].Lag > maxRound || s.o.HasWrongClock(string(v.ID))
	}
	voters = slices.DeleteFunc(voters, unfit)
	to, ok := s.firstToRespond(ctx, term, voters)
	if !ok {
		return fault.New(fault.Unavailable, "Failed to transfer leadership: no eligible voter responded.").With("service", "quorum").After(time.Second)
	}
	return s.change(ctx, func() raft.Future { return s.raft.LeadershipTransferToServer(to.ID, to.Address) })
}

// StepDown hands leadership to another voter, if this member leads and there is one. Raft gives a
// transfer only one election timeout, which a successor's slow sync can use up. So StepDown tries
// until the member no longer leads. If ctx ends first, StepDown returns the last attempt's error.
func (s *Store) StepDown(ctx context.Context) error {
	attempt := func() error {
		if s.Status().Role != storage.Leader || s.soleVoter() {
			return nil
		}
		return s.Transfer(ctx, "")
	}
	unlessClosed := func(err error) error {
		if errors.Is(err, storage.ErrClosed) {
			return err
		}
		return nil
	}
	return retry.Do(ctx, attempt, unlessClosed)
}

// change runs one membership change and waits for it. Changes are serialized: raft does not accept one until the previous one
// is committed.
func (s *Store) change(ctx context.Context, begin func() raft.Future) error {
	if s.stopped() || s.failed.Load() {
		return storage.Closed()
	}
	result := make(chan error, 1)
	go func() { result <- begin().Error() }()
	select {
	case err := <-result:
		retry.Signal(s.queue.wake) // the writer tells the followers of the commit

		switch {
		case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrEnqueueTimeout),
			errors.Is(err, raft.ErrLeadershipTransferInProgress):
			return errQuorum(err)
		case errors.Is(err, raft.ErrRaftShutdown):
			return storage.Closed()
		}
		return err
	case <-ctx.Done():
		return ended(ctx.Err())
	}
}

// updateAddress updates this server's own address in the configuration if the address has changed and this server is the only
// voter.
func (s *Store) updateAddress() {
	if !s.soleVoter() {
		return
	}
	want := s.spell(raft.ServerID(s.o.ServerID), s.address())
	for _, server := range s.servers() {
		if server.ID == raft.ServerID(s.o.ServerID) && server.Address != want {
			if err := s.raft.AddVoter(server.ID, want, 0, time.Second).Error(); err != nil {
				s.log.Warn("failed to update this node's address in the Raft configuration", zap.Error(err))
			}
		}
	}
}
