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

// position is the part of a state that only runs of conversations have.
type position struct {
	ConversationID string
	// Previous is the run whose turn was before this one's. It is "" for the first run, and for one that waits for its turn.
	Previous string
	// Earlier is how many runs had their turn before.
	Earlier int64
}

// conversation is what is stored of a conversation. Its runs are linked by their states, the latest first.
type conversation struct {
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

func conversationKey(tenantID, conversationID string) string {
	return tenancy.TenantKey(tenantID, "conversation", conversationID)
}

// runsPrefix returns the index of the conversation's runs.
func (c *conversation) runsPrefix(tenantID string) string {
	return tenancy.TenantKey(tenantID, "run-conversation", c.FirstRunID) + "/"
}

// readConversation returns nil if there is no such conversation.
func readConversation(r storage.Reader, tenantID, conversationID string) (*conversation, error) {
	return findRecord[conversation](r, conversationKey(tenantID, conversationID))
}

func (c *conversation) save(tx storage.Tx, tenantID, conversationID string) error {
	return jsonkv.SetVerbatim(tx, conversationKey(tenantID, conversationID), c)
}

// unfinished returns the state of the conversation's unfinished run, or nil if there is none.
func (c *conversation) unfinished(r storage.Reader, tenantID string) (*state, error) {
	if c.LastRunID == "" {
		return nil, nil
	}
	st, err := readState(r, keys{tenantID, c.LastRunID})
	if unreadable(err) || err == nil && st.Status.Final() {
		return nil, nil
	}
	return st, err
}

// checkConversations returns an error if a member of the cluster doesn't support conversations, or
// messages as input, yet, and the run needs them.
func (s *Service) checkConversations(ctx context.Context, a *createArgs) error {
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
// whether there are any. conversationID is "" for a run without a conversation.
func (s *Service) bindTurn(ctx context.Context, read storage.Read, tenantID, conversationID string, to *Constraints) (continues bool, err error) {
	if conversationID == "" {
		return false, nil
	}
	err = s.store.View(ctx, read, func(r storage.Snapshot) error {
		c, err := readConversation(r, tenantID, conversationID)
		if continues = c != nil; !continues {
			return err
		}
		if c.Policy != nil {
			to.Policy, err = to.Policy.Join(*c.Policy)
			return err
		}
		for _, runID := range append(c.Waiting, c.LastRunID) {
			rec, err := readRecord(r, keys{tenantID, runID})
			if err == nil {
				to.Policy, err = to.Policy.Join(boundOf(rec.Auth.PolicyContext))
			}
			if err != nil && !unreadable(err) {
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
	*conversation
	before *state // the unfinished run, or nil
}

// findTurn decides whether a new run may begin or has to wait for its turn, or refuses it. It returns nil for a run without a conversation.
func (a *createArgs) findTurn(tx storage.Tx) (*turn, error) {
	if a.Conversation == nil {
		return nil, nil
	}
	c, err := readConversation(tx, a.TenantID, a.Conversation.ID)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return &turn{conversation: &conversation{FirstRunID: a.RunID}}, nil
	}
	t := &turn{conversation: c}
	if t.before, err = c.unfinished(tx, a.TenantID); err != nil {
		return nil, err
	}
	switch {
	case t.before != nil && a.Conversation.IfBusy == Reject:
		return nil, t.before.errBusy(tx)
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
func (st *state) errBusy(r storage.Reader) error {
	err := fault.New(fault.Conflict, "The conversation has an unfinished run; wait for its end, or set conversation.if_busy to enqueue or cancel.").With("run_id", st.runID)
	if st.phase() != awaitingCalls {
		return err
	}
	calls, failed := st.waitingCalls(r)
	if failed != nil {
		return failed
	}
	return err.With("calls", calls)
}

// join adds a new run to its conversation. If it isn't the run's turn yet, the run is parked.
func (t *turn) join(tx storage.Tx, a *createArgs, st *state) error {
	if t == nil {
		return nil
	}
	st.ConversationID, t.Policy = a.Conversation.ID, new(boundOf(a.PolicyContext))
	tx.Set(t.runsPrefix(a.TenantID)+st.listEntry(), nil)
	switch {
	case t.before == nil:
		t.pass(st)
	case a.Conversation.IfBusy == CancelBusy:
		t.Waiting = slices.Insert(t.Waiting, 0, st.runID)
	default:
		t.Waiting = append(t.Waiting, st.runID)
	}
	if t.before != nil {
		st.Slotless = true
		st.park(awaitingTurn, tx.Now())
	}
	return t.save(tx, a.TenantID, a.Conversation.ID)
}

// interrupt cancels the unfinished run if the new one asks for that. The new one has to be stored: it may begin at once.
func (t *turn) interrupt(tx storage.Tx, a *createArgs, peer Executor) error {
	if t == nil || t.before == nil || a.Conversation.IfBusy != CancelBusy {
		return nil
	}
	return cancelRun(tx, cancelArgs{
		TenantID: a.TenantID, RunID: t.before.runID, EventID: a.CancelID, By: a.Principal, CorrelationID: a.CorrelationID,
	}, peer)
}

// pass makes it the turn of st.
func (c *conversation) pass(st *state) {
	st.Previous, st.Earlier = c.LastRunID, c.Runs
	c.LastRunID = st.runID
	c.Runs++
}

// leaveConversation lets the next run of the conversation begin, now that st has ended.
func (st *state) leaveConversation(tx storage.Tx) error {
	if st.ConversationID == "" {
		return nil
	}
	c, err := readConversation(tx, st.tenantID, st.ConversationID)
	if err != nil || c == nil {
		return err
	}
	if i := slices.Index(c.Waiting, st.runID); i >= 0 { // it ended before its turn
		c.Waiting = slices.Delete(c.Waiting, i, i+1)
		return c.save(tx, st.tenantID, st.ConversationID)
	}
	if c.LastRunID != st.runID {
		return nil // it belonged to a forgotten conversation
	}
	var next *state
	for next == nil && len(c.Waiting) > 0 {
		k := keys{st.tenantID, c.Waiting[0]}
		c.Waiting = c.Waiting[1:]
		if next, err = readState(tx, k); unreadable(err) {
			checkSoon(tx, k)
			next = nil
		} else if err != nil {
			return err
		}
	}
	if next == nil {
		return nil
	}
	c.pass(next)
	if err := c.save(tx, st.tenantID, st.ConversationID); err != nil {
		return err
	}
	if err := next.wake(tx); err != nil {
		return err
	}
	next.save(tx)
	return nil
}
