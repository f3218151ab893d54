package run

import (
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// RetentionCommands are the store commands that delete runs.
type RetentionCommands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands

	expire storage.Call[expireArgs, int]
	clear  storage.Call[clearArgs, struct{}]
}

// DefineRetention adds the commands to reg. tenants and agents must belong to the same registry.
func DefineRetention(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands) *RetentionCommands {
	c := &RetentionCommands{tenants: tenants, agents: agents}
	c.expire = storage.Define(reg, "run.expire", evalExpire)
	c.clear = storage.Define(reg, "run.clear", evalClear)
	return c
}

// RetentionService deletes expired runs, and ends the runs of a tenant that is being deleted.
type RetentionService struct {
	store    storage.Store
	commands *RetentionCommands
	runs     *Service
	outbound *OutboundService
	log      *zap.Logger

	task     *leader.Task
	searches map[string]*expirySearch // by tenant
}

// NewRetention registers the leader's task with store, which must not have been started.
func NewRetention(store storage.Store, c *RetentionCommands, runs *Service, relays *OutboundService, log *zap.Logger) *RetentionService {
	r := &RetentionService{store: store, commands: c, runs: runs, outbound: relays, log: log}
	r.task = leader.Start(leader.Options{
		Store: store, Name: "run_retention", Pass: r.deleteExpiredRuns, Watch: []string{tenancy.RetentionKeys},
		MaxBackoff: time.Hour, End: func() { r.searches = nil }, Logger: log,
	})
	return r
}

// Close stops watching the store.
func (r *RetentionService) Close() { r.task.Close() }
