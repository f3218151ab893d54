package loop

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// brief limits the time for releasing a run.
	brief = 5 * time.Second
	// reporting limits the time for reporting what was spent under a lost lease. A worker that loses its lease is often cut off from
	// the cluster, and gets nothing else to do before it is back.
	reporting = time.Minute
)

// report settles spending that could not be journaled because the run now belongs to another worker. It also shows that this worker has
// outlived the run's attempt: a run whose workers die is given up, and one whose workers merely lose touch with the cluster is not.
func (w *worker) report() {
	var settle []quota.Settlement
	if w.state != nil {
		settle = w.state.Unsettled()
		if w.state.final && len(settle) == 0 {
			return
		}
	}
	commandID := id.New(id.Command)
	ctx, cancel := context.WithTimeout(w.r.ctx, reporting)
	defer cancel()
	err := retry.Do(ctx, func() error { return w.r.o.Runs.Settle(ctx, commandID, w.lease, settle...) }, func(err error) error {
		if retry.Transient(err) {
			return nil
		}
		return err
	})
	if err != nil {
		w.log().Warn("failed to record model usage of an interrupted run; charging the estimated cost to the budget",
			zap.Error(err))
	}
}

// returnToQueue releases the run. It outlasts an outage of the store, because the session may do so
// too, and the run would then stay leased without a worker.
func (w *worker) returnToQueue() {
	err := w.persist(func() error { return w.end(Action{Release: true}) })
	if err != nil {
		w.log().Warn("failed to return run to the queue", zap.Error(err))
	}
}

// end releases a run that is left unfinished.
func (w *worker) end(effect Action) error {
	if !effect.Release {
		return nil
	}
	if effect.Move {
		return w.move(effect.Unsent)
	}

	ctx, cancel := context.WithTimeout(w.r.ctx, brief)
	defer cancel()
	return w.r.o.Runs.Release(ctx, w.lease)
}
