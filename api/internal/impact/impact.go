// Package impact warns of what a change means for the buyers and the tenant members that use an
// agent. What can't be read gives no warning, because a warning is no reason to fail.
package impact

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// Options say what a Checker reads.
type Options struct {
	Store       storage.Reader
	Definitions reach.Definitions
	// TenantID is the tenant of the change, and Routes are its routes by agent.
	TenantID string
	Routes   map[string]*placement.Route
	// NeedsSupplier reports whether one of its agents can be sold only with subcontracts.
	NeedsSupplier func(*agent.Agent) bool
	// Organization is this cluster's.
	Organization string
	// Issuers have the rules that give members access without a key.
	Issuers []oidc.Issuer
	// NameBuyers is set if the reader of the warnings may list the tenant's offers.
	NameBuyers bool
}

// Checker finds warnings in one snapshot of the store. It is not safe for concurrent use.
type Checker struct {
	o        Options
	reached  map[agentRef]*reach.Set
	peerings map[string][]registry.Peering // the local ones, by tenant
}

type agentRef struct{ tenantID, agentID string }

// New returns a Checker.
func New(o Options) *Checker {
	return &Checker{o: o, reached: map[agentRef]*reach.Set{}, peerings: map[string][]registry.Peering{}}
}

// Change is a put of either an agent or a tool.
type Change struct {
	AgentID, ToolID string
	// Input and Output are set if it replaces that schema by one that a buyer may not be able to use.
	Input, Output bool
}

// OfChange returns the warnings for all offers and members that reach the changed agent or tool.
func (c *Checker) OfChange(change Change) []string {
	unaffected := func(agentID string) bool {
		reached := c.reach(c.o.TenantID, agentID)
		return !reached.HasAgent(change.AgentID) && !reached.Tools[change.ToolID]
	}

	offers, _ := registry.TenantOffers(c.o.Store, c.o.TenantID, "")
	offers = slices.DeleteFunc(offers, func(o registry.Offer) bool { return unaffected(o.AgentID) })
	memberAgents := slices.DeleteFunc(c.memberAgents(c.o.TenantID), unaffected)

	warnings := append(c.offerWarnings(offers, change), c.OfMembers(memberAgents)...)
	if change.AgentID != "" {
		warnings = append(warnings, c.OfLogins("", change.AgentID)...)
	}
	return warnings
}

// OfSchemas returns the warnings about the schemas that a change replaces. Unlike the others, they don't
// need the change to be stored.
func (c *Checker) OfSchemas(change Change) []string {
	if !change.Input && !change.Output {
		return nil
	}

	offers, _ := registry.TenantOffers(c.o.Store, c.o.TenantID, change.AgentID)
	return c.warnOf(offers, func(o *registry.Offer, p *registry.Peering) []string { return c.schemaProblems(o, p, change) })
}

// OfOffer returns the warnings for an offer that was put.
func (c *Checker) OfOffer(o registry.Offer) []string {
	return c.offerWarnings([]registry.Offer{o}, Change{})
}

// reach caches reach.Of, because an agent may have thousands of offers.
func (c *Checker) reach(tenantID, agentID string) *reach.Set {
	ref := agentRef{tenantID, agentID}
	if c.reached[ref] == nil {
		reached, err := reach.Of(c.o.Store, c.o.Definitions, tenantID, agentID)
		if err != nil {
			reached = new(reach.Set)
		}
		c.reached[ref] = reached
	}
	return c.reached[ref]
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}
