package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// never disables periodic work of raft that this package does itself.
	never = 1000 * time.Hour
	// noPipeline makes raft wait for each response of a follower. Raft's pipeline can deadlock if a follower rejects entries or
	// knows a newer term: the follower then gets no more entries while heartbeats continue, and raft can't be shut down
	// (hashicorp/raft issue 612). Since only one group is in flight at a time, pipelining would gain nothing anyway.
	noPipeline = 1
	// stallAlone and stall are how many seconds a write may hang before the process is terminated, without and with other
	// members. A leader with a hanging disk would keep sending heartbeats and remain leader.
	stallAlone, stall = 60, 10
	// transferRetry is the delay between a leader's attempts to transfer leadership while its disk is full.
	transferRetry = 10 * time.Second
)

// raftConfig returns raft's configuration.
func (s *Store) raftConfig(hc hclog.Logger) *raft.Config {
	t := s.o.timeouts()
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(s.o.ServerID)
	c.Logger = hc
	c.HeartbeatTimeout = t.relaxed()
	c.ElectionTimeout = t.relaxed()
	c.LeaderLeaseTimeout, c.CommitTimeout = t.lease, t.commit
	c.MaxAppendEntries = 32
	c.TrailingLogs = 1 << 62 // Store.truncate does that
	c.SnapshotInterval, c.SnapshotThreshold = never, 1<<62
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false
	return c
}

// transport returns the transport for raft's messages.
func (s *Store) transport(hc hclog.Logger) raft.Transport {
	if s.o.Stream == nil || s.Diverged() != nil {
		_, t := raft.NewInmemTransport(raft.ServerAddress(s.address()))
		return t
	}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: newStream(s.o.Stream), MaxPool: 4, MaxRPCsInFlight: noPipeline, Timeout: 10 * time.Second, Logger: hc, MsgpackUseNewTimeFormat: true,
	})
	if _, ok := s.o.Stream.(ServerDialer); ok {
		return trackedTransport{byServer{t}, s}
	}
	return trackedTransport{t, s}
}

func (s *Store) startRaft() error {
	s.lines = newRaftLines(s.log)
	hc := s.lines.logger()
	s.trans = s.transport(hc)
	r, err := raft.NewRaft(s.raftConfig(hc), s.fsm, s.logs, s.logs, snapshots{s}, s.trans)
	if err != nil {
		if closer, ok := s.trans.(io.Closer); ok {
			err = errors.Join(err, closer.Close())
		}
		return err
	}
	s.raft = r
	if s.alone() { // it starts its election at once
		s.setRaftTimeouts(s.o.timeouts().heartbeat, s.o.timeouts().election)
	}
	return nil
}

// stopRaft shuts raft down, and waits for that if it is the first to do so.
func (s *Store) stopRaft() error {
	down := s.raft.Shutdown()
	if t, ok := s.trans.(raft.WithClose); ok {
		_ = t.Close() // otherwise raft waits for its pending RPCs first, and one to a hanging member may take long
	}
	return down.Error()
}

// alone reports whether this server is the only one in the configuration, and a voter.
func (s *Store) alone() bool {
	servers := s.servers()
	return len(servers) == 1 && servers[0].ID == raft.ServerID(s.o.ServerID) && servers[0].Suffrage == raft.Voter
}

// observe signals leadership changes to waiting callers, and logs when members respond again.
func (s *Store) observe() {
	ch := make(chan raft.Observation, 16)
	o := raft.NewObserver(ch, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation:
			s.leaderChanges.Add(1) // here, because the channel is read later and may drop it
			return true
		case raft.PeerObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	s.raft.RegisterObserver(o)
	defer s.raft.DeregisterObserver(o)
	_, s.formerLeader.current = s.raft.LeaderWithID()
	s.leaderChanged.broadcast()
	for {
		select {
		case o := <-ch:
			switch data := o.Data.(type) {
			case raft.ResumedHeartbeatObservation:
				s.lines.responds(string(data.PeerID), s.addressOf(data.PeerID))
				continue
			case raft.LeaderObservation:
				if data.LeaderID != "" {
					s.lines.led(string(data.LeaderID))
				}
				if s.formerLeader.observe(data.LeaderID) {
					retry.Signal(s.leaderLost)
				}
			}
			s.leaderChanged.broadcast()
		case <-s.stop:
			return
		}
	}
}

// addressOf returns the address at which raft dials a server, or "" if it is not a member.
func (s *Store) addressOf(id raft.ServerID) string {
	for _, server := range s.servers() {
		if server.ID == id {
			return string(server.Address)
		}
	}
	return ""
}

// snapshotLoop flushes the state and truncates the log whenever the log has grown enough or enough time has passed.
func (s *Store) snapshotLoop() {
	tick := time.NewTicker(min(time.Second, max(s.o.SnapshotInterval/4, time.Millisecond)))
	defer tick.Stop()
	last, bytes := time.Now(), s.logs.bytes()
	for {
		select {
		case <-tick.C:
		case <-s.logs.grown:
		case <-s.stop:
			return
		}
		var err error
		f, now := s.flushed.Load(), s.logs.bytes()
		unflushed := f == nil || f.meta.index < s.position.Load().index
		if unflushed && (time.Since(last) >= s.o.SnapshotInterval || now-bytes >= s.o.SnapshotBytes) {
			last, bytes = time.Now(), now
			err = s.snapshot()
		} else { // a follower may no longer need its entries, or the disk may be filling up
			err = s.truncate(2 * s.o.SnapshotBytes)
		}
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && !s.stopped() {
			s.log.Debug("Raft snapshot skipped", zap.Error(err))
		}
	}
}

// snapshot flushes the state and truncates the log, except for what other members may still need.
func (s *Store) snapshot() error {
	if err := s.raft.Snapshot().Error(); err != nil {
		return err
	}
	return s.truncate(0)
}

// watchDisk terminates the process if a write hangs: leadership can't be transferred in that case, because raft itself is
// blocked in the write. A leader whose free disk space is below the floor rejects all commands, so it transfers leadership.
func (s *Store) watchDisk() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var transferred time.Time
	writes := map[string]*stalls{"log": {op: &s.logs.busy}, "state": {op: &s.applying}}
	for {
		select {
		case <-tick.C:
		case <-s.stop:
			return
		}
		for what, w := range writes {
			if hung := w.check(); hung > pick(s.alone(), stallAlone, stall) {
				s.fail(fmt.Errorf("storage: a write to the %s has been blocked for %d s", what, hung))
			}
		}
		if !s.disk.low.Load() || !s.queue.isOpen() || s.soleVoter() || time.Since(transferred) < transferRetry {
			continue
		}
		to, found := s.voterWithRoom()
		if !found {
			continue // a change of leader would only interrupt deletions and backups
		}
		transferred = time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), 2*s.o.timeouts().election)
		if err := s.Transfer(ctx, to); err != nil {
			s.log.Warn("failed to transfer Raft leadership to a member with more free disk space", zap.Error(err))
		}
		cancel()
	}
}

// voterWithRoom returns another voter whose disk is above its floor. An empty id stands for any.
func (s *Store) voterWithRoom() (id string, found bool) {
	if s.o.HasRoom == nil {
		return "", true
	}
	for _, server := range s.Configuration() {
		if server.Voter && server.ID != s.o.ServerID && s.o.HasRoom(server.ID) && !s.o.HasWrongClock(server.ID) {
			return server.ID, true
		}
	}
	return "", false
}

// stalls counts for how many checks, one second apart, the same write has been in progress. It doesn't use the clock, so that a
// suspended process or a changed clock doesn't look like a hanging disk.
type stalls struct {
	op   *atomic.Int64 // different for each write; 0 if there is none
	last int64
	seen int
}

func (w *stalls) check() int {
	op := w.op.Load()
	if op == 0 || op != w.last {
		w.last, w.seen = op, 0
		return 0
	}
	w.seen++
	return w.seen
}
