package replica

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/storage"
)

// Backup is a stream with a copy of the whole state.
type Backup struct {
	io.ReadCloser
	// Index is the last log entry that the copy includes.
	Index uint64
	// Size is the length of the stream in bytes.
	Size int64
	// Readable, unless nil, is repeated outside of the encryption, for readers that have no key. Its values
	// are asked for after those of all patches.
	Readable *Patch

	sealer Sealer // if it is encrypted
}

// Backup returns a stream with a copy of the current state and a checksum for each file; Restore reads it. The caller must
// close the stream, and may do so early. Only one backup can be in progress at a time: Backup blocks until it is its
// turn. Backups and the copies for other members don't wait for each other.
//
// The stream begins with the note about, of at most 64 KiB, which ReadAbout returns. It has the patches
// that patcher returns, unless that is nil.
func (s *Store) Backup(ctx context.Context, about []byte, patcher Patcher) (*Backup, error) {
	if s.stopped() || s.failed.Load() {
		return nil, storage.Closed()
	}
	if err := s.waitApplied(ctx, s.returned.Load()); err != nil {
		return nil, err
	}
	if !s.AwaitScrub(ctx, maxBackupDelay) { // such a backup is better than none
		s.log.Warn("backup may contain deleted data or unencrypted secrets, because the store's files are not compacted yet")
	}

	s.backupMu.Lock()
	m, r, err := s.openCheckpoint(about, patcher)
	if err != nil {
		s.backupMu.Unlock()
		return nil, err
	}
	r.end = append(r.end, s.backupMu.Unlock)
	return &Backup{ReadCloser: r, Index: m.Index, Size: m.Size}, nil
}

// ErrBackup means that the input of Restore is not a complete backup.
var ErrBackup = errors.New("the file is damaged, truncated or not a backup")

// unusable distinguishes a damaged backup from an error of the disk to which it is unpacked.
func unusable(err error) error {
	if errors.Is(err, ErrBackup) {
		return err
	}
	for _, cause := range []error{io.EOF, io.ErrUnexpectedEOF, tar.ErrHeader, ErrDamaged} {
		if errors.Is(err, cause) {
			return fmt.Errorf("%w: %w", ErrBackup, err)
		}
	}
	return err
}

// Restore creates a replica from a backup in o.Dir, which must not hold one. The replica is the only voter of a new cluster
// with the ID o.ClusterID. Restore returns the last log entry that the state includes. If a crash interrupts it, the partial
// result does not count as a replica, and the next attempt starts from scratch.
//
// The backup's patches are passed to apply as they are read, so they need no room on the disk.
func Restore(o Options, backup io.Reader, apply Applier) (index uint64, err error) {
	s, err := prepare(o)
	if err != nil {
		return 0, err
	}
	if err := s.unlessHalted(func() error { return s.restoreBackup(backup, apply) }); err != nil {
		return 0, err
	}
	return s.fsm.m.index, nil
}

func (s *Store) restoreBackup(backup io.Reader, apply Applier) error {
	if exists, err := Exists(s.disk, s.o.Dir); err != nil {
		return err
	} else if exists {
		return ErrExists
	}
	if err := s.dir.begin(); err != nil {
		return err
	}
	path := s.dir.path("st", firstState)
	a, err := readArchive(backup)
	if err == nil {
		err = a.unpackState(s.disk, path)
	}
	if err != nil {
		return unusable(err)
	}
	if err = s.adoptBackup(path, apply, a.patches); err == nil {
		_, err = io.Copy(io.Discard, backup) // for the writer of a pipe, and for the last checks of Decrypt
	}
	if err != nil {
		s.discard()
		return unusable(s.withCause(err))
	}
	if err := s.closeFiles(); err != nil {
		return err
	}
	return s.dir.finish()
}

// adoptBackup adapts an unpacked state to this replica: it assigns the new cluster ID and creates a log that continues after the
// state.
func (s *Store) adoptBackup(path string, apply Applier, patches Values) error {
	po := s.engine("state")
	po.ErrorIfNotExists = true
	db, err := pebble.Open(path, po)
	if err == nil {
		s.cur = newState(db, path)
		s.fsm.m, s.fsm.conf, err = readMeta(db)
	}
	if err != nil { // the checksums, which follow the patches, tell whether the backup is to blame
		return cmp.Or(patches(func(string, []byte) error { return nil }), damaged("the backup", err))
	}
	tx := &restoringTx{reader: reader{src: db}, db: db, now: time.Now().UTC()}
	if err := apply(tx, patches); err != nil || tx.err != nil {
		return cmp.Or(tx.err, err)
	}
	if err := s.claim(db, s.fsm.m); err != nil {
		return err
	}
	if err := s.logs.SetUint64(currentTermKey, s.fsm.m.term); err != nil {
		return err
	}
	return s.soleVoterFrom(s.fsm.m.index+1, s.fsm.m.term)
}

// currentTermKey is the key under which raft stores the latest term it has seen.
var currentTermKey = []byte("CurrentTerm")

// Recover makes the replica in o.Dir the only voter of its cluster, whatever the previous membership. It is meant for clusters
// that have permanently lost the majority of their voters. All entries in this log are taken as committed. The other members
// must never return, because they may have acknowledged entries that this replica lacks, and so hold a different history.
func Recover(o Options) error {
	s, err := Open(o)
	if err != nil {
		return err
	}
	return s.unlessHalted(func() error {
		term, err := s.logs.GetUint64(currentTermKey)
		if err == nil {
			err = s.soleVoterFrom(max(s.logs.last, s.fsm.m.index)+1, term)
		}
		if err == nil {
			err = s.forgetDivergence()
		}
		return errors.Join(err, s.closeFiles())
	})
}

// soleVoterFrom appends a configuration with this server as the only member to the log.
func (s *Store) soleVoterFrom(index, term uint64) error {
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.o.ServerID), Address: raft.ServerAddress(s.address())}
	entry := &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{self}})}
	return s.logs.StoreLog(entry)
}
