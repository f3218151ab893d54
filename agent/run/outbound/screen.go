package outbound

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// ScreenerOptions configure the Screener.
type ScreenerOptions struct {
	Store     storage.Store
	Tenants   *tenancy.Commands
	Agents    *agent.Commands
	ClusterID string
	// Rulesets, if set, are applied to everything that is sent to another organisation.
	Rulesets *policy.Engine
	Files    run.Files
}

// Screener checks everything that leaves for another organisation against the tenant's deny rules:
// a run before each offer, while no peer can have it, and the outcome of a call when it is given.
type Screener struct {
	store     storage.Store
	tenants   *tenancy.Commands
	agents    *agent.Commands
	clusterID string
	rulesets  *policy.Engine
	files     run.Files
}

// NewScreener returns the Screener.
func NewScreener(o ScreenerOptions) *Screener {
	return &Screener{
		store: o.Store, tenants: o.Tenants, agents: o.Agents, clusterID: o.ClusterID, rulesets: o.Rulesets, files: o.Files,
	}
}

// PlanForwarding returns the forwarding of a new run that has been placed at other organisations.
func (s *Screener) PlanForwarding(c *run.Constraints, asked *run.Placing, placed *run.Placed) *run.Forwarding {
	f := &run.Forwarding{Targets: slices.Clone(placed.Targets), RouteID: placed.RouteID, Redact: placed.Redact, Skipped: placed.Passed}
	prepareReceipts(f, s.clusterID)
	f.Restrictions = &run.Restrictions{
		Selector: asked.Selector, Features: asked.Features, StepsAt: asked.StepsAt, NoResale: asked.NoResale,
	}
	if placed.Replace || placed.ReplaceFailed {
		f.Failover = &run.Failover{OnFailure: placed.ReplaceFailed, KeepsLost: !placed.Replace, Restrictions: f.Restrictions}
	}
	forwardHops(f, c, asked, placed)
	agreeToWait(f, c.MultiHopWaiting)
	return f
}

// outboundRules are the rulesets that apply to what a run sends to another organisation.
type outboundRules struct {
	blocking []*policy.Rules
	// redacting is the route's ruleset, or nil. pseudonymKey is set with it.
	redacting    *policy.Rules
	pseudonymKey string
}

func (o *outboundRules) empty() bool { return len(o.blocking) == 0 && o.redacting == nil }

// outboundRules returns the tenant's default ruleset, that of the local agent with this id if there
// is one, and the ruleset named redact. If that is policy.DefaultID, it also redacts the patterns of
// the other two. The error is fault.NotFound if one of them doesn't exist.
func (s *Screener) outboundRules(ctx context.Context, tenantID, agentID, redact string) (*outboundRules, error) {
	o := new(outboundRules)
	if s.rulesets == nil {
		return o, nil
	}
	ids := []string{redact}
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		tenant, err := s.tenants.Tenant(r, tenantID)
		if err != nil {
			return err
		}
		if ids = append(ids, tenant.DefaultPolicyID); redact != "" {
			o.pseudonymKey = pseudonymKey(tenant)
		}

		local, err := s.agents.Agent(r, tenantID, agentID)
		if err == nil {
			ids = append(ids, local.PolicyID)
		} else if !fault.Is(err, fault.NotFound) {
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	var all []*policy.Rules
	slices.Sort(ids)
	for _, policyID := range slices.Compact(ids) {
		if policyID == "" {
			continue
		}
		rules, err := s.rulesets.Compiled(ctx, tenantID, policyID)
		if fault.Is(err, fault.NotFound) {
			err = fault.New(fault.NotFound,
				"There is no ruleset %q; create it before sending data to another organisation.", policyID).
				With("policy_id", policyID)
		}
		if err != nil {
			return nil, err
		}
		if rules.Blocks() {
			o.blocking = append(o.blocking, rules)
		}
		if policyID == redact {
			o.redacting = rules
		}
		all = append(all, rules)
	}

	if redact == policy.DefaultID {
		o.redacting, err = o.redacting.WithPatternsOf(all)
	}
	return o, err
}

// check returns fault.PolicyBlocked if a deny rule matches. what names the content, for the message.
func (o *outboundRules) check(what string, texts []string, documents ...json.RawMessage) error {
	for _, rules := range o.blocking {
		if err := rules.CheckOutbound(texts, documents...); err != nil {
			err.Message = "Nothing was sent to the other organisation, because of " + what + ". " + err.Message
			return err
		}
	}
	return nil
}

// screenRun returns fault.PolicyBlocked if the rules deny any part of the request for f.
func (s *Screener) screenRun(ctx context.Context, o *outboundRules, f *Forward) error {
	if err := checkSchema(o.redacting, f.Request.OutputSchema); err != nil && !f.Target().Local {
		return err
	}
	for _, fileID := range f.Input.FileIDs() {
		// A deleted file isn't sent, so there is nothing to check.
		if err := s.screenFile(ctx, o, f.TenantID, fileID); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if len(o.blocking) == 0 {
		return nil
	}

	c, p := &f.Request.Context, &f.Auth.PolicyContext
	metadata, err := json.Marshal(c.Metadata)
	if err != nil {
		return err
	}
	described := slices.Concat(
		[]string{c.Locale, c.Timezone, c.Channel, c.UserID, c.SessionID, p.Purpose}, p.ConsentTags,
		slices.Sorted(maps.Keys(c.Labels)), slices.Sorted(maps.Values(c.Labels)),
	)
	var earlier []string // all that may be sent: how much of it fits depends on the target
	for i := range f.history {
		if f.history[i].Role != "tool" {
			earlier = append(earlier, f.history[i].Content)
		}
	}
	input := f.withParentValues(f.Request.Input, 0, o.redacting)
	return cmp.Or(
		o.check("the input", input.Texts(), input.Documents()...),
		o.check("an earlier turn of the conversation", earlier),
		o.check("the run's context", described, metadata),
		o.check("the output schema", nil, f.Request.OutputSchema),
	)
}

// screenFile checks a file's name and text. Rules can't read other files, so a ruleset says whether
// those may pass at all. An Office file is such a file too, unless only its redacted text is sent.
func (s *Screener) screenFile(ctx context.Context, o *outboundRules, tenantID, fileID string) error {
	if o.empty() {
		return nil
	}
	f, err := s.files.Describe(ctx, tenantID, fileID)
	if err != nil {
		return err
	}

	isReplaced := file.IsOffice(f.MediaType) && o.redacting != nil
	if !isReplaced && len(o.blocking) == 0 {
		return nil
	}
	if !isReplaced && !file.IsText(f.MediaType) {
		for _, rules := range o.blocking {
			if _, err := rules.Files(); err != nil {
				return err
			}
		}
	}

	text, err := s.files.Text(ctx, tenantID, fileID)
	isUnreadable := fault.Is(err, fault.InvalidRequest)
	if isUnreadable && isReplaced {
		return fault.New(fault.PolicyBlocked, "Nothing was sent to the other organisation, because a file can't be redacted. %s",
			fault.Of(err).Message)
	}
	if err != nil && !isUnreadable {
		return err
	}
	return o.check("the file "+fileID, []string{f.Name, string(text.Data)})
}

// MayOfferAtOnce reports whether no rule applies to a new run, so that it can be offered by the
// command that creates it. Otherwise its relay screens it first.
func (s *Screener) MayOfferAtOnce(ctx context.Context, a *service.CreateArgs) bool {
	if a.Forwarding.RulesetFor(a.Forwarding.Target()) != "" && s.rulesets != nil {
		return false
	}

	o, err := s.outboundRules(ctx, a.TenantID, a.AgentID, "")
	return err == nil && o.empty()
}

// maxFirstOffer limits the record and the values that one command stores together, in bytes.
const maxFirstOffer = storage.MaxCommandBytes * 3 / 4

// ScreenNew implements service.Screener. A run that must not leave is left to its relay, which fails the run.
func (s *Screener) ScreenNew(ctx context.Context, a *service.CreateArgs) (none service.FirstOffer) {
	request, err := a.StoredRequest()
	if err != nil {
		return none
	}

	f := &Forward{Forwarding: *a.Forwarding, Input: request.Input}
	f.TenantID = a.TenantID
	f.AgentID = a.AgentID
	f.Request = request
	f.Auth.PolicyContext = a.PolicyContext

	how, err := s.screenOffer(ctx, f, func(storage.Reader) error {
		f.Values = placeholder.NewTable()
		return nil
	})
	if err != nil || len(a.Record)+len(rawjson.MustMarshal(how.values)) > maxFirstOffer {
		return none
	}
	return service.FirstOffer{EventID: id.New(id.Event), Redaction: how.redaction, Values: how.values}
}

// Screen fails a held run if the tenant's policy doesn't let it leave, and reports whether it has.
// Offer does the same; Screen is for a run that can't be offered yet.
func (s *Service) Screen(ctx context.Context, l run.Lease) (failed bool, err error) {
	_, failed, err = s.screenHeld(ctx, l, -1)
	return failed, err
}

// screening says how the request of an offer is redacted. Both are nil if it isn't.
type screening struct {
	redaction *run.Redaction
	values    *placeholder.Table
}

// screenHeld is Screen for the target with an index, or the current one if that is negative. For an
// index, it also returns what to record with the offer.
func (s *Service) screenHeld(ctx context.Context, l run.Lease, target int) (how screening, failed bool, err error) {
	if s.rulesets == nil {
		return how, false, nil
	}
	f, err := s.LoadForward(ctx, l)
	if err != nil {
		return how, false, err
	}

	if target < 0 {
		_, err = s.screenTarget(ctx, f)
	} else {
		f.Next = target
		how, err = s.screenOffer(ctx, f, f.inheritValues)
	}

	if fault.Is(err, fault.PolicyBlocked) || fault.Is(err, fault.NotFound) || fault.Is(err, fault.PayloadTooLarge) {
		return how, true, s.GiveUp(ctx, l, f.Attempt, fault.Of(err))
	}
	return how, false, err
}

// screenTarget is screenRun with the rules for f's current target, which it returns.
func (s *Screener) screenTarget(ctx context.Context, f *Forward) (*outboundRules, error) {
	o, err := s.outboundRules(ctx, f.TenantID, f.AgentID, f.RulesetFor(f.Target()))
	if err != nil {
		return nil, err
	}
	return o, s.screenRun(ctx, o, f)
}

// screenOffer is screenTarget, and returns what to record with the offer. If values are to be restored,
// beginValues is called to set f.Values, and the input that depends on them.
func (s *Screener) screenOffer(ctx context.Context, f *Forward, beginValues func(storage.Reader) error) (how screening, err error) {
	o, err := s.screenTarget(ctx, f)
	if err != nil || o.redacting == nil {
		return how, err
	}

	how.redaction = &run.Redaction{Ruleset: *o.redacting.Ruleset(), PseudonymKey: o.pseudonymKey}
	if !f.Target().RestoreValues || !how.redaction.Ruleset.RedactsOutbound() {
		return how, nil
	}

	f.Redaction = how.redaction
	f.Phase = run.Offered // the input is that of this target
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if err := beginValues(r); err != nil {
			return err
		}
		f.Values.Exact, err = feature.ExactRedaction.IsOn(r)
		return err
	})
	if err != nil {
		return how, err
	}

	how.values, err = s.collectValues(ctx, f, o.redacting)
	return how, err
}

// ScreenOutcome checks and redacts the outcome of a call, if another organisation executes the run.
// The result is nil unless the outcome has got placeholders.
func (s *Screener) ScreenOutcome(ctx context.Context, k state.Keys, needs run.Needs, r *run.Resolve) (*run.Concealed, error) {
	var st *state.State
	var f *run.Forwarding
	var values *placeholder.Table
	err := storage.Find(ctx, s.store, storage.Read{}, func(v storage.Snapshot) (err error) {
		st, err = state.ReadState(v, k)
		if err != nil || !st.Remote.ToPeer() {
			return err
		}

		if f, err = state.ReadForwarding(v, k); err != nil {
			return err
		}
		values, err = placeholder.Read(v, st)
		return err
	})
	if err != nil || f == nil {
		return nil, err
	}

	o, err := s.outboundRules(ctx, k.TenantID, st.AgentID, f.RulesetFor(f.Target()))
	if err != nil {
		return nil, err
	}
	if err := o.checkOutcome(r); err != nil || o.redacting == nil {
		return nil, err
	}

	var concealed *run.Concealed
	if values != nil {
		concealed, err = concealOutcome(r, o.redacting, values)
	} else {
		err = redactOutcome(r, o.redacting)
	}
	if err != nil {
		return nil, err
	}
	return concealed, service.ValidateResolve(r, needs) // replacements can be longer than the originals
}

// checkOutcome is check for the outcome of a call.
func (o *outboundRules) checkOutcome(r *run.Resolve) error {
	if r.Input != nil {
		if err := o.check("the edited input", nil, r.Input); err != nil {
			return err
		}
	}

	texts := []string{r.Reason}
	if r.Error != nil {
		texts = append(texts, r.Error.Code, r.Error.Message)
	}
	return o.check("the call's outcome", texts, r.Output)
}

// redactOutcome redacts the outcome of a call, unless that would change an edited input.
func redactOutcome(r *run.Resolve, rules run.Redactor) error {
	if r.Input != nil && !approval.SameInput(rules.RedactJSON(r.Input), r.Input) { // the tool would get the marks
		return fault.New(fault.PolicyBlocked,
			"Cannot send the edited tool input to the peer: it contains text that matches the route's redaction rules. Remove "+
				"the text, or deny the tool call.").
			With("field", "resolve.input")
	}

	redactResolve(r, rules)
	return nil
}

// ScreenMessage returns fault.PolicyBlocked if the rules deny a message that a run of the agent is
// about to send to an outside agent.
func (s *Screener) ScreenMessage(ctx context.Context, tenantID, agentID, text string) error {
	o, err := s.outboundRules(ctx, tenantID, agentID, "")
	if err != nil {
		return err
	}
	return o.check("the message", []string{text})
}

// ScreenMessageFile is ScreenMessage for a file of the message.
func (s *Screener) ScreenMessageFile(ctx context.Context, tenantID, agentID, fileID string) error {
	o, err := s.outboundRules(ctx, tenantID, agentID, "")
	if err != nil || len(o.blocking) == 0 {
		return err
	}
	return s.screenFile(ctx, o, tenantID, fileID)
}

// DryRun returns what the policy would do to a run that goes to another organisation.
func (s *Screener) DryRun(ctx context.Context, a *service.CreateArgs, req *run.Request, placed *run.Placed) (*model.PolicyOutcome, error) {
	o, err := s.outboundRules(ctx, a.TenantID, a.AgentID, placed.Redact)
	if err != nil {
		return nil, err
	}
	f := &Forward{Forwarding: run.Forwarding{Phase: run.Held, Targets: placed.Targets}}
	f.TenantID, f.Request, f.Input, f.Auth.PolicyContext = a.TenantID, *req, req.Input, a.PolicyContext
	if a.Conversation != nil {
		err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return f.loadNextTurn(r, a.Conversation.ID) })
		if err != nil {
			return nil, err
		}
	}
	outcome := model.PolicyOutcome{Decision: model.Allowed, Reasons: []string{}, Redactions: []model.Redaction{}}
	switch err = s.screenRun(ctx, o, f); {
	case fault.Is(err, fault.PolicyBlocked):
		outcome.Reasons, _ = fault.Of(err).Details["reasons"].([]string)
		outcome.Decision, err = model.Blocked, nil
	case err == nil && o.redacting != nil:
		_, outcome, err = o.redacting.Texts([]string{req.Input.Text}, "content.text")
	}
	return &outcome, err
}

// loadNextTurn completes f with the history that the next turn of a conversation would have.
func (f *Forward) loadNextTurn(r storage.Reader, conversationID string) error {
	c, err := state.ReadConversation(r, f.TenantID, conversationID)
	if err != nil || c == nil {
		return err
	}
	next := state.State{Keys: state.Keys{TenantID: f.TenantID}}
	next.Previous = c.LastRunID
	before, err := history.Dialogue(r, &next, f.Auth.PolicyContext, run.MaxMessageBytes)
	if err != nil {
		return err
	}
	f.history = before.Messages
	f.Input, err = f.InputAfter(r, f.history)
	return err
}
