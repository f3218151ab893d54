package toolqueue

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands of tool workers.
type Commands struct {
	fetch  storage.Call[fetchArgs, Fetched]
	silent storage.Call[silentArgs, struct{}]
	offers storage.Call[offersArgs, struct{}]
}

// Define adds the commands to reg.
func Define(reg *storage.Registry) *Commands {
	return &Commands{
		fetch:  storage.Define(reg, "run.fetch", evalFetch),
		silent: storage.Define(reg, "run.silent", evalSilent),
		offers: storage.Define(reg, "run.offers", evalOffers),
	}
}

// Options configure a Service.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Runs     *service.Service
	// StillServed, if set, reports whether a call that has waited for a tool worker still fits its tool.
	StillServed func(ctx context.Context, a *run.Assignment, c run.QueuedCall) (bool, error)
	// Resumed returns the end of this process's last pause (package running).
	Resumed func() time.Time
	Logger  *zap.Logger
}

// Service hands calls to tool workers. It is safe for concurrent use.
type Service struct {
	store    storage.Store
	commands *Commands
	runs     *service.Service
	served   func(context.Context, *run.Assignment, run.QueuedCall) (bool, error)
	resumed  func() time.Time
	fetches  *fetches
	checks   *leader.Task
}

// New registers the leader's task with the store, which must not have been started.
func New(o Options) *Service {
	s := &Service{store: o.Store, commands: o.Commands, runs: o.Runs, served: o.StillServed, resumed: o.Resumed}
	s.fetches = newFetches(o.Store)
	s.checks = leader.Start(leader.Options{
		Store: o.Store, Name: "tool_workers", Pass: s.checkToolWorkers, Queue: state.ToolWorkerChecks, Logger: o.Logger,
	})
	return s
}

// Close stops watching the store.
func (s *Service) Close() {
	s.checks.Close()
	s.fetches.stop()
}

// dropForbidden removes the calls from a fetch that waited for their tool worker while their runs
// lost the right to make them, and ends them with an error.
func (s *Service) dropForbidden(ctx context.Context, tenantID string, got *Fetched) (err error) {
	got.Calls = slices.DeleteFunc(got.Calls, func(c FetchedCall) bool {
		if err != nil {
			return false
		}
		var why string
		if why, err = s.whyForbidden(ctx, state.KeysOf(tenantID, c.RunID), c.ID); why == "" || err != nil {
			return false
		}
		err = s.runs.RefuseCall(ctx, tenantID, c.RunID, c.ID, why)
		if fault.Is(err, fault.Conflict) || state.Unreadable(err) { // it has just ended
			err = nil
		}
		return true
	})
	return err
}

// whyForbidden returns why a call may no longer be given to a tool worker, or "" if it may.
func (s *Service) whyForbidden(ctx context.Context, k state.Keys, callID string) (string, error) {
	var a run.Assignment
	var c *state.CallRecord
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, k)
		if err == nil {
			a, err = service.ReadAssignment(r, st)
		}
		if err == nil {
			c, err = k.ReadCall(r, callID)
		}
		return err
	})
	if err == nil {
		a.Auth, err = s.runs.Reauthorize(ctx, &a)
	}
	switch {
	case fault.Is(err, fault.Forbidden), errors.Is(err, service.ErrGrantClosed), state.Unreadable(err),
		err == nil && !a.Auth.Has(tenancy.ToolsInvoke):
		return "The run lost permission to call tools while the call was queued.", nil
	case err != nil || s.served == nil:
		return "", err
	}
	served, err := s.served(ctx, &a, run.QueuedCall{ToolID: c.ToolID, Served: c.Served, Approved: c.Approved != nil, Input: c.Input})
	if served || err != nil && !state.Unreadable(err) {
		return "", err
	}
	return "The call was not sent to a worker, because the tool was removed or changed while the call was queued.", nil
}
