package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/internal/retry"
)

// logStore stores the raft log and raft's stable values, in an engine of its own that syncs every write.
//
//	'l' index(8)  →  crc(4) term(8) appended(8) type(1) len(data)(4) data extensions
//	's' name      →  crc(4) value
//	'c'           →  crc(4) index(8): entries up to here were known to be committed
//
// The log has no gaps, neither between its entries nor between its beginning and the last entry in the state. Its beginning is
// truncated only up to what the state has flushed to disk.
type logStore struct {
	db     *pebble.DB
	tail   *tail
	seen   uint64 // last index recorded in tail when the store was opened
	newest string // name of the latest write-ahead log at that time
	fail   func(error)

	diverge func(format string, args ...any) // see Store.diverge
	pace    func()                           // see Store.awaitBacklog

	applied func() uint64 // last index applied to the state; an empty log continues at the latest right after it
	flushed func() uint64 // last index that the state has flushed to disk
	full    func() bool   // reports whether free space is below LogFloorBytes
	every   int64         // bytes written between two signals on grown
	grown   chan struct{} // capacity 1
	spacing int64         // bytes written between two marks

	writing sync.Mutex   // serializes writes, each including its sync: see walcheck.go
	busy    atomic.Int64 // start of the write in progress, in Unix nanoseconds; 0 if there is none

	mu          sync.RWMutex
	first, last uint64
	replacing   bool  // overruled entries were removed, and raft is about to store what replaces them
	written     int64 // bytes of entries since the store was opened
	signalled   int64 // value of written at the last signal on grown
	marks       []logMark
}

const (
	logPrefix    = 'l'
	stablePrefix = 's'
	committedKey = "c"
)

var (
	_ raft.LogStore          = (*logStore)(nil)
	_ raft.MonotonicLogStore = (*logStore)(nil)
)

// errGap rejects an operation that would leave a gap in the log.
var errGap = errors.New("storage: entry would leave a gap in the Raft log")

func logKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{logPrefix}, index) }

// openLog opens the log and determines its first and last index.
func openLog(db *pebble.DB, t *tail, fail func(error)) (*logStore, error) {
	l := &logStore{
		db: db, tail: t, fail: fail, full: func() bool { return false }, pace: func() {},
		every: math.MaxInt64, grown: make(chan struct{}, 1),
	}
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: logKey(0), UpperBound: []byte{logPrefix + 1}})
	if err != nil {
		return nil, err
	}
	if it.First() {
		l.first = binary.BigEndian.Uint64(it.Key()[1:])
	}
	if it.Last() {
		l.last = binary.BigEndian.Uint64(it.Key()[1:])
	}
	if err := it.Close(); err != nil {
		return nil, err
	}
	return l, l.markExisting()
}

// verify reads every entry from index on, so that a damaged one is reported before raft reads it.
func (l *logStore) verify(index uint64) error {
	if l.last == 0 {
		return nil
	}
	it, err := l.db.NewIter(&pebble.IterOptions{LowerBound: logKey(max(index, l.first)), UpperBound: []byte{logPrefix + 1}})
	if err != nil {
		return err
	}
	want := max(index, l.first)
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		got := binary.BigEndian.Uint64(it.Key()[1:])
		if got != want {
			err = fmt.Errorf("%w: Raft log entry %d is missing", ErrDamaged, want)
			break
		}
		var entry raft.Log
		err = decodeRecord(got, it.Value(), &entry)
		want++
	}
	return errors.Join(err, it.Close())
}

// IsMonotonic implements raft.MonotonicLogStore. It makes raft empty the log after installing a snapshot.
func (l *logStore) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *logStore) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first, nil
}

// LastIndex implements raft.LogStore.
func (l *logStore) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.last, nil
}

// GetLog implements raft.LogStore.
func (l *logStore) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	inside := l.first != 0 && l.first <= index && index <= l.last
	l.mu.RUnlock()
	if !inside {
		return raft.ErrLogNotFound
	}
	v, closer, err := l.db.Get(logKey(index))
	if errors.Is(err, pebble.ErrNotFound) {
		return raft.ErrLogNotFound // truncated concurrently
	}
	if err == nil {
		err = errors.Join(decodeRecord(index, v, entry), closer.Close())
	}
	if err != nil {
		err = fmt.Errorf("storage: failed to read Raft log entry %d: %w", index, err)
		l.fail(err)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l *logStore) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. Once it returns nil, the entries are on disk.
func (l *logStore) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	l.mu.RLock()
	replacing := l.replacing
	l.mu.RUnlock()
	if !replacing && !isChange(entries) && l.full() {
		return errLogFloor
	}
	l.pace()
	err := l.store(entries)
	if err != nil && replacing {
		l.fail(fmt.Errorf("storage: failed to replace the end of the Raft log: %w",
			err)) // raft would keep the removed entries for its end
	}
	return err
}

// isChange reports whether entries are a leader's change of the membership, which raft appends alone. Raft acts on the new
// membership even if its entry is refused.
func isChange(entries []*raft.Log) bool {
	return len(entries) == 1 && entries[0].Type == raft.LogConfiguration
}

func (l *logStore) store(entries []*raft.Log) error {
	if err := l.follows(entries); err != nil {
		return err
	}
	size := 0
	for _, e := range entries {
		size += recordHeader + len(e.Data) + len(e.Extensions) + 16
	}
	b := l.db.NewBatchWithSize(size + 64)
	if err := l.recordCommitted(b); err != nil {
		return errors.Join(err, b.Close())
	}
	for _, e := range entries {
		op := b.SetDeferred(9, recordHeader+len(e.Data)+len(e.Extensions))
		op.Key[0] = logPrefix
		binary.BigEndian.PutUint64(op.Key[1:], e.Index)
		encodeRecord(op.Value, e)
		if err := op.Finish(); err != nil {
			return errors.Join(err, b.Close())
		}
	}
	if err := l.commit(b); err != nil {
		return err
	}
	if err := l.tail.put(entries[len(entries)-1].Index); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == 0 {
		l.first = entries[0].Index
	}
	l.last, l.replacing = entries[len(entries)-1].Index, false
	if n := len(l.marks); n == 0 || l.written-l.marks[n-1].written > l.spacing {
		l.marks = append(l.marks, logMark{entries[0].Index, l.written})
	}
	l.written += int64(size)
	if l.written-l.signalled >= l.every {
		l.signalled = l.written
		retry.Signal(l.grown)
	}
	return nil
}

// follows rejects gaps: within entries, after the log's end, or between the state and the beginning of an empty log.
func (l *logStore) follows(entries []*raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	next := l.last + 1
	if l.last == 0 {
		if next = entries[0].Index; next > l.applied()+1 {
			return fmt.Errorf("%w: got index %d, but the last applied index is %d", errGap, next, l.applied())
		}
	}
	for _, e := range entries {
		if e.Index != next {
			return fmt.Errorf("%w: got index %d, expected %d", errGap, e.Index, next)
		}
		next++
	}
	return nil
}

// DeleteRange implements raft.LogStore. Store.truncate removes the beginning with it, and raft the end (entries that
// conflict with another leader's) or everything (after installing a snapshot). The beginning is never truncated beyond what the
// state has flushed. The last flushed entry is kept as well: a leader that has sent the state refers to it in what it sends next.
//
// Raft removes conflicting entries and stores their replacement in two steps. If only the second one fails, it takes the last entry
// removed for the end of the log until the process ends: it finds no later entry to be right, and votes accordingly. So a full disk
// refuses the first step, and the second one is not refused any more.
func (l *logStore) DeleteRange(from, to uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first == 0 {
		return nil
	}
	from, to = max(from, l.first), min(to, l.last)
	if from == l.first && to < l.last {
		to = min(to, max(l.flushed(), 1)-1)
	}
	if from > to {
		return nil
	}
	if from > l.first && to < l.last {
		return fmt.Errorf("%w: can't delete entries %d–%d from the middle of the log (entries %d–%d)",
			errGap, from, to, l.first, l.last)
	}
	if from > l.first && from <= l.applied() {
		l.diverge("this member has applied Raft entry %d, but the leader has a different entry at that index", from)
		return fmt.Errorf("storage: Raft entry %d is already applied and can't be replaced", from)
	}
	overruled := to == l.last && from > l.flushed()
	if overruled && l.full() {
		return errLogFloor // while raft can still cope with it
	}
	if to == l.last {
		end := from - 1
		if from == l.first {
			end = 0
		}
		if err := l.tail.lower(end); err != nil {
			return err
		}
	}
	b := l.db.NewBatch()
	if err := b.DeleteRange(logKey(from), logKey(to+1), nil); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := l.commit(b); err != nil {
		return err
	}
	switch {
	case from == l.first && to == l.last:
		l.first, l.last = 0, 0
	case from == l.first:
		l.first = to + 1
	default:
		l.last = from - 1
	}
	l.replacing = l.replacing || overruled
	l.trimMarks()
	return nil
}

// commit writes b and syncs it. A failure terminates the process, because the engine's contents are unknown afterwards.
func (l *logStore) commit(b *pebble.Batch) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.busy.Store(time.Now().UnixNano())
	err := b.Commit(pebble.Sync)
	l.busy.Store(0)
	if err != nil {
		l.fail(fmt.Errorf("storage: failed to write the Raft log: %w", err))
		return err
	}
	return b.Close()
}

// bytes returns how many bytes of entries were written since the store was opened.
func (l *logStore) bytes() int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.written
}

// recordHeader is the size of a record without data and extensions: checksum, term, time, type and length of the data.
const recordHeader = 4 + 8 + 8 + 1 + 4

func encodeRecord(b []byte, e *raft.Log) {
	appended := int64(0)
	if !e.AppendedAt.IsZero() {
		appended = e.AppendedAt.UnixNano()
	}
	binary.BigEndian.PutUint64(b[4:], e.Term)
	binary.BigEndian.PutUint64(b[12:], uint64(appended))
	b[20] = byte(e.Type)
	binary.BigEndian.PutUint32(b[21:], uint32(len(e.Data)))
	n := copy(b[recordHeader:], e.Data)
	copy(b[recordHeader+n:], e.Extensions)
	binary.BigEndian.PutUint32(b, recordSum(e.Index, b))
}

// recordSum includes the index, so that a record is invalid under another entry's key.
func recordSum(index uint64, b []byte) uint32 {
	return crc32.Update(crc32.Checksum(binary.BigEndian.AppendUint64(make([]byte, 0, 8), index), castagnoli), castagnoli, b[4:])
}

func decodeRecord(index uint64, b []byte, e *raft.Log) error {
	if len(b) < recordHeader || binary.BigEndian.Uint32(b) != recordSum(index, b) {
		return fmt.Errorf("%w: checksum mismatch in Raft log entry %d", ErrDamaged, index)
	}
	n := int(binary.BigEndian.Uint32(b[21:]))
	if recordHeader+n > len(b) {
		return fmt.Errorf("%w: Raft log entry %d has an invalid length", ErrDamaged, index)
	}
	*e = raft.Log{Index: index, Term: binary.BigEndian.Uint64(b[4:]), Type: raft.LogType(b[20])}
	if at := int64(binary.BigEndian.Uint64(b[12:])); at != 0 {
		e.AppendedAt = time.Unix(0, at)
	}
	e.Data = append([]byte(nil), b[recordHeader:recordHeader+n]...)
	if rest := b[recordHeader+n:]; len(rest) > 0 {
		e.Extensions = append([]byte(nil), rest...)
	}
	return nil
}
