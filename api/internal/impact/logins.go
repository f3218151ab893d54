package impact

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/tenancy"
)

// OfLogins names the agents that can store in shared memory what was read with a personal login, among
// the given agents and the agents that they call. If serverID is set, only logins at that server count.
func (c *Checker) OfLogins(serverID string, agentIDs ...string) []string {
	const shares = "The agent %s shares its memory between users, so others can read what a run has found with a " +
		"personal login; set its memory_owner to user."

	var warnings []string
	for _, agentID := range agentIDs {
		reached := c.reach(c.o.TenantID, agentID)
		if !slices.ContainsFunc(reached.PersonalServers, func(id string) bool { return serverID == "" || id == serverID }) {
			continue
		}

		for _, m := range reached.Memory {
			if m.MixesUsers && m.Scope == tenancy.MemoryWrite {
				warnings = append(warnings, fmt.Sprintf(shares, m.AgentID))
			}
		}
	}
	return sortedSet(warnings)
}
