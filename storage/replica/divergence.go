package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
)

// divergedName is the file in the log's directory that says why this member's state differs from its
// cluster's. While it exists, the member stays out of the cluster.
const divergedName = "DIVERGED"

// Diverged returns an error if this member's state differs from its cluster's; see DESIGN.md. The
// member then takes no part in the cluster, and only stale reads work.
func (s *Store) Diverged() error {
	select {
	case <-s.diverged:
		return fault.New(fault.Unavailable,
			"This node has stopped serving because its data differs from the cluster's: use another node. Operators should "+
				"follow /runbooks/AgentOSMemberDiverged.").With("service", "diverged")
	default:
		return nil
	}
}

// diverge takes this member out of the cluster, with its log and its state as they are: they may hold
// the only copy of acknowledged data.
func (s *Store) diverge(format string, args ...any) {
	s.divergeOnce.Do(func() {
		reason := fmt.Sprintf(format, args...)
		close(s.diverged)
		s.log.Error("node stopped serving: its data has diverged from the cluster; back up and empty its data directory, "+
			"then rejoin the cluster", zap.String("reason", reason))
		if err := s.dir.write(s.dir.path("log", divergedName), reason+"\n"); err != nil {
			s.fail(err)
		}
		s.leaderChanged.broadcast()
	})
}

// loadDivergence keeps a member out that had diverged before it was restarted.
func (s *Store) loadDivergence() error {
	path := s.dir.path("log", divergedName)
	if found, err := s.dir.has(path); err != nil || !found {
		return err
	}
	reason, err := s.dir.read(path)
	if err == nil {
		s.diverge("%.*s", max(len(reason)-1, 0), reason)
	}
	return err
}

// forgetDivergence removes the record of a divergence, for a member whose state is the cluster's from now on.
func (s *Store) forgetDivergence() error {
	if err := s.disk.Remove(s.dir.path("log", divergedName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return s.dir.sync(s.dir.log())
}

// leaveIfDiverged stops raft once the member has diverged, so that it neither votes nor acknowledges entries.
func (s *Store) leaveIfDiverged() {
	select {
	case <-s.diverged:
		_ = s.stopRaft()
	case <-s.stop:
	}
}

// stateStamp returns the index and the running hash of the state, which the leader attaches to its
// next entry.
func (m meta) stateStamp() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), m.index), m.hash)
}

// agrees compares the state at m with the stamp of the entry that follows it, and reports whether the
// member may go on. Only the current leader is believed: after an operator has stopped a leader that
// had the wrong state, the others must get past its last entry.
func (s *Store) agrees(m meta, next *raft.Log) bool {
	if stamp := next.Extensions; len(stamp) == 16 && binary.BigEndian.Uint64(stamp) == m.index {
		if hash := binary.BigEndian.Uint64(stamp[8:]); hash != m.hash && s.started.Load() && next.Term == s.raft.CurrentTerm() {
			s.diverge("hash mismatch at Raft entry %d: this member has %d, the leader has %d", m.index, m.hash, hash)
		}
	}
	return s.Diverged() == nil
}

// checkOutcome compares the index of a leader's answer with what this member had applied before it
// asked. A lone voter answers without an entry, possibly from before its last change of the members.
func (s *Store) checkOutcome(o outcome, applied uint64) {
	if o.retry || o.index == 0 || o.index >= applied {
		return
	}
	voters := 0
	for _, server := range s.servers() {
		if server.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters > 1 {
		s.diverge("this member has applied Raft entry %d, but the leader's log ends at %d", applied, o.index)
	}
}
