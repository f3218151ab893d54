package ownership

import (
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Rule says whether members may call a route. The rules for one object are the names of the path
// parameters that hold its id.
type Rule string

// The rules of routes.
const (
	// Closed refuses members.
	Closed Rule = ""
	// Filtered admits members to a handler that limits itself to what the caller owns.
	Filtered Rule = "filtered"
	// Agent requires an agent that the credential lists.
	Agent Rule = "agent_id"
	// Run, File and Response require an object that the member owns.
	Run      Rule = "run_id"
	File     Rule = "file_id"
	Response Rule = "response_id"
)

// Owners looks up who owns the objects of one kind.
type Owners interface {
	// Owner returns the owner's principal id, or "" for none. The error is fault.NotFound if there is no such object.
	Owner(ctx context.Context, read storage.Read, tenantID, objectID string) (string, error)
}

// Guard applies rules. It refuses members the kinds of objects for which it has no entry.
type Guard map[Rule]Owners

// Check returns nil unless auth is a member whom rule denies the object. The error is fault.Forbidden
// for a closed route. Another's object and a missing one get the same fault.NotFound.
func (g Guard) Check(ctx context.Context, read storage.Read, auth *tenancy.Auth, rule Rule, objectID string) error {
	switch {
	case auth.Owner() == "", rule == Filtered, rule == Agent && MayRun(auth, objectID):
		return nil
	case rule == Agent:
	case g[rule] == nil:
		return ErrClosed("This operation")
	case id.Valid(objectID):
		owner, err := g[rule].Owner(ctx, read, auth.TenantID, objectID)
		if owner == auth.Owner() || err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return fault.New(fault.NotFound, "There is no such %s.", strings.TrimSuffix(string(rule), "_id"))
}

// ErrClosed returns the error for something that no member may do. subject begins the sentence.
func ErrClosed(subject string) *fault.Error {
	return fault.New(fault.Forbidden, "%s is not available to the role %s.", subject, tenancy.RoleTenantMember).
		With("role", string(tenancy.RoleTenantMember))
}

// MayRun reports whether auth may list and run an agent. That agent may call others.
func MayRun(auth *tenancy.Auth, agentID string) bool {
	return auth.Owner() == "" || slices.Contains(auth.AgentIDs, agentID)
}

// Sees reports whether auth may see an object with this owner, which is "" for none.
func Sees(auth *tenancy.Auth, owner string) bool { return auth.Owner() == "" || auth.Owner() == owner }
