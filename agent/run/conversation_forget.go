package run

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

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
	args := forgetArgs{By: by.ForTenant(), ConversationID: conversationID}
	_, index, err = s.commands.forget.Do(ctx, s.store, id.New(id.Command), args)
	return index, err
}

func errNoConversation() error {
	return fault.New(fault.NotFound, "There is no such conversation.")
}

func evalForget(tx storage.Tx, a forgetArgs) (none struct{}, err error) {
	c, err := ReadConversation(tx, a.By.TenantID, a.ConversationID)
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
		return none, fault.New(fault.Conflict, "The conversation has an unfinished run; cancel it first.").With("run_id", st.RunID)
	}
	tx.Delete(ConversationKey(a.By.TenantID, a.ConversationID))
	return none, a.By.Audit(tx, "conversation.delete", "conversation/"+a.ConversationID, nil)
}
