package service

import (
	"context"
	"encoding/json"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Policy evaluates a text without acting on the result.
type Policy interface {
	Check(ctx context.Context, c model.Caller, text, ruleset string) (model.PolicyOutcome, string, error)
}

// Options configure a Service. Store, Commands, Queries and Screener are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Queries  *query.Service
	Screener Screener
	// StackID, Organization and Region are this node's.
	StackID, Organization, Region string
	// Session, if set, allows runs created at this node to be executed at this node.
	Session run.Session
	// Policy, if set, is consulted by DryRun.
	Policy Policy
	// Rulesets, if set, are applied to edited approvals and to the inputs of child runs.
	Rulesets *policy.Engine
	// Placer, if set, decides where a run goes. Without one, every run stays in this cluster.
	Placer run.Placer
	// PeerOutlook may be nil; then no forwarded run is refused for overload.
	PeerOutlook PeerOutlook
	// Files, if set, describes the files that messages name. Without it, messages can't name any.
	Files run.Files
	// Principals and Peerings, if set, look up rights after a wait. Without them, a run keeps its rights.
	Principals run.Principals
	Peerings   run.Peerings
	Checks     Checks
	Logger     *zap.Logger
}

// Checks validate values against schemas. A check that is nil is left out.
type Checks struct {
	// CheckAnswer checks an answer against the schema in the input of its call.
	CheckAnswer func(input, output json.RawMessage) error
	// CheckToolInput checks the input of an approval against its tool. original is the call's own.
	CheckToolInput func(ctx context.Context, tenantID, toolID string, input, original json.RawMessage) error
	// InputValue checks the text of an input against an agent's input schema.
	InputValue func(schema json.RawMessage, text string) (json.RawMessage, error)
	// CheckOutputSchema rejects schemas that answers can't be checked against.
	CheckOutputSchema func(schema json.RawMessage) error
}

// Service creates and changes runs. It is safe for concurrent use.
type Service struct {
	store       storage.Store
	commands    *Commands
	queries     *query.Service
	screener    Screener
	stackID     string
	org         string
	region      string
	session     run.Session
	policy      Policy
	rulesets    *policy.Engine
	placer      run.Placer
	files       run.Files
	principals  run.Principals
	peerings    run.Peerings
	checks      Checks
	backlogs    *queue.Backlogs
	peerOutlook PeerOutlook
	log         *zap.Logger
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		store: o.Store, commands: o.Commands, queries: o.Queries, screener: o.Screener,
		stackID: o.StackID, org: o.Organization, region: o.Region, session: o.Session,
		policy: o.Policy, rulesets: o.Rulesets, placer: o.Placer, files: o.Files,
		principals: o.Principals, peerings: o.Peerings, checks: o.Checks, log: o.Logger,
		backlogs: queue.WatchBacklogs(o.Store, run.BacklogAccount), peerOutlook: o.PeerOutlook,
	}
}

// Close stops watching the store.
func (s *Service) Close() { s.backlogs.Close() }

// NewEventIDs returns n new event ids, for a command that may need that many.
func NewEventIDs(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = id.New(id.Event)
	}
	return ids
}

// Commands are the store commands of the Service.
type Commands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands
	peer    Peer

	create      storage.Call[CreateArgs, created]
	append      storage.Call[Append, uint64]
	settle      storage.Call[settleArgs, struct{}]
	cancel      storage.Call[CancelArgs, string]
	release     storage.Call[releaseArgs, struct{}]
	move        storage.Call[moveArgs, struct{}]
	wait        storage.Call[waitArgs, struct{}]
	resolve     storage.Call[Resolving, run.Call]
	forget      storage.Call[forgetArgs, struct{}]
	toolSession storage.Call[toolSessionArgs, struct{}]
	toolImages  storage.Call[toolImagesArgs, struct{}]
}

// Define adds the commands to reg. tenants and agents must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands, peer Peer) *Commands {
	c := &Commands{tenants: tenants, agents: agents, peer: peer}
	c.create = storage.Define(reg, "run.create", c.evalCreate)
	c.append = storage.Define(reg, "run.append", c.evalAppend)
	c.settle = storage.Define(reg, "run.settle", evalSettle)
	c.cancel = storage.Define(reg, "run.cancel", c.evalCancel)
	c.release = storage.Define(reg, "run.hand_back", c.evalRelease)
	c.move = storage.Define(reg, "run.move", c.evalMove)
	c.wait = storage.Define(reg, "run.wait", evalWait)
	c.resolve = storage.Define(reg, "run.resolve", c.Resolve)
	c.forget = storage.Define(reg, "run.forget_conversation", evalForget)
	c.toolSession = storage.Define(reg, "run.tool_session", evalToolSession)
	c.toolImages = storage.Define(reg, "run.tool_images", evalToolImages)
	return c
}
