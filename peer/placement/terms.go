package placement

import (
	"context"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// usesOffer reports whether t has accepted an offer.
func (t *Target) usesOffer() bool { return t.Terms != nil || t.Pinned != nil || t.ToolID != "" }

// validateOffer checks what t has accepted of an offer. at is its position in the request body.
func (t *Target) validateOffer(at string) error {
	switch {
	case !t.usesOffer():
		return nil
	case t.Terms == nil || t.Organization == "":
		return fault.Invalid(at+".terms", "A target that uses an offer names an organization and has terms.")
	case t.ToolID != "" && !id.ValidTool(t.ToolID):
		return fault.Invalid(at+".tool_id", "A tool id must be \"tool.\" and a dotted name.")
	}
	if err := t.Terms.Validate(); err != nil {
		return fault.Invalid(at+".terms", "The terms are invalid: %v.", err)
	}
	if t.Pinned == nil {
		return nil
	}
	t.Pinned = new(*t.Pinned) // the caller keeps its own
	return t.Pinned.Normalize(at+".pinned", nil)
}

// checkOffers refuses accepted terms while a member of the cluster would drop them.
func (r *Routes) checkOffers(ctx context.Context, route *Route) error {
	for i := range route.Targets {
		if route.Targets[i].usesOffer() {
			return feature.Offers.Check(ctx, r.store, storage.Read{})
		}
	}
	return nil
}

// ForAgents returns the tenant's routes that match by agent alone, by the agent's id. Of several for
// one agent it returns the one that applies. The routes are shared and must not be modified.
func (r *Routes) ForAgents(ctx context.Context, tenantID string) (map[string]*Route, error) {
	routes, err := r.of(ctx, tenantID, true)
	found := make(map[string]*Route)
	for _, route := range routes {
		if m := &route.Match; m.AgentID != "" && m.specificity() == 1 && found[m.AgentID] == nil {
			found[m.AgentID] = route
		}
	}
	return found, err
}
