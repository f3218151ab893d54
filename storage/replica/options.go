package replica

import (
	"cmp"
	"context"
	"net"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Stream carries the replication traffic between members. It accepts connections from other members and dials them; its
// implementation authenticates the peer. Addr().String() is the address that other members dial.
type Stream interface {
	net.Listener
	// Dial connects to the replication listener of the member at address.
	Dial(address string, timeout time.Duration) (net.Conn, error)
}

// Forwarder sends a batch of commands to the leader. The payload is opaque: Store creates it, and Store.HandleForward decodes
// it on the leader.
type Forwarder interface {
	// Forward returns the response of HandleForward on the leader's node. Any error means that the outcome is unknown.
	Forward(ctx context.Context, leader Server, batch []byte) ([]byte, error)
}

// Server is one member of the log.
type Server struct {
	ID      string
	Address string
	// Voter reports whether the member counts towards the quorum.
	Voter bool
}

// Options configures a replica. Fields with a documented default use it if they are zero.
type Options struct {
	// Dir is the data directory, in which the replica owns the subdirectories log and st. Required.
	Dir string
	// ServerID identifies this member permanently: after its directory has been emptied, it needs a new one. Required.
	ServerID string
	// ClusterID identifies the cluster that the log belongs to. The directory of another cluster is rejected. Required.
	ClusterID string
	// FormerClusterID, unless empty, makes Open transfer a directory of that cluster to ClusterID.
	FormerClusterID string
	// Registry holds the command definitions. Required.
	Registry *storage.Registry
	// Bootstrap creates a new cluster with this server as its only voter. It fails if the directory already holds a replica.
	Bootstrap bool

	// Stream connects the members; if it is nil, the replica cannot have other members.
	Stream Stream
	// Forward sends commands to the leader if it is another node; if it is nil, commands wait until this node is the leader.
	Forward Forwarder
	// Room returns how many bytes another member can store before it reaches its disk floor. It is
	// called before a copy of the state is sent, and may block for a few seconds. Optional.
	Room func(serverID string) (bytes int64, known bool)

	// MayLead is called with the state when this member has become leader, before it evaluates any command. While it returns an
	// error, no commands are evaluated, and it is called again for as long as the member remains leader. nil means always. It
	// must not block.
	MayLead func(storage.Reader) error
	// CheckClock is like MayLead, but is also called for each group of commands, after their time has
	// been read. An error or another number of steps ends the period of leadership and its duties, so
	// that nothing goes on with a time from before the check. Optional.
	CheckClock func(term uint64) (steps uint64, err error)

	// Upgraded reports from the state whether no member of an unsupported release can lead any more. Such
	// a leader may have a lease that is twice as long, so a follower doubles its election timeout until
	// then. nil means never. It must not block.
	Upgraded func(storage.Reader) bool

	// Fast shortens raft's timeouts to about a third, for tests and demonstrations.
	Fast bool
	// RequestTimeout bounds how long a command or a linearizable read is retried without a response from any leader; default 10 s,
	// or 3 s with Fast. It also bounds a read's wait for an index.
	RequestTimeout time.Duration

	// DiskFloorBytes is the free disk space below which new commands are rejected; default 128 MiB, negative means no limit.
	DiskFloorBytes int64
	// LogFloorBytes is the free disk space below which the log rejects all entries; default a quarter of DiskFloorBytes.
	LogFloorBytes int64
	// ReserveBytes is disk space that the replica holds, and gives up when the log's floor is reached; default none. It needs
	// the real file system.
	ReserveBytes int64
	// Essential reports whether commands of a kind are taken below DiskFloorBytes too; nil means that none are.
	Essential func(kind string) bool
	// Admit, if set, is called before a command is sent to the leader or queued there. An error refuses
	// the command. Admit must not block.
	Admit func(kind string) error
	// Urgent reports whether commands of a kind overtake those that wait, here and at the leader; nil
	// means that none do. Urgent commands must be few and small.
	Urgent func(kind string) bool
	// HasRoom reports whether the disk of another server is above its floor, so that it can take over from a leader whose disk
	// is not; nil means that all are.
	HasRoom func(serverID string) bool
	// HasWrongClock reports whether another server would hand the leadership back, so that no transfer
	// goes to that server. Optional.
	HasWrongClock func(serverID string) bool
	// OthersFull reports whether the disk of any other server is below its floor. It is called for every
	// command, and needs HasRoom. Optional.
	OthersFull func() bool

	// ScrubAfter lists prefixes of keys. After a change of their records, the replica removes all values
	// that were deleted or overwritten until then from its files, in the background.
	ScrubAfter []string
	// ScrubIgnores, if set, reports whether a record under ScrubAfter counts as absent.
	ScrubIgnores func(key string, value []byte) bool
	// ScrubScope, if set, returns the ranges that hold all that was deleted for a record under
	// ScrubAfter, or nil if that can be anywhere. Only those are compacted.
	ScrubScope func(r storage.Reader, key string, value []byte) ([]storage.Range, error)
	// ScrubUnfinished, if set, reports whether data is still being deleted for a record under
	// ScrubAfter. The repetition of a scrub compacts only the scopes of these, and the saved results.
	ScrubUnfinished func(key string, value []byte) bool
	// LeastApplied returns the last entry that all members have applied, or 0 if that is unknown. It may
	// block for a few seconds. Without it, a replica with other members doesn't scrub its log.
	LeastApplied func() uint64

	// SnapshotInterval and SnapshotBytes set how often the state is flushed and the log truncated, whichever limit is reached
	// first; default 30 s and 3 MiB of log. That is before the state's write buffer fills up by itself, and often enough that
	// most of the log is truncated while it is still in the log's write buffer.
	SnapshotInterval time.Duration
	SnapshotBytes    int64
	// TrailingBytes is how much log is kept behind a truncation for lagging members; default 256 MiB. A server without other
	// members keeps almost none. For a member that receives a copy of the state, the leader keeps as much as it needs.
	TrailingBytes int64
	// CacheBytes is the size of the block cache shared by both engines; default 16 MiB. MemTableBytes is the write buffer of
	// the state; default 4 MiB. The log's is twice that, because most of the log is truncated before it would have to be
	// flushed.
	CacheBytes    int64
	MemTableBytes int64
	// OpenFiles is how many files each engine keeps open; default 512. Pebble raises lower values to 74.
	OpenFiles int

	// Now is the clock that commands see while this node is the leader; nil means time.Now.
	Now func() time.Time
	// Logger is optional.
	Logger *zap.Logger
	// Fatal terminates the process after a write or sync has failed, or when the disk returned other data than was written:
	// nothing may be acknowledged after that. It must not return. Default: os.Exit(1).
	// Before Start, such failures are returned as errors instead.
	Fatal func(error)
	// FS is the file system that both engines use; nil means the real one.
	FS vfs.FS

	times *timeouts // for tests: overrides the timeouts of the Fast and normal profiles
}

// withDefaults returns o with defaults filled in, or an error that names the invalid field.
func (o Options) withDefaults() (Options, error) {
	switch {
	case o.Dir == "":
		return o, fault.Invalid("Dir", "storage: replica.Options.Dir is empty")
	case o.ServerID == "":
		return o, fault.Invalid("ServerID", "storage: replica.Options.ServerID is empty")
	case o.ClusterID == "":
		return o, fault.Invalid("ClusterID", "storage: replica.Options.ClusterID is empty")
	case o.Registry == nil:
		return o, fault.Invalid("Registry", "storage: replica.Options.Registry is nil")
	}
	o.RequestTimeout = cmp.Or(o.RequestTimeout, pick(o.Fast, 3*time.Second, 10*time.Second))
	o.DiskFloorBytes = max(cmp.Or(o.DiskFloorBytes, 128<<20), 0)
	o.LogFloorBytes = max(cmp.Or(o.LogFloorBytes, o.DiskFloorBytes/4), 0)
	o.SnapshotInterval = cmp.Or(o.SnapshotInterval, 30*time.Second)
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, 3<<20)
	o.TrailingBytes = cmp.Or(o.TrailingBytes, 256<<20)
	o.CacheBytes = cmp.Or(o.CacheBytes, 16<<20)
	o.MemTableBytes = cmp.Or(o.MemTableBytes, 4<<20)
	o.OpenFiles = cmp.Or(o.OpenFiles, 512)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.CheckClock == nil {
		o.CheckClock = func(uint64) (uint64, error) { return 0, nil }
	}
	if o.HasWrongClock == nil {
		o.HasWrongClock = func(string) bool { return false }
	}
	if o.Urgent == nil {
		o.Urgent = func(string) bool { return false }
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Fatal == nil {
		o.Fatal = func(error) { os.Exit(1) }
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	return o, nil
}

func pick[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// timeouts are raft's timeouts.
type timeouts struct {
	heartbeat, election, lease, commit time.Duration

	// silence is the least time for which any follower waits for its leader, and so the length of the
	// lease of index queries. Followers wait for heartbeat instead until Options.Upgraded.
	silence time.Duration
}

// relaxed is raft's own timeout while no election is due. It is longer than any that electionTimer sets.
func (t timeouts) relaxed() time.Duration { return t.heartbeat + time.Millisecond }

func (o Options) timeouts() timeouts {
	if o.times != nil {
		return *o.times
	}
	if o.Fast {
		const third = 300 * time.Millisecond
		return timeouts{third, third, third, third, third}
	}
	return timeouts{time.Second, time.Second, 500 * time.Millisecond, time.Second, 500 * time.Millisecond}
}
