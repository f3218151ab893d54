package run

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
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

// Options configure a Service. Store, Commands and QueueCommands are required.
type Options struct {
	Store         storage.Store
	Commands      *Commands
	QueueCommands *queue.Commands
	// ClusterID, StackID, Organization and Region are this node's.
	ClusterID, StackID, Organization, Region string
	// Session, if set, allows runs created at this node to be executed at this node.
	Session Session
	// Policy, if set, is consulted by DryRun.
	Policy Policy
	// FilePolicy, if set, is applied to the files of other organisations before their runs are accepted.
	FilePolicy FilePolicy
	// Rulesets, if set, are applied to everything that is sent to another organisation.
	Rulesets *policy.Engine
	// Placer, if set, decides where a run goes. Without one, every run stays in this cluster.
	Placer Placer
	// Files, if set, describes the files that messages name. Without it, messages can't name any.
	Files Files
	// Principals and Peerings, if set, look up rights after a wait. Without them, a run keeps its rights.
	Principals Principals
	Peerings   Peerings
	// CheckAnswer, if set, checks an answer against the schema in the input of its call.
	CheckAnswer func(input, output json.RawMessage) error
	// CheckToolInput, if set, checks the input of an approval against the schema of its tool.
	CheckToolInput func(ctx context.Context, tenantID, toolID string, input json.RawMessage) error
	// StillServed, if set, reports whether a call that has waited for a tool worker still fits its tool.
	StillServed func(ctx context.Context, a *Assignment, c QueuedCall) (bool, error)
	// InputValue, if set, checks the text of an input against an agent's input schema.
	InputValue func(schema json.RawMessage, text string) (json.RawMessage, error)
	// CheckOutputSchema, if set, rejects schemas that answers can't be checked against.
	CheckOutputSchema func(schema json.RawMessage) error
	// CheckValue, if set, checks the answers of other organisations against the schemas of their runs.
	CheckValue func(schema, value json.RawMessage) error
	// Grace is how long after its deadline a leased run is left to its worker; 0 means 15 s.
	Grace time.Duration
	// Resumed returns when this process went on after its last pause (package running). If it is nil, there are no pauses.
	Resumed func() time.Time
	Logger  *zap.Logger
}

const defaultGrace = 15 * time.Second

// Service creates and changes runs. It is safe for concurrent use.
type Service struct {
	store      storage.Store
	commands   *Commands
	clusterID  string
	stackID    string
	org        string
	region     string
	session    Session
	policy     Policy
	rulesets   *policy.Engine
	placer     Placer
	inputValue func(json.RawMessage, string) (json.RawMessage, error)
	files      Files
	filePolicy FilePolicy
	principals Principals
	peerings   Peerings
	answers    func(input, output json.RawMessage) error
	schemas    func(schema json.RawMessage) error
	values     func(schema, value json.RawMessage) error
	toolInput  func(ctx context.Context, tenantID, toolID string, input json.RawMessage) error
	served     func(context.Context, *Assignment, QueuedCall) (bool, error)
	log        *zap.Logger
	reconciler *reconciler
	review     *leader.Task
	fetches    *fetches
}

// New returns a Service and registers its leader tasks with the store. It must be called before the store starts.
func New(o Options) *Service {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.Grace <= 0 {
		o.Grace = defaultGrace
	}
	if o.Resumed == nil {
		o.Resumed = func() time.Time { return time.Time{} }
	}
	s := &Service{
		store: o.Store, commands: o.Commands, stackID: o.StackID, org: o.Organization, region: o.Region,
		session: o.Session, policy: o.Policy, placer: o.Placer, files: o.Files, answers: o.CheckAnswer, schemas: o.CheckOutputSchema, log: o.Logger, reconciler: newReconciler(&o),
		fetches: newFetches(o.Store), rulesets: o.Rulesets, principals: o.Principals, peerings: o.Peerings,
	}
	s.filePolicy, s.values, s.inputValue = o.FilePolicy, o.CheckValue, o.InputValue
	s.toolInput, s.served, s.clusterID = o.CheckToolInput, o.StillServed, o.ClusterID
	s.review = s.startReview()
	return s
}

// Close stops watching the store. The leader tasks end with the store.
func (s *Service) Close() {
	s.reconciler.close()
	s.review.Close()
	s.fetches.stop()
}

// newEventIDs returns n new event ids, for a command that may need that many.
func newEventIDs(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = id.New(id.Event)
	}
	return ids
}

func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

func timeOrNil(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	t := timeOf(ms)
	return &t
}
