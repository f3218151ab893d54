package run

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// Session is this node's offer to execute runs.
type Session interface {
	// ID returns the session's id, or "" while there is none.
	ID() string
	// Free returns how many more runs the node could begin now.
	Free() int
}

// Policy evaluates a text without acting on the result.
type Policy interface {
	Check(ctx context.Context, c model.Caller, text, ruleset string) (model.PolicyOutcome, string, error)
}

// Options configure a Service. Store, Commands, Queries and Screener are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Queries  *QueryService
	Screener Screener
	// StackID, Organization and Region are this node's.
	StackID, Organization, Region string
	// Session, if set, allows runs created at this node to be executed at this node.
	Session Session
	// Policy, if set, is consulted by DryRun.
	Policy Policy
	// Rulesets, if set, are applied to edited approvals and to the inputs of child runs.
	Rulesets *policy.Engine
	// Placer, if set, decides where a run goes. Without one, every run stays in this cluster.
	Placer Placer
	// Files, if set, describes the files that messages name. Without it, messages can't name any.
	Files Files
	// Principals and Peerings, if set, look up rights after a wait. Without them, a run keeps its rights.
	Principals Principals
	Peerings   Peerings
	Checks     Checks
	Logger     *zap.Logger
}

// Checks validate values against schemas. A check that is nil is left out.
type Checks struct {
	// CheckAnswer checks an answer against the schema in the input of its call.
	CheckAnswer func(input, output json.RawMessage) error
	// CheckToolInput checks the input of an approval against the schema of its tool.
	CheckToolInput func(ctx context.Context, tenantID, toolID string, input json.RawMessage) error
	// InputValue checks the text of an input against an agent's input schema.
	InputValue func(schema json.RawMessage, text string) (json.RawMessage, error)
	// CheckOutputSchema rejects schemas that answers can't be checked against.
	CheckOutputSchema func(schema json.RawMessage) error
}

// Service creates and changes runs. It is safe for concurrent use.
type Service struct {
	store      storage.Store
	commands   *Commands
	queries    *QueryService
	screener   Screener
	stackID    string
	org        string
	region     string
	session    Session
	policy     Policy
	rulesets   *policy.Engine
	placer     Placer
	files      Files
	principals Principals
	peerings   Peerings
	checks     Checks
	log        *zap.Logger
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		store: o.Store, commands: o.Commands, queries: o.Queries, screener: o.Screener,
		stackID: o.StackID, org: o.Organization, region: o.Region, session: o.Session,
		policy: o.Policy, rulesets: o.Rulesets, placer: o.Placer, files: o.Files,
		principals: o.Principals, peerings: o.Peerings, checks: o.Checks, log: o.Logger,
	}
}

// NewEventIDs returns n new event ids, for a command that may need that many.
func NewEventIDs(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = id.New(id.Event)
	}
	return ids
}

// TimeOf returns the time of Unix milliseconds, in UTC.
func TimeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// TimeOrNil returns the time of Unix milliseconds, or nil for 0.
func TimeOrNil(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	t := TimeOf(ms)
	return &t
}
