package peerings

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
)

// missingAgentWarnings names the agents that grants allow and their tenants don't have. Missing
// agents aren't errors: a grant may precede its agent, and a route may lead to the agent.
func (h Handler) missingAgentWarnings(grants []registry.Grant) (out []string) {
	const most = 20
	for _, g := range grants {
		for _, agentID := range g.Agents {
			read := storage.Read{MinIndex: h.Index}
			_, _, err := h.services.Catalog.GetAgent(h.Context(), read, g.LocalTenantID, agentID)
			if !fault.Is(err, fault.NotFound) {
				continue
			}
			out = append(out, fmt.Sprintf("Tenant %s has no agent %s; granting access to this agent "+
				"has no effect unless a route forwards its runs.",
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
func (h Handler) addressWarnings(partner netscope.Scope, ingress string) (out []string) {
	addresses, remedy := []string{ingress}, "use the public URL of the ingress"
	if ingress == "" {
		if h.services.Members == nil {
			return nil
		}
		addresses = h.services.Members()
		remedy = "set federation_advertise on each node to HOST:PORT (or \"none\" if it accepts no inbound connections)"
	}
	reach := []string{netscope.Machine: "from the node's own machine", netscope.Private: "within your own network"}
	for scope, where := range reach {
		narrow := slices.DeleteFunc(slices.Clone(addresses), func(a string) bool {
			return a == trust.TunnelAddress || netscope.Of(a) != netscope.Scope(scope)
		})
		if len(narrow) > 0 && netscope.Scope(scope) < partner {
			out = append(out, fmt.Sprintf(
				"%s can be reached only %s. If the other organisation connects from elsewhere, %s.",
				fault.Enumerate(narrow), where, remedy))
		}
	}
	return out
}

// acceptanceWarnings is addressWarnings for a partner whose own addresses show where it is.
func (h Handler) acceptanceWarnings(p *registry.Peering, ingress string) []string {
	if p == nil {
		return nil
	}
	partner := netscope.Machine
	for _, address := range p.Addresses {
		partner = max(partner, netscope.Of(address))
	}
	return h.addressWarnings(partner, ingress)
}

// remainingDataWarnings names the tenants that keep the data of a revoked peering. index is the
// store index at which p was read.
func (h Handler) remainingDataWarnings(p *registry.Peering, index uint64) []string {
	if p.State != registry.PeeringRevoked {
		return nil
	}

	var hosts []string
	_ = h.services.Store.View(h.Context(), storage.Read{MinIndex: index}, func(r storage.Snapshot) (err error) {
		hosts, err = registry.HostingTenants(r, *p)
		return err // a warning is no reason to fail
	})
	if len(hosts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The runs and the private memory of %s stay in these tenants: %s. "+
		"A retention period deletes the runs; deleting a tenant deletes both.", p.Organization, fault.Enumerate(hosts))}
}

// formerNameWarnings says whose data an invitation with allow_former_name opens to its holder.
func (h Handler) formerNameWarnings() (out []string) {
	const most = 20

	_ = h.services.Store.View(h.Context(), storage.Read{MinIndex: h.Index}, func(r storage.Snapshot) error {
		revoked, err := registry.RevokedPeerings(r)
		slices.SortFunc(revoked, func(a, b registry.Peering) int { return b.UpdatedAt.Compare(a.UpdatedAt) })

		for _, p := range revoked[:min(len(revoked), most)] {
			hosts, _ := registry.HostingTenants(r, p) // a warning is no reason to fail
			if len(hosts) > 0 {
				out = append(out, fmt.Sprintf("Whoever accepts this invitation as %s can be granted "+
					"the private memory of the revoked peering %s, in these tenants: %s.",
					p.Organization, p.ID, fault.Enumerate(hosts)))
			}
		}
		return err
	})
	return out
}
