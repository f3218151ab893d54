package tenancy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// maxMemberAgents limits the agent_ids of a key or a rule.
const maxMemberAgents = 200

// Owner returns the principal's id if a is a tenant member, which owns what it creates and sees nothing
// else. For all other roles it returns "". Package ownership has the rules.
func (a *Auth) Owner() string {
	if a.HasRole(RoleTenantMember) {
		return a.Principal.ID
	}
	return ""
}

// Sustains reports whether r counts when the rights of work that auth has begun are checked again.
// A member's rights sustain only what was begun as a member, with an agent that they still list.
func (r *Rights) Sustains(auth *Auth) bool {
	unlisted := func(agentID string) bool { return !slices.Contains(r.AgentIDs, agentID) }
	return !slices.Contains(r.Roles, RoleTenantMember) || auth.Owner() != "" && !slices.ContainsFunc(auth.AgentIDs, unlisted)
}

// validMember checks that the role tenant_member stands alone, and comes with agent_ids.
func validMember(roles []Role, agentIDs []string) error {
	switch member := slices.Contains(roles, RoleTenantMember); {
	case !member && len(agentIDs) > 0:
		return fault.Invalid("agent_ids", "agent_ids must be omitted unless the role is tenant_member.")
	case member && len(roles) > 1:
		return fault.Invalid("roles", "roles must not combine tenant_member with another role.")
	case member && (len(agentIDs) == 0 || len(agentIDs) > maxMemberAgents):
		return fault.Invalid("agent_ids", "agent_ids must list 1 to %d agents for the role tenant_member.", maxMemberAgents)
	}
	for i, agentID := range agentIDs {
		if !id.Valid(agentID) {
			return fault.Invalid(fmt.Sprintf("agent_ids[%d]", i), "An agent id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
		}
	}
	return nil
}

// MemberAgents returns the agents that the tenant's members may run with keys that are valid now, sorted.
func MemberAgents(r storage.Reader, tenantID string, now time.Time) ([]string, error) {
	found := map[string]bool{}
	err := r.Scan(storage.Prefix(keyPlace(tenantID, "")), func(_ string, raw []byte) bool {
		if !bytes.Contains(raw, []byte(`"agent_ids":`)) || plainlyExpired(raw, now) {
			return true
		}

		var k keyRecord
		if json.Unmarshal(raw, &k) != nil { // a damaged key authenticates nobody
			return true
		}

		if k.ExpiresAt == nil || now.Before(*k.ExpiresAt) {
			for _, agentID := range k.AgentIDs {
				found[agentID] = true
			}
		}
		return true
	})
	return slices.Sorted(maps.Keys(found)), err
}

// plainlyExpired reports whether a stored key has expired, without decoding it. Expired keys are never removed.
func plainlyExpired(raw []byte, now time.Time) bool {
	_, rest, _ := bytes.Cut(raw, []byte(`"expires_at":"`))
	text, _, found := bytes.Cut(rest, []byte(`"`))

	var expiry time.Time
	return found && expiry.UnmarshalText(text) == nil && !now.Before(expiry)
}

// SeesPrincipal reports whether a may learn that a run is this principal's. Tenant members and
// customers learn only which runs are their own.
func (a *Auth) SeesPrincipal(principalID string) bool {
	restricted := a.HasRole(RoleTenantMember) || a.HasRole(RoleTenantCustomer)
	return !restricted || principalID == a.Principal.ID
}
