package wiring

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/run/erasure"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/reconcile"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/run/trend"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands of all packages of runs.
type Commands struct {
	Runs      *service.Commands
	Outbound  *outbound.Commands
	Inbound   *inbound.Commands
	Reconcile *reconcile.Commands
	Erasure   *erasure.Commands
	Deletion  *deletion.Commands

	tenants   *tenancy.Commands
	agents    *agent.Commands
	toolQueue *toolqueue.Commands
	retention *retention.Commands
	chat      *chat.Commands
	trend     *trend.Commands
}

// Define adds the commands and the keys of runs to reg. tenants and agents must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands) *Commands {
	query.DeclareExports(reg)
	state.DeclareKeys(reg)
	runs := service.Define(reg, tenants, agents, outbound.Peer{})
	return &Commands{
		Runs:      runs,
		Outbound:  outbound.Define(reg, runs),
		Inbound:   inbound.Define(reg, tenants, agents, runs),
		Reconcile: reconcile.Define(reg, agents),
		Erasure:   erasure.Define(reg),
		Deletion:  deletion.Define(reg),
		tenants:   tenants,
		agents:    agents,
		toolQueue: toolqueue.Define(reg),
		retention: retention.Define(reg, tenants, agents),
		chat:      chat.Define(reg),
		trend:     trend.Define(reg),
	}
}

// Options configure the Parts. Store, Commands and QueueCommands are required. The other fields are
// described in the options of the packages that New passes them to.
type Options struct {
	Store         storage.Store
	Commands      *Commands
	QueueCommands *queue.Commands

	ClusterID, StackID, Organization, Region string

	Session     run.Session
	Policy      service.Policy
	FilePolicy  inbound.FilePolicy
	Rulesets    *policy.Engine
	Placer      run.Placer
	PeerOutlook service.PeerOutlook
	Files       run.Files
	Principals  run.Principals
	Peerings    run.Peerings
	Checks      service.Checks
	Repeatable  func(ctx context.Context, tenantID, toolID string, input json.RawMessage) bool
	CheckValue  func(schema, value json.RawMessage) error
	StillServed func(ctx context.Context, a *run.Assignment, c run.QueuedCall) (bool, error)
	Grace       time.Duration
	Resumed     func() time.Time // nil means that this process never pauses
	Now         func() time.Time
	OwnSession  func(sessionID string) bool
	Logger      *zap.Logger
}

// Parts are the services of runs on one node. A consumer gets only those that it uses.
type Parts struct {
	History    *history.Service
	Query      *query.Service
	Service    *service.Service
	ToolQueue  *toolqueue.Service
	Outbound   *outbound.Service
	Inbound    *inbound.Service
	Retention  *retention.Service
	Chat       *chat.Service
	Replay     *replay.Service
	Resume     *resume.Service
	Reconciler *reconcile.Reconciler
	Reviewer   *reconcile.Reviewer
	Trends     *trend.Counter
}

// New connects the parts and registers their leader tasks with the store, which must not have been started.
func New(o Options) *Parts {
	c, log := o.Commands, cmp.Or(o.Logger, zap.NewNop())
	if o.Resumed == nil {
		o.Resumed = func() time.Time { return time.Time{} }
	}
	screener := outbound.NewScreener(outbound.ScreenerOptions{
		Store: o.Store, Tenants: c.tenants, Agents: c.agents, ClusterID: o.ClusterID, Rulesets: o.Rulesets, Files: o.Files,
	})
	p := &Parts{History: history.New(o.Store, c.tenants, c.agents, o.Rulesets)}
	var seller *placeholder.Seller
	if o.Rulesets != nil {
		seller = &placeholder.Seller{Store: o.Store, Tenants: c.tenants, Agents: c.agents, Rulesets: o.Rulesets}
	}
	p.Query = query.New(query.Options{
		Store: o.Store, StackID: o.StackID, Organization: o.Organization, Peerings: o.Peerings, Seller: seller,
		Repeatable: o.Repeatable, Logger: log,
	})
	p.Service = service.New(service.Options{
		Store: o.Store, Commands: c.Runs, Queries: p.Query, Screener: screener,
		StackID: o.StackID, Organization: o.Organization, Region: o.Region, Session: o.Session,
		Policy: o.Policy, Rulesets: o.Rulesets, Placer: o.Placer, PeerOutlook: o.PeerOutlook, Files: o.Files,
		Principals: o.Principals, Peerings: o.Peerings, Checks: o.Checks, Logger: log,
	})
	p.ToolQueue = toolqueue.New(toolqueue.Options{
		Store: o.Store, Commands: c.toolQueue, Runs: p.Service, StillServed: o.StillServed, Resumed: o.Resumed, Logger: log,
	})
	p.Outbound = outbound.New(outbound.Options{
		Commands: c.Outbound, Runs: p.Service, Screener: screener, Organization: o.Organization,
		Placer: o.Placer, CheckValue: o.CheckValue,
	})
	p.Inbound = inbound.New(inbound.Options{
		Store: o.Store, Commands: c.Inbound, Runs: p.Service, ClusterID: o.ClusterID, Organization: o.Organization,
		Session: o.Session, Files: o.Files, FilePolicy: o.FilePolicy,
	})
	p.Retention = retention.New(o.Store, c.retention, p.Service, p.Outbound, log)
	p.Chat = chat.New(o.Store, c.chat, p.Service)
	p.Resume = resume.New(o.Store, p.Service)
	p.Replay = replay.New(o.Store, c.agents, p.Service)
	p.Reconciler = reconcile.New(reconcile.Options{
		Store: o.Store, Commands: c.Reconcile, QueueCommands: o.QueueCommands, Grace: o.Grace,
		Resumed: o.Resumed, Now: o.Now, OwnSession: o.OwnSession, Logger: log,
	})
	p.Reviewer = reconcile.NewReviewer(o.Store, c.Reconcile, p.Service, c.agents, o.Peerings, log)
	p.Trends = trend.NewCounter(o.Store, c.trend, log)
	return p
}

// Close stops watching the store. The leader tasks end with the store.
func (p *Parts) Close() {
	p.Reconciler.Close()
	p.Reviewer.Close()
	p.Retention.Close()
	p.ToolQueue.Close()
	p.Trends.Close()
	p.Service.Close()
}
