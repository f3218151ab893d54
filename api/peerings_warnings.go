package api

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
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
			out = append(out, fmt.Sprintf("Tenant %s has no agent %s; granting access to this agent has no effect unless a "+
				"route forwards its runs.",
				g.LocalTenantID, agentID))
			if len(out) == most {
				return out
			}
		}
	}
	return out
}

// addressWarnings names the addresses of this cluster that a partner in a network of the given scope
// can't dial. If ingress isn't "", the partner is given that URL in place of the nodes' addresses.
func (c *call) addressWarnings(partner netscope.Scope, ingress string) (out []string) {
	addresses, remedy := []string{ingress}, "use the public URL of the ingress"
	if ingress == "" {
		if f := c.s.o.Federation; f == nil || f.Members == nil {
			return nil
		}
		addresses = c.s.o.Federation.Members()
		remedy = "set federation_advertise on each node to HOST:PORT (or \"none\" if it accepts no inbound connections)"
	}
	for scope, where := range []string{netscope.Machine: "from the node's own machine", netscope.Private: "within your own network"} {
		narrow := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool {
			return a == trust.TunnelAddress || netscope.Of(a) != netscope.Scope(scope)
		})
		if len(narrow) > 0 && netscope.Scope(scope) < partner {
			out = append(out, fmt.Sprintf("%s can be reached only %s. If the other organisation connects from elsewhere, %s.",
				fault.Enumerate(narrow), where, remedy))
		}
	}
	return out
}

// acceptanceWarnings is addressWarnings for a partner whose own addresses show where it is.
func (c *call) acceptanceWarnings(p *registry.Peering, ingress string) []string {
	if p == nil {
		return nil
	}
	partner := netscope.Machine
	for _, address := range p.Addresses {
		partner = max(partner, netscope.Of(address))
	}
	return c.addressWarnings(partner, ingress)
}
