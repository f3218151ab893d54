package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// machine applies the log to the state. Raft calls it from a single goroutine, which owns m and conf.
type fsm struct {
	s    *Store
	m    meta
	conf configuration
	busy atomic.Bool // within ApplyBatch
}

var _ raft.BatchingFSM = (*fsm)(nil)

// commitBytes bounds how much of a batch of entries goes into one engine commit, so that a long catch-up doesn't need an
// oversized write buffer each time.
const commitBytes = 1 << 20

// Apply implements raft.FSM; raft calls ApplyBatch instead.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. The entries become visible in one commit, or in several if they are large.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	f.busy.Store(true)
	defer f.busy.Store(false)
	for from := 0; from < len(logs); {
		size, to := 0, from
		for to < len(logs) && (to == from || size+len(logs[to].Data) <= commitBytes) {
			size += len(logs[to].Data)
			to++
		}
		f.apply(logs[from:to], size)
		from = to
	}
	return make([]any, len(logs))
}

// applied is the outcome of one log entry.
type applied struct {
	index uint64
	entry entry
	skip  bool
}

// apply commits the changes of logs and the state's new position in one batch. Entries that the state already contains are
// ignored. An entry that was evaluated on another state than this one (its base differs from the last version) only advances the
// index. Every replica decides this identically, and the callers retry.
func (f *fsm) apply(logs []*raft.Log, size int) {
	s, m, conf := f.s, f.m, f.conf
	b := s.cur.db.NewBatchWithSize(size + 256)
	entries := make([]applied, 0, len(logs))
	var err error
	for _, l := range logs {
		if l.Index <= m.index {
			continue
		}
		if !s.agrees(m, l) {
			_ = b.Close()
			return
		}
		m.index, m.term = l.Index, l.Term
		if l.Type == raft.LogConfiguration {
			record := append(binary.BigEndian.AppendUint64(nil, l.Index), l.Data...)
			if conf, err = decodeConfiguration(record); err == nil {
				err = b.Set(configKey, record, nil)
			}
		} else {
			var e entry
			if e, err = decodeEntry(l.Data); err == nil {
				stale := e.base != m.version
				entries = append(entries, applied{index: l.Index, entry: e, skip: stale})
				if !stale {
					m.version = e.own
					if len(e.repr) != 0 { // reads and rejected commands leave the hash unchanged
						m.hash = chain(m.hash, e.repr)
						err = appendBatch(b, e.repr)
					}
				}
			}
		}
		if err != nil {
			s.fail(fmt.Errorf("storage: failed to apply Raft entry %d: %w", l.Index, err))
			return
		}
	}
	if m.index == f.m.index {
		_ = b.Close()
		return
	}
	err = b.Set(metaKey, m.append(nil), nil)
	if err == nil {
		s.spans.count(b)
		s.deleted.record(b)
		s.applying.Store(time.Now().UnixNano())
		err = s.cur.cache.commit(b)
		s.applying.Store(0)
	}
	if err != nil {
		s.fail(fmt.Errorf("storage: failed to apply Raft entries: %w", err))
		return
	}
	_ = b.Close()
	f.m, f.conf = m, conf
	s.publish(m, entries)
}

func appendBatch(b *pebble.Batch, repr []byte) error {
	var from pebble.Batch
	if err := from.SetRepr(repr); err != nil {
		return err
	}
	return b.Apply(&from, nil)
}

func chain(hash uint64, repr []byte) uint64 {
	d := xxhash.New()
	_, _ = d.Write(binary.BigEndian.AppendUint64(make([]byte, 0, 8), hash))
	_, _ = d.Write(repr)
	return d.Sum64()
}

// Snapshot implements raft.FSM. It only records the state's current position.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.s.spans.update()
	return &localSnapshot{s: f.s, at: flushed{meta: f.m, conf: f.conf}, of: f.s.cur}, nil
}

// Restore implements raft.FSM. It switches to the state that was just received and unpacked.
func (f *fsm) Restore(rc io.ReadCloser) error {
	for {
		if in, ok := rc.(*installed); ok {
			return f.s.install(f, in)
		}
		w, ok := rc.(raft.ReadCloserWrapper)
		if !ok {
			return errors.New("storage: failed to restore the Raft snapshot: its files are missing on this node")
		}
		rc = w.WrappedReadCloser()
	}
}

const (
	// backlogBuffers is how much of the log may wait to be applied, in write buffers of the state.
	backlogBuffers = 8
	// backlogWait bounds the delay of one append, so that the leader's call doesn't time out.
	backlogWait = 5 * time.Second
	backlogPoll = 2 * time.Millisecond
)

// awaitBacklog delays an append while the state is far behind the log. Raft queues up to 128 batches
// of committed entries in memory, so a member that catches up could otherwise hold gigabytes. An idle
// state is not waited for: its entries are uncommitted, and only this append can change that.
func (s *Store) awaitBacklog() {
	for waited := time.Duration(0); waited < backlogWait && s.fsm.busy.Load(); waited += backlogPoll {
		if s.logs.startOfLast(backlogBuffers*s.o.MemTableBytes) <= s.position.Load().index+1 {
			return
		}
		<-time.After(backlogPoll)
	}
}
