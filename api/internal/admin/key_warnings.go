package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const uncheckedRevocation = "The key is revoked, but the node failed to check what will stop. List the schedules " +
	"and the waiting runs of its principal."

// maxNamed is how many objects of a kind a warning about a revoked key names.
const maxNamed = 20

// revocationWarnings names what stops because a key has been revoked, and the keys that its principal
// may still hold. The node does this for the caller, who may have no key of the tenant.
func (h Handler) revocationWarnings(key *tenancy.Key) ([]string, error) {
	tenantIDs, err := h.tenantsReachedBy(key)
	if err != nil {
		return nil, err
	}

	var schedules, runs []string
	for _, tenantID := range tenantIDs {
		stoppedSchedules, err := h.services.Schedules.WithoutRights(h.Context(), tenantID, key.PrincipalID)
		if err != nil {
			return nil, err
		}
		stoppedRuns, err := h.runsWithoutRights(tenantID, key.PrincipalID)
		if err != nil {
			return nil, err
		}

		prefix := ""
		if tenantID != key.TenantID {
			prefix = tenantID + "/"
		}
		schedules = appendPrefixed(schedules, prefix, stoppedSchedules)
		runs = appendPrefixed(runs, prefix, stoppedRuns)
	}

	issued, err := h.keysLeftBehind(key)
	if err != nil {
		return nil, err
	}

	issuedElsewhere, err := h.keysLeftElsewhere(key)
	if err != nil {
		return nil, err
	}

	var texts []string
	warn := func(format string, ids []string) {
		if len(ids) > maxNamed {
			ids = append(ids[:maxNamed], "and more")
		}
		if len(ids) > 0 {
			texts = append(texts, fmt.Sprintf(format, key.PrincipalID, strings.Join(ids, ", ")))
		}
	}
	warn("These schedules and triggers run as %s, and will stop: %s. "+
		"Put them again to take them over, or delete them.", schedules)
	warn("These unfinished runs of %s will fail instead of continuing after a wait: %s.", runs)
	warn("%s has no key left, but has issued or rotated these keys, which stay valid: %s. "+
		"Revoke or rotate them.", issued)
	warn("%s has no platform administrator's key left, but has issued or rotated these keys of other tenants, "+
		"which stay valid: %s. Revoke or rotate them.", issuedElsewhere)
	return texts, nil
}

func appendPrefixed(list []string, prefix string, ids []string) []string {
	for _, id := range ids {
		list = append(list, prefix+id)
	}
	return list
}

// tenantsReachedBy returns the tenants in which a key may have started work: the key's own tenant,
// or all tenants if the key can act for other tenants.
func (h Handler) tenantsReachedBy(key *tenancy.Key) (tenantIDs []string, err error) {
	actsForOthers := key.PrincipalType == tenancy.Service && slices.Contains(key.Scopes, tenancy.PlatformAdmin)
	if !actsForOthers {
		return []string{key.TenantID}, nil
	}
	return h.allTenantIDs()
}

func (h Handler) allTenantIDs() (tenantIDs []string, err error) {
	err = h.services.Store.View(h.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		tenantIDs, err = tenancy.TenantIDs(r)
		return err
	})
	return tenantIDs, err
}

// runsWithoutRights returns the principal's newest unfinished runs that no key or sign-in rule
// sustains.
func (h Handler) runsWithoutRights(tenantID, principalID string) (runIDs []string, err error) {
	unfinished, err := h.services.RunQueries.Unfinished(h.Context(), tenantID, principalID, maxNamed+1)
	if err != nil {
		return nil, err
	}

	for _, r := range unfinished {
		auth, err := h.services.Tenants.Renew(h.Context(), r.Auth)
		if err != nil && !fault.Is(err, fault.Forbidden) {
			return nil, err
		}

		lostScope := r.Auth.Has(tenancy.RunsCreate) && !auth.Has(tenancy.RunsCreate)
		if err != nil || lostScope {
			runIDs = append(runIDs, r.ID)
		}
	}
	return runIDs, nil
}

// keysLeftBehind returns the valid keys that the principal of a revoked key has issued or rotated,
// unless the principal still has a valid key of its own.
func (h Handler) keysLeftBehind(revoked *tenancy.Key) (names []string, err error) {
	keys, err := h.validKeysOf(revoked.TenantID, revoked.PrincipalID)
	for _, k := range keys {
		if k.PrincipalID == revoked.PrincipalID {
			return nil, nil
		}
		names = append(names, k.ID+" of "+k.PrincipalID)
	}
	return names, err
}

// keysLeftElsewhere returns the valid keys that a platform administrator has issued or rotated in
// other tenants, once the administrator's last key with the scope platform:admin is revoked. Only
// another platform administrator can revoke that key.
func (h Handler) keysLeftElsewhere(revoked *tenancy.Key) (names []string, err error) {
	administers := func(k tenancy.Key) bool {
		return k.PrincipalID == revoked.PrincipalID && slices.Contains(k.Scopes, tenancy.PlatformAdmin)
	}
	if !administers(*revoked) {
		return nil, nil
	}

	own, err := h.validKeysOf(revoked.TenantID, revoked.PrincipalID)
	if err != nil || slices.ContainsFunc(own, administers) {
		return nil, err
	}

	tenantIDs, err := h.allTenantIDs()
	if err != nil {
		return nil, err
	}

	for _, tenantID := range tenantIDs {
		if tenantID == revoked.TenantID {
			continue
		}

		keys, err := h.validKeysOf(tenantID, revoked.PrincipalID)
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			if k.IssuedBy == revoked.PrincipalID || slices.Contains(k.RotatedBy, revoked.PrincipalID) {
				names = append(names, tenantID+"/"+k.ID+" of "+k.PrincipalID)
			}
		}
	}
	return names, nil
}

// validKeysOf returns a tenant's unexpired keys that a principal owns, has issued or has rotated.
func (h Handler) validKeysOf(tenantID, principalID string) (valid []tenancy.Key, err error) {
	for cursor := ""; ; {
		keys, next, _, err := h.services.Tenants.ListKeysOf(
			h.Context(), storage.Read{}, tenantID, principalID, cursor, 0)
		for _, k := range keys {
			if k.ExpiresAt == nil || k.ExpiresAt.After(time.Now()) {
				valid = append(valid, k)
			}
		}

		if err != nil || next == "" {
			return valid, err
		}
		cursor = next
	}
}

// keyAgentWarnings names the agents of a new key that its tenant doesn't have.
func (h Handler) keyAgentWarnings(tenantID string, agentIDs []string) (found []string) {
	for _, agentID := range agentIDs {
		_, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, tenantID, agentID)
		if !fault.Is(err, fault.NotFound) || !id.Valid(agentID) {
			continue
		}

		if routes, err := h.services.Routes.ForAgents(h.Context(), tenantID); err == nil && routes[agentID] == nil {
			found = append(found,
				"There is no agent "+agentID+"; the key can't run this agent until the agent is created.")
		}
	}
	return found
}

// sharedMemoryWarnings warns if tenant members who may run these agents could read each other's
// data.
func (h Handler) sharedMemoryWarnings(tenantID string, agentIDs []string) []string {
	if len(agentIDs) == 0 {
		return nil
	}
	return h.warnings().OfImpact(tenantID, func(k *impact.Checker) []string { return k.OfMembers(agentIDs) })
}
