package ownership

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// User returns the user for whom auth acts, given the one that a request names in field, or "". A
// member's user is its principal, and naming another is fault.Forbidden.
func User(auth *tenancy.Auth, field, named string) (string, error) {
	switch owner := auth.Owner(); {
	case owner == "":
		return named, nil
	case named == "" || named == owner:
		return owner, nil
	default:
		return "", fault.New(fault.Forbidden, "%s must be your principal id, %s, or be omitted.", field, owner).With("field", field)
	}
}

const (
	conversationPrefix = string(tenancy.RoleTenantMember) + "."
	conversationHash   = 20 // bytes
)

// Conversation returns the id under which the tenant stores a conversation that owner calls name.
// It is a hash, because both may be as long as an id. Without an owner it is the name.
func Conversation(owner, name string) string {
	if owner == "" || name == "" {
		return name
	}
	sum := sha256.Sum256([]byte(owner + "/" + name))
	return fmt.Sprintf("%s%x", conversationPrefix, sum[:conversationHash])
}

// CheckTurn refuses other roles a turn in a member's conversation: the member's next run would get
// what was said and found with their rights.
func CheckTurn(auth *tenancy.Auth, conversationID string) error {
	if hash, ok := strings.CutPrefix(conversationID, conversationPrefix); !ok || len(hash) != 2*conversationHash || auth.Owner() != "" {
		return nil
	}
	return fault.New(fault.Forbidden, "conversation.id must not name the conversation of a tenant member; start a new one.").
		With("field", "conversation.id")
}
