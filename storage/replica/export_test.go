package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// ErrSkipped is the error that ends a leadership whose entry was skipped.
var ErrSkipped = errSkipped

// BeforePropose registers f to be called between the evaluation of each group and its proposal. It must be called before Start.
func (s *Store) BeforePropose(f func()) { s.beforePropose = f }

// ProposeForeign proposes an entry that sets key, as another leader would have written it. The entry is based on the
// state's last version or, if stale is true, on one that never existed. ProposeForeign reports whether the entry was applied.
func (s *Store) ProposeForeign(key string, stale bool) (applied bool, err error) {
	base := s.position.Load().version
	if stale {
		base.n += 1000
	}
	own := version{randomWord(), 1}
	g := storage.NewGroup(nil, time.Now())
	g.Set(key, []byte("foreign"))
	data, err := encodeEntry(base, own, time.Now(), g)
	if err != nil {
		return false, err
	}
	f := s.raft.ApplyLog(raft.Log{Data: data}, 0)
	if err := f.Error(); err != nil {
		return false, err
	}
	return s.position.Load().version == own, nil
}

// RaftLog returns a logger for raft that writes to log, and the functions that report its problems as solved.
func RaftLog(log *zap.Logger) (raftsay hclog.Logger, answers func(names ...string), led func(leader string)) {
	w := newRaftLines(log)
	return w.logger(), w.responds, w.led
}

// ScanCache is the writer's cache.
type ScanCache = scanCache

// NewScanCache returns a ScanCache over base.
func NewScanCache(base storage.Reader) *ScanCache { return &scanCache{Reader: base} }

// Apply updates the cache with an applied group.
func (c *ScanCache) Apply(g *storage.Group) { c.apply(g) }

// Snapshot immediately flushes the state and truncates the log.
func (s *Store) Snapshot() error {
	if err := s.snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// LastIndex returns what raft considers the end of this member's log or snapshot, whichever is later.
func (s *Store) LastIndex() uint64 { return s.raft.LastIndex() }

// Patient sets raft timeouts that do not expire just because the machine is busy.
func (o *Options) Patient() {
	const long = 30 * time.Second
	o.times = &timeouts{heartbeat: long, election: long, lease: long, commit: 20 * time.Millisecond, silence: long}
}

// TransferUnchecked transfers leadership to id without first checking that it responds, which Store.Transfer always does.
func (s *Store) TransferUnchecked(id string) error {
	for _, server := range s.Configuration() {
		if server.ID == id {
			return s.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(server.Address)).Error()
		}
	}
	return errors.New("no such member")
}

// InTransfer reports whether err means that a leadership transfer is in progress.
func InTransfer(err error) bool { return errors.Is(err, raft.ErrLeadershipTransferInProgress) }

// Barrier appends an entry that is not passed to the state, and waits for it.
func (s *Store) Barrier() error { return s.raft.Barrier(0).Error() }

// OpenSnapshot opens the state like raft does for a member that lacks log entries. The returned function sends it to the member id, in
// the term in which OpenSnapshot was called.
func (s *Store) OpenSnapshot(id string) (send func() error, err error) {
	term := s.raft.CurrentTerm()
	meta, state, err := s.openCheckpoint(nil, nil)
	if err != nil {
		return nil, err
	}
	req := &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.o.ServerID), Addr: s.trans.EncodePeer(raft.ServerID(s.o.ServerID), s.trans.LocalAddr()),
		},
		SnapshotVersion: meta.Version, Term: term, LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: meta.Size,
		Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}
	return func() error {
		err := s.trans.InstallSnapshot(raft.ServerID(id), raft.ServerAddress(s.addressOf(raft.ServerID(id))), req, new(raft.InstallSnapshotResponse), state)
		return errors.Join(err, state.Close())
	}, nil
}

// StateHash reads the whole state and returns its hash and index. Two replicas at the same index are equal if their hashes are.
// Unlike Status.Hash, it covers what is actually on disk.
func (s *Store) StateHash(ctx context.Context) (hash, index uint64, err error) {
	d := xxhash.New()
	err = s.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		index = v.Index()
		var n [8]byte
		return v.Scan(storage.Range{}, func(key string, value []byte) bool {
			binary.BigEndian.PutUint32(n[:4], uint32(len(key)))
			binary.BigEndian.PutUint32(n[4:], uint32(len(value)))
			_, _ = d.Write(n[:])
			_, _ = d.WriteString(key)
			_, _ = d.Write(value)
			return ctx.Err() == nil
		})
	})
	if err == nil {
		err = ctx.Err()
	}
	return d.Sum64(), index, err
}

// LogBounds returns the first and last index of this node's log; both are 0 if it is empty.
func (s *Store) LogBounds() (first, last uint64) {
	s.logs.mu.RLock()
	defer s.logs.mu.RUnlock()
	return s.logs.first, s.logs.last
}

// FlushedTables returns how many tables the state's flushes have written.
func (s *Store) FlushedTables() int { return int(s.cur.db.Metrics().Levels[0].TablesFlushed) }

// SpoilHash gives the state another running hash, as if other batches had been applied. It must be called before Start.
func (s *Store) SpoilHash() {
	s.fsm.m.hash++
	s.setPosition(s.fsm.m)
}

// Fail reports an error as an engine's background job does.
func (s *Store) Fail(err error) { s.fail(err) }

// CompactState moves the state's data to the last level, as a busy store would in time.
func (s *Store) CompactState() error {
	if err := s.cur.db.Flush(); err != nil {
		return err
	}
	return s.cur.db.Compact(context.Background(), []byte(metaPrefix), []byte(dataEnd), false)
}

// ForgetScrubbedRecords leaves only that record of the last scrub which Preview 8 writes.
func (s *Store) ForgetScrubbedRecords() error {
	st := s.acquire()
	defer st.release()
	return errors.Join(st.db.Delete(scrubbedRecordsKey, pebble.NoSync), st.db.Flush())
}

// CompactedBytes returns how many bytes the state's compactions have written.
func (s *Store) CompactedBytes() uint64 {
	st := s.acquire()
	defer st.release()
	return st.db.Metrics().Total().TableBytesCompacted
}

// Waiting returns how many commands wait for this member's writer, or for their way to the leader.
func (s *Store) Waiting() int {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	s.leader.mu.Lock()
	defer s.leader.mu.Unlock()

	return len(s.queue.proposals) + len(s.queue.urgent) + len(s.leader.waiting)
}

// HoldsLease reports whether this member may answer an index query.
func (s *Store) HoldsLease() bool { return s.holdsLease() }
