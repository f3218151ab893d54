package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Create creates a run of an agent, or returns the one that was created with the same idempotency key (replayed). A refused
// request leaves nothing behind. The errors are fault.InvalidRequest (with the field), NotFound (no such agent), Forbidden,
// Conflict (idempotency key) and RateLimited.
func (s *Service) Create(ctx context.Context, by tenancy.Actor, agentID string, req run.Request, meta run.Meta) (_ *run.Run, replayed bool, index uint64, err error) {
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
		if own, _ := run.TightenPolicy(by.Auth.PolicyContext, req.PolicyContext); !own.Covers(args.PolicyContext) {
			explained.Message += " The run has inherited its data class or region from its conversation or schedule."
			err = &explained
		}
	}
	if err != nil {
		return nil, false, index, err
	}
	if done.Replayed || done.Waits {
		r, at, err := s.queries.Get(ctx, storage.Read{MinIndex: index}, args.TenantID, done.RunID)
		if fault.Is(err, fault.NotFound) {
			err = fault.New(fault.Conflict, "The run of this idempotency key has been deleted.").With("field", "idempotency_key")
		}
		return r, done.RunID != args.RunID, max(index, at), err
	}

	r := s.newRun(args, &done, &req)
	r.PrincipalName, r.TriggerID = by.Auth.Principal.DisplayName, meta.TriggerID
	return r, false, index, nil
}

// prepareCreate prepares a run that a principal asks for. It may be a turn of a conversation.
func (s *Service) prepareCreate(ctx context.Context, read storage.Read, by tenancy.Actor, agentID string, req *run.Request, meta run.Meta) (*CreateArgs, error) {
	var err error
	if by.Auth, err = s.applyOwnership(ctx, by.Auth, agentID, req); err != nil {
		return nil, err
	}

	if meta.Person, err = s.personOf(ctx, by.Auth, req, &meta); err != nil {
		return nil, err
	}

	conversationID, err := s.chooseConversation(ctx, read,
		newTurn{auth: by.Auth, name: req.ConversationID(), agentID: agentID, candidate: meta.Candidate})
	if err != nil {
		return nil, err
	}

	continues, err := s.bindTurn(ctx, read, by.Auth.TenantID, conversationID, &meta.Constraints)
	if err != nil {
		return nil, err
	}
	args, err := s.Prepare(by, agentID, req, meta)
	if err != nil {
		return nil, err
	}
	args.setConversation(conversationID, req)
	args.Continues = continues
	if err := args.prepareDefinition(by.Auth, &meta); err != nil {
		return nil, err
	}
	return args, nil
}

// Prepare validates a create request and encodes it for the writer. The run joins no conversation
// until setConversation is called.
func (s *Service) Prepare(by tenancy.Actor, agentID string, req *run.Request, meta run.Meta) (*CreateArgs, error) {
	auth := *by.Auth
	switch {
	case !auth.Has(tenancy.RunsCreate) && (meta.Selector == nil || !auth.Has(tenancy.RunsForward)):
		return nil, fault.New(fault.Forbidden, "The credential lacks the scope runs:create.").With("scope", string(tenancy.RunsCreate))
	case !id.Valid(agentID):
		return nil, fault.New(fault.NotFound, "There is no such agent; see GET /v1/agents for a list.")
	}
	req.SetDefaults()
	if err := req.Validate(); err != nil {
		return nil, err
	}
	if c := req.Conversation; c != nil && c.IfBusy == run.CancelBusy && !auth.Has(tenancy.RunsCancel) {
		return nil, fault.New(fault.Forbidden,
			"The credential lacks the scope runs:cancel, which is required when conversation.if_busy is \"cancel\".").With("scope", string(tenancy.RunsCancel))
	}
	var err error
	if req.OutputSchema, err = agent.OutputSchema("output_schema", req.OutputSchema, s.checks.CheckOutputSchema); err != nil {
		return nil, err
	}
	if auth.PolicyContext, err = run.TightenPolicy(auth.PolicyContext, req.PolicyContext); err != nil {
		return nil, err
	}
	if auth.PolicyContext, err = auth.PolicyContext.Join(meta.Policy); err != nil {
		return nil, err
	}
	args := &CreateArgs{
		TenantID: auth.TenantID, AgentID: agentID, RunID: id.New(id.Run), EventID: id.New(id.Event), Principal: auth.Principal.ID,
		Options: req.Options, Given: req.GivenOptions(), PolicyContext: auth.PolicyContext,
		Traceparent: meta.Traceparent, CorrelationID: meta.CorrelationID, StackID: s.stackID, Region: s.region,
		HasMessages: req.Input.Type == run.MessagesInput, Files: req.Input.FileIDs(),
	}
	args.Limited, args.ResumeOf = meta.Limited, meta.ResumeOf
	args.Retries = meta.Retries
	args.ConfirmRepeat = meta.ConfirmRepeat
	if req.IdempotencyKey != "" {
		if args.Hash, err = req.Hash(); err != nil {
			return nil, err
		}
		if meta.ResumeOf != "" {
			args.Hash = run.Hash(args.Hash, meta.ResumeOf)
		}
		args.Key = state.IdempotencyKey(auth.TenantID, auth.Principal.ID, agentID, req.IdempotencyKey)
	}
	if meta.EventKey != "" {
		args.setEventKey(meta.EventKey)
		args.RetryOf = meta.RetryOf
		args.Succeeds = meta.Succeeds
		args.EventMayRetry = meta.EventMayRetry
	}
	if k := meta.Chat; k != nil {
		args.RunID, args.Key, args.Hash = k.RunID, k.Key, k.Hash
	}
	args.Labels = ContextIndexes(&req.Context, auth.TenantID)
	rec := state.Record{
		AgentID: agentID, Auth: auth, HomeTenantID: auth.HomeTenantID, Traceparent: meta.Traceparent, ParentSpan: meta.ParentSpan,
		CorrelationID: meta.CorrelationID, StackID: s.stackID, Organization: s.org, Key: args.Key, Origin: meta.Origin,
		Chain: meta.HopChain(), Author: meta.Author, Replay: meta.Replay, TriggerID: meta.TriggerID,
		BacklogExempt: meta.BacklogExempt, Person: meta.Person, Call: req.Call,
	}
	if err := args.encode(&rec, req); err != nil {
		return nil, fmt.Errorf("run: failed to encode record: %w", err)
	}
	return args, nil
}

// encode sets Record and InputHash. The input may be long, so it is encoded once and never parsed.
func (a *CreateArgs) encode(rec *state.Record, req *run.Request) error {
	input, err := storage.Encode(&req.Input)
	if err != nil {
		return err
	}
	a.InputHash = repeat.InputHash(a.AgentID, input)

	rest := struct {
		run.Request
		Input *run.Input `json:"input,omitempty"` // hides that of Request
	}{Request: *req}
	rest.IdempotencyKey = ""
	if a.request, err = rawjson.MarshalAfter("input", input, &rest); err != nil {
		return err
	}

	a.Record, err = rawjson.MarshalAfter("request", a.request, rec)
	return err
}

// newRun returns a run that has just been created.
func (s *Service) newRun(a *CreateArgs, d *created, req *run.Request) *run.Run {
	place := run.Placement{StackID: d.StackID, Organization: s.org}
	if a.Forwarding != nil {
		place = a.Forwarding.Placement()
	} else if place.StackID == "" {
		place.StackID = s.stackID
	}
	place.SetLocalRoute(a.Route)

	r := &run.Run{
		TenantID: a.TenantID, AgentID: a.AgentID, ID: a.RunID, Status: run.Queued,
		CreatedAt: state.TimeOf(d.CreatedMS), Deadline: state.TimeOf(d.DeadlineMS), EventsURL: query.EventsURL(a.RunID),
		Options: d.Options, Labels: req.Context.Labels, Input: &req.Input, Bounds: req.Bounds(a.PolicyContext),
		Placement: place, ConversationName: req.ConversationID(), CorrelationID: a.CorrelationID,
		Candidate: a.Candidate != nil, ReplayOf: a.ReplayOf, ResumeOf: a.ResumeOf, PrincipalID: a.Principal,
	}
	if a.Conversation != nil {
		r.ConversationID = a.Conversation.ID
	}
	if r.Labels == nil {
		r.Labels = map[string]string{}
	}
	return r
}

// ContextIndexes returns the key prefixes of the indexes by label and by user that list a run with c.
func ContextIndexes(c *run.Context, tenantID string) (prefixes []string) {
	for key, value := range c.Labels {
		prefixes = append(prefixes, query.ComposedLabelPrefix(tenantID, key, value))
	}
	if c.UserID != "" {
		prefixes = append(prefixes, state.UserPrefix(tenantID, c.UserID))
	}
	slices.Sort(prefixes)
	return prefixes
}

// checkInput refuses an input that doesn't fit the input schema of the agent: the local one's, or the
// one that the route has pinned for a partner's. A missing agent is left to the create command. If
// this node's copy of the agent is outdated, the run's worker finds the misfit.
func (s *Service) checkInput(ctx context.Context, a *CreateArgs, in *run.Input, placed *run.Placed) error {
	if s.checks.InputValue == nil || a.Peer != "" && !placed.Local { // a partner must not see a supplier's schema
		return nil
	}
	schema := placed.InputSchema
	if a.Candidate != nil {
		schema = a.Candidate.InputSchema
	} else if placed.Local {
		err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
			own, err := s.commands.agents.Agent(r, a.TenantID, a.AgentID)
			if err == nil {
				schema = own.InputSchema
			}
			return err
		})
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if len(schema) == 0 {
		return nil
	}

	_, err := s.checks.InputValue(schema, in.Text)
	if a.Peer == "" || !fault.Is(err, fault.InvalidRequest) {
		return err
	}

	misfit := *fault.Of(err)
	misfit.Message += " If the seller has changed the schema since its offer was accepted, the offer must be accepted again."
	return &misfit
}

// runLimits is the feature of organisations that apply max_tokens and max_cost_usd.
const runLimits = "run_limits"

// AgentLimit returns the limits in the defaults of a run's agent, whatever the run's own are.
func (c *Commands) AgentLimit(r storage.Reader, a CreateArgs) (allowance.Amount, error) {
	a.Options.MaxTokens, a.Options.MaxCostUSD = nil, nil
	defaults, err := c.Admit(r, &a)
	return allowance.LimitOf(&defaults), err
}
