package query

import (
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// The id of a private conversation is "private.OWNER.NAME", with hashes of both. The id alone says
// who may add turns, so nobody can take a conversation by being the first to use it.
const (
	privatePrefix = "private."
	privateDigits = 32
)

// IsPrivateConversation reports whether only one principal can add turns under this stored id.
func IsPrivateConversation(conversationID string) bool {
	hashes, hasPrefix := strings.CutPrefix(conversationID, privatePrefix)
	return hasPrefix && len(hashes) == 2*privateDigits+1 && hashes[privateDigits] == '.'
}

func privatePrefixOf(auth *tenancy.Auth) string {
	return privatePrefix + run.Hash(agent.LoginOwner(auth))[:privateDigits] + "."
}

// PrivateConversation returns the id of auth's private conversation with this name. A name that
// already is the id of a private conversation stands for itself.
func PrivateConversation(auth *tenancy.Auth, name string) string {
	if IsPrivateConversation(name) {
		return name
	}
	return privatePrefixOf(auth) + run.Hash(name)[:privateDigits]
}

// IsForeignConversation reports whether the id belongs to another principal's private conversation.
func IsForeignConversation(auth *tenancy.Auth, conversationID string) bool {
	return IsPrivateConversation(conversationID) && !strings.HasPrefix(conversationID, privatePrefixOf(auth))
}

// KnowsByName reports whether auth can refer to a turn's conversation by the name in the turn's request.
func KnowsByName(auth *tenancy.Auth, turn *run.Run) bool {
	if auth.Owner() == "" && IsPrivateConversation(turn.ConversationID) {
		return turn.ConversationID == PrivateConversation(auth, turn.ConversationName)
	}
	return turn.ConversationID == ownership.Conversation(auth.Owner(), turn.ConversationName)
}

// ResolveConversation returns the stored id of the conversation that auth calls name. A principal's
// private conversation takes precedence over the shared conversation with the same name.
func ResolveConversation(r storage.Reader, auth *tenancy.Auth, name string) (string, error) {
	if auth.Owner() != "" {
		return ownership.Conversation(auth.Owner(), name), nil
	}

	private := PrivateConversation(auth, name)
	stored, err := r.Get(state.ConversationKey(auth.TenantID, private))
	if stored == nil {
		return name, err
	}
	return private, err
}

// readConversation returns the conversation that f selects, or nil if it doesn't exist.
func (f *Filter) readConversation(r storage.Reader, tenantID string) (*state.ConversationRecord, error) {
	if f.Caller == nil {
		return state.ReadConversation(r, tenantID, ownership.Conversation(f.Owner, f.ConversationID))
	}

	conversationID, err := ResolveConversation(r, f.Caller, f.ConversationID)
	if err != nil {
		return nil, err
	}
	return state.ReadConversation(r, tenantID, conversationID)
}

// markDeletedConversation sets ConversationDeleted if the run of a list's entry is a turn. A later
// conversation with the same id doesn't count.
func markDeletedConversation(r storage.Reader, turn *run.Run, entry string) error {
	if turn.ConversationID == "" {
		return nil
	}

	c, err := state.ReadConversation(r, turn.TenantID, turn.ConversationID)
	if state.Unreadable(err) { // a damaged conversation must not hide its runs
		return nil
	}

	var member []byte
	if c != nil && err == nil {
		member, err = r.Get(c.RunsPrefix(turn.TenantID) + entry)
	}
	turn.ConversationDeleted = new(member == nil)
	return err
}
