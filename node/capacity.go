package node

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/capacity"
)

const (
	// assumedMemory is the memory limit of a node on a system that doesn't report its memory.
	assumedMemory = 2 << 30
	// storeMemory is set aside for the store's buffers and the rest of a busy node.
	storeMemory = 128 << 20
	// maxRuns limits the concurrent runs by default: each may need a local port to reach its
	// backend, and Linux has 28,000 of them.
	maxRuns = 16_384
	// filesPerRun counts a run's connections: to its backend or tool, from its watcher, and a spare.
	filesPerRun = 3
)

// memoryLimit returns the memory that this node may use, in bytes.
func (n *Node) memoryLimit() int64 {
	byEnvironment := n.o.OwnsProcess && os.Getenv("GOMEMLIMIT") != ""
	if limit := debug.SetMemoryLimit(-1); byEnvironment && limit != math.MaxInt64 {
		return limit
	}
	return cmp.Or(int64(n.o.MemoryLimit), memoryLimit("/"), assumedMemory)
}

// planCapacity determines how many runs the node executes at most. Unless workers is set, it also
// creates the budget that lowers this number while runs are large.
func (n *Node) planCapacity() {
	w := &n.w
	if w.maxRuns = n.o.Workers; w.maxRuns > 0 {
		return
	}
	limit := n.memoryLimit()
	w.runMemory = capacity.New(capacity.Options{
		Bytes:   max(limit-storeMemory, limit/4) / 3 * 2, // the last third is for the garbage collector
		MaxRuns: min(maxRuns, w.descriptors.limit/filesPerRun),
		Resize:  func(runs int) { w.sessions.Resize(runs) },
	})
	w.maxRuns = w.runMemory.Capacity()
}

// bodyMemory returns the memory for large and for medium request bodies. Handling a body takes
// several times its size. One of the maximum size always fits.
func (n *Node) bodyMemory() (large, medium int64) {
	share := n.memoryLimit() / 8
	return min(max(share, api.DefaultBodyMemory/4), api.DefaultBodyMemory), max(share, 4<<20)
}

// hubMemory returns the memory for the events that watchers have yet to read.
func (n *Node) hubMemory() int64 { return min(n.memoryLimit()/16, event.DefaultMemory) }

// ownSession returns the session that new runs of this node's API are offered to first.
func (n *Node) ownSession() run.Session {
	if n.w.runMemory == nil {
		return n.w.sessions
	}
	return queue.Preferred{Sessions: n.w.sessions}
}
