package state

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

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
	if err := next.followTurn(tx, st); err != nil {
		return err
	}
	if err := next.Wake(tx); err != nil {
		return err
	}
	next.Save(tx)
	return nil
}

// ChatCaller is what is stored of the call that waits for a run's answer. The zero value stands for
// the call that has created the run, so that nothing has to be written while all goes well.
type ChatCaller struct {
	ID string `json:"id,omitempty"`
	// Answered says that the call has got its answer.
	Answered bool `json:"answered,omitempty"`
	// LeftMS is when its connection was closed, in Unix milliseconds. CancelBy is who cancels the
	// run after chat.Grace; "" lets it go on.
	LeftMS   int64  `json:"left_ms,omitempty"`
	CancelBy string `json:"cancel_by,omitempty"`
	// ProbedMS is since when an equal call wants to know whether this one is still there, and AliveMS
	// when this one last said so.
	ProbedMS int64 `json:"probed_ms,omitempty"`
	AliveMS  int64 `json:"alive_ms,omitempty"`
}

// ChatCallerKey returns the key of the run's ChatCaller.
func (k Keys) ChatCallerKey() string { return k.join("/runs/", "/caller") }

// ReadChatCaller reads the record of a run's caller, which is empty if there is none.
func ReadChatCaller(r storage.Reader, k Keys) (*ChatCaller, error) {
	c, err := FindRecord[ChatCaller](r, k.ChatCallerKey())
	if c == nil {
		c = new(ChatCaller)
	}
	return c, err
}

// Save stores the record of the caller.
func (c *ChatCaller) Save(tx storage.Tx, k Keys) error { return jsonkv.Set(tx, k.ChatCallerKey(), c) }
