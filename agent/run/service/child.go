package service

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// maxGeneration is how deep agents may call agents: the first caller's run is generation 0.
const maxGeneration = 4

// Child is the run that a call of an agent creates. The worker that announces the call fills in RunID, AgentID and Text, and PrepareChild the
// rest. So the command that journals the call has only to write the run.
type Child struct {
	RunID   string `json:"run_id"`
	AgentID string `json:"agent_id,omitempty"`
	Text    string `json:"-"`
	// Restored lists the values in Text that the parent's model knows only as placeholders.
	Restored []model.Restored `json:"-"`
	// Earlier lists such values of the earlier turns, if the child continues a conversation.
	Earlier []model.Restored `json:"-"`
	// concealed lists the values whose placeholders have been put back into Text.
	concealed []model.Restored
	// Options are those of the call's tool.
	Options ChildOptions `json:"-"`
	// Together is how many calls of agents in the same answer may be open at a time.
	Together int `json:"-"`
	// ResumeOf is the run that the same call created before its own run was resumed.
	ResumeOf string `json:"-"`
	// EventID is the id of the event that will end the call.
	EventID string      `json:"event_id,omitempty"`
	Create  *CreateArgs `json:"create,omitempty"`
	// Refused says why there can be no such run. The call then ends with it.
	Refused *run.CallError `json:"refused,omitempty"`
	// Output ends the call instead if ResumeOf has completed after its parent's end.
	Output json.RawMessage `json:"output,omitempty"`
}

// PrepareChild decides where the run of a call goes that the holder of by's lease is about to announce, and encodes it for the writer. An
// error means that it should be tried again; a run that can't be created is marked as refused.
func (s *Service) PrepareChild(ctx context.Context, by *run.Assignment, spanID string, c *Child) error {
	c.EventID = id.New(id.Event)
	if err := s.findSource(ctx, by.TenantID, c); err != nil || c.Output != nil || c.Refused != nil {
		return err
	}
	req := run.Request{
		Input: run.Input{Type: "text", Text: c.Text}, Context: by.Request.Context, Tooling: by.Request.Tooling,
		Options: run.RunOptions{Priority: by.Request.Options.Priority},
	}
	req.Context.Metadata = nil // it says something about the parent's request
	req.SetStreamEvents(by.Request.Options.StreamEvents)
	meta := run.Meta{
		Traceparent: event.WithSpan(by.Traceparent, event.SpanOf(event.NewTraceparent())), ParentSpan: spanID,
		CorrelationID: by.CorrelationID, Constraints: by.ChildConstraints(), ResumeOf: c.ResumeOf,
	}
	if err := s.applyOptions(ctx, by, &c.Options, &req, &meta); err != nil {
		return err
	}

	auth := by.Auth
	conversationID, err := s.chooseConversation(ctx, storage.Read{}, newTurn{auth: &auth, name: req.ConversationID(), parent: by})
	if err != nil {
		return err
	}

	args, err := s.Prepare(tenancy.Actor{Auth: &auth, CorrelationID: by.CorrelationID}, c.AgentID, &req, meta)
	if err == nil {
		args.setConversation(conversationID, &req)
		args.RunID, args.Continues, args.Together = c.RunID, req.Conversation != nil, c.Together
		err = s.placeChild(ctx, args, &auth, &req, &meta)
		if c.Options.confineFiles(args, err, s.org) {
			return s.PrepareChild(ctx, by, spanID, c)
		}
	}
	if err == nil {
		var text string
		if text, err = s.concealedInput(ctx, args, c); err == nil && text != c.Text {
			return s.prepareConcealed(ctx, by, spanID, c, text)
		}
	}
	if err == nil {
		err = s.keepParentValues(ctx, args, c)
	}
	switch {
	case err == nil:
		c.Create = args
	case fault.Is(err, fault.Unavailable), fault.Is(err, fault.Timeout), ctx.Err() != nil:
		return err
	default:
		c.refuse(err)
	}
	return nil
}

// placeChild places a run whose call is about to be announced. Unlike a create, it can't be placed again after the command, so an agent that
// isn't in this cluster is looked for at once.
func (s *Service) placeChild(ctx context.Context, a *CreateArgs, by *tenancy.Auth, req *run.Request, meta *run.Meta) error {
	err := s.Place(ctx, a, by, req, meta, false)
	if err == nil && a.Forwarding == nil {
		err = s.store.View(ctx, storage.Read{}, func(v storage.Snapshot) error {
			_, err := s.commands.agents.Agent(v, a.TenantID, a.AgentID)
			return err
		})
	}
	if s.placer != nil && fault.Is(err, fault.NotFound) {
		err = s.Place(ctx, a, by, req, meta, true)
	}
	if a.Forwarding == nil && s.session != nil && s.session.Free() > 0 {
		a.Session = s.session.ID()
	}
	return err
}

func (c *Child) refuse(err error) {
	f := fault.Of(err)
	c.Refused = &run.CallError{Code: string(f.Code), Message: f.Message}
	if c.ResumeOf != "" || c.Create != nil && c.Create.ResumeOf != "" {
		c.Refused = &run.CallError{Code: run.OutcomeUnknown, Message: "The agent's earlier run was not continued. " + f.Message}
	}
	c.Create = nil
}

// createChildren creates the runs of calls that have just been registered. A call whose run can't be created ends at once.
func (c *Commands) createChildren(tx storage.Tx, st *state.State, calls []OpenCall) error {
	for i := range calls {
		child := calls[i].Child
		if child == nil {
			continue
		}
		if child.Create != nil {
			err := storage.Attempt(tx, func() error { return c.writeChild(tx, st, calls[i].ID, child.Create) })
			if fault.Is(err, fault.Internal) {
				return err
			}
			if err == nil {
				continue
			}
			child.refuse(err)
		}
		call, err := st.ReadCall(tx, calls[i].ID)
		if err != nil {
			return err
		}
		call.ChildRunID = "" // there is none
		if err := st.ResolveCall(tx, call, run.Resolution{Error: child.Refused, Output: child.Output}, call.EndID); err != nil {
			return err
		}
	}
	return nil
}

func (c *Commands) writeChild(tx storage.Tx, parent *state.State, callID string, a *CreateArgs) error {
	if parent.Generation >= maxGeneration {
		return fault.New(fault.LoopDetected, "Nested agent calls have reached the maximum depth of %d.",
			maxGeneration).With("max", maxGeneration)
	}
	tenant, err := c.tenants.Tenant(tx, a.TenantID)
	if err != nil {
		return err
	}
	if tenant.Status != tenancy.Active {
		return ErrTenantDisabled()
	}
	a.inherit(parent, tx.Now().UnixMilli())
	options, err := c.Admit(tx, a)
	if err != nil {
		return err
	}
	st := a.NewState(tx, tenant, &options)
	if err := st.LinkParent(tx, parent, callID); err != nil {
		return err
	}
	if err := admitTurn(tx, parent, tenant, a, st); err != nil {
		return err
	}
	if err := st.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunCreated, Payload: event.Created()}); err != nil {
		return err
	}
	if err := st.InheritLimits(tx, parent, a.Together, allowance.LimitOf(&options)); err != nil {
		return err
	}
	err = a.Write(tx, st, &options, c.peer)
	parent.HasChildren = parent.HasChildren || err == nil
	return err
}

// inherit gives a new run the time that its parent has left.
func (a *CreateArgs) inherit(parent *state.State, nowMS int64) {
	a.Given |= run.GivenTimeout
	a.Options.TimeoutMS = max(parent.DeadlineMS-nowMS, 1)
	if a.Forwarding == nil || a.Forwarding.MayWait() {
		a.Given |= run.GivenWait
		a.Options.MaxWaitMS = max(parent.MaxWaitMS-parent.WaitedMS, 0)
		a.PersonWaitMS = parent.PersonWaitMS
	}
	if a.Forwarding == nil {
		return
	}

	// An executor adds its own time for people to a default deadline. For a longer one, it has to be asked.
	hasLongerTimeout := parent.DeadlineMS-parent.WaitedMS-parent.CreatedMS > run.DefaultTimeoutMS
	if hasLongerTimeout {
		a.Options.MaxWaitMS += a.PersonWaitMS
	} else if a.PersonWaitMS > 0 {
		a.Given &^= run.GivenWait
		a.Options.MaxWaitMS = 0
	}
	a.Forwarding.Given = a.Given
}

// ChildOptions are what a tool of kind agent says about the runs that its calls create.
type ChildOptions struct {
	// FilesOf are the parent's messages, if the child gets their files.
	FilesOf []model.Message
	// FilesWithinOrganization withholds those files from other organisations.
	FilesWithinOrganization bool
	// HistoryOf is the id of the tool, if its calls in one run are the turns of one conversation.
	HistoryOf string
	// Organization, unless "", is the only one that may execute the child.
	Organization string
	// OutputSchema is the JSON Schema of the child's answer; nil leaves it to the agent.
	OutputSchema json.RawMessage
	// Call is set with Organization.
	Call *run.ToolCall
}

// applyOptions adds a child's options to its request.
func (s *Service) applyOptions(ctx context.Context, parent *run.Assignment, o *ChildOptions, req *run.Request, meta *run.Meta) error {
	req.OutputSchema = o.OutputSchema
	req.Call = o.Call
	if o.Organization != "" {
		meta.Selector = &run.Selector{Organization: o.Organization}
	}
	if o.HistoryOf != "" {
		first := parent.FirstRun()
		name := run.Hash(first.RunID, strconv.FormatInt(first.CreatedMS, 10), o.HistoryOf)
		req.Conversation = &run.Conversation{ID: "tool-" + name[:32], IfBusy: run.Enqueue}
	}
	if len(o.FilesOf) == 0 {
		return nil
	}
	var ids []string
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		ids, err = LatestFiles(r, parent.TenantID, o.FilesOf)
		return err
	})
	if len(ids) > 0 {
		req.Input = run.Input{Type: run.MessagesInput, Messages: []run.InputMessage{run.NewMessage("user", ids, req.Input.Text)}}
	}
	return err
}

// admitTurn is AdmitChild for a child that may be a turn of its tool's conversation, and may have files.
func admitTurn(tx storage.Tx, st *state.State, tenant *tenancy.Tenant, a *CreateArgs, child *state.State) error {
	turn, err := a.findTurn(tx)
	if err != nil {
		return err
	}
	if turn != nil && turn.before != nil {
		err = quota.HoldRun(tx, tenant, false)
	} else {
		err = st.AdmitChild(tx, tenant, child)
	}
	if err != nil {
		return err
	}
	if err := child.KeepFiles(tx, a.Files); err != nil {
		return err
	}
	return turn.join(tx, a, child)
}

// A reversible ruleset restores values in a model's answer before it is known where the answer goes.
// The journal lists them, so that they can be turned into placeholders again where they must not go.

// prepareConcealed prepares a child again, with another text. The values that remain in it are checked
// again, because the child may be placed elsewhere this time.
func (s *Service) prepareConcealed(ctx context.Context, by *run.Assignment, spanID string, c *Child, text string) error {
	all := c.Restored
	c.Text = text
	c.Restored = nil

	for _, r := range all {
		if strings.Contains(text, r.Placeholder) {
			c.concealed = append(c.concealed, r)
		} else {
			c.Restored = append(c.Restored, r)
		}
	}
	return s.PrepareChild(ctx, by, spanID, c)
}

// keepParentValues stores the parent's hidden values with a forwarded child, so that each of its
// targets can get those that the target's own ruleset allows.
func (s *Service) keepParentValues(ctx context.Context, a *CreateArgs, c *Child) error {
	values := slices.Concat(c.concealed, c.Restored, c.Earlier)
	if a.Forwarding == nil || len(values) == 0 || s.rulesets == nil {
		return nil
	}

	return s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		on, err := feature.ExactRedaction.IsOn(r)
		if on {
			a.Forwarding.ParentValues = values
		}
		return err
	})
}

// concealedInput returns the text of a placed child with placeholders for the restored values that
// it must not be stored with. That is all of them if its route redacts. If it runs here, it is those that
// it would pass on to a model or to tool.http.fetch.
func (s *Service) concealedInput(ctx context.Context, a *CreateArgs, c *Child) (string, error) {
	switch {
	case len(c.Restored) == 0, a.Forwarding != nil && !a.Forwarding.Redacts():
		return c.Text, nil
	case a.Forwarding != nil || s.rulesets == nil:
		return policy.WithPlaceholders(c.Text, c.Restored), nil
	}
	var child *agent.Agent
	var policyID string
	var passesOn bool // the input goes to the open web or to another agent without a model's call
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		tenant, err := s.commands.tenants.Tenant(r, a.TenantID)
		if err != nil {
			return err
		}
		if child, err = s.commands.agents.Agent(r, a.TenantID, a.AgentID); err != nil {
			return err
		}
		policyID, passesOn = cmp.Or(child.PolicyID, tenant.DefaultPolicyID), child.OnlyTool == policy.FetchTool
		if child.OnlyTool == "" {
			return nil
		}
		only, err := s.commands.agents.Tool(r, a.TenantID, child.OnlyTool)
		if fault.Is(err, fault.NotFound) { // built in, or one of a server's
			return nil
		}
		passesOn = err == nil && only.Kind == agent.KindAgent
		return err
	})
	switch {
	case err != nil:
		return "", err
	case passesOn:
		return policy.WithPlaceholders(c.Text, c.Restored), nil
	case child.OnlyTool != "":
		return c.Text, nil
	}
	rules, err := s.rulesets.Compiled(ctx, a.TenantID, policyID)
	if err != nil {
		return "", err
	}
	seen := policy.WithPlaceholders(rules.Redact(c.Text), c.Restored) // has a placeholder for each value that passes
	passing := slices.DeleteFunc(slices.Clone(c.Restored), func(r model.Restored) bool {
		return !strings.Contains(seen, r.Placeholder)
	})
	return policy.WithPlaceholders(c.Text, passing), nil
}
