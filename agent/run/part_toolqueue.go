package run

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// ToolqueueCommands are the store commands of tool workers.
type ToolqueueCommands struct {
	fetch  storage.Call[fetchArgs, Fetched]
	silent storage.Call[silentArgs, struct{}]
	offers storage.Call[offersArgs, struct{}]
}

// DefineToolqueue adds the commands to reg.
func DefineToolqueue(reg *storage.Registry) *ToolqueueCommands {
	return &ToolqueueCommands{
		fetch:  storage.Define(reg, "run.fetch", evalFetch),
		silent: storage.Define(reg, "run.silent", evalSilent),
		offers: storage.Define(reg, "run.offers", evalOffers),
	}
}

// ToolqueueOptions configure a ToolqueueService.
type ToolqueueOptions struct {
	Store    storage.Store
	Commands *ToolqueueCommands
	Runs     *Service
	// StillServed, if set, reports whether a call that has waited for a tool worker still fits its tool.
	StillServed func(ctx context.Context, a *Assignment, c QueuedCall) (bool, error)
	// Resumed returns the end of this process's last pause (package running).
	Resumed func() time.Time
	Logger  *zap.Logger
}

// ToolqueueService hands calls to tool workers. It is safe for concurrent use.
type ToolqueueService struct {
	store    storage.Store
	commands *ToolqueueCommands
	runs     *Service
	served   func(context.Context, *Assignment, QueuedCall) (bool, error)
	resumed  func() time.Time
	fetches  *fetches
	checks   *leader.Task
}

// NewToolqueue registers the leader's task with the store, which must not have been started.
func NewToolqueue(o ToolqueueOptions) *ToolqueueService {
	s := &ToolqueueService{store: o.Store, commands: o.Commands, runs: o.Runs, served: o.StillServed, resumed: o.Resumed}
	s.fetches = newFetches(o.Store)
	s.checks = leader.Start(leader.Options{
		Store: o.Store, Name: "tool_workers", Pass: s.checkToolWorkers, Queue: ToolWorkerChecks, Logger: o.Logger,
	})
	return s
}

// Close stops watching the store.
func (s *ToolqueueService) Close() {
	s.checks.Close()
	s.fetches.stop()
}
