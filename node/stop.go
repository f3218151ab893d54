package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

const (
	// stopInterval is how often a stopping node returns late leases, and looks for other members
	// that take runs.
	stopInterval = 250 * time.Millisecond
	// quorumPatience is how long a stopping node waits for a leader before it takes itself for the
	// last member. It outlasts an election.
	quorumPatience = 2 * time.Second
)

// timeForSteps returns the part of the drain timeout in which steps in progress may finish. The rest
// is for recording the interrupted ones, and for ending streams and requests.
func timeForSteps(drainTimeout time.Duration) time.Duration {
	return drainTimeout - drainTimeout/5
}

// stopWorkers hands the relays back, and lets active runs finish their steps.
func (n *Node) stopWorkers(ctx context.Context) error {
	n.updateIntake()
	close(n.w.workersStopping)

	var relays sync.WaitGroup
	relays.Go(n.w.forwarder.Close) // other nodes take over its relays at once
	defer relays.Wait()

	bounded, cancel := context.WithTimeout(ctx, timeForSteps(n.o.DrainTimeout))
	defer cancel()

	err := n.w.runtime.Drain(bounded)
	n.w.runtime.Close()

	if errors.Is(err, context.DeadlineExceeded) {
		n.log.Info("shutdown interrupted active runs; they will resume on another node or after restart")
		return nil
	}

	return err
}

// returnLateLeases gives back the runs that the store has leased to this node before it learnt of
// the stop. They would otherwise wait for the node's slowest step, although other members are free.
func (n *Node) returnLateLeases(ctx context.Context) {
	select {
	case <-n.w.workersStopping:
	case <-ctx.Done():
		return
	}

	tick := time.NewTicker(stopInterval)
	defer tick.Stop()

	var late []queue.Lease
	for {
		select {
		case <-ctx.Done():
			return
		case lease := <-n.w.sessions.Leases():
			late = append(late, lease)
		case lease := <-n.w.sessions.Relays():
			late = append(late, lease)
		case <-tick.C:
			if err := n.w.runs.Service.Release(ctx, late...); err != nil {
				n.log.Debug("failed to return runs to the queue; will retry", zap.Error(err))
				continue
			}
			late = nil
		}
	}
}

// endWaitsIfAlone calls endWaits once this node's workers have stopped and no other member takes
// runs. A request that waits for a run could then only delay the exit.
func (n *Node) endWaitsIfAlone(ctx context.Context, endWaits func()) {
	select {
	case <-n.w.workersStopped:
	case <-ctx.Done():
		return
	}

	for n.othersTakeRuns(ctx) {
		if !retry.Wait(ctx, nil, stopInterval) {
			return
		}
	}
	endWaits()
}

// othersTakeRuns reports whether another member can continue this node's runs. Without a quorum, none can.
func (n *Node) othersTakeRuns(ctx context.Context) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, quorumPatience)
	defer cancel()

	read := func(r storage.Snapshot) (err error) {
		found, err = queue.HasOther(r, "", []string{n.dir.id.StackID})
		return err
	}

	for n.w.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, read) != nil {
		if !retry.Wait(ctx, nil, stopInterval) {
			return false
		}
	}
	return found
}
