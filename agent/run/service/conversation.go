package service

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxEnqueued limits how many runs of a conversation wait for their turn.
const maxEnqueued = 16

// unfinishedTurn returns the state of the conversation's unfinished run, or nil if there is none.
func unfinishedTurn(r storage.Reader, c *state.ConversationRecord, tenantID string) (*state.State, error) {
	if c.LastRunID == "" {
		return nil, nil
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, c.LastRunID))
	if state.Unreadable(err) || err == nil && st.Status.Final() {
		return nil, nil
	}
	return st, err
}

// boundOf returns the part of a turn's policy context that binds later turns. Purpose and consent
// are statements about one request.
func boundOf(p tenancy.PolicyContext) tenancy.PolicyContext {
	return tenancy.PolicyContext{DataClassification: p.DataClassification, Region: p.Region}
}

// bindTurn adds the classes and regions of a conversation's turns to those of a new one, and reports
// whether there are any. conversationID is "" for a run without a conversation.
func (s *Service) bindTurn(ctx context.Context, read storage.Read, tenantID, conversationID string, to *run.Constraints) (continues bool, err error) {
	if conversationID == "" {
		return false, nil
	}
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		c, err := state.ReadConversation(r, tenantID, conversationID)
		if continues = c != nil; !continues {
			return err
		}
		if c.Policy != nil {
			to.Policy, err = to.Policy.Join(*c.Policy)
			return err
		}
		for _, runID := range append(c.Waiting, c.LastRunID) {
			rec, err := state.ReadRecord(r, state.KeysOf(tenantID, runID))
			if err == nil {
				to.Policy, err = to.Policy.Join(boundOf(rec.Auth.PolicyContext))
			}
			if err != nil && !state.Unreadable(err) {
				return err
			}
		}
		return nil
	})
	return continues, err
}

// conversationChanged reports whether a turn was refused because it was prepared without another
// one that has just been added.
func conversationChanged(err error) bool {
	return fault.Is(err, fault.Conflict) && fault.Of(err).Details["reason"] == "conversation_changed"
}

// turn is what a create command has found out about its run's conversation.
type turn struct {
	*state.ConversationRecord
	before *state.State // the unfinished run, or nil
}

// findTurn decides whether a new run may begin or has to wait for its turn, or refuses it. It returns nil for a run without a conversation.
func (a *CreateArgs) findTurn(tx storage.Tx) (*turn, error) {
	if a.Conversation == nil {
		return nil, nil
	}
	c, err := state.ReadConversation(tx, a.TenantID, a.Conversation.ID)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return &turn{ConversationRecord: &state.ConversationRecord{FirstRunID: a.RunID}}, nil
	}
	t := &turn{ConversationRecord: c}
	if t.before, err = unfinishedTurn(tx, c, a.TenantID); err != nil {
		return nil, err
	}
	switch {
	case t.before != nil && a.Conversation.IfBusy == run.Reject:
		return nil, errBusy(tx, t.before)
	case a.Forwarding != nil && !a.Continues, c.Policy != nil && !a.PolicyContext.Covers(*c.Policy):
		return nil, fault.New(fault.Conflict, "Another run was added to the conversation at the same time; try again.").
			With("run_id", c.LastRunID).With("reason", "conversation_changed")
	case t.before == nil:
		return t, nil
	case len(c.Waiting) >= maxEnqueued:
		return nil, fault.New(fault.Conflict, "The conversation has reached its limit of %d queued runs; retry later.",
			maxEnqueued).With("run_id", c.LastRunID)
	}
	return t, nil
}

// errBusy says that the conversation of st takes no other run, because st has not ended.
func errBusy(r storage.Reader, st *state.State) error {
	err := fault.New(fault.Conflict,
		"The conversation has an unfinished run; wait for it to finish, or set conversation.if_busy to \"enqueue\" or \"cancel\".").With("run_id", st.RunID)
	if st.Phase() != state.AwaitingCalls {
		return err
	}
	calls, failed := st.WaitingCalls(r)
	if failed != nil {
		return failed
	}
	return err.With("calls", calls)
}

// join adds a new run to its conversation. If it isn't the run's turn yet, the run is parked.
func (t *turn) join(tx storage.Tx, a *CreateArgs, st *state.State) error {
	if t == nil {
		return nil
	}
	st.ConversationID, t.Policy = a.Conversation.ID, new(boundOf(a.PolicyContext))
	tx.Set(t.RunsPrefix(a.TenantID)+st.ListEntry(), nil)
	switch {
	case a.source != nil: // it takes the place of its source, whose messages it includes
		st.Position, t.LastRunID = a.source.Position, st.RunID
	case t.before == nil:
		t.PassTurn(st)
	case a.Conversation.IfBusy == run.CancelBusy:
		t.Waiting = slices.Insert(t.Waiting, 0, st.RunID)
	default:
		t.Waiting = append(t.Waiting, st.RunID)
	}
	if t.before != nil {
		st.Slotless = true
		st.Park(state.AwaitingTurn, tx.Now())
	}
	return t.Save(tx, a.TenantID, a.Conversation.ID)
}

// interrupt cancels the unfinished run if the new one asks for that. The new one has to be stored: it may begin at once.
func (t *turn) interrupt(tx storage.Tx, a *CreateArgs, peer Executor) error {
	if t == nil || t.before == nil || a.Conversation.IfBusy != run.CancelBusy {
		return nil
	}
	return CancelRun(tx, CancelArgs{
		TenantID: a.TenantID, RunID: t.before.RunID, EventID: a.CancelID, By: a.Principal, CorrelationID: a.CorrelationID,
	}, peer)
}

type forgetArgs struct {
	By             tenancy.By `json:"by"`
	ConversationID string     `json:"conversation_id"`
}

// ForgetConversation makes the next run with this conversation id the first of a new conversation. The runs of the former one stay. The error
// is fault.Conflict while one of them is unfinished, and fault.NotFound if there is no such conversation.
func (s *Service) ForgetConversation(ctx context.Context, by tenancy.Actor, conversationID string) (index uint64, err error) {
	if !id.Valid(conversationID) {
		return 0, errNoConversation()
	}

	storedID, err := s.conversationToForget(ctx, by.Auth, conversationID)
	if err != nil {
		return 0, err
	}

	args := forgetArgs{By: by.ForTenant(), ConversationID: storedID}
	_, index, err = s.commands.forget.Do(ctx, s.store, id.New(id.Command), args)
	return index, err
}

func errNoConversation() error {
	return fault.New(fault.NotFound, "There is no such conversation.")
}

func evalForget(tx storage.Tx, a forgetArgs) (none struct{}, err error) {
	c, err := state.ReadConversation(tx, a.By.TenantID, a.ConversationID)
	if err != nil {
		return none, err
	}
	if c == nil {
		return none, errNoConversation()
	}
	st, err := unfinishedTurn(tx, c, a.By.TenantID)
	if err != nil {
		return none, err
	}
	if st != nil {
		return none, fault.New(fault.Conflict, "Cannot delete the conversation: it has an unfinished run. Cancel the run first.").With("run_id", st.RunID)
	}
	tx.Delete(state.ConversationKey(a.By.TenantID, a.ConversationID))
	return none, a.By.Audit(tx, "conversation.delete", "conversation/"+a.ConversationID, nil)
}
