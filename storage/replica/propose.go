package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
)

// Do implements storage.Store. A caller keeps its turn until its command has been committed, so that few large
// commands are queued before those of other tenants.
func (s *Store) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	defer turns.FromContext(ctx).Committed()

	o, err := s.propose(ctx, cmd, false)
	if err != nil {
		return nil, 0, err
	}
	raise(&s.returned, o.index)
	return o.result, o.index, o.err
}

// raise sets v to n, unless it is higher already.
func raise(v *atomic.Uint64, n uint64) {
	for old := v.Load(); n > old && !v.CompareAndSwap(old, n); old = v.Load() {
	}
}

// Acknowledged returns the highest index that a command of this node has been answered with.
func (s *Store) Acknowledged() uint64 { return s.returned.Load() }

// propose sends a command or a read barrier to the leader, and retries while the outcome is unknown.
func (s *Store) propose(ctx context.Context, cmd storage.Command, readBarrier bool) (outcome, error) {
	var timeout <-chan time.Time // set after the first failure
	pauses := 0                  // since the last change of the leader
	for try := 0; ; try++ {
		var changed <-chan struct{}
		if try > 0 {
			changed = s.leaderChanged.listen() // before checking who leads, so that no change is missed
		}
		if s.stopped() || s.failed.Load() {
			return outcome{}, storage.Closed()
		}
		if err := s.Diverged(); err != nil {
			return outcome{}, err
		}
		if err := ctx.Err(); err != nil {
			return outcome{}, ended(err)
		}
		o, err := s.proposeOnce(newProposal(ctx, cmd, readBarrier))
		if err != nil || !o.retry {
			return o, err
		}
		if try == 0 {
			t := time.NewTimer(s.o.RequestTimeout)
			defer t.Stop()
			timeout = t.C
			continue // retry at once, now listening for changes
		}
		select {
		case <-changed:
			pauses = 0 // a new leader takes commands a moment after it is known
		case <-time.After(retry.Backoff(10*time.Millisecond, 250*time.Millisecond, pauses)):
			pauses++
		case <-timeout:
			return outcome{}, errQuorum(nil)
		case <-s.stop:
			return outcome{}, storage.Closed()
		case <-ctx.Done():
			return outcome{}, ended(ctx.Err())
		}
	}
}

// proposeOnce tries once, with the local writer or with the leader on another node.
func (s *Store) proposeOnce(p *proposal) (outcome, error) {
	submitted, err := s.submit(p)
	if err != nil {
		return outcome{}, err
	}
	if !submitted {
		if !s.started.Load() { // other members' requests can arrive before raft exists
			return outcome{retry: true}, nil
		}

		client := s.clientFor(p)
		if _, known := s.leaderFor(client); s.o.Forward == nil || !known {
			return outcome{retry: true}, nil
		}
		if err := client.submit(s, p); err != nil {
			return outcome{}, err
		}
	}
	select {
	case <-p.done:
		return p.outcome, nil
	case <-p.ctx.Done():
		return outcome{}, ended(p.ctx.Err())
	}
}

// clientFor returns the client that takes p to the leader.
func (s *Store) clientFor(p *proposal) *leaderClient {
	if !p.isIndexQuery() {
		return pick(s.o.Urgent(p.cmd.Kind), &s.urgent, &s.leader)
	}
	return pick(p.cmd.Kind == pacedIndexKind, &s.pacedQueries, &s.queries)
}

// submit passes p to the local writer if this node is the leader. It answers an index query itself.
func (s *Store) submit(p *proposal) (submitted bool, err error) {
	if p.isIndexQuery() {
		index, leads := s.committedIndex()
		if leads {
			p.complete(outcome{index: index})
		}
		return leads, nil
	}

	if s.o.Admit != nil && !p.readBarrier {
		if err := s.o.Admit(p.cmd.Kind); err != nil {
			return false, err
		}
	}
	if err := s.checkRoom(p); err != nil && s.queue.isOpen() {
		return false, err
	}
	return s.queue.submit(p, s.o.Urgent(p.cmd.Kind)), nil
}

// checkRoom rejects a command that isn't essential while this disk is below its floor, or those that a
// quorum needs. Otherwise the followers would use up the space that deletions need in order to commit.
func (s *Store) checkRoom(p *proposal) error {
	low := s.disk.low.Load()
	switch {
	case p.readBarrier || !low && s.quorumHasRoom():
		return nil
	case s.o.Essential == nil || !s.o.Essential(p.cmd.Kind):
		return pick(low, errDisk(), errFull("The disks of other members are"))
	case low && s.queue.isOpen() && !s.disk.hasRoom(s.disk.lower):
		return errNoRoom()
	}
	return nil
}

// quorumHasRoom reports whether this server and the voters with room are a majority.
func (s *Store) quorumHasRoom() bool {
	if s.o.OthersFull == nil || !s.o.OthersFull() {
		return true
	}
	balance := 0
	for _, server := range s.Configuration() {
		if server.Voter {
			balance += pick(server.ID == s.o.ServerID || s.o.HasRoom(server.ID), 1, -1)
		}
	}
	return balance > 0
}

// ended maps the error of a caller's context to the error to return: an expired deadline means that no leader responded in
// time.
func ended(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errQuorum(err)
	}
	return err
}

func errQuorum(cause error) error {
	return fault.New(fault.Unavailable, "Timed out waiting for the cluster leader; the request may or may not have been applied.").
		With("service", "quorum").After(time.Second).Because(cause)
}

// servers returns the members as this replica knows them.
func (s *Store) servers() []raft.Server { return s.raft.GetConfiguration().Configuration().Servers }

// soleVoter reports whether this server is the leader and the only voter, so that no other server can be leader.
func (s *Store) soleVoter() bool {
	if s.raft.State() != raft.Leader {
		return false
	}
	voters := 0
	for _, server := range s.servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		if voters++; voters > 1 || server.ID != raft.ServerID(s.o.ServerID) {
			return false
		}
	}
	return voters == 1
}
