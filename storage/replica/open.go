package replica

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// serverKey is the key in the log's engine that records whose log it is.
var serverKey = []byte("server")

// firstState is the directory name of a state that was created here, not installed from a leader.
const firstState = "state-0"

// open opens the directory, or initializes it if it holds no replica.
func (s *Store) open() error {
	exists, err := Exists(s.disk, s.o.Dir)
	if err != nil {
		return err
	}
	if exists && s.o.Bootstrap {
		return ErrExists
	}
	if exists {
		return s.reopen()
	}
	if err := s.dir.begin(); err != nil {
		return err
	}
	if err := s.create(); err != nil {
		return err
	}
	return s.dir.finish()
}

// create initializes a new directory: the state's identity, CURRENT, the log's owner and, if this server bootstraps a cluster,
// the first configuration.
func (s *Store) create() error {
	db, err := pebble.Open(s.dir.path("st", firstState), s.engine("state"))
	if err != nil {
		return err
	}
	s.cur = newState(db, s.dir.path("st", firstState))
	if err := s.claim(db, meta{}); err != nil {
		return err
	}
	if !s.o.Bootstrap {
		return nil
	}
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.o.ServerID), Address: raft.ServerAddress(s.address())}
	entry := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})}
	// The same as raft.BootstrapCluster, which needs a running transport.
	if err := s.logs.SetUint64(currentTermKey, 1); err != nil {
		return err
	}
	return s.logs.StoreLog(entry)
}

// claim makes db, which is at position m, the first state of this replica, and opens its log.
func (s *Store) claim(db *pebble.DB, m meta) error {
	if err := db.Set(identityKey, []byte(identity(s.o.ClusterID)), pebble.NoSync); err != nil {
		return err
	}
	if err := db.Flush(); err != nil {
		return err
	}
	if err := s.dir.writeCurrent(current{name: firstState, installed: m.index}); err != nil {
		return err
	}
	s.setPosition(m)
	if err := s.openLog(); err != nil {
		return err
	}
	return s.logs.Set(serverKey, []byte(s.owner()))
}

// owner identifies whose log this is.
func (s *Store) owner() string { return s.o.ClusterID + " " + s.o.ServerID }

// address returns the address at which other members dial this one.
func (s *Store) address() string {
	if s.o.Stream == nil {
		return s.o.ServerID
	}
	return s.o.Stream.Addr().String()
}

func (s *Store) openLog() error {
	if err := s.dir.checkEngineFiles(s.dir.log()); err != nil {
		return fmt.Errorf("failed to open the Raft log: %w", err)
	}
	newest, err := s.dir.newestWAL(s.dir.log()) // before the engine creates a new one
	if err != nil {
		return fmt.Errorf("failed to open the Raft log: %w", err)
	}
	db, err := pebble.Open(s.dir.log(), s.engine("log"))
	if err != nil {
		return s.dir.unopened("the Raft log", s.dir.log(), err)
	}
	s.logDB = db
	tail, seen, err := openTail(s.disk, s.dir.path("log", tailName))
	if err != nil {
		return fmt.Errorf("failed to open the Raft log: %w", err)
	}
	s.tail = tail
	if s.logs, err = openLog(db, tail, s.fail); err != nil {
		return damaged("the Raft log", err)
	}
	s.logs.seen, s.logs.newest = seen, newest
	s.logs.applied = func() uint64 { return s.position.Load().index }
	s.logs.flushed = func() uint64 {
		if f := s.flushed.Load(); f != nil {
			return f.meta.index
		}
		return 0
	}
	s.logs.full = func() bool { return !s.disk.hasRoom(s.disk.lower) }
	s.logs.diverge, s.logs.pace = s.diverge, s.awaitBacklog
	s.logs.every, s.logs.spacing = s.o.SnapshotBytes, s.o.TrailingBytes/marksPerTrailing
	return nil
}

// damaged adds what could not be opened to err; the engine's own message names the file.
func damaged(what string, err error) error {
	if pebble.IsCorruptionError(err) || strings.Contains(err.Error(), "corrupt") {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, what, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// reopen opens what an earlier process left behind, and checks that log and state are consistent.
func (s *Store) reopen() error {
	for _, folder := range []string{"log", "st"} {
		ok, err := s.dir.has(s.dir.path(folder))
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("%w: the directory %s is missing", ErrDamaged, folder)
		}
	}
	cur, err := s.dir.readCurrent()
	if err != nil {
		return err
	}
	path := s.dir.path("st", cur.name)
	if ok, err := s.dir.has(path); err != nil || !ok {
		return errors.Join(err, fmt.Errorf("%w: the state database directory st/%s is missing (named in the file st/CURRENT)",
			ErrDamaged, cur.name))
	}
	if err := s.dir.checkEngineFiles(path); err != nil {
		return fmt.Errorf("failed to open the state database: %w", err)
	}
	readBy := fmt.Sprintf("log/%s and st/%s/%s", s.dir.manifest(s.dir.log()), cur.name, s.dir.manifest(path)) // before they create new ones
	po := s.engine("state")
	po.ErrorIfNotExists = true
	db, err := pebble.Open(path, po)
	if err != nil {
		return s.dir.unopened("the state database", path, err)
	}
	s.cur = newState(db, path)
	moves := s.o.FormerClusterID != "" && s.o.FormerClusterID != s.o.ClusterID
	if moves && checkIdentity(db, s.o.FormerClusterID) == nil {
		if err := errors.Join(db.Set(identityKey, []byte(identity(s.o.ClusterID)), pebble.NoSync), db.Flush()); err != nil {
			return err
		}
	}
	if err := checkIdentity(db, s.o.ClusterID); err != nil {
		return damaged("the state database", err)
	}
	m, conf, err := readMeta(db)
	if err != nil {
		return damaged("the state database", err)
	}
	s.fsm.m, s.fsm.conf = m, conf
	s.setPosition(m)
	if m.index > 0 {
		s.flushed.Store(&flushed{meta: m, conf: conf})
	}
	if err := s.openLog(); err != nil {
		return err
	}
	owner, err := s.logs.Get(serverKey)
	if moves && string(owner) == s.o.FormerClusterID+" "+s.o.ServerID {
		owner = []byte(s.owner())
		err = s.logs.Set(serverKey, owner)
	}
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	if string(owner) != s.owner() {
		if len(owner) == 0 {
			return misfit(fmt.Errorf("%w: the server id is missing from the Raft log", ErrLogLost), readBy)
		}
		return fmt.Errorf("storage: the Raft log belongs to another node: its cluster and server ids are %q, expected %q",
			owner, s.owner())
	}
	if err := s.reconcile(m, cur.installed); err != nil {
		return misfit(err, readBy)
	}
	if err := s.loadDivergence(); err != nil {
		return err
	}
	if err := s.replay(); err != nil {
		return err
	}
	return s.dir.sweep(cur.name) // only now, so that a rejected directory stays untouched
}

// replay applies the log entries after the state's position that are known to be committed, so that a node without a leader
// serves all but the most recent changes. Raft itself would wait for a leader to learn the commit index.
func (s *Store) replay() error {
	committed, err := s.logs.committed()
	if err != nil {
		return err
	}
	for next := s.fsm.m.index + 1; next <= min(committed, s.logs.last) && s.failure.Load() == nil; {
		batch, size := make([]*raft.Log, 0, replayEntries), 0
		for ; next <= min(committed, s.logs.last) && len(batch) < replayEntries && size < commitBytes; next++ {
			entry := new(raft.Log)
			if err := s.logs.GetLog(next, entry); err != nil {
				return err
			}
			size += len(entry.Data)
			if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
				batch = append(batch, entry)
			}
		}
		s.fsm.ApplyBatch(batch)
	}
	return nil
}

// replayEntries bounds how many entries are loaded into memory at once.
const replayEntries = 256

// misfit adds to an inconsistency between log and state which manifests the engines were opened with: an engine whose manifest
// has lost its end opens an earlier version of itself without an error.
func misfit(err error, readBy string) error {
	if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrLogLost) {
		return err
	}
	return fmt.Errorf("%w (a database manifest file may be truncated: check %s)", err, readBy)
}

// reconcile compares the log with the state's own record of the last entry it has applied.
func (s *Store) reconcile(m meta, installed uint64) error {
	l := s.logs
	switch {
	case l.last < l.seen:
		return errShortened(l)
	case l.last < m.index:
		if m.index > installed {
			return fmt.Errorf("%w: the log ends at entry %d, but the last applied entry is %d", ErrLogLost, l.last, m.index)
		}
		// A snapshot install was interrupted before raft emptied the log.
		return l.DeleteRange(l.first, l.last)
	case l.first > m.index+1:
		return fmt.Errorf("%w: entries are missing: the Raft log begins at entry %d, but the last applied entry is %d",
			ErrDamaged, l.first, m.index)
	case m.index > 0 && l.first <= m.index:
		var entry raft.Log
		if err := l.GetLog(m.index, &entry); err != nil {
			return err
		}
		if entry.Term == m.term {
			break
		}
		if m.index != installed {
			return fmt.Errorf("%w: entry %d has term %d in the Raft log but term %d in the state database",
				ErrDamaged, m.index, entry.Term, m.term)
		}
		return l.DeleteRange(l.first, l.last)
	}
	return l.verify(m.index + 1)
}

// newStateDir returns a new directory name for a state to be installed.
func (s *Store) newStateDir() string {
	return s.dir.path("st", fmt.Sprintf("state-%x-%d", time.Now().UnixNano(), s.serial.Add(1)))
}
