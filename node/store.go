package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/toolseal"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// serviceStore is what the services need of the replica. The lifecycle test keeps it in memory.
type serviceStore interface {
	storage.Store
	CheckDisk() error
	Diverged() error
	Acknowledged() uint64
	AwaitCurrent(ctx context.Context, paced bool) error
	CaughtUp() bool
}

// openStore opens the store, or creates it in a directory that doesn't have one yet.
func (n *Node) openStore(ctx context.Context) error {
	who := n.dir.id
	n.floor.reached = make(chan struct{})
	there, err := replica.Exists(nil, n.dir.Store())
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if !there && who.Stored {
		return &FieldError{"data-dir", fmt.Sprintf("data directory %s is initialised, but its store is missing from %s",
			n.dir.Path, n.dir.Store()), "put the store back, or restore a backup; a node can't start without its Raft state"}
	}
	store, err := replica.Open(replica.Options{
		Dir: n.dir.Store(), ServerID: who.ServerID, ClusterID: who.ClusterID, Registry: n.w.commands.registry,
		Bootstrap: !there && !who.Joined, Stream: n.cluster.transport.Stream(), Forward: &n.cluster, Fast: n.o.Timing == "fast", DiskFloorBytes: int64(n.o.DiskFloor), Logger: n.log,
		ReserveBytes: int64(n.o.DiskFloor / 2), Essential: essential,
		Admit:         n.admitCommand,
		Urgent:        func(kind string) bool { return kind == queue.RenewCommand },
		HasRoom:       func(serverID string) bool { return n.cluster.membership.HasRoom(serverID) }, // opened before the store starts
		Room:          func(serverID string) (int64, bool) { return n.cluster.membership.Room(serverID) },
		HasWrongClock: func(serverID string) bool { return n.cluster.membership.HasWrongClock(serverID) },
		OthersFull:    func() bool { return n.cluster.membership.OthersFull() },
		Fatal:         n.exitOnStoreFailure, OpenFiles: n.w.descriptors.perEngine,
		ScrubAfter:   []string{tenancy.DeletionKeys, toolseal.DoneKey, deletion.ScrubKey},
		ScrubIgnores: tenancy.IsPendingDeletion,
		ScrubScope:   scrubScope, ScrubUnfinished: stillDeletes,
		LeastApplied: func() uint64 { return n.cluster.membership.LeastApplied(context.Background()) },
		MayLead:      func(r storage.Reader) error { return readable(r, who.StackID, n.o.StoreVersion) },
		CheckClock:   func(term uint64) (uint64, error) { return n.w.clock.MayLead(term) },
		Upgraded:     hasReachedFloor,
	})
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	n.w.clock = n.newClockGuard(ctx, store)
	n.w.store = n.monitor(store)
	n.w.replica = store
	n.down.push("store", func(context.Context) error { return store.Close() })
	if err := n.checkVersion(ctx); err != nil { // before this node writes, votes or answers
		return err
	}
	if !who.Stored {
		n.dir.id.Stored = true
		if err := n.dir.save(); err != nil {
			return err
		}
	}
	return nil
}

// checkVersion returns an error if this binary can't read the store, according to the store version in the node's own replica.
func (n *Node) checkVersion(ctx context.Context) error {
	return n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		return readable(s, n.dir.id.StackID, n.o.StoreVersion)
	})
}

func readable(r storage.Reader, stackID string, highest int) error {
	version, err := feature.StoreVersion(r)
	if err != nil {
		return err
	}
	return registry.CheckStoreVersion(stackID, version, highest)
}

// announceUpgrade says in the log what is left to do if this binary supports a higher store version than the one in use.
func (n *Node) announceUpgrade() {
	if inUse := n.cluster.members.Load().StoreVersion(); inUse < n.o.StoreVersion {
		n.log.Info("upgrade is not finalised yet; run 'agentos cluster finalize' once all members are upgraded and healthy "+
			"(this disables rollback)",
			zap.Int("store_version", inUse), zap.Int("binary_store_version", n.o.StoreVersion), zap.Duration("final_by_itself_after", n.o.FinalizeAfter))
	}
}

// On a disk below its floor, the store takes only the commands that are matched here. A tenant must not
// be able to store much with any of them.
var (
	// essentialVerbs end the names of commands that delete data or take rights away.
	essentialVerbs = []string{".delete", ".remove", ".drop", ".erase", ".expire", ".revoke"}
	// essentialGroups begin the names of commands for backups, for the file bucket, and for moving to
	// members with larger disks.
	essentialGroups = []string{"backup.", "bucket.", "cluster."}

	essentialCommands = []string{
		// Retention, and what it waits for.
		"tenancy.tenant.update", "tenancy.sweep", "audit.period", "audit.cut", "run.clear", "run.forget_conversation",
		"feed.done", "feed.close", "ledger.write",
		"feed.open", "feed.configure", "feed.restart", "feed.copied", "feed.resolve", "feed.missing", "feed.dismiss",
		// The export and the deletion of a tenant.
		"tenancy.tenant.export", "tenancy.tenant.status", "tenancy.tenant.entries", "tenancy.tenant.again",
		// Ending runs, which keep their files and their tenant from being deleted.
		"run.cancel", "run.overrun", "run.hand_back", "run.take_back", "run.let_go", "run.give_up", "run.told",
		"run.origin_told", "session.end", "forward.cancel", "run.count_trends", "run.sum_purchases",
		// The results of calls that were in progress, which would otherwise be overcharged, repeated or lost.
		"model.settle", "model.block", "run.settle", "webhook.record", "tool.tokens.swap",
		// Moving files to a bucket.
		"file.move",
		// The first start after a recovery or a restore. A review adds only a run's last events.
		"ledger.rewind", "run.review",
		// The operator's access.
		"tenancy.admin.recover", "console.session.create", "console.session.swap", "peering.state",
	}
)

// essential reports whether commands of this kind work on a full disk.
func essential(kind string) bool {
	return slices.Contains(essentialCommands, kind) ||
		slices.ContainsFunc(essentialVerbs, func(verb string) bool { return strings.HasSuffix(kind, verb) }) ||
		slices.ContainsFunc(essentialGroups, func(group string) bool { return strings.HasPrefix(kind, group) })
}

// checkBackupRoom refuses a backup that would take the store's own disk below its floor.
func (n *Node) checkBackupRoom(directory string, size int64) error {
	if !sameDevice(directory, n.dir.Store()) || int64(n.w.replica.DiskFree())-size >= n.w.replica.DiskFloor() {
		return nil
	}
	return fmt.Errorf("not enough space in %s for the backup (%d bytes): free space would fall below --disk-floor; "+
		"write backups to another disk", directory, size)
}

// checkIndexRoom stops the search index before its files would take the disk below its floor.
func (n *Node) checkIndexRoom() error {
	if n.w.replica == nil { // a simulation
		return n.w.store.CheckDisk()
	}

	free := int64(n.w.replica.DiskFree())
	if pausesIndexing(free, n.w.replica.DiskFloor()) {
		return fmt.Errorf("only %d bytes of the disk are free, which is too near --disk-floor", free)
	}

	return n.w.store.CheckDisk()
}

// pausesIndexing reports whether the free bytes of a disk, which are 0 if unknown, are too near its floor.
func pausesIndexing(free, floor int64) bool {
	const margin = 64 << 20 // more than the files that are written at once

	return free > 0 && free < floor+margin
}

func sameDevice(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && first.Sys().(*syscall.Stat_t).Dev == second.Sys().(*syscall.Stat_t).Dev
}

// monitoredStore is the node's store. It collects the leader tasks and the caches that are started with it.
type monitoredStore struct {
	serviceStore
	leader.Monitor
	cache.Group
}

func (n *Node) monitor(store serviceStore) *monitoredStore {
	return &monitoredStore{
		serviceStore: store,
		Monitor:      leader.Monitor{Admit: n.admitTask, PostponesDeletions: n.w.clock.PostponesDeletions},
	}
}

// AwaitCurrent implements api.Replica.
func (s *monitoredStore) AwaitCurrent(ctx context.Context, paced bool) error {
	if err := s.serviceStore.AwaitCurrent(ctx, paced); err != nil {
		return err
	}
	return s.AwaitCaches(ctx)
}
