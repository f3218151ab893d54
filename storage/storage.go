package storage

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// MaxCommandBytes bounds what one command may write, in bytes of keys and values.
const MaxCommandBytes = 1 << 20

// Range is the half-open key range From ≤ key < To. An empty To leaves it unbounded.
type Range struct {
	From, To string
	// Reverse scans the range in descending key order.
	Reverse bool
}

// Prefix returns the range of all keys that begin with p.
func Prefix(p string) Range { return Range{From: p, To: PrefixEnd(p)} }

// PrefixEnd returns the first key after all keys that begin with p, or "" if there is none.
func PrefixEnd(p string) string {
	b := []byte(p)
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] != 0xff {
			b[i]++
			return string(b[:i+1])
		}
	}
	return ""
}

// Reader reads one consistent state of the store. It is not safe for concurrent use.
type Reader interface {
	// Get returns the value of key, or nil and no error if the key does not exist; a stored empty value is non-nil. The value
	// stays valid as long as the Reader, and callers must not modify it.
	Get(key string) ([]byte, error)
	// Scan calls visit for each key in r, in order, until visit returns false. The value is valid only during the call. visit
	// must not write to the transaction being scanned.
	Scan(r Range, visit func(key string, value []byte) bool) error
}

// Tx is the transaction in which a command is evaluated: it shows the state after all earlier commands, plus the command's own
// writes.
type Tx interface {
	Reader
	// Set stores value under key. Both are copied.
	Set(key string, value []byte)
	// Delete removes key. Deleting a key that does not exist is a no-op.
	Delete(key string)
	// DeleteRange removes every key in r (Reverse is ignored).
	DeleteRange(r Range)
	// Now returns the leader's wall clock in UTC. It is constant within a command, but may go backwards between commands.
	Now() time.Time
}

// Consistency is the consistency level of a read.
type Consistency uint8

const (
	// Default reads the local replica, once it is at least as recent as every response this node has given and as
	// Read.MinIndex.
	Default Consistency = iota
	// Stale reads the local replica, once it is at least as recent as Read.MinIndex. It also works without a leader.
	Stale
	// Linearizable reads a state that contains every write acknowledged anywhere in the cluster before the read began.
	Linearizable
)

// Read holds the options of a read.
type Read struct {
	Consistency Consistency
	// MinIndex is the log index that the state must have reached; zero means any.
	MinIndex uint64
}

// Snapshot is a Reader that knows the log index of its state.
type Snapshot interface {
	Reader
	// Index returns the log index of the last change in this state.
	Index() uint64
}

// Change is a change to one key, or the removal of a key range, as reported to a watcher.
type Change struct {
	Key   string
	Value []byte // nil if the key was removed
	// RangeEnd is set if all keys in [Key, RangeEnd) were removed at once. A watcher of a prefix gets only the part of the
	// range that lies within the prefix.
	RangeEnd string
}

// Watcher receives changes in the order in which they are applied. The store calls its methods while it applies entries: they
// must return quickly, must not call the store, and must not retain what they are passed.
type Watcher interface {
	// Applied is called once the changes of one log entry are visible to reads, but before any read that requires the entry's
	// index returns; on the leader also before the command's caller gets its response. Removed ranges come first, then keys in
	// order; a key within a removed range was set after the removal.
	Applied(index uint64, changes []Change)
	// Jumped is called when the whole state has been replaced. The watcher must then reread what it needs.
	Jumped(index uint64)
}

// Role is a node's current role in its cluster's log.
type Role string

const (
	Leader   Role = "leader"
	Follower Role = "follower"
)

// Status describes a store for operators.
type Status struct {
	Role   Role
	Leader string // server ID of the leader, "" if there is none
	Term   uint64
	// Applied is the index of the last entry applied to this replica.
	Applied uint64
	// Hash is a running hash over all applied batches. Two replicas at the same index are equal if their hashes are.
	Hash uint64
}

// Store is a replicated, ordered key-value store. Implementations are safe for concurrent use.
type Store interface {
	// Do runs cmd on the leader and returns the result of its evaluation and the log index at which it was committed. A command
	// whose evaluation fails has changed nothing. While the outcome is unknown, Do retries until ctx ends; if no leader
	// responds in time, it returns fault.Unavailable with details.service "quorum", and the command may or may not have been
	// executed.
	Do(ctx context.Context, cmd Command) (result any, index uint64, err error)
	// View calls read with a state that is as recent as r requires, and returns read's error unchanged. The Snapshot is valid
	// until read returns.
	View(ctx context.Context, r Read, read func(Snapshot) error) error
	// Watch calls w for every later change to a key that begins with prefix, until stop is called. Once stop has returned, w is
	// not called again. stop must not be called from within w.
	Watch(prefix string, w Watcher) (stop func())
	// Lead registers a leader duty: while this node is the leader, duty runs in its own goroutine, with a ctx that is cancelled
	// when the node loses leadership. The store waits for duty to return before it closes. Lead must be called before Start.
	Lead(duty func(ctx context.Context))
	// Status returns the store's status from memory. It also works without a leader.
	Status() Status
}

// Find reads with r. If the result is fault.NotFound, it repeats the read with Linearizable consistency, because another node
// may have acknowledged the write a moment ago. Only Default reads are repeated: a Stale read returns the local result.
func Find(ctx context.Context, s Store, r Read, read func(Snapshot) error) error {
	err := s.View(ctx, r, read)
	if !isNotFound(err) || r.Consistency != Default {
		return err
	}
	again := s.View(ctx, Read{Consistency: Linearizable, MinIndex: r.MinIndex}, read)
	return again
}

// ErrClosed is the cause of every error from a store that has been stopped, or that has failed and is about to end its process.
var ErrClosed = errors.New("storage: closed")

// Closed returns the error for calls to a closed store. It is retryable, so that a caller that is still connected tries again
// later or on another node.
func Closed() error {
	return fault.New(fault.Unavailable, "This node is shutting down; use another node, or retry shortly.").With("service", "node").After(time.Second).Because(ErrClosed)
}

// Within returns the part of changes that lies within span, as a watcher of that span sees it: removed ranges, clipped to the
// span, then keys in order. changes must be in the order of Group.Each. The result may share their memory.
func Within(changes []Change, span Range) []Change {
	ranges := 0
	for ranges < len(changes) && changes[ranges].RangeEnd != "" {
		ranges++
	}
	keys := changes[ranges:]
	from, _ := slices.BinarySearchFunc(keys, span.From, compareKey)
	to := len(keys)
	if span.To != "" {
		to, _ = slices.BinarySearchFunc(keys, span.To, compareKey)
	}
	keys = keys[min(from, to):to]
	var clipped []Change
	for _, c := range changes[:ranges] {
		c.Key = max(c.Key, span.From)
		if span.To != "" {
			c.RangeEnd = min(c.RangeEnd, span.To)
		}
		if c.Key < c.RangeEnd {
			clipped = append(clipped, c)
		}
	}
	if clipped == nil {
		return keys
	}
	return append(clipped, keys...)
}

func compareKey(c Change, key string) int {
	switch {
	case c.Key < key:
		return -1
	case c.Key > key:
		return 1
	}
	return 0
}
