package run

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// WiringCommands are the store commands of all packages of runs.
type WiringCommands struct {
	Runs      *Commands
	Outbound  *OutboundCommands
	Inbound   *InboundCommands
	Reconcile *ReconcileCommands

	tenants   *tenancy.Commands
	agents    *agent.Commands
	toolQueue *ToolqueueCommands
	retention *RetentionCommands
	chat      *ChatCommands
}

// DefineWiring adds the commands and the keys of runs to reg. tenants and agents must belong to the same registry.
func DefineWiring(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands) *WiringCommands {
	DeclareExports(reg)
	DeclareKeys(reg)
	runs := Define(reg, tenants, agents, OutboundPeer{})
	return &WiringCommands{
		Runs:      runs,
		Outbound:  DefineOutbound(reg, runs),
		Inbound:   DefineInbound(reg, tenants, agents, runs),
		Reconcile: DefineReconcile(reg, agents),
		tenants:   tenants,
		agents:    agents,
		toolQueue: DefineToolqueue(reg),
		retention: DefineRetention(reg, tenants, agents),
		chat:      DefineChat(reg),
	}
}

// WiringOptions configure the Parts. Store, Commands and QueueCommands are required. The other fields are
// described in the options of the packages that New passes them to.
type WiringOptions struct {
	Store         storage.Store
	Commands      *WiringCommands
	QueueCommands *queue.Commands

	ClusterID, StackID, Organization, Region string

	Session     Session
	Policy      Policy
	FilePolicy  FilePolicy
	Rulesets    *policy.Engine
	Placer      Placer
	Files       Files
	Principals  Principals
	Peerings    Peerings
	Checks      Checks
	CheckValue  func(schema, value json.RawMessage) error
	StillServed func(ctx context.Context, a *Assignment, c QueuedCall) (bool, error)
	Grace       time.Duration    // 0 means 15 s
	Resumed     func() time.Time // nil means that this process never pauses
	Logger      *zap.Logger
}

const defaultGrace = 15 * time.Second

// Parts are the services of runs on one node. A consumer gets only those that it uses.
type Parts struct {
	History    *HistoryService
	Query      *QueryService
	Service    *Service
	ToolQueue  *ToolqueueService
	Outbound   *OutboundService
	Inbound    *InboundService
	Retention  *RetentionService
	Chat       *ChatService
	Reconciler *Reconciler
	Reviewer   *Reviewer
}

// NewWiring connects the parts and registers their leader tasks with the store, which must not have been started.
func NewWiring(o WiringOptions) *Parts {
	c, log := o.Commands, cmp.Or(o.Logger, zap.NewNop())
	if o.Grace <= 0 {
		o.Grace = defaultGrace
	}
	if o.Resumed == nil {
		o.Resumed = func() time.Time { return time.Time{} }
	}
	screener := NewScreener(ScreenerOptions{
		Store: o.Store, Tenants: c.tenants, Agents: c.agents, ClusterID: o.ClusterID, Rulesets: o.Rulesets, Files: o.Files,
	})
	p := &Parts{History: NewHistory(o.Store, c.tenants, c.agents, o.Rulesets)}
	p.Query = NewQuery(QueryOptions{
		Store: o.Store, StackID: o.StackID, Organization: o.Organization, Peerings: o.Peerings, Logger: log,
	})
	p.Service = New(Options{
		Store: o.Store, Commands: c.Runs, Queries: p.Query, Screener: screener,
		StackID: o.StackID, Organization: o.Organization, Region: o.Region, Session: o.Session,
		Policy: o.Policy, Rulesets: o.Rulesets, Placer: o.Placer, Files: o.Files,
		Principals: o.Principals, Peerings: o.Peerings, Checks: o.Checks, Logger: log,
	})
	p.ToolQueue = NewToolqueue(ToolqueueOptions{
		Store: o.Store, Commands: c.toolQueue, Runs: p.Service, StillServed: o.StillServed, Resumed: o.Resumed, Logger: log,
	})
	p.Outbound = NewOutbound(OutboundOptions{
		Commands: c.Outbound, Runs: p.Service, Screener: screener, Organization: o.Organization,
		Placer: o.Placer, CheckValue: o.CheckValue,
	})
	p.Inbound = NewInbound(InboundOptions{
		Store: o.Store, Commands: c.Inbound, Runs: p.Service, ClusterID: o.ClusterID, Organization: o.Organization,
		Session: o.Session, Files: o.Files, FilePolicy: o.FilePolicy,
	})
	p.Retention = NewRetention(o.Store, c.retention, p.Service, p.Outbound, log)
	p.Chat = NewChat(o.Store, c.chat, p.Service)
	p.Reconciler = NewReconcile(ReconcileOptions{
		Store: o.Store, Commands: c.Reconcile, QueueCommands: o.QueueCommands, Grace: o.Grace, Resumed: o.Resumed, Logger: log,
	})
	p.Reviewer = NewReviewer(o.Store, c.Reconcile, p.Service, o.Peerings, log)
	return p
}

// Close stops watching the store. The leader tasks end with the store.
func (p *Parts) Close() {
	p.Reconciler.Close()
	p.Reviewer.Close()
	p.Retention.Close()
	p.ToolQueue.Close()
}
