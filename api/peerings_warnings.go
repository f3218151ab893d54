package api

import (
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// missingAgentWarnings names the agents that grants allow and their tenants don't have. They are no
// errors: a grant may precede its agent, and a route may lead to it.
func (c *call) missingAgentWarnings(grants []registry.Grant) (out []string) {
	const most = 20
	for _, g := range grants {
		for _, agentID := range g.Agents {
			_, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{MinIndex: c.index}, g.LocalTenantID, agentID)
			if !fault.Is(err, fault.NotFound) {
				continue
			}
			out = append(out, fmt.Sprintf("%s has no agent %s; the grant has no effect for it unless a route leads to one.",
				g.LocalTenantID, agentID))
			if len(out) == most {
				return out
			}
		}
	}
	return out
}
