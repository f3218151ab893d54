package node

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// floorInterval is how often a node whose store is below the floor tries to raise the version.
const floorInterval = 250 * time.Millisecond

// floorParts keep a node from using a store below feature.Floor. The code writes only the layouts
// from the floor on, and a member of an earlier release couldn't read those.
type floorParts struct {
	// reached is closed when the store is at the floor. It is nil in a node without a replica.
	reached chan struct{}
	// reason says what the node waits for; nil while it doesn't wait.
	reason atomic.Pointer[fault.Error]
}

// atFloor reports whether this node's copy of the store has reached the floor.
func (n *Node) atFloor() bool {
	select {
	case <-n.floor.reached:
		return true
	default:
	}

	var reached bool
	err := n.w.replica.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		reached = hasReachedFloor(r)
		return nil
	})
	return err == nil && reached
}

// hasReachedFloor reports whether the store is known to be at the floor. False is the safe answer after
// a failed read, and for the empty store of a joining node: the callers wait, and ask again.
func hasReachedFloor(r storage.Reader) bool {
	version, err := feature.StoreVersion(r)
	return err == nil && version >= feature.Floor
}

// admitCommand refuses all commands but those of the membership while the store is below the floor.
// That includes the commands which a member of an earlier release forwards to this leader.
func (n *Node) admitCommand(kind string) error {
	if strings.HasPrefix(kind, "cluster.") || n.atFloor() {
		return nil
	}
	if reason := n.floor.reason.Load(); reason != nil {
		return reason
	}
	return starting()
}

// admitAtFloor holds back all leader tasks but that of the membership until the store has reached the
// floor. It returns false if ctx ends first.
func (n *Node) admitAtFloor(ctx context.Context, task string) bool {
	if task == "members" || n.floor.reached == nil {
		return true
	}

	select {
	case <-n.floor.reached:
		return true
	case <-ctx.Done():
		return false
	}
}

// reachFloor waits until the store has reached the floor, and raises its version once that is safe.
// Meanwhile the node replicates and votes, and its listeners say what it waits for.
func (n *Node) reachFloor(ctx context.Context) error {
	raiser := n.cluster.membership.NewFloorRaiser(n.timing(2*time.Second, 10*time.Second), n.w.running.Now)
	logged := zaplog.NewLimiter(remind)

	for !n.atFloor() {
		reason := raiser.Try(ctx)
		if n.atFloor() {
			break
		}

		if reason != nil && ctx.Err() == nil {
			if err := n.explainFloor(ctx, reason, logged); err != nil {
				return err
			}
		}

		select {
		case err := <-n.failed:
			return err
		default:
		}
		if !retry.Wait(ctx, nil, floorInterval) {
			return fmt.Errorf("%w at store version %d", ErrWaiting, feature.Floor)
		}
	}

	n.floor.reason.Store(nil)
	close(n.floor.reached)
	return nil
}

// explainFloor publishes why the node waits. The first call opens the listeners.
func (n *Node) explainFloor(ctx context.Context, reason *fault.Error, logged *zaplog.Limiter) error {
	first := n.floor.reason.Swap(reason) == nil
	if _, tell := logged.Allow(reason.Message); tell {
		n.log.Warn("waiting for the store to be upgraded", zap.String("reason", reason.Message))
	}
	if !first {
		return nil
	}

	waits := func() error {
		if reason := n.floor.reason.Load(); reason != nil {
			return reason
		}
		return starting()
	}
	s, err := api.NewWaiting(api.WaitingOptions{
		Waits: waits, RefuseAll: true, About: api.About{Version: n.o.Build.Version}, Logger: n.log.Named("api"),
	})
	if err != nil {
		return err
	}
	return n.serveWaiting(ctx, s)
}
