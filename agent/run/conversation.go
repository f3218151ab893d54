package run

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Conversation makes a run a turn of a conversation. Its model gets the messages of the runs before it.
type Conversation struct {
	ID     string `json:"id"`
	IfBusy IfBusy `json:"if_busy,omitempty"`
}

// IfBusy says what happens to a new run whose conversation has an unfinished one.
type IfBusy string

const (
	// Reject refuses the new run. It is the default.
	Reject IfBusy = "reject"
	// Enqueue lets the new run wait for its turn.
	Enqueue IfBusy = "enqueue"
	// CancelBusy cancels the unfinished run, after which it is the new run's turn.
	CancelBusy IfBusy = "cancel"
)

// maxEnqueued limits how many runs of a conversation wait for their turn.
const maxEnqueued = 16

func (c *Conversation) validate() error {
	switch {
	case c == nil:
		return nil
	case !id.Valid(c.ID):
		return fault.Invalid("conversation.id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case c.IfBusy != Reject && c.IfBusy != Enqueue && c.IfBusy != CancelBusy:
		return fault.Invalid("conversation.if_busy", "if_busy must be reject, enqueue or cancel.")
	}
	return nil
}

// Position is the part of a state that only runs of conversations have.
type Position struct {
	ConversationID string
	// Previous is the run whose turn was before this one's. It is "" for the first run, and for one that waits for its turn.
	Previous string
	// Earlier is how many runs had their turn before.
	Earlier int64
}

// ConversationRecord is what is stored of a conversation. Its runs are linked by their states, the latest first.
type ConversationRecord struct {
	// FirstRunID tells the conversation from a forgotten one with the same id.
	FirstRunID string `json:"first_run_id"`
	// Runs counts those that have had their turn. LastRunID is the latest of them, and the only one that may be unfinished.
	Runs      int64  `json:"runs"`
	LastRunID string `json:"last_run_id"`
	// Waiting are the runs that wait for their turn, in their order.
	Waiting []string `json:"waiting,omitempty"`
	// Policy has the class and region of the latest run, which cover those of all others. It is nil
	// if release 7bed3b09 has written the record.
	Policy *tenancy.PolicyContext `json:"policy_context,omitempty"`
	// ToolContexts has the contexts of outside agents, by the ids of their tools, which define the values.
	ToolContexts map[string]json.RawMessage `json:"tool_contexts,omitempty"`
}

// ConversationKey returns the key of a conversation.
func ConversationKey(tenantID, conversationID string) string {
	return tenancy.TenantKey(tenantID, "conversation", conversationID)
}

// RunsPrefix returns the index of the conversation's runs.
func (c *ConversationRecord) RunsPrefix(tenantID string) string {
	return tenancy.TenantKey(tenantID, "run-conversation", c.FirstRunID) + "/"
}

// ReadConversation returns nil if there is no such conversation.
func ReadConversation(r storage.Reader, tenantID, conversationID string) (*ConversationRecord, error) {
	return FindRecord[ConversationRecord](r, ConversationKey(tenantID, conversationID))
}

// Save stores the conversation.
func (c *ConversationRecord) Save(tx storage.Tx, tenantID, conversationID string) error {
	return jsonkv.SetVerbatim(tx, ConversationKey(tenantID, conversationID), c)
}

// unfinishedTurn returns the state of the conversation's unfinished run, or nil if there is none.
func unfinishedTurn(r storage.Reader, c *ConversationRecord, tenantID string) (*State, error) {
	if c.LastRunID == "" {
		return nil, nil
	}
	st, err := ReadState(r, KeysOf(tenantID, c.LastRunID))
	if Unreadable(err) || err == nil && st.Status.Final() {
		return nil, nil
	}
	return st, err
}

// CheckConversations returns an error if a member of the cluster doesn't support conversations, or
// messages as input, yet, and the run needs them.
func (s *Service) CheckConversations(ctx context.Context, a *CreateArgs) error {
	if a.Conversation == nil && !a.HasMessages {
		return nil
	}
	return feature.Conversations.Check(ctx, s.store, storage.Read{})
}

// boundOf returns the part of a turn's policy context that binds later turns. Purpose and consent
// are statements about one request.
func boundOf(p tenancy.PolicyContext) tenancy.PolicyContext {
	return tenancy.PolicyContext{DataClassification: p.DataClassification, Region: p.Region}
}

// bindTurn adds the classes and regions of a conversation's turns to those of a new one, and reports
// whether there are any. ConversationID is "" for a run without a conversation.
func (s *Service) bindTurn(ctx context.Context, read storage.Read, tenantID, conversationID string, to *Constraints) (continues bool, err error) {
	if conversationID == "" {
		return false, nil
	}
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		c, err := ReadConversation(r, tenantID, conversationID)
		if continues = c != nil; !continues {
			return err
		}
		if c.Policy != nil {
			to.Policy, err = to.Policy.Join(*c.Policy)
			return err
		}
		for _, runID := range append(c.Waiting, c.LastRunID) {
			rec, err := ReadRecord(r, KeysOf(tenantID, runID))
			if err == nil {
				to.Policy, err = to.Policy.Join(boundOf(rec.Auth.PolicyContext))
			}
			if err != nil && !Unreadable(err) {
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
	*ConversationRecord
	before *State // the unfinished run, or nil
}

// findTurn decides whether a new run may begin or has to wait for its turn, or refuses it. It returns nil for a run without a conversation.
func (a *CreateArgs) findTurn(tx storage.Tx) (*turn, error) {
	if a.Conversation == nil {
		return nil, nil
	}
	c, err := ReadConversation(tx, a.TenantID, a.Conversation.ID)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return &turn{ConversationRecord: &ConversationRecord{FirstRunID: a.RunID}}, nil
	}
	t := &turn{ConversationRecord: c}
	if t.before, err = unfinishedTurn(tx, c, a.TenantID); err != nil {
		return nil, err
	}
	switch {
	case t.before != nil && a.Conversation.IfBusy == Reject:
		return nil, errBusy(tx, t.before)
	case a.Forwarding != nil && !a.Continues, c.Policy != nil && !a.PolicyContext.Covers(*c.Policy):
		return nil, fault.New(fault.Conflict, "The conversation has just got another run; try again.").
			With("run_id", c.LastRunID).With("reason", "conversation_changed")
	case t.before == nil:
		return t, nil
	case len(c.Waiting) >= maxEnqueued:
		return nil, fault.New(fault.Conflict, "%d runs of the conversation wait for their turn already, as many as may.", maxEnqueued).With("run_id", c.LastRunID)
	}
	return t, nil
}

// errBusy says that the conversation of st takes no other run, because st has not ended.
func errBusy(r storage.Reader, st *State) error {
	err := fault.New(fault.Conflict, "The conversation has an unfinished run; wait for its end, or set conversation.if_busy to enqueue or cancel.").With("run_id", st.RunID)
	if st.Phase() != AwaitingCalls {
		return err
	}
	calls, failed := st.WaitingCalls(r)
	if failed != nil {
		return failed
	}
	return err.With("calls", calls)
}

// join adds a new run to its conversation. If it isn't the run's turn yet, the run is parked.
func (t *turn) join(tx storage.Tx, a *CreateArgs, st *State) error {
	if t == nil {
		return nil
	}
	st.ConversationID, t.Policy = a.Conversation.ID, new(boundOf(a.PolicyContext))
	tx.Set(t.RunsPrefix(a.TenantID)+st.ListEntry(), nil)
	switch {
	case t.before == nil:
		t.PassTurn(st)
	case a.Conversation.IfBusy == CancelBusy:
		t.Waiting = slices.Insert(t.Waiting, 0, st.RunID)
	default:
		t.Waiting = append(t.Waiting, st.RunID)
	}
	if t.before != nil {
		st.Slotless = true
		st.Park(AwaitingTurn, tx.Now())
	}
	return t.Save(tx, a.TenantID, a.Conversation.ID)
}

// interrupt cancels the unfinished run if the new one asks for that. The new one has to be stored: it may begin at once.
func (t *turn) interrupt(tx storage.Tx, a *CreateArgs, peer Executor) error {
	if t == nil || t.before == nil || a.Conversation.IfBusy != CancelBusy {
		return nil
	}
	return CancelRun(tx, CancelArgs{
		TenantID: a.TenantID, RunID: t.before.RunID, EventID: a.CancelID, By: a.Principal, CorrelationID: a.CorrelationID,
	}, peer)
}

// PassTurn makes it the turn of st.
func (c *ConversationRecord) PassTurn(st *State) {
	st.Previous, st.Earlier = c.LastRunID, c.Runs
	c.LastRunID = st.RunID
	c.Runs++
}

// leaveConversation lets the next run of the conversation begin, now that st has ended.
func (st *State) leaveConversation(tx storage.Tx) error {
	if st.ConversationID == "" {
		return nil
	}
	c, err := ReadConversation(tx, st.TenantID, st.ConversationID)
	if err != nil || c == nil {
		return err
	}
	if i := slices.Index(c.Waiting, st.RunID); i >= 0 { // it ended before its turn
		c.Waiting = slices.Delete(c.Waiting, i, i+1)
		return c.Save(tx, st.TenantID, st.ConversationID)
	}
	if c.LastRunID != st.RunID {
		return nil // it belonged to a forgotten conversation
	}
	var next *State
	for next == nil && len(c.Waiting) > 0 {
		k := Keys{st.TenantID, c.Waiting[0]}
		c.Waiting = c.Waiting[1:]
		if next, err = ReadState(tx, k); Unreadable(err) {
			ScheduleCheckNow(tx, k)
			next = nil
		} else if err != nil {
			return err
		}
	}
	if next == nil {
		return nil
	}
	c.PassTurn(next)
	if err := c.Save(tx, st.TenantID, st.ConversationID); err != nil {
		return err
	}
	if err := next.Wake(tx); err != nil {
		return err
	}
	next.Save(tx)
	return nil
}
