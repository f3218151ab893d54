package placement

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// checkAgent checks whether the peer hosts the agent, if the peer reports its agents.
func (d *decision) checkAgent(o *option, p *Peer) {
	if d.agentID == anyAgent {
		return
	}
	// checkTerms deals with an agent that is turned off, and with the agent of an offer.
	missing := p.Capabilities.Missing(d.tenantID, d.agentID, o.target.Terms)
	if missing != nil && !missing.Defined && o.pinned == nil {
		o.fail(run.VerdictAgentMissing, "agent", "agent:"+d.agentID, "The agent %s is not hosted by the peer.", d.agentID)
		return
	}
	if p.Capabilities != nil && p.Capabilities.OmitsAgents(d.tenantID) {
		o.pass("agent", "The peer has omitted its list of agents, because it is too long.")
		return
	}
	if !d.reportsAgents(p) {
		o.pass("agent", "The peer does not report which agents it hosts.")
		return
	}
	there := slices.ContainsFunc(p.Capabilities.Agents, func(a registry.AgentOffered) bool { return a.ID == d.agentID })
	if !there && p.Capabilities.PassesOn(d.agentID) {
		o.pass("agent", "The peer forwards runs to other organisations.")
		return
	}
	if !there {
		o.fail(run.VerdictAgentMissing, "agent", "agent:"+d.agentID, "The agent %s is not hosted by the peer.", d.agentID)
		return
	}
	o.pass("agent", "The agent %s is hosted by the peer.", d.agentID)
}

// reportsAgents reports whether the peer has reported the agents available to our tenant. It does so if one of the tenant's grants permits
// it.
func (d *decision) reportsAgents(p *Peer) bool {
	listed := p.Capabilities != nil && p.Capabilities.ListsAgents(d.tenantID)
	return listed && p.Peering != nil && slices.ContainsFunc(p.Peering.Imports, func(g registry.Grant) bool {
		return g.LocalTenantID == d.tenantID && g.ShowsAgents()
	})
}

// checkGrant checks what the other side allows our tenant to do, and sets the tenant to use there. If several grants allow the run,
// the first by the other side's tenant id is used. It returns that grant, or nil if there is none.
func (d *decision) checkGrant(o *option, p *Peer) *registry.Grant {
	var grants []registry.Grant
	if p.Peering != nil {
		for _, g := range p.Peering.Imports {
			if g.LocalTenantID == d.tenantID || d.tenantID == anyTenant {
				grants = append(grants, g)
			}
		}
	}
	if len(grants) == 0 {
		grantee := "the tenant " + d.tenantID
		if d.tenantID == anyTenant {
			grantee = "any tenant"
		}
		o.fail(run.VerdictNoGrant, "grant", "grant:"+d.tenantID, "%s has no grant for %s.", p.Organization, grantee)
		o.fail(run.VerdictNoGrant, "classification", "", "No data can be sent to the peer without a grant.")
		return nil
	}
	slices.SortFunc(grants, func(a, b registry.Grant) int { return strings.Compare(a.TenantID, b.TenantID) })
	best := &grants[0]
	for i := range grants {
		if g := &grants[i]; d.may(g) == "" && d.within(g) {
			best = g
			break
		}
	}
	if why := d.may(best); why != "" {
		o.fail(run.VerdictNoGrant, "grant", "grant:"+d.tenantID, "%s", why)
	} else {
		o.target.TenantID, o.target.Approving = best.TenantID, slices.Contains(best.Scopes, tenancy.CallsApprove)
		o.pass("grant", "The peer's grant allows this run for the tenant %s.", best.TenantID)
	}
	class, bound := d.class, best.MaxDataClassification
	class = cmp.Or(class, "none")
	switch {
	case !d.within(best):
		o.fail(run.VerdictDataClass, "classification", "classification:"+d.class,
			"The data class %s is not allowed; the maximum for this peer is %s.", class, bound)
	case bound == "":
		o.pass("classification", "The grant allows all data classes.")
	default:
		o.pass("classification", "The data class %s is allowed; the maximum for this peer is %s.", class, bound)
	}
	return best
}

// may returns the reason why a grant doesn't allow the run, or "" if it does.
func (d *decision) may(g *registry.Grant) string {
	lacks := g.MissingScope()
	switch {
	case lacks != "":
		return "The grant lacks the scope " + string(lacks) + "."
	case d.agentID == anyAgent && g.Agents != nil && len(g.Agents) == 0:
		return "The grant includes no agent."
	case d.agentID != anyAgent && !g.Allows(d.agentID):
		return "The grant doesn't include the agent " + d.agentID + "."
	case g.TenantID == "":
		return "The grant does not specify a tenant at the peer."
	}
	return ""
}

// within reports whether data of the run's class may be sent under a grant. Unknown classes are refused.
func (d *decision) within(g *registry.Grant) bool {
	class, known := tenancy.ClassRank(d.class)
	bound, ok := tenancy.ClassRank(g.MaxDataClassification)
	switch {
	case !known || !ok:
		return false
	case g.MaxDataClassification == "":
		return true
	}
	return class <= bound
}
