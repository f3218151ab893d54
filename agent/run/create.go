package run

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Meta is what accompanies the body of a create request.
type Meta struct {
	// Traceparent is a valid W3C Trace Context value. The API generates one if the request has none.
	Traceparent string
	// ParentSpan is the span that caused the run, or "" if its trace begins with it.
	ParentSpan    string
	CorrelationID string
	// Selector restricts where the run may go.
	Selector *Selector
	Constraints

	// The following are set only for a partner's run. ExplicitTooling says that its lists of tools
	// weren't inherited, and UnknownTool is the error for an entry of require_approval that names no
	// tool. NoResale keeps the run from the offers that the tenant has accepted.
	ExplicitTooling, NoResale bool
	UnknownTool               error

	Chat *ChatKey // set by OpenChat
}

// Create creates a run of an agent, or returns the one that was created with the same idempotency key (replayed). A refused
// request leaves nothing behind. The errors are fault.InvalidRequest (with the field), NotFound (no such agent), Forbidden,
// Conflict (idempotency key) and RateLimited.
func (s *Service) Create(ctx context.Context, by tenancy.Actor, agentID string, req Request, meta Meta) (_ *Run, replayed bool, index uint64, err error) {
	if meta.CorrelationID == "" {
		meta.CorrelationID = by.CorrelationID
	}
	var args *CreateArgs
	var done created
	for read := (storage.Read{}); ; read.Consistency = storage.Linearizable {
		if args, err = s.prepareCreate(ctx, read, by, agentID, &req, meta); err != nil {
			return nil, false, 0, err
		}
		if s.session != nil && s.session.Free() > 0 {
			args.Session = s.session.ID()
		}
		done, index, err = s.createPlaced(ctx, args, by.Auth, &req, &meta)
		if !conversationChanged(err) || read.Consistency == storage.Linearizable {
			break
		}
	}
	if fault.Is(err, fault.UnsupportedCapability) {
		explained := *fault.Of(err)
		if own, _ := TightenPolicy(by.Auth.PolicyContext, req.PolicyContext); !own.Covers(args.PolicyContext) {
			explained.Message += " The run has inherited its data class or region from its conversation or schedule."
			err = &explained
		}
	}
	if err != nil {
		return nil, false, index, err
	}
	if done.Replayed || done.Waits {
		r, at, err := s.queries.Get(ctx, storage.Read{MinIndex: index}, args.TenantID, done.RunID)
		return r, done.RunID != args.RunID, max(index, at), err
	}
	return s.newRun(args, &done, &req), false, index, nil
}

// prepareCreate prepares a run that a principal asks for. It may be a turn of a conversation.
func (s *Service) prepareCreate(ctx context.Context, read storage.Read, by tenancy.Actor, agentID string, req *Request, meta Meta) (*CreateArgs, error) {
	continues, err := s.bindTurn(ctx, read, by.Auth.TenantID, req.ConversationID(), &meta.Constraints)
	if err != nil {
		return nil, err
	}
	args, err := s.Prepare(by, agentID, req, meta)
	if err != nil {
		return nil, err
	}
	args.Continues = continues
	if err := s.CheckConversations(ctx, args); err != nil {
		return nil, err
	}
	if err := s.checkLimits(ctx, req); err != nil {
		return nil, err
	}
	return args, s.executable(ctx, req)
}

// executable returns an error if r asks for something that a member of the cluster can't do, which would do without: a call that needs an
// approval would be made without one.
func (s *Service) executable(ctx context.Context, r *Request) error {
	if r.Options.MaxHops != nil {
		if err := feature.Subcontracting.Check(ctx, s.store, storage.Read{}); err != nil {
			return err
		}
	}
	if r.Input.NeedsChatInput() {
		if err := feature.AgentModels.Check(ctx, s.store, storage.Read{}); err != nil {
			return err
		}
	}
	if len(r.Tooling.RequireApproval) == 0 && r.Options.MaxWaitMS == 0 {
		return nil
	}
	return feature.WaitingRuns.Check(ctx, s.store, storage.Read{})
}

// Prepare validates a create request and encodes it for the writer.
func (s *Service) Prepare(by tenancy.Actor, agentID string, req *Request, meta Meta) (*CreateArgs, error) {
	auth := *by.Auth
	switch {
	case !auth.Has(tenancy.RunsCreate) && (meta.Selector == nil || !auth.Has(tenancy.RunsForward)):
		return nil, fault.New(fault.Forbidden, "The credential lacks the scope runs:create.").With("scope", string(tenancy.RunsCreate))
	case !id.Valid(agentID):
		return nil, fault.New(fault.NotFound, "There is no such agent; see GET /v1/agents for those there are.")
	}
	req.SetDefaults()
	if err := req.Validate(); err != nil {
		return nil, err
	}
	if c := req.Conversation; c != nil && c.IfBusy == CancelBusy && !auth.Has(tenancy.RunsCancel) {
		return nil, fault.New(fault.Forbidden, "The credential lacks the scope runs:cancel, which conversation.if_busy needs to be cancel.").With("scope", string(tenancy.RunsCancel))
	}
	var err error
	if req.OutputSchema, err = agent.OutputSchema("output_schema", req.OutputSchema, s.checks.CheckOutputSchema); err != nil {
		return nil, err
	}
	if auth.PolicyContext, err = TightenPolicy(auth.PolicyContext, req.PolicyContext); err != nil {
		return nil, err
	}
	if auth.PolicyContext, err = auth.PolicyContext.Join(meta.Policy); err != nil {
		return nil, err
	}
	args := &CreateArgs{
		TenantID: auth.TenantID, AgentID: agentID, RunID: id.New(id.Run), EventID: id.New(id.Event), Principal: auth.Principal.ID,
		Options: req.Options, Given: req.GivenOptions(), PolicyContext: auth.PolicyContext,
		Traceparent: meta.Traceparent, CorrelationID: meta.CorrelationID, StackID: s.stackID, Region: s.region,
		Conversation: req.Conversation, HasMessages: req.Input.Type == MessagesInput, Files: req.Input.FileIDs(),
	}
	args.Limited = meta.Limited
	if args.Conversation != nil {
		args.CancelID = id.New(id.Event)
	}
	if req.IdempotencyKey != "" {
		if args.Hash, err = req.Hash(); err != nil {
			return nil, err
		}
		args.Key = IdempotencyKey(auth.TenantID, auth.Principal.ID, agentID, req.IdempotencyKey)
	}
	if k := meta.Chat; k != nil {
		args.RunID, args.Key, args.Hash = k.RunID, k.Key, k.Hash
	}
	args.Labels = ContextIndexes(&req.Context, auth.TenantID)
	rec := Record{
		AgentID: agentID, Auth: auth, HomeTenantID: auth.HomeTenantID, Traceparent: meta.Traceparent, ParentSpan: meta.ParentSpan,
		CorrelationID: meta.CorrelationID, StackID: s.stackID, Organization: s.org, Key: args.Key, Origin: meta.Origin,
		Chain: meta.HopChain(), Author: meta.Author,
	}
	body := *req
	body.IdempotencyKey = ""
	if rec.Request, err = storage.Encode(&body); err == nil {
		args.Record, err = storage.Encode(&rec)
	}
	if err != nil {
		return nil, fmt.Errorf("run: encode record: %w", err)
	}
	return args, nil
}

// Hash returns a hash that identifies equal requests: that of the decoded body with the platform's defaults filled in.
func (r *Request) Hash() (string, error) {
	body := *r
	body.IdempotencyKey = ""
	if p := body.PolicyContext; p != nil && p.DataClassification == "" && p.Region == "" && p.Purpose == "" && p.ConsentTags == nil {
		body.PolicyContext = nil
	}
	body.Options = r.GivenOptions().Complete(r.Options, agent.RunDefaults{})
	raw, err := json.Marshal(&body)
	if err != nil {
		return "", fmt.Errorf("run: hash request: %w", err)
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:]), nil
}

// newRun returns a run that has just been created.
func (s *Service) newRun(a *CreateArgs, d *created, req *Request) *Run {
	place := Placement{StackID: d.StackID, Organization: s.org}
	if a.Forwarding != nil {
		place = a.Forwarding.Placement()
	} else if place.StackID == "" {
		place.StackID = s.stackID
	}
	r := &Run{
		TenantID: a.TenantID, AgentID: a.AgentID, ID: a.RunID, Status: Queued,
		CreatedAt: TimeOf(d.CreatedMS), Deadline: TimeOf(d.DeadlineMS), EventsURL: EventsURL(a.RunID),
		Options: d.Options, Labels: req.Context.Labels, Input: &req.Input, Bounds: req.Bounds(a.PolicyContext),
		Placement: place, ConversationID: req.ConversationID(), CorrelationID: a.CorrelationID,
	}
	if r.Labels == nil {
		r.Labels = map[string]string{}
	}
	return r
}

// EventsURL returns the path of a run's events.
func EventsURL(runID string) string { return "/v1/runs/" + runID + "/events" }
