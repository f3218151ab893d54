package placement

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// This file makes the output schema that a tenant has accepted a term of its runs.

// acceptedSchemaFeature is the feature of sellers that check the accepted schema themselves.
const acceptedSchemaFeature = "accepted_schema"

// OfferedSchema returns the output schema of a reported offer as it was after since, if that is known.
type OfferedSchema func(p *registry.Peering, o *registry.OfferSummary, since time.Time) (_ json.RawMessage, known bool)

// offeredSchema is an OfferedSchema that also knows the sellers of this cluster.
func (p *Placer) offeredSchema(peering *registry.Peering, o *registry.OfferSummary, since time.Time) (json.RawMessage, bool) {
	if peering.IsLocal() {
		sold := p.ownAgent(context.Background(), peering.Local.SellerID, o.AgentID) // a read of this node's copy
		if sold == nil {
			return nil, false
		}
		return sold.OutputSchema, true
	}

	if p.o.OfferedSchema == nil {
		return nil, false
	}
	return p.o.OfferedSchema(peering, o, since)
}

// acceptedSchema returns the schema that binds a run at t, or nil. call is nil unless a tool creates the run.
func (t *Target) acceptedSchema(call *run.ToolCall) *agent.AcceptedSchema {
	if call != nil && call.Accepted != nil { // the route may have accepted another schema since the tool was read
		return call.Accepted
	}

	byTool := call != nil && call.ToolID == t.ToolID
	binds := t.BindsSchema || byTool
	if !binds || t.Pinned == nil {
		return nil
	}
	return &agent.AcceptedSchema{Output: t.Pinned.OutputSchema}
}

// RefusesSchema reports whether the present output schema of an offer stops t's runs, or its tool's.
func (t *Target) RefusesSchema(offer *registry.OfferSummary, present json.RawMessage) bool {
	binds := t.BindsSchema || t.ToolID != ""
	if !binds || t.Pinned == nil || offer.OpenSchema {
		return false
	}
	return t.Pinned.Digest() != offer.Digest && !agent.ExtendsSchema(t.Pinned.OutputSchema, present)
}

// checkSchema finds out whether an offer still has the output schema that binds the run.
func (d *decision) checkSchema(o *option, p *Peer, offer *registry.OfferSummary) {
	if o.accepted == nil || offer.OpenSchema || d.in.Here.OfferedSchema == nil {
		return
	}

	present, known := d.presentSchema(o, p, offer)
	if !known && o.unguarded() {
		o.refusalCode = cmp.Or(o.refusalCode, fault.Unavailable) // so the run waits
		d.refuse(o, run.VerdictNotReady, "The offer has changed, and %s has not sent its output schema yet.", o.Organization)
	}
	if !known || agent.ExtendsSchema(o.accepted.Output, present) {
		return
	}

	const changed = "The agent's output schema has changed since it was accepted"
	if o.checksSchema {
		d.refuse(o, run.VerdictSchemaChanged, "%s.", changed)
		return
	}

	// This seller would execute the run.
	o.refuses = true
	o.cause = changed + " (schema_changed). Nothing was charged; accept the new schema with 'agentos offers use'"
	o.fail(run.VerdictSchemaChanged, "terms", "terms", "%s.", changed)
}

// presentSchema returns the output schema of an offer. A report is some seconds old, so a seller that
// wouldn't refuse a run itself is asked before each one that relies on a schema.
func (d *decision) presentSchema(o *option, p *Peer, offer *registry.OfferSummary) (_ json.RawMessage, known bool) {
	asksFirst := o.unguarded() && d.in.Asked.RunID != ""
	if asksFirst {
		present, known := d.in.Here.OfferedSchema(p.Peering, offer, d.in.Now)
		if known {
			return present, true
		}
	}

	switch {
	case o.pinned != nil && o.pinned.Digest() == offer.Digest:
		return o.pinned.OutputSchema, true
	case asksFirst:
		return nil, false
	}
	return d.in.Here.OfferedSchema(p.Peering, offer, d.route.UpdatedAt)
}

// unguarded reports whether a run relies on a schema that its seller doesn't check.
func (o *option) unguarded() bool { return !o.checksSchema && len(o.accepted.Output) > 0 }

// keepBoundSchemas keeps the schemas of the stored route binding, whichever client has edited its targets.
func keepBoundSchemas(route, old *Route) {
	for i := range route.Targets {
		t := &route.Targets[i]

		wasBound := slices.ContainsFunc(old.Targets, func(was Target) bool {
			return was.BindsSchema && was.Organization == t.Organization && was.SellerTenantID == t.SellerTenantID
		})
		if t.Pinned == nil {
			t.BindsSchema = false
		} else if wasBound {
			t.BindsSchema = true
		}
	}
}

// refreshPinned gives a customer's target the present details of its offer. Only the customer can accept
// another output schema.
func (t *Target) refreshPinned(offered agent.Details) {
	if t.BindsSchema && !agent.ExtendsSchema(t.Pinned.OutputSchema, offered.OutputSchema) {
		offered.OutputSchema = t.Pinned.OutputSchema
	}
	t.Pinned = &offered
}
