package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// snapshots implements raft's view of snapshots. There is no second copy of the state: a local snapshot is just a flush, after
// which the log may be truncated. When a member needs the state, a checkpoint is created and streamed. The receiving member
// unpacks it into a new directory, which machine.Restore then adopts.
type snapshots struct{ s *Store }

var _ raft.SnapshotStore = snapshots{}

// flushed describes the position up to which the state is known to be on disk.
type flushed struct {
	meta meta
	conf configuration
}

func (f flushed) describe(id string, size int64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: id, Index: f.meta.index, Term: f.meta.term,
		Configuration: f.conf.conf, ConfigurationIndex: f.conf.index, Size: size,
	}
}

const flushedID = "flushed"

// List implements raft.SnapshotStore. It returns at most one snapshot: the flushed state.
func (p snapshots) List() ([]*raft.SnapshotMeta, error) {
	f := p.s.flushed.Load()
	if f == nil || f.meta.index == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{f.describe(flushedID, 0)}, nil
}

// Create implements raft.SnapshotStore. The sink serves both local and received snapshots; only the latter are written to.
func (p snapshots) Create(_ raft.SnapshotVersion, index, term uint64, _ raft.Configuration, _ uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if p.s.disk.low.Load() && p.s.disk.free.Load() < p.s.disk.lower { // above it, a local snapshot frees the log
		return nil, errDisk()
	}
	n := p.s.serial.Add(1)
	return &sink{s: p.s, id: fmt.Sprintf("install-%d-%d", index, n), index: index, term: term, dir: p.s.newStateDir()}, nil
}

// Open implements raft.SnapshotStore. Raft calls it to send the state to a member, and to pass a received snapshot to Restore.
func (p snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == flushedID {
		return p.s.openCheckpoint(nil, nil)
	}
	p.s.installMu.Lock()
	in := p.s.received
	p.s.installMu.Unlock()
	if in == nil || in.id != id {
		return nil, nil, fmt.Errorf("storage: snapshot %q not found", id)
	}
	return &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, ID: id, Index: in.index, Term: in.term, Size: 1}, in, nil
}

// flushing is a local snapshot in progress.
type localSnapshot struct {
	s       *Store
	at      flushed
	of      *state // the state that at describes
	cutting bool   // s.cutting is held
}

// errReplaced aborts a local snapshot of a state that is no longer the current one.
var errReplaced = errors.New("storage: local snapshot aborted: a snapshot from the leader has replaced the state database")

// Persist implements raft.FSMSnapshot. It only flushes the state. When Persist returns, raft records this snapshot as its
// latest, even if it has installed a newer one in the meantime. It would then assume an index far behind its state, with an
// empty log, and vote for candidates that lack entries it holds. So Persist fails if the state has been replaced since the
// snapshot began, and no state is replaced between here and Release.
func (p *localSnapshot) Persist(raft.SnapshotSink) error {
	p.s.snapshotMu.Lock()
	p.cutting = true
	st := p.s.acquire()
	if st == nil {
		return errors.New("storage: closed")
	}
	defer st.release()
	if st != p.of {
		return errReplaced
	}
	if err := st.db.Flush(); err != nil {
		return err
	}
	p.s.noteFlushed(p.at)
	return nil
}

// Release implements raft.FSMSnapshot.
func (p *localSnapshot) Release() {
	if p.cutting {
		p.s.snapshotMu.Unlock()
	}
}

// noteFlushed records at, unless a later position is already known to be flushed.
func (s *Store) noteFlushed(at flushed) {
	for {
		old := s.flushed.Load()
		if old != nil && old.meta.index >= at.meta.index {
			return
		}
		if s.flushed.CompareAndSwap(old, &at) {
			return
		}
	}
}

// openCheckpoint creates a checkpoint and returns it as a stream, with a note if about is set.
func (s *Store) openCheckpoint(about []byte, patcher Patcher) (*raft.SnapshotMeta, *archive, error) {
	if !s.disk.hasRoom(s.disk.lower) {
		return nil, nil, errNoRoom()
	}
	at, dir, err := s.checkpoint(s.dir.path("st", fmt.Sprintf("send-%d", s.serial.Add(1))))
	if err != nil {
		return nil, nil, err
	}
	var out *archive
	patches, err := s.patchesOf(dir, patcher)
	if err == nil {
		out, err = packAbout(s.disk, dir, about, patches)
	}
	if err != nil {
		return nil, nil, errors.Join(err, s.disk.RemoveAll(dir))
	}
	out.end = append(out.end, func() {
		if err := s.disk.RemoveAll(dir); err != nil {
			s.log.Warn("failed to remove temporary snapshot directory", zap.Error(err))
		}
	})
	return at.describe(flushedID, out.size), out, nil
}

// checkpoint links the state's files into dir and returns the position of the copy.
func (s *Store) checkpoint(dir string) (at flushed, _ string, err error) {
	st := s.acquire()
	if st == nil {
		return at, dir, errors.New("storage: closed")
	}
	defer st.release()
	if err = st.db.Flush(); err != nil {
		return at, dir, err
	}
	if err = st.db.Checkpoint(dir); err != nil {
		return at, dir, errors.Join(err, s.disk.RemoveAll(dir))
	}
	po := s.engine("checkpoint")
	po.ReadOnly = true
	db, err := pebble.Open(dir, po)
	if err != nil {
		return at, dir, errors.Join(err, s.disk.RemoveAll(dir))
	}
	at.meta, at.conf, err = readMeta(db)
	if err = errors.Join(err, db.Close()); err != nil {
		return at, dir, errors.Join(err, s.disk.RemoveAll(dir))
	}
	return at, dir, nil
}

// errOlder rejects a received state that does not replace this member's whole log.
var errOlder = errors.New("storage: rejected the received snapshot: it is older than this node's Raft log")

// outdated reports whether a received state, which ends with the entry index of term, must not replace this member's. Raft only
// compares the leader's term, so it would accept one that the network delivers late, and lose what was acknowledged since. It
// would also empty the log but still take the last entry removed for the end of the log if that lies behind the state. It would
// then vote and reject entries accordingly (hashicorp/raft issue 697).
func (s *Store) outdated(index, term uint64) bool {
	if index < s.position.Load().index {
		return true
	}
	last, _ := s.logs.LastIndex()
	var entry raft.Log
	return index < last || index == last && (s.logs.GetLog(last, &entry) != nil || entry.Term != term)
}

// overtake makes the leader append entries until its log goes beyond entry end, where this member's log ends. The next state that
// it sends then replaces that log. Without overtake, this would take as many commands from others.
func (s *Store) overtake(end uint64) {
	for index := uint64(0); index <= end; {
		o, err := s.propose(context.Background(), storage.Command{}, true)
		if err != nil || o.err != nil || o.index <= index {
			return
		}
		index = o.index
	}
}

// sink receives a snapshot: a local one writes nothing, a received one is unpacked as it arrives.
type sink struct {
	s           *Store
	id          string
	index, term uint64
	dir         string

	w      *io.PipeWriter
	result chan error
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string { return k.id }

// Write implements raft.SnapshotSink.
func (k *sink) Write(b []byte) (int, error) {
	if k.s.disk.low.Load() {
		return 0, errDisk()
	}
	if k.w == nil {
		if k.s.outdated(k.index, k.term) {
			end, _ := k.s.logs.LastIndex()
			k.s.background.Go(func() { k.s.overtake(end) })
			return 0, errOlder
		}
		k.unpack()
	}
	return k.w.Write(b)
}

// unpack begins to unpack what is written to w.
func (k *sink) unpack() {
	r, w := io.Pipe()
	k.w, k.result = w, make(chan error, 1)
	go func() {
		err := unpack(k.s.disk, k.dir, r)
		_ = r.CloseWithError(err)
		k.result <- err
	}()
}

// Close implements raft.SnapshotSink. For a received snapshot, it returns once everything is verified and on disk.
func (k *sink) Close() error {
	if k.w == nil {
		return nil
	}
	_ = k.w.Close()
	if err := <-k.result; err != nil {
		return errors.Join(err, k.s.disk.RemoveAll(k.dir))
	}
	k.s.installMu.Lock()
	k.s.received = &installed{id: k.id, index: k.index, term: k.term, dir: k.dir}
	k.s.installMu.Unlock()
	return nil
}

// Cancel implements raft.SnapshotSink.
func (k *sink) Cancel() error {
	if k.w == nil {
		return nil
	}
	_ = k.w.CloseWithError(errors.New("storage: the snapshot was canceled"))
	<-k.result
	return k.s.disk.RemoveAll(k.dir)
}

// installed is a received state that is unpacked and synced. To raft, which passes it on to Restore, it looks like a reader.
type installed struct {
	id          string
	index, term uint64
	dir         string
}

// Read implements io.Reader.
func (*installed) Read([]byte) (int, error) { return 0, io.EOF }

// Close implements io.Closer.
func (*installed) Close() error { return nil }

// adopt makes a received state the current one: it opens and verifies the state, records it in CURRENT, and swaps it in. The
// old state is closed and removed once its readers have released it.
func (s *Store) install(f *fsm, in *installed) error {
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	db, err := pebble.Open(in.dir, s.engine("state"))
	if err != nil {
		return err
	}
	next := newState(db, in.dir)
	m, conf, err := readMeta(db)
	if err == nil {
		err = checkIdentity(db, s.o.ClusterID)
	}
	if err == nil && (m.index != in.index || m.term != in.term) {
		err = fmt.Errorf("storage: the received snapshot ends at Raft entry %d (term %d), expected entry %d (term %d)",
			m.index, m.term, in.index, in.term)
	}
	if err == nil {
		err = s.dir.writeCurrent(current{name: s.disk.PathBase(in.dir), installed: m.index})
	}
	if err != nil {
		next.release()
		return errors.Join(err, next.err, s.disk.RemoveAll(in.dir))
	}
	s.swap.Lock()
	old := s.cur
	s.cur = next
	s.swap.Unlock()
	f.m, f.conf = m, conf
	s.flushed.Store(&flushed{meta: m, conf: conf})
	s.installMu.Lock()
	s.received = nil
	s.installMu.Unlock()
	s.stateReplaced(m)
	s.log.Info("installed snapshot from leader", zap.Uint64("index", m.index))
	old.release()
	s.background.Go(func() {
		<-old.done
		if err := errors.Join(old.err, s.disk.RemoveAll(old.dir)); err != nil && !errors.Is(err, os.ErrNotExist) {
			s.log.Warn("failed to remove old store files after installing a Raft snapshot", zap.Error(err))
		}
	})
	return nil
}
