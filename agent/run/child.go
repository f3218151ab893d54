package run

import (
	"context"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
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
	// Options are those of the call's tool.
	Options ChildOptions `json:"-"`
	// Together is how many calls of agents in the same answer may be open at a time.
	Together int `json:"-"`
	// EventID is the id of the event that will end the call.
	EventID string      `json:"event_id,omitempty"`
	Create  *CreateArgs `json:"create,omitempty"`
	// Refused says why there can be no such run. The call then ends with it.
	Refused *CallError `json:"refused,omitempty"`
}

// family is the part of a state that only runs have that were created by a call of an agent, or that have created such runs.
type family struct {
	// ParentID and CallID name the call that created the run; they are empty for a run that somebody created.
	ParentID, CallID string
	Generation       int64 // how many runs are above it
	HasChildren      bool
	// Below is what all runs below this one have spent.
	Below Spend
}

// PrepareChild decides where the run of a call goes that the holder of by's lease is about to announce, and encodes it for the writer. An
// error means that it should be tried again; a run that can't be created is marked as refused.
func (s *Service) PrepareChild(ctx context.Context, by *Assignment, spanID string, c *Child) error {
	c.EventID = id.New(id.Event)
	req := Request{
		Input: Input{Type: "text", Text: c.Text}, Context: by.Request.Context, Tooling: by.Request.Tooling,
		Options: RunOptions{Priority: by.Request.Options.Priority},
	}
	req.Context.Metadata = nil // it says something about the parent's request
	req.SetStreamEvents(by.Request.Options.StreamEvents)
	meta := Meta{
		Traceparent: event.WithSpan(by.Traceparent, event.SpanOf(event.NewTraceparent())), ParentSpan: spanID,
		CorrelationID: by.CorrelationID, Constraints: by.ChildConstraints(),
	}
	if err := s.applyOptions(ctx, by, &c.Options, &req, &meta); err != nil {
		return err
	}
	auth := by.Auth
	args, err := s.Prepare(tenancy.Actor{Auth: &auth, CorrelationID: by.CorrelationID}, c.AgentID, &req, meta)
	if err == nil {
		args.RunID, args.Continues, args.Together = c.RunID, req.Conversation != nil, c.Together
		err = s.placeChild(ctx, args, &auth, &req, &meta)
	}
	if err == nil {
		var text string
		if text, err = s.concealedInput(ctx, args, c); err == nil && text != c.Text {
			return s.prepareConcealed(ctx, by, spanID, c, text)
		}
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
func (s *Service) placeChild(ctx context.Context, a *CreateArgs, by *tenancy.Auth, req *Request, meta *Meta) error {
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
	c.Create, c.Refused = nil, &CallError{Code: string(f.Code), Message: f.Message}
}

// createChildren creates the runs of calls that have just been registered. A call whose run can't be created ends at once.
func (c *Commands) createChildren(tx storage.Tx, st *State, calls []OpenCall) error {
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
		if err := st.ResolveCall(tx, call, Resolution{Error: child.Refused}, call.EndID); err != nil {
			return err
		}
	}
	return nil
}

func (c *Commands) writeChild(tx storage.Tx, parent *State, callID string, a *CreateArgs) error {
	if parent.Generation >= maxGeneration {
		return fault.New(fault.LoopDetected, "Agents have called agents %d times in a row; no more is allowed.", maxGeneration).With("max", maxGeneration)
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
	st.ParentID, st.CallID, st.Generation = parent.RunID, callID, parent.Generation+1
	if err := admitTurn(tx, parent, tenant, a, st); err != nil {
		return err
	}
	if err := st.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunCreated, Payload: event.Created()}); err != nil {
		return err
	}
	if err := st.InheritLimits(tx, parent, a.Together, LimitOf(&options)); err != nil {
		return err
	}
	tx.Set(ParentPrefix(st.TenantID, st.ParentID)+st.ListEntry(), nil)
	err = a.Write(tx, st, &options, c.peer)
	parent.HasChildren = parent.HasChildren || err == nil
	return err
}

// inherit gives a new run the time that its parent has left.
func (a *CreateArgs) inherit(parent *State, nowMS int64) {
	a.Given |= GivenTimeout
	a.Options.TimeoutMS = max(parent.DeadlineMS-nowMS, 1)
	if a.Forwarding == nil || a.Forwarding.MayWait() {
		a.Given |= GivenWait
		a.Options.MaxWaitMS = max(parent.MaxWaitMS-parent.WaitedMS, 0)
	}
	if a.Forwarding != nil {
		a.Forwarding.Given = a.Given
	}
}

// endCall gives the call that created st its outcome: how st has ended. st's final event has been appended.
func (st *State) endCall(tx storage.Tx) error {
	if st.ParentID == "" {
		return nil
	}
	parent, call, err := st.ParentCall(tx)
	if err != nil || call == nil {
		return err
	}
	last, err := st.LastEvent(tx)
	if err != nil {
		return err
	}
	if err := parent.ResolveCall(tx, call, st.resolution(event.Type(last.Type), last.Payload), call.EndID); err != nil {
		return err
	}
	parent.Save(tx)
	siblings, err := parent.openChildren(tx)
	if err != nil {
		return err
	}
	return offerSlot(tx, siblings) // one may have st's slot
}

// ParentCall returns the call that created st, with its run, or nil if the call has ended.
func (st *State) ParentCall(r storage.Reader) (*State, *CallRecord, error) {
	parent, err := ReadState(r, Keys{st.TenantID, st.ParentID})
	if Unreadable(err) || err == nil && parent.Status.Final() {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	call, err := parent.ReadCall(r, st.CallID)
	if Unreadable(err) || err == nil && (!call.IsOpen() || call.ChildRunID != st.RunID) {
		return nil, nil, nil
	}
	return parent, call, err
}

// resolution returns the outcome of the call that created st, from st's final event.
func (st *State) resolution(t event.Type, body []byte) Resolution {
	r := Resolution{By: st.RunID}
	o, err := DecodeOutcome(body)
	switch {
	case err == nil && t == event.RunCompleted && o.Output != nil:
		if r.Output = o.Output.Value; r.Output == nil {
			r.Output, err = payload.Encode(childOutput{Text: payload.Text(o.Output.Text), Truncated: o.Output.Truncated})
		}
	case err == nil && t == event.RunFailed && o.Error != nil:
		r.Error = &CallError{Code: o.Error.Code, Message: "The agent failed: " + o.Error.Message}
		if o.Error.Details["outcome"] == "unknown" {
			r.Error.Code = OutcomeUnknown
		}
	case t == event.RunCanceled:
		r.Error = &CallError{Code: string(fault.Conflict), Message: "The agent's run was canceled."}
	}
	if r.Output == nil && r.Error == nil || err != nil {
		r.Output, r.Error = nil, &CallError{Code: string(fault.Internal), Message: "How the agent's run ended can't be read from its journal."}
	}
	return r
}

// childOutput is the output of a call of an agent.
type childOutput struct {
	Text      payload.Text `json:"text"`
	Truncated bool         `json:"truncated,omitempty"`
}

// abandon lets the leader's task look at the run of a call that has ended without it, and cancel it: a command that ended all runs below would
// be unbounded.
func (c *CallRecord) abandon(tx storage.Tx, tenantID string) {
	if c.IsOpen() && c.ChildRunID != "" {
		ScheduleCheckNow(tx, Keys{tenantID, c.ChildRunID})
	}
}

// cancelOrphan cancels a child whose call has ended without it, and reports whether it did.
func cancelOrphan(tx storage.Tx, st *State, eventID string) (canceled bool, err error) {
	if st.ParentID == "" || st.CancelMS != 0 {
		return false, nil
	}
	if _, call, err := st.ParentCall(tx); call != nil || err != nil {
		return false, err
	}
	by := tenancy.NodePrincipal
	if parent, err := ReadState(tx, KeysOf(st.TenantID, st.ParentID)); err == nil && parent.CancelBy != "" {
		by = parent.CancelBy
	}
	return true, Cancel(tx, st, &CancelArgs{EventID: eventID, By: by}, OutboundPeer{})
}

// openChildren returns the runs that the run waits for.
func (st *State) openChildren(r storage.Reader) (children []Keys, err error) {
	calls, err := st.OpenCalls(r)
	for _, c := range calls {
		if c.ChildRunID != "" {
			children = append(children, Keys{st.TenantID, c.ChildRunID})
		}
	}
	return children, err
}
